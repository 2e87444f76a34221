"""A RESP2 connection that needs no client library."""

import socket
import ssl
from collections.abc import Sequence
from typing import Any, Self

_CLOSED = "the server closed the connection"


class ErrorReply(bytes):
    """The text of an error reply, without its minus sign."""


def encode(*words: object) -> bytes:
    """Returns one request. A word that is not bytes is sent as its text."""
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


class Connection:
    """Replies are bytes, integers, lists, None or an `ErrorReply`."""

    def __init__(
        self, port: int, timeout: float | None = 600, tls: ssl.SSLContext | None = None, host: str = "127.0.0.1"
    ) -> None:
        self.socket = socket.create_connection((host, port), timeout)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="localhost")
        self._reader = self.socket.makefile("rb")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._reader.close()
        self.socket.close()

    def command(self, *words: object) -> Any:
        self.socket.sendall(encode(*words))
        return self.reply()

    def commands(self, requests: Sequence[Sequence[object]]) -> list[Any]:
        self.socket.sendall(b"".join(encode(*words) for words in requests))
        return [self.reply() for _ in requests]

    def reply(self) -> Any:
        """A reply that breaks off with its connection does not pass for a shorter one."""
        line = self._reader.readline()
        if not line.endswith(b"\n"):
            raise ConnectionResetError(_CLOSED)
        kind, rest = line[:1], line[1:-2]
        match kind:
            case b"+":
                return rest
            case b"-":
                return ErrorReply(rest)
            case b":":
                return int(rest)
            case b"$":
                return self._bulk(int(rest)) if int(rest) >= 0 else None
            case b"*":
                return [self.reply() for _ in range(int(rest))] if int(rest) >= 0 else None
            case _:
                raise ValueError(f"not a RESP2 reply: {line!r}")

    def _bulk(self, length: int) -> bytes:
        data = self._reader.read(length + 2)
        if len(data) < length + 2:
            raise ConnectionResetError(_CLOSED)
        return data[:-2]
