"""source.py ADDRESS PORT FOLDER: a package source. While the folder has a file `crawl`, it sends one byte every five seconds."""

from __future__ import annotations

import os
import sys
import time
from http.server import SimpleHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer


class Source(SimpleHTTPRequestHandler):
    def do_GET(self) -> None:
        if not Path("crawl").exists():
            super().do_GET()
            return
        self.send_response(200)
        self.send_header("Content-Length", "100000")
        self.end_headers()
        while Path("crawl").exists():
            self.wfile.write(b"-")
            time.sleep(5)


os.chdir(sys.argv[3])
ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Source).serve_forever()
