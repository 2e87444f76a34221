"""Slots that move by CLUSTER MIGRATESLOTS. The servers have `appendfsync everysec`, and make no rewrites."""

import binascii
import functools
import gc
import itertools
import random
import sys
import tempfile
import threading
import time
from argparse import Namespace
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from pykit import Connection, ErrorReply, Node, encode, wait_for
from pykit.cluster import SLOTS, Cluster, form, migrate, slot_of, tag_of

from .figures import MILLISECONDS, RATE, SECONDS, Figures, Unit
from .subject import pour

DIRECTIVES = ["--appendfsync", "everysec", "--auto-aof-rewrite-percentage", 0, "--enable-debug-command", "yes"]
VALUE_BYTES = 64
FIELD_BYTES = 1000
MEGABYTE = 1_000_000
INTERVAL = 0.001
WRITES_AN_INTERVAL = 20
FULL_SYNCS = Unit("full syncs of replicas")


class Writer:
    """A cluster client that sends a batch of SETs every millisecond, and waits for its replies. It follows -MOVED."""

    def __init__(self, node: Node, keys: Sequence[str], batch: int) -> None:
        self.written: dict[str, bytes] = {}
        self.writes = 0
        self._longest = 0.0
        self._keys, self._batch = [(key, slot_of(key)) for key in keys], batch
        self._owners = dict.fromkeys(range(SLOTS), node.port)
        self._connect = functools.cache(Connection)
        self._error: Exception | None = None
        self._is_stopping = False
        gc.freeze()
        # The thread must not wait long for its turn.
        sys.setswitchinterval(INTERVAL / 2)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        keys = itertools.cycle(self._keys)
        try:
            while not self._is_stopping:
                begin = time.monotonic()
                self._write(list(itertools.islice(keys, self._batch)), b"%0*d" % (VALUE_BYTES, self.writes))
                seconds = time.monotonic() - begin
                self._longest = max(self._longest, seconds)
                self.writes += self._batch
                time.sleep(max(0, INTERVAL - seconds))
        except (AssertionError, OSError) as error:
            self._error = error

    def _write(self, keys: list[tuple[str, int]], value: bytes) -> None:
        while keys:
            shares = defaultdict(list)
            for key, slot in keys:
                shares[self._owners[slot]].append((key, slot))
            keys = []
            for port, share in shares.items():
                connection = self._connect(port)
                connection.socket.sendall(b"".join(encode("SET", key, value) for key, _ in share))
                for key, slot in share:
                    if isinstance(reply := connection.reply(), ErrorReply):
                        assert reply.startswith(b"MOVED "), f"a SET gets {reply!r}"
                        self._owners[slot] = int(reply.rpartition(b":")[2])
                        keys.append((key, slot))
                    else:
                        self.written[key] = value

    def take_longest_ms(self) -> float:
        """Returns the longest time of a batch since the last call, including the one that is under way."""
        writes = self.writes
        wait_for(lambda: self.writes > writes or self._error, "a reply to the load", pause=INTERVAL)
        assert not self._error, f"the load has failed: {self._error}"
        longest, self._longest = self._longest, 0
        return longest * 1000

    def check(self, cluster: Cluster) -> None:
        """Ends the load. Each key must hold its last acknowledged value."""
        self._is_stopping = True
        self._thread.join()
        assert not self._error, f"the load has failed: {self._error}"
        stored = cluster.route([("GET", key) for key in self.written])
        wrong = [key for key, value in zip(self.written, stored, strict=True) if value != self.written[key]]
        assert not wrong, f"{len(wrong)} keys lack their last write, such as {wrong[0]}"


@contextmanager
def two_groups(server: str, has_replicas: bool = False) -> Iterator[tuple[Cluster, Node, Node]]:
    """Yields a cluster and its primaries. The second has only the last slot."""
    with tempfile.TemporaryDirectory() as folder, Cluster(server, Path(folder), *DIRECTIVES) as cluster:
        nodes = [cluster.start_node() for _ in range(4 if has_replicas else 2)]
        form(nodes, [range(SLOTS - 1), range(SLOTS - 1, SLOTS)])
        wait_for(lambda: len(cluster.group_of(0) + cluster.group_of(SLOTS - 1)) == len(nodes), "all nodes in the map")
        cluster.settle()
        yield cluster, nodes[0], nodes[1]


@functools.cache
def keys_in(slots: int, count: int) -> list[bytes]:
    """The first `count` keys that fall into the lowest slots."""
    numbered = (b"key:%012d" % number for number in itertools.count())
    return list(itertools.islice((key for key in numbered if binascii.crc_hqx(key, 0) % SLOTS < slots), count))


