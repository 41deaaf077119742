"""Just enough of the protocols of Redis and NATS, so that the client needs no witness's driver."""

import json
import secrets
import socket


class RefusedError(OSError):
    """The server answered with an error."""


class Connection:
    def __init__(self, host, port, timeout=2.0):
        self.socket = socket.create_connection((host, int(port)), timeout=1)
        self.socket.settimeout(timeout)
        self._input = self.socket.makefile("rb")

    def read_line(self):
        line = self._input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionResetError
        return line[:-2].decode()

    def close(self):
        self._input.close()
        self.socket.close()


class Redis(Connection):
    def call(self, *words):
        self.socket.sendall(" ".join(map(str, words)).encode() + b"\r\n")
        return self._read()

    def _read(self):
        line = self.read_line()
        kind, text = line[0], line[1:]
        if kind == "-":
            raise RefusedError(text)
        if kind in "$*" and text == "-1":
            return None
        if kind == "*":
            return [self._read() for _ in range(int(text))]
        return self.read_line() if kind == "$" else text


class Nats(Connection):
    def __init__(self, host, timeout=2.0):
        super().__init__(host, 4222, timeout)
        self._inbox = f"_INBOX.{secrets.token_hex(8)}"
        options = json.dumps({"verbose": False, "headers": True, "no_responders": True})
        self.socket.sendall(f"CONNECT {options}\r\nSUB {self._inbox} 1\r\n".encode())

    def request(self, subject, body=None):
        text = "" if body is None else json.dumps(body)
        self.socket.sendall(f"PUB {subject} {self._inbox} {len(text)}\r\n{text}\r\n".encode())
        while not (line := self.read_line()).startswith("MSG"):
            if line == "PING":
                self.socket.sendall(b"PONG\r\n")
            elif line.startswith(("HMSG", "-ERR")):  # only "no responders" has headers
                raise RefusedError(line)
        answer = json.loads(self.read_line())
        if "error" in answer:
            raise RefusedError(answer["error"])
        return answer
