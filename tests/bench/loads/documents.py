"""JSON, search and time series. The CPU includes what a server does after its reply, such as indexing.

Texts have 30 words of 20,000, which are as unevenly frequent as those of a language.
"""

import itertools
import json
import random
import threading
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable

from pykit import Connection, ErrorReply, wait_for

from .figures import BYTES, CPU, MEGABYTES, MILLISECONDS, SECONDS, Figures, Unit, percentile
from .subject import Request, Subject

INDEX = "FT.CREATE", "i", "SCHEMA", "body", "TEXT", "kind", "TAG", "SORTABLE", "n", "NUMERIC", "SORTABLE"
ERRORS = Unit("error replies")
WORDS = ["".join(letters) for letters in itertools.islice(itertools.product("bdfgklmnprtvz", "aiou", repeat=3), 20_000)]
FREQUENCIES = list(itertools.accumulate(1 / rank for rank in range(1, len(WORDS) + 1)))


def filling(server: Subject, title: str, requests: list[Request], things: int) -> Figures:
    before = server.used_memory()
    yield CPU, title, server.cost_of(requests)[0]
    yield BYTES, title, (server.used_memory() - before) / things


def person(number: int) -> str:
    address = {"street": f"{number % 999} Harbour Road", "city": "Shiraz", "zip": f"{number % 90_000 + 10_000}"}
    fields = {"id": number, "name": f"Person {number}", "age": number % 90, "active": True, "score": number / 8}
    return json.dumps(fields | {"tags": ["red", "green", "blue"], "address": address}, separators=(",", ":"))


def string_figures(server: Subject, count: int) -> Figures:
    """What the documents cost as plain strings, for comparison."""
    writes: list[Request] = [("SET", f"person:{at}", person(at)) for at in range(count)]
    yield from filling(server, "SET of a JSON text", writes, count)


def json_figures(server: Subject, count: int) -> Figures:
    keys = [f"person:{number}" for number in range(count)]
    yield from filling(server, "JSON.SET", [("JSON.SET", key, "$", person(at)) for at, key in enumerate(keys)], count)
    for title, command, *arguments in [
        ("JSON.GET of a document", "JSON.GET"),
        ("JSON.GET of a field", "JSON.GET", "$.address.city"),
        ("JSON.NUMINCRBY", "JSON.NUMINCRBY", "$.age", 1),
        ("JSON.ARRAPPEND", "JSON.ARRAPPEND", "$.tags", '"new"'),
    ]:
        yield CPU, title, server.cost_of([(command, key, *arguments) for key in keys])[0]
    for size, people in ("1 KB", 6), ("10 MB", 60_000):
        server.send([("JSON.SET", "all", "$", f"[{','.join(map(person, range(people)))}]")])
        change = ("JSON.NUMINCRBY", "all", f"$[{people // 2}].age", 1)
        yield CPU, f"JSON.NUMINCRBY in {size}", server.cost_of([change] * count)[0]


def search_figures(server: Subject, count: int) -> Figures:
    chance = random.Random(1)

    def writes() -> list[Request]:
        texts = (" ".join(chance.choices(WORDS, cum_weights=FREQUENCIES, k=30)) for _ in range(count))
        return [("HSET", f"doc:{at}", "body", text, "kind", f"k{at % 100}", "n", at) for at, text in enumerate(texts)]

    server.send([INDEX])
    yield from filling(server, "HSET with an index", writes(), count)
    for title, queries in {
        "a rare word": WORDS[5000:7000],
        "two words": [f"{WORDS[at % 50 + 20]} {WORDS[at + 200]}" for at in range(2000)],
        "a frequent word": WORDS[:10] * 10,
        "a prefix": [f"{word[:5]}*" for word in WORDS[4000:6000:4]],
        "a tag": [f"@kind:{{k{at % 100}}}" for at in range(1000)],
        "100 numbers": [f"@n:[{at} {at + 99}]" for at in range(2000)],
    }.items():
        yield CPU, f"FT.SEARCH for {title}", server.cost_of([("FT.SEARCH", "i", query) for query in queries])[0]
    for title, field in ("a number", "n"), ("a tag", "kind"):
        sorting = "FT.SEARCH", "i", "*", "SORTBY", field
        yield CPU, f"FT.SEARCH for all, sorted by {title}", server.cost_of([sorting] * 50)[0]
    grouping = ("FT.AGGREGATE", "i", "*", "GROUPBY", 1, "@kind", "REDUCE", "AVG", 1, "@n")
    yield CPU, "FT.AGGREGATE of all by a tag", server.cost_of([grouping] * 20)[0]
    yield CPU, "HSET that replaces a text", server.cost_of(writes())[0]