def move_slots(name: str, options: Namespace) -> Figures:
    assert 0 < options.slots < SLOTS - 1, f"--slots must be from 1 to {SLOTS - 2}"
    keys = keys_in(options.slots, options.keys)
    sample = [key.decode() for key in random.Random(0).sample(keys, min(len(keys), 50_000))]
    with two_groups(name) as (cluster, source, target):
        pour(source.port, (encode(b"SET", key, b"v" * VALUE_BYTES) for key in keys))
        writer = Writer(source, sample, WRITES_AN_INTERVAL)
        writer.take_longest_ms()
        time.sleep(1)
        yield MILLISECONDS, "longest pause in the second before", writer.take_longest_ms()
        begin = time.monotonic()
        writes = writer.writes
        migrate(source, target, 0, options.slots - 1)
        seconds = time.monotonic() - begin
        yield SECONDS, "the move", seconds
        yield RATE, "writes meanwhile", (writer.writes - writes) / seconds / 1000
        yield MILLISECONDS, "longest pause meanwhile", writer.take_longest_ms()
        wait_for(lambda: source.ask("DBSIZE") == 0, "a source without the keys")
        time.sleep(0.5)
        yield MILLISECONDS, "longest pause while the source drops the keys", writer.take_longest_ms()
        writer.check(cluster)
        assert (count := target.ask("DBSIZE")) == options.keys, f"the target has {count} keys"


def build_big_key(node: Node, key: str, kind: str, options: Namespace) -> None:
    """Every megabyte differs, so that a piece in the wrong place changes the digest. No part can be compressed."""
    generator = random.Random(0)
    with Connection(node.port) as connection:
        for number in range(options.megabytes):
            data = generator.randbytes(MEGABYTE)
            if kind == "string":
                reply = connection.command("APPEND", key, data)
            else:
                starts = range(0, MEGABYTE, FIELD_BYTES)
                pairs = ((b"%d:%d" % (number, start), data[start : start + FIELD_BYTES]) for start in starts)
                reply = connection.command("HSET", key, *itertools.chain.from_iterable(pairs))
            assert not isinstance(reply, ErrorReply), reply


def await_replica(primary: Node) -> None:
    """WAIT concerns the writes of its own connection, so it follows one."""
    slot = next(first for first, _, port, _ in reversed(primary.slot_map()) if port == primary.port)
    replies = primary.pipeline([("INCR", tag_of(slot) + "mark"), ("WAIT", 1, 50_000)])
    assert replies[1] == 1, f"the replica of {primary} does not catch up"


def move_big_key(name: str, options: Namespace, kind: str) -> Figures:
    key = tag_of(0) + "big"
    with two_groups(name, has_replicas=True) as (cluster, source, target):

        def reigns() -> list[tuple[str, str]]:
            views = [node.info("group") for node in cluster.nodes]
            return [(view["group_epoch"], view["group_role"]) for view in views]

        def full_syncs() -> int:
            return sum(int(node.info("stats")["sync_full"]) for node in (source, target))

        build_big_key(source, key, kind, options)
        await_replica(source)
        [digest] = source.ask("DEBUG", "DIGEST-VALUE", key)
        assert digest.strip(b"0"), "the key has no digest"
        cluster.settle()
        before, syncs = reigns(), full_syncs()
        others = [tag_of(0) + "beside", tag_of(1) + "staying", tag_of(SLOTS - 1) + "at the target"]
        writer = Writer(source, others, len(others))
        writer.take_longest_ms()
        begin = time.monotonic()
        migrate(source, target, 0, 0)
        yield SECONDS, f"the move of a {kind}", time.monotonic() - begin
        await_replica(target)
        yield SECONDS, f"until the target's replica has the {kind}", time.monotonic() - begin
        yield MILLISECONDS, f"longest pause of another client, {kind}", writer.take_longest_ms()
        yield FULL_SYNCS, kind, full_syncs() - syncs
        writer.check(cluster)
        cluster.settle()
        assert (after := reigns()) == before, f"epochs and roles were {before}, and are {after}"
        for node in cluster.group_of(0):
            assert node.ask("DEBUG", "DIGEST-VALUE", key) == [digest], f"the key differs on {node}"
        for node in cluster.group_of(1):
            wait_for(lambda node=node: node.ask("CLUSTER", "COUNTKEYSINSLOT", 0) == 0, f"{node} without the key")


def move_big_keys(name: str, options: Namespace) -> Figures:
    """Their digests must stay the same, and no group may have an election."""
    for kind in "string", "hash":
        yield from move_big_key(name, options, kind)
