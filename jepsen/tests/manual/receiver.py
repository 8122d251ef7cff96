"""Accepts every POST on a free port of the given address, and prints its URL."""

import sys
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.send_response(204)
        self.end_headers()


server = TCPServer((sys.argv[1], 0), Receiver)
print(f"http://{sys.argv[1]}:{server.server_address[1]}/hook", flush=True)
server.serve_forever()
