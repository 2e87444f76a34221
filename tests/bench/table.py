"""The loads behind the figures in docs/benchmarks. `tests/bench/run NAME --help` shows a load's options."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from pykit import REDIS, VALKEY

# Debian's Valkey has jemalloc, as most installations do.
DEBIAN_VALKEY = "valkey-sid"
PEERS = [REDIS, DEBIAN_VALKEY]
ALL = ["ours", *PEERS]
THREADED = ["ours:threads=2", "ours:threads=1", *(f"{peer}:io-threads=2" for peer in PEERS)]
MILLION = 1_000_000


@dataclass(frozen=True)
class Load:
    """`function` is in the folder `loads`. It gets a server's name and the options, and yields that server's figures.

    * `options` has the defaults of its own options.
    * `picture` is a function beside it, which draws the results.
    * `has_mean` adds the geometric mean of each table's ratios.
    * `takes_turns` is for a function that gets only the options, runs all servers side by side, and prints by itself.
    """

    function: str
    about: str
    servers: Sequence[str]
    rounds: int
    options: dict[str, object] = field(default_factory=dict)
    picture: str | None = None
    has_mean: bool = False
    has_fixed_ports: bool = False
    takes_turns: bool = False


LOADS = {
    "defaults": Load(
        "applications.defaults",
        "eight ordinary loads on untuned servers; needs memtier_benchmark",
        ["ours", f"{REDIS}:appendonly=yes"],
        5,
        {"memtier": "memtier_benchmark", "rows": "", "seconds": 4},
        has_mean=True,
    ),
    "many-clients": Load(
        "applications.many_clients",
        "commands that need many shards, a hot key or the scripts' gate",
        ["ours:appendonly=yes", f"{REDIS}:appendonly=yes"],
        3,
        {"rows": "", "keys": 100_000, "seconds": 1.2},
    ),
    "bullmq": Load(
        "applications.bullmq",
        "BullMQ's empty jobs, with and without the append-only file",
        [f"{server}:appendonly={choice}" for server in ("ours", REDIS) for choice in ("yes", "no")],
        3,
        {"seconds": 2.0},
    ),
    "workloads": Load(
        "workloads.compare_all",
        "Redis's own workloads; needs memtier_benchmark, PyYAML, and the folder of the specifications",
        ["ours:shards=64", *PEERS],
        1,
        {"memtier": "memtier_benchmark", "suites": "test-suites", "match": "", "turns": 3, "seconds": 0.08}
        | {"again": 0.0, "unpinned": False, "real-time": False},
        takes_turns=True,
    ),
    "throughput": Load(
        "strings.throughput",
        "GETs a second by the depth of the pipeline",
        THREADED,
        5,
        {"keys": MILLION, "seconds": 1.0},
        picture="draw_throughput",
    ),
    "latency": Load(
        "strings.latency",
        "percentiles of GET at half of the slowest server's throughput",
        THREADED,
        5,
        {"keys": 100_000, "seconds": 2.0},
        picture="draw_latency",
    ),
    "sharing": Load(
        "strings.sharing",
        "SETs beside a hot key or a busy script, under maxmemory, and with eight threads",
        ["ours"],
        5,
        {"keys": MILLION, "seconds": 1.0},
    ),
    "backends": Load(
        "strings.backends",
        "a GET on epoll and on io_uring",
        ["ours:io-backend=epoll", "ours:io-backend=uring", *ALL],
        5,
        {"keys": 100_000, "seconds": 1.0},
    ),
    "polling": Load(
        "strings.polling",
        "GETs on a schedule, with and without busy-poll-us",
        ["ours", "ours:busy-poll-us=200", "ours:busy-poll-us=2000"],
        5,
        {"keys": 100_000, "seconds": 1.0},
    ),
    "large": Load(
        "strings.large",
        "values of 32 KiB, and the longest wait while the keyspace grows",
        ALL,
        5,
        {"keys": 2 * MILLION, "seconds": 0.7},
    ),
    "everysec": Load(
        "strings.everysec",
        "a SET with appendfsync everysec",
        ["ours", DEBIAN_VALKEY],
        9,
        {"keys": 100_000, "requests": 100_000},
    ),
    "always": Load(
        "strings.always",
        "SETs a second with appendfsync always",
        ["ours", DEBIAN_VALKEY],
        9,
        {"keys": 100_000, "seconds": 2.0},
    ),
    "key-patterns": Load(
        "access.key_patterns",
        "the instructions of a restricted user's GET; needs valgrind",
        ["ours"],
        1,
        {"requests": 256_000},
    ),
    "tls": Load("access.tls", "a GET over TLS", ["ours", DEBIAN_VALKEY], 7, {"requests": 30_000}),
    "memory": Load("memory.by_kind", "resident bytes for a key, by the kind of its value", ALL, 1, {"keys": MILLION}),
    "compression": Load(
        "memory.compression",
        "resident bytes for a JSON text of 1 KB: filled, rewritten, on a replica and after a restart",
        ["ours", *PEERS],
        1,
        {"keys": 100_000},
    ),
    "compressible": Load(
        "caches.compressible",
        "a full cache's misses on JSON texts, at equal resident memory",
        ["ours", *PEERS],
        1,
        {"megabytes": 64, "requests": 500_000},
    ),
    "eviction": Load(
        "caches.eviction",
        "a full cache under each policy: a SET that evicts, and the hits of a Zipf load",
        ["ours:shards=64", *PEERS],
        1,
        {"policies": "", "seconds": 20.0},
    ),
    "misses": Load(
        "caches.misses",
        "a full cache on recorded traces, which --traces names with commas between them",
        ["ours:threads=8:maxmemory-policy=allkeys-density"]
        + [f"{REDIS}:maxmemory-policy=allkeys-{order}" for order in ("lru", "lfu")],
        1,
        {"traces": "", "requests": 100_000, "megabytes": 16, "equal": False},
        has_mean=True,
    ),
    "save": Load(
        "snapshots.save",
        "latency and memory during a snapshot and a rewrite, and the next start; needs the release build of save_load",
        ["ours", DEBIAN_VALKEY, "redis-8.2.3"],
        2,
        {"keys": MILLION, "seconds": 5, "generator": "target/release/save_load"},
    ),
    "collections": Load(
        "snapshots.collections",
        "how long others wait while a huge collection is saved, read, united or deleted",
        ["ours", VALKEY],
        1,
        {"elements": 10 * MILLION, "types": ""},
    ),
    "replica": Load(
        "replication.backlog",
        "a SET on a primary, and on a replica that applies a backlog",
        ["ours", DEBIAN_VALKEY],
        5,
        {"keys": MILLION, "seconds": 0.7},
    ),
    "replication": Load(
        "replication.full_sync_and_stream",
        "a full sync under writes, and a replicated SET",
        ["ours", VALKEY],
        5,
        {"keys": 5 * MILLION, "requests": MILLION, "seconds": 4.0},
    ),
    "quorum": Load(
        "replication.quorum",
        "SETs that are on two of three disks when they are acknowledged; TMPDIR chooses the disk",
        ["ours", DEBIAN_VALKEY],
        5,
        {"seconds": 10.0},
    ),
    "migration": Load(
        "clusters.move_slots",
        "slots full of keys move atomically, while a client writes to these keys",
        ["ours", VALKEY],
        3,
        {"slots": 4096, "keys": MILLION},
        has_fixed_ports=True,
    ),
    "big-key-migration": Load(
        "clusters.move_big_keys",
        "a big string and a big hash move between two groups that have a replica each",
        ["ours"],
        1,
        {"megabytes": 500},
        has_fixed_ports=True,
    ),
    "documents": Load(
        "documents.documents", "JSON, search and time series", ["ours", "redis-stack"], 3, {"count": 20_000}
    ),
    "querying": Load(
        "documents.querying",
        "what many querying clients do to a writer, a reader, a replica and a save",
        ["ours"],
        1,
        {"documents": MILLION, "clients": 50, "seconds": 20},
    ),
    "recall": Load(
        "vectors.recall",
        "recall against the cost of a query; needs numpy and faiss-cpu, and takes a file of tests/bench/embeddings",
        ["ours", "redis-stack", "faiss"],
        1,
        {"elements": 20_000, "vectors": ""},
        picture="draw_recall",
    ),
    "vectors": Load(
        "vectors.vector_sets",
        "inserts, removals and filtered queries of a vector set; needs numpy",
        ["ours", REDIS],
        1,
        {"elements": 20_000, "vectors": "", "quantization": "Q8"},
    ),
    "extensions": Load(
        "extensions.extensions",
        "a plug-in, sketches and an array; needs a build with --features wasm",
        ["ours", "redis-bloom-2.8.2"],
        5,
        {"requests": 200_000},
    ),
    "engines": Load(
        "engines.beside_kvrocks",
        "YCSB, strings and single elements on a storage engine, with about the resident memory of kvrocks",
        ["ours:storage-engine=fjall", "kvrocks"],
        5,
        {"parts": "", "megabytes": 110, "records": 240_000, "operations": 100_000},
    ),
    "soak": Load(
        "engines.soak",
        "an engine's files and memory through overwrites, expiry and saves",
        ["ours:storage-engine=fjall"],
        1,
        {"minutes": 30.0, "keys": 100_000, "rate": 1500},
    ),
}
