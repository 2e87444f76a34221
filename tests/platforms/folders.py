"""A data folder that the server writes on one processor and opens on another."""

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pykit import ErrorReply, Server, encode, wait_for

ON_ENGINE = ["--appendonly", "no", "--storage-engine"]
# The options of each way to keep data.
STORAGES = {
    "append-only file": ["--appendonly", "yes"],
    "snapshot": ["--appendonly", "no"],
    "fjall": [*ON_ENGINE, "fjall"],
    # The emulator cannot map the default of a terabyte.
    "lmdb": [*ON_ENGINE, "lmdb", "--engine-map-size", "1gb"],
}
FUNCTION = "#!lua name=library\nredis.register_function('remainder', function() return tostring(1e17 % 0.3) end)"
# Reads that depend on a hash, or on arithmetic with floats.
QUESTIONS: list[tuple[object, ...]] = [
    ("DBSIZE",),
    ("PFCOUNT", "large:visitors", "small:visitors"),
    ("BITCOUNT", "large:bits"),
    ("BF.MEXISTS", "large:filter", *range(2900, 3100)),
    ("GEOSEARCH", "small:places", "FROMLONLAT", 10, 10, "BYRADIUS", 9000, "km", "ASC", "WITHDIST", "WITHCOORD"),
    ("HGET", "large:hash", "field 2999"),
    ("ZSCORE", "large:scores", "member 2999"),
    ("SISMEMBER", "large:set", "member 2999"),
    ("FCALL", "remainder", 0),
]


def writes(prefix: str, count: int) -> Iterator[tuple[object, ...]]:
    """Each kind of value with `count` elements. Bytes above 127 would show a `char` with another sign."""
    numbers = range(count)
    yield "MSET", *(word for n in numbers for word in (b"%s:\xff\x80%d" % (prefix.encode(), n), b"\xfe" * (n % 70)))
    yield "RPUSH", f"{prefix}:list", *(n**5 - 99 for n in numbers)
    yield "SADD", f"{prefix}:numbers", *(-n * 77 for n in numbers)
    yield "SADD", f"{prefix}:set", *(f"member {n}" for n in numbers)
    yield "HSET", f"{prefix}:hash", *(word for n in numbers for word in (f"field {n}", n / 7))
    yield "HEXPIREAT", f"{prefix}:hash", int(time.time()) + 86400, "FIELDS", 1, "field 1"
    yield "ZADD", f"{prefix}:scores", *(word for n in numbers for word in (n / 3 - 5, f"member {n}"))
    yield "ZINCRBY", f"{prefix}:scores", 0.1, "member 1"
    yield "GEOADD", f"{prefix}:places", *(word for n in numbers for word in (n * 7.3 % 170, n * 3.1 % 80, n))
    yield "PFADD", f"{prefix}:visitors", *range(count * 3)
    yield "BF.MADD", f"{prefix}:filter", *numbers
    yield "SET", f"{prefix}:bits", bytes(n * n % 251 for n in range(count * 30)), "EX", 86400
    yield "INCRBYFLOAT", f"{prefix}:float", "0.1"
    yield "INCRBYFLOAT", f"{prefix}:float", "1e-17"
    for number in range(min(count, 300)):
        yield "XADD", f"{prefix}:stream", "*", "number", number
    yield "XGROUP", "CREATE", f"{prefix}:stream", "readers", 0
    yield "XREADGROUP", "GROUP", "readers", "first", "COUNT", 3, "STREAMS", f"{prefix}:stream", ">"


def ask(server: Server, *words: object) -> Any:
    reply = server.command(*words)
    assert not isinstance(reply, ErrorReply), f"{words[0]}: {reply!r}"
    return reply


def fill(server: Server, prefix: str, count: int) -> None:
    for request in writes(prefix, count):
        ask(server, *request)


def observe(server: Server) -> dict[str, Any]:
    """The single keys are read first, while an engine must still look them up by their hashes."""
    answers = {str(question[0]): ask(server, *question) for question in QUESTIONS}
    answers["MGET"] = ask(server, "MGET", *(b"large:\xff\x80%d" % n for n in range(3000)))
    return answers | {"DEBUG DIGEST": ask(server, "DEBUG", "DIGEST")}


def compare(server: Server, expected: dict[str, Any]) -> None:
    for name, answer in observe(server).items():
        assert answer == expected[name], f"{name} gives {answer!r:.200}, and gave {expected[name]!r:.200}"


def save_and_stop(server: Server, storage: str) -> dict[str, Any]:
    """Returns what the next server must find."""
    found = observe(server)
    assert found["DEBUG DIGEST"].strip(b"0"), "the digest covers no key"
    # With an engine, SAVE would also write a snapshot, which could hide a fault.
    server.connection.socket.sendall(encode("SHUTDOWN", "NOSAVE" if storage == "append-only file" else "SAVE"))
    server.process.wait(120)
    assert server.process.returncode == 0, server.output()
    return found


def there_and_back(first: Path, second: Path, storage: str) -> None:
    """`first` creates the folder, `second` opens and extends it, and `first` opens it again."""
    with tempfile.TemporaryDirectory() as folder:

        def start(program: Path) -> Server:
            return Server(program, "--dir", folder, "--enable-debug-command", "yes", *STORAGES[storage])

        with start(first) as server:
            fill(server, "large", 3000)
            ask(server, "FUNCTION", "LOAD", FUNCTION)
            if storage == "append-only file":
                ask(server, "BGREWRITEAOF")
                wait_for(lambda: b"aof_rewrite_in_progress:0" in ask(server, "INFO", "persistence"), seconds=120)
            fill(server, "small", 20)
            expected = save_and_stop(server, storage)
        with start(second) as server:
            compare(server, expected)
            fill(server, "later", 3000)
            expected = save_and_stop(server, storage)
        with start(first) as server:
            compare(server, expected)
