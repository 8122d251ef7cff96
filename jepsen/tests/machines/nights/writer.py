"""writer.py ADDRESS…: offers new numbers to each Redis server, and prints those that one has acknowledged."""

import contextlib
import itertools
import socket
import sys
import time

for number, address in enumerate(itertools.cycle(sys.argv[1:])):
    with contextlib.suppress(OSError), socket.create_connection((address, 6379), timeout=0.2) as server:
        # A write that a handover has paused is the likeliest to be lost.
        server.settimeout(15)
        server.sendall(f"SADD written {number}\r\n".encode())
        if server.recv(256) == b":1\r\n":
            print(number, flush=True)
    time.sleep(0.03)
