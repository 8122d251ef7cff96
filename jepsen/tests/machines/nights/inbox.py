"""inbox.py ADDRESS PORT: prints each message as one line of JSON. It drops a repeated delivery, and logs each GET on stderr."""

from __future__ import annotations

import json
import sys
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

seen_ids: set[str] = set()


class Receiver(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()

    def do_POST(self) -> None:
        message = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if self.headers["webhook-id"] not in seen_ids:
            seen_ids.add(self.headers["webhook-id"])
            print(json.dumps(message), flush=True)
        self.send_response(204)
        self.end_headers()


TCPServer((sys.argv[1], int(sys.argv[2])), Receiver).serve_forever()
