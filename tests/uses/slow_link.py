"""A client that reads a reply steadily, but slowly."""

import socket
import time
from contextlib import suppress
from itertools import pairwise

from pykit import encode

from .plan import KB, MB
from .pool import Client, Command

STEP_BYTES = 256 * KB
STEP_SECONDS = 0.1
# Linux wakes a writer when a third of its send buffer is free, and the buffer has up to 4 MB.
WAKING_BYTES = 3 * MB // 2
END = b"the end of the export"


def is_cut_while_reading(client: Client, command: Command, timeout: int) -> bool:
    """A cut does not count if this process was held up for so long that the server could take it for idle."""
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, STEP_BYTES)
    # The moments at which the server could write again.
    moments = [time.monotonic()]
    received = 0
    tail = b""
    with suppress(ConnectionError):
        client.socket.sendall(encode(*command) + encode("ECHO", END))
        while chunk := client.socket.recv(STEP_BYTES):
            tail = (tail + chunk)[-2 * len(END) :]
            if END in tail:
                return False
            received += len(chunk)
            if received >= len(moments) * WAKING_BYTES:
                moments.append(time.monotonic())
            time.sleep(STEP_SECONDS * len(chunk) / STEP_BYTES)
    moments.append(time.monotonic())
    return not timeout or all(later - earlier < timeout / 2 for earlier, later in pairwise(moments))