def series_figures(server: Subject, count: int) -> Figures:
    keys = [f"sensor:{number}" for number in range(20)]
    server.send([("TS.CREATE", key, "LABELS", "room", at % 2) for at, key in enumerate(keys)])
    times = range(0, count // 2 * 1000, 1000)
    adds = [("TS.ADD", key, at, 20 + at // 1000 % 37 / 10) for at in times for key in keys]
    yield from filling(server, "TS.ADD", adds, len(adds))
    ranges = [("TS.RANGE", key, 500_000, 599_000) for key in keys]
    yield CPU, "TS.RANGE of 100 samples", server.cost_of(ranges * 50)[0]
    hourly = "-", "+", "AGGREGATION", "avg", 3_600_000
    yield CPU, "TS.RANGE of all, by the hour", server.cost_of([("TS.RANGE", key, *hourly) for key in keys] * 10)[0]
    filtered = "TS.MRANGE", *hourly, "FILTER", "room=1"
    yield CPU, "TS.MRANGE of ten series, by the hour", server.cost_of([filtered] * 20)[0]


def documents(name: str, options: Namespace) -> Figures:
    for family in string_figures, json_figures, search_figures, series_figures:
        with Subject(name) as server:
            yield from family(server, options.count)


STARVED_SECONDS = 2
QUERIES: list[Request] = [
    ("FT.SEARCH", "i", "w77 w78"),
    ("FT.SEARCH", "i", "@kind:{k7} @n:[0 5000]"),
    ("FT.SEARCH", "i", "all", "SORTBY", "n", "DESC"),
    ("FT.AGGREGATE", "i", "*", "GROUPBY", 1, "@kind", "REDUCE", "COUNT", 0),
]


def write(number: int) -> Request:
    text = " ".join(f"w{random.randrange(10_000)}" for _ in range(4))
    return "HSET", f"doc:{number}", "body", f"all {text}", "kind", f"k{number % 100}", "n", number


class Client(threading.Thread):
    """Sends one request at a time until it is told to end, and notes the delays and the errors."""

    def __init__(self, port: int, request: Callable[[], Request], pause: float, end: threading.Event) -> None:
        super().__init__(daemon=True)
        self.delays: list[float] = []
        self.errors: Counter[bytes] = Counter()
        self._port, self._request, self._pause, self._end = port, request, pause, end
        self.start()

    def run(self) -> None:
        with Connection(self._port) as connection:
            while not self._end.wait(self._pause):
                begin = time.perf_counter()
                reply = connection.command(*self._request())
                self.delays.append(time.perf_counter() - begin)
                if isinstance(reply, ErrorReply):
                    self.errors[reply] += 1


def client_figures(title: str, clients: list[Client]) -> Figures:
    delays = [delay * 1000 for client in clients for delay in client.delays]
    for label, share in ("median", 0.5), ("p99", 0.99), ("longest", 1):
        yield MILLISECONDS, f"{title}: {label}", percentile(delays, share)
    yield ERRORS, title, sum(client.errors.total() for client in clients)


def other_work(node: Subject, replica: Subject, options: Namespace) -> Figures:
    def timed(title: str, is_done: Callable[[], bool]) -> tuple[Unit, str, float]:
        start = time.perf_counter()
        wait_for(is_done, title, seconds=300)
        return SECONDS, title, time.perf_counter() - start

    def has_saved() -> bool:
        fields = node.info("persistence")
        return fields["rdb_saves"] != "0" and fields["rdb_bgsave_in_progress"] == "0"

    end = time.monotonic() + options.seconds
    node.send([("BGSAVE", "SCHEDULE")])
    yield timed("BGSAVE", has_saved)
    replica.send([("REPLICAOF", *node.address)])
    yield timed("full sync", lambda: replica.field("replication", "master_link_status") == "up")
    counting = "FT.SEARCH", "i", "*", "LIMIT", 0, 0
    yield timed("the replica's index", lambda: replica.command(*counting) == [options.documents])
    time.sleep(max(0, end - time.monotonic()))
    node.command("SET", "last", 1)
    yield timed("the replica's lag", lambda: replica.command("GET", "last") == b"1")


def querying(name: str, options: Namespace) -> Figures:
    """The node is untuned, with a `maxmemory` a quarter above its data. Half of the queries read every document."""
    with Subject(name, is_untuned=True) as node, Subject(name, is_untuned=True) as replica:
        node.send([INDEX, *map(write, range(options.documents))])
        node.await_idleness()
        node.command("CONFIG", "SET", "maxmemory", node.used_memory() * 5 // 4)
        end = threading.Event()
        queries = itertools.islice(itertools.cycle(QUERIES), options.clients)
        asking = [Client(node.port, lambda query=query: query, 0, end) for query in queries]
        writer = Client(node.port, lambda: write(random.randrange(options.documents)), 0.001, end)
        reader = Client(node.port, lambda: ("GET", "other"), 0.001, end)
        yield from other_work(node, replica, options)
        end.set()
        for client in *asking, writer, reader:
            client.join()
        for at, query in enumerate(QUERIES[: options.clients]):
            yield from client_figures(" ".join(map(str, query)), asking[at :: len(QUERIES)])
        for title, client in ("HSET", writer), ("GET", reader):
            assert not client.errors and max(client.delays) <= STARVED_SECONDS, f"{title} starves: {client.errors}"
            yield from client_figures(title, [client])
        yield MEGABYTES, "most resident memory", node.process_figure("status", "VmHWM") / 1000
