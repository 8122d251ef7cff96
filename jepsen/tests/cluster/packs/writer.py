"""writer.py CLIENT HOST:PORT…: writes consecutive numbers and prints each acknowledged one.

After SIGTERM it reads them back, and fails if one is missing. It uses the files `password` and `cert.pem` of the working
folder.
"""

import base64
import http.client
import itertools
import json
import os
import signal
import socket
import ssl
import sys

PASSWORD = open("password", encoding="utf-8-sig").read().rstrip("\n")
WRITE_INTERVAL = 0.02
RECONNECT_INTERVAL = 0.1
READ_BACK_SECONDS = 60


def connect(address):
    host, port = address.split(":")
    stream = socket.create_connection((host, int(port)), timeout=10)
    if not os.path.exists("cert.pem"):
        return stream
    context = ssl.create_default_context(cafile="cert.pem")
    context.load_cert_chain("cert.pem", "key.pem")
    return context.wrap_socket(stream, server_hostname=host)


class Redis:
    KEYS = ["a", "b"]  # One in each half of the slots.

    def __init__(self, address):
        self.streams = {key: self.log_in(address) for key in self.KEYS}

    def log_in(self, address):
        stream = connect(address).makefile("rw", newline="\n")
        self.send(stream, "AUTH", PASSWORD)
        return stream

    def send(self, stream, *words):
        stream.write(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))
        stream.flush()
        return stream.readline().strip()

    def call(self, command, key, *arguments):
        reply = self.send(self.streams[key], command, key, *arguments)
        if reply.startswith("-MOVED"):
            self.streams[key] = self.log_in(reply.split()[2])
            reply = self.send(self.streams[key], command, key, *arguments)
        if not reply.startswith((":", "$")):
            raise OSError(reply)

    def write(self, number):
        self.call("APPEND", self.KEYS[number % 2], f"{number} ")

    def read(self):
        for key in self.KEYS:
            self.call("GET", key)
            yield from map(int, self.streams[key].readline().split())


class Postgresql:
    def __init__(self, address):
        import psycopg2

        database = psycopg2.connect(f"postgresql://postgres@{address}?target_session_attrs=read-write", password=PASSWORD)
        database.autocommit = True
        self.cursor = database.cursor()
        self.cursor.execute("CREATE TABLE IF NOT EXISTS writes (number bigint)")

    def write(self, number):
        self.cursor.execute(f"INSERT INTO writes VALUES ({number})")

    def read(self):
        self.cursor.execute("SELECT number FROM writes")
        return [row[0] for row in self.cursor]


class Etcd:
    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address)
        self.connection.sock = connect(address)

    def call(self, method, **fields):
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        self.connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
        response = self.connection.getresponse()
        if response.status != 200:
            raise OSError(response.read())
        return json.load(response)

    def write(self, number):
        self.call("put", key=f"n{number}")

    def read(self):
        return [int(base64.b64decode(pair["key"])[1:]) for pair in self.call("range", key="n", range_end="o")["kvs"]]


def main():
    kind = {"redis": Redis, "postgresql": Postgresql, "etcd": Etcd}[sys.argv[1]]
    addresses = itertools.cycle(sys.argv[2:])
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    acknowledged, client, is_stopping = set(), None, False
    for number in itertools.count():
        if signal.sigtimedwait([signal.SIGTERM], WRITE_INTERVAL if client else RECONNECT_INTERVAL):
            is_stopping = True
            signal.alarm(READ_BACK_SECONDS)
        try:
            client = client or kind(next(addresses))
            if is_stopping:
                lost = sorted(acknowledged.difference(client.read()))
                break
            client.write(number)
        except Exception as error:
            with open("writer.log", "a") as log:
                print(repr(error), file=log)
            client = None
        else:
            acknowledged.add(number)
            print(number, flush=True)
    print(f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost: {lost[:20]}", file=sys.stderr)
    sys.exit(bool(lost))


main()
