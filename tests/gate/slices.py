"""The stages outside the core. Each takes a few minutes, and those of a round share a subject or a build."""

from collections.abc import Callable, Iterator
from functools import partial

from .kinds import (
    PACKAGES,
    PYTEST,
    PYTHON,
    SERVER_TESTS,
    SIMULATOR,
    SIMULATOR_BUILD,
    TOOLS,
    computing,
    serving,
    simulating,
    step,
    with_clients,
    with_harness,
)
from .plan import Plan
from .rotation import UNSAFE_CODE
from .stage import Lane, Network, Stage

ON_URING = "SIMURGH_IO_BACKEND=uring"
ON_FJALL = "SIMURGH_STORAGE_ENGINE=fjall"
# Every key leaves memory after every command. That takes several syncs, so the files lie in memory.
COLD = f"TMPDIR=/dev/shm SIMURGH_ENGINE_DROP_KEYS=yes {ON_FJALL}"
SHRUNK = "SIMURGH_STRING_COMPRESSION=eager"
CASES = "target/debug/cases check ours tests/cases/*.case"
# A Tcl test writes 14 MB for a paused replica, and expects 2 MB to stay in the primary. A receive buffer of 32 MiB
# can take it all. This allows 6 MiB in the stage's own namespace, unless a container forbids the change.
SMALL_SOCKETS = "echo 4096 131072 6291456 > /proc/sys/net/ipv4/tcp_rmem || true"
# The width of a stage that starts up to hundreds of busy threads.
ALONE = Lane.SERVERS.width

# Parts of the paths that belong to a subject.
GROUPS = "/group/ actors/log/ cluster/src/"
SLOTS = "/slots/ /migration/ /cluster/"
REPLICATION = "/replication/ actors/log/ store/src/role/"
FILES = "/persistence/ actors/log/ /log_host.rs storage/formats/"
ENGINES = "/engine /cold/ /paged/"
LOCKS = "/queued_lock log/src/log/ /shard/ /memory/ /execution/"
COMMANDS = "storage/commands/ storage/values/ storage/processor/ storage/src/ protocol/commands/ tests/grammar/"
COMMANDS += " storage/phrases/"
RING = "/ring/"

# Parts of the names of the tests in `tests/tests` that need a build of their own, or the whole machine.
APART = ["released::", "redis_8_10", "five_million"]


def server_tests(folders: str, threads: int = 3) -> str:
    """The command for all tests of these folders, the ignored ones too. A filter would match anywhere in a name."""
    names = f"{SERVER_TESTS} --list | grep -oE '^({'|'.join(folders.split())})::.*: ' | grep -vE '{'|'.join(APART)}'"
    return f"{names} | sed 's/: $//' | xargs -r {named_tests('--exact', threads)}"


def named_tests(filters: str, threads: int = 2) -> str:
    return f"{SERVER_TESTS} --include-ignored --test-threads {threads} {filters}"


def parts(count: int) -> Iterator[tuple[int, str]]:
    return ((number, f"--part {number}/{count}") for number in range(1, count + 1))


# Each folder of `tests/tests` but `progress`, and the paths that it is about.
SERVER_FOLDERS = {
    "service access cli compatibility": "actors/ protocol/ storage/keyspace/ tests/src/ Cargo.",
    "concurrency meetings plugins pools": "actors/node/ actors/kernel/ actors/scripting/",
    "persistence starting upgrade": f"{FILES} /upgrade/ /handover/",
    "engines": ENGINES,
    "replication": f"{REPLICATION} storage/types/ /follow",
    "group cluster": f"{GROUPS} {SLOTS}",
}


def server(plan: Plan) -> Iterator[Stage]:
    """`tests/tests` on the release build, with the tests that `cargo test` ignores."""
    tests = partial(with_harness, network=Network.AS_CALLER, width=2)
    amounts = plan.amount("", "export UPGRADES=100 GUESTS=10000\n")
    for folders, about in SERVER_FOLDERS.items():
        own = " ".join(f"tests/tests/{folder}/" for folder in folders.split())
        yield tests(f"server-{folders.split()[0]}", amounts + server_tests(folders), about=f"{about} {own}")
    progress = f"export PROGRESS_ROUNDS={plan.amount(3, 300)}\n{server_tests('progress', 1)}"
    yield tests("progress", progress, width=ALONE, about=f"{LOCKS} /progress/")
    yield tests("large-upgrade", named_tests("five_million"), about="/upgrade/")
    yield with_harness("cases-ours", CASES, about="tests/cases/")
    yield serving("getting-started", "tests/getting_started.py", network=Network.HOST, about="getting")


def simulator(plan: Plan) -> Iterator[Stage]:
    # With fewer than about 1,200 seeds, it is luck whether every command and directive is used.
    swarm = f"{SIMULATOR} run --scenario swarm --seeds {plan.seeds(1400, 20_000)} --reach-all"
    simulated = "sim/ protocol/ actors/node/ actors/store/ actors/log/ storage/keyspace/"
    yield simulating("simulator", swarm, about=simulated)
    for name, scenario, seeds, about in [
        # Any 154 seeds in a row have each pair of the parts of a story.
        ("stories", "stories", plan.seeds(154, 15_400), f"{simulated} {COMMANDS}"),
        ("faults", "mixed --with faults", plan.seeds(150, 5000), simulated),
        ("replication", "replication", plan.seeds(25, 10_000), REPLICATION),
        ("group", "group", plan.seeds(88, 40_000), GROUPS),
        ("cluster", "cluster", plan.seeds(36, 25_000), SLOTS),
        ("mishaps", "mishaps", plan.seeds(12, 5000), GROUPS),
        ("engine", "engine", plan.seeds(90, 20_000), ENGINES),
        ("search", "search", plan.seeds(40, 4000), "/search/ /indexes/"),
        ("search-lasting", "search --lasting", plan.seeds(10, 1000), "/search/"),
        ("lasting", "mixed --lasting", plan.seeds(16, 5000), GROUPS),
        # A new primary waited for its slow saves, and was replaced by a member that was as slow.
        ("slow-survivors", "cluster --lasting=slow-survivors", "84003076..84003077", GROUPS),
    ]:
        yield simulating(f"simulator-{name}", f"{SIMULATOR} run --scenario {scenario} --seeds {seeds}", about=about)
    yield simulating("same-seed-twice", f"{SIMULATOR} check-replay {plan.seeds(20, 200)}", about="sim/ actors/kernel/")
    yield simulating("workloads", f"tests/workloads/run {SIMULATOR}", about="tests/workloads/ sim/src/custom")
    kernel = f"cargo test --locked -p simurgh-kernel --lib {SIMULATOR_BUILD}"
    yield simulating("simulated-kernel", kernel, about="kernel/src/simulat kernel/src/net/simulat")
    # Clippy also checks each crate of the workspace that the simulator depends on.
    yield step("lints-simulated", f"cargo clippy -p simurgh-sim {SIMULATOR_BUILD} -- -D warnings", about="sim/")


def mistakes(plan: Plan) -> Iterator[Stage]:
    """Whether the simulator and the stress run find what was planted for them."""
    search = f"{SIMULATOR} mutants 0..{plan.amount(2000, 5000)}"
    yield simulating("planted-mistakes", search, about="/mistakes /judge /reference/")
    planted = partial(serving, needs=("build-planted",), width=ALONE, about="/stress/")
    rare = plan.amount("", "tests/stress/planted --no-build --seconds 7200 write-after-kill\n")
    yield planted("stress-finds-faults", f"{rare}tests/stress/planted --no-build")


def suites(plan: Plan) -> Iterator[Stage]:
    tcl = partial(serving, about="tests/tcl/")
    yield tcl("tcl-valkey", "tests/tcl/run --short --suite valkey --jobs 3", about=f"tests/tcl/ {COMMANDS}")
    yield tcl("tcl-redis-8.10", "tests/tcl/run --suite redis-8.10")
    for suite in "redis-8.2", "valkey":
        yield tcl(f"tcl-{suite}-long", f"tests/tcl/run --long --suite {suite}")
    yield tcl("tcl-cluster", f"tests/tcl/run --cluster {plan.amount('--short', '')}", about=SLOTS)
    # The files of these keep up to ten servers and their loads busy.
    for number, part in parts(4):
        yield serving(f"tcl-cluster-{number}", f"tests/tcl/run --cluster {part}", width=ALONE, about="cluster_suite")
    for suite in "redis-8.2", "valkey":
        for number, part in parts(3):
            command = f"{SMALL_SOCKETS}\ntests/tcl/run --replication --suite {suite} {part}"
            about = "actors/replication/ replication_suite"
            yield serving(f"tcl-replication-{suite}-{number}", command, width=ALONE, about=about)
    yield tcl("tcl-contradictions", "tests/tcl/run redis-8.2.3 --suite valkey --contradictions")
    # Each excluded test costs a run of its whole file.
    stale = "tests/tcl/run --stale " + plan.amount(f"--part {plan.turn % 30 + 1}/30", "")
    yield tcl("tcl-exclusions", f"{stale} --suite redis-8.2 --suite valkey --suite redis-8.10")
    for topic in "replication", "cluster":
        yield tcl(f"tcl-{topic}-exclusions", f"{stale} --{topic}")


def comparisons(plan: Plan) -> Iterator[Stage]:
    oracles = ["redis-8.2.3/redis-server", "redis-7.0.15/redis-server", "valkey-9.1.2/valkey-server"]
    servers = " ".join(f"{TOOLS}/{oracle}" for oracle in oracles)
    for kind in "snapshot", "aof":
        yield with_harness(f"{kind}-exchange", f"tests/{kind}_exchange.py {servers}", about=f"{FILES} exchange")
    moves = f"target/debug/moves --seed {plan.seed} --seeds {plan.amount(8, 400)}"
    yield with_harness("moves", moves, about=f"{FILES} storage/types/ /verdict/ /import /follow /convert /moves/")
    compare = f"target/debug/differential --seed {plan.seed} --commands {plan.amount(30_000, 5_000_000)} --dialect"
    for dialect in "valkey-9.1", "redis-8.8", "redis-8.2-on-8.8", "redis-bloom-2.8", "redis-stack", "search":
        yield with_harness(f"differential-{dialect}", f"{compare} {dialect}", about=f"{COMMANDS} storage/types/")
    shrunk = partial(with_harness, about="/shrinking /shrunk.rs storage/phrases/")
    yield shrunk("shrunk-differential", f"{SHRUNK} {compare} redis-8.8")
    yield shrunk("shrunk-tcl", f"{SHRUNK} tests/tcl/run --short --suite redis-8.2")
    uses = f"tests/uses/run --regressions --seed {plan.seed} --seeds {plan.amount(12, 2000)} --jobs 6"
    yield serving("uses", uses, width=2, about="tests/uses/ actors/node/ actors/store/ actors/scripting/")
    newest = partial(serving, needs=("build", "build-tests", "redis-8.10"))
    yield newest("differential-redis-8.10", f"{compare} redis-8.10")
    yield newest("server-redis-8.10", named_tests("redis_8_10"))
    yield newest("cases-oracle", "target/debug/cases check oracle tests/cases/*.case")


CLIENTS = {"frameworks": "tests/clients/frameworks/run", "tls": f"{PYTEST} tests/tls", "clients": "tests/clients/run"}


def clients(_: Plan) -> Iterator[Stage]:
    for name, command in CLIENTS.items():
        yield with_clients(name, command, about=f"/{name}")
    yield with_clients("redis-py-suite", "tests/clients/redis_py_suite", about="redis_py")
    libraries = "tests/clients/frameworks/search/run --with-model"
    with_model = ("build", "client-libraries", "embedding-model")
    yield serving("search-libraries", libraries, needs=with_model, network=Network.HOST, about="/search")
    console = "tests/console/run"
    yield serving("console", console, needs=("build", "client-libraries", "console-tools"), about="/console", width=2)
    yield with_clients("monitoring", f"{PYTEST} tests/monitoring", about="monitoring /metrics /http /info/")


def uring(_: Plan) -> Iterator[Stage]:
    for folders in "concurrency meetings upgrade", "replication":
        tests = f"export {ON_URING}\n{server_tests(folders)}"
        yield with_harness(f"uring-{folders.split()[0]}", tests, network=Network.AS_CALLER, width=2, about=RING)
    yield with_harness("uring-cases", f"{ON_URING} {CASES}", about=RING)
    for name, command in CLIENTS.items():
        yield with_clients(f"uring-{name}", f"{ON_URING} {command}", about=RING)


def failovers(plan: Plan) -> Iterator[Stage]:
    script = partial(serving, needs=("build", "client-libraries", "iproute2"), network=Network.HOST, about=GROUPS)
    # The tests' build has the judge of lost writes.
    judged = partial(script, needs=("build", "client-libraries", "iproute2", "build-tests"))
    rounds = plan.amount("--rounds 3 --redis-rounds 1", "--rounds 100 --redis-rounds 6")
    yield judged("group-faults", f"tests/group/faults --seed {plan.seed} {rounds}", width=2)
    yield script("group-clients", "tests/group/clients --more-libraries", width=2)
    yield script("group-cluster-clients", "tests/group/clients --system cluster")
    for name in "cli", "procedures", "clients", "redis_py_suite":
        yield script(f"cluster-{name.replace('_', '-')}", f"tests/cluster/{name}", about=SLOTS)
    # Each of these schedules has found a fault.
    regressions = "4 7103008 7103070 7103095 8302007 8302042 8401061"
    schedules = "tests/cluster/schedules " + plan.amount(regressions, f"{plan.seed} --count 100")
    yield judged("cluster-schedules", schedules, width=ALONE)
    for kind in "kill", "coordinated":
        yield serving(f"sentinel-{kind}", f"{PYTHON} tests/sentinel/run {kind} {plan.amount(5, 100)}", about="sentinel")
    for engine in "memory", "fjall":
        command = f"tests/group/large --engine {engine} {plan.amount('--megabytes 200 --kills 3 --restarts 1', '')}"
        yield judged(f"group-large-{engine}", command, width=ALONE, about="group/large")
    large = "cargo test --locked --release -p simurgh-cluster --lib -- --ignored"
    yield computing("five-hundred-nodes", large, needs=("build",), about="cluster/src/group/")


def crashes(plan: Plan) -> Iterator[Stage]:
    crash = partial(with_harness, about=f"{FILES} kill_loop")
    kill = f"target/debug/kill_loop --seed {plan.seed}"
    yield crash("kill-finds-loss", f"{kill} --mode forgetful --rounds 3")
    kill += f" --rounds {plan.amount(10, 300)}"
    for mode in "always", "write", "everysec":
        yield crash(f"kill-{mode}", f"{kill} --mode {mode} --rewrites yes")
    yield crash("kill-fjall", f"{ON_FJALL} {kill} --mode always --rewrites yes", about=ENGINES)
    yield crash("shutdown-under-load", f"{kill} --mode no --end shutdown")
    # The build with debug assertions stops when two threads use one shard.
    stress = f"SIMURGH_BINARY=target/debug/simurgh target/debug/stress --seed {plan.seed}"
    yield with_harness("stress", f"{stress} --seconds {plan.amount(15, 7200)}", width=ALONE, about=LOCKS)
    yield computing("model", f"tests/model/run {plan.amount(2000, 1_000_000)} {plan.seed}", about="/queued_lock")


def engines(plan: Plan) -> Iterator[Stage]:
    cold = partial(with_harness, about=ENGINES)
    yield cold("cold-cases", f"{COLD} {CASES}")
    commands = plan.amount(10_000, 1_000_000)
    yield cold("cold-differential", f"{COLD} target/debug/differential --seed {plan.seed} --commands {commands}")
    files = plan.amount("--short --suite redis-8.2", "")
    for number, part in parts(2):
        yield cold(f"cold-tcl-{number}", f"{COLD} tests/tcl/run --cold 500 {files} {part}")
    yield serving("engine-sweep", "tests/engines/sweep", needs=("build", "oracles"), width=2, about="/pages/ /paged")
    contract = f"tests/engines/run {plan.seed} {plan.amount('', '500 5000 513')}"
    yield computing("engine-contract", contract, needs=("build-engines",), about="storage/engines/")
    for engine in "rocksdb", "lmdb":
        command = f"tests/engines/server {engine} {plan.seed} {plan.amount(5, 200)}"
        yield serving(f"server-on-{engine}", command, needs=("build-engines", "oracles"), width=2, about=engine)


def releases(_: Plan) -> Iterator[Stage]:
    command = f'RELEASED_BINARY="$PWD"/target/released/simurgh {named_tests("released::")}'
    about = "released /formats/ /upgrade/ /handover/"
    needs = ("build", "released")
    yield serving("from-previous-release", command, needs=needs, network=Network.AS_CALLER, width=2, about=about)


def code(plan: Plan) -> Iterator[Stage]:
    yield computing("memcheck", "tests/memcheck/run", needs=("build-tests", "valgrind"), about=UNSAFE_CODE)
    yield computing("instructions", "tests/bench/instructions", needs=("build", "valgrind"), about=f"{LOCKS} Cargo.")
    yield step("fuzz-targets", "tests/fuzz/run --check", about="storage/ protocol/ cluster/src/ /scripting/ Cargo.")
    fuzz = f"tests/fuzz/run {plan.amount(3, 1200)} {plan.seed}"
    yield computing("fuzz", fuzz, needs=("build", "oracles", "build-tests"), about="fuzz")
    yield step("api-docs", "RUSTDOCFLAGS='-D warnings' cargo doc --locked --no-deps --keep-going")
    wasm = "cargo test --locked -p simurgh-scripting --features wasm,api-checks --lib"
    yield computing("wasm-units", wasm, about="actors/scripting/")
    yield computing("plugin-sources", "plugins/build --check", needs=("build-tests",), about="plugins/")


def packages(plan: Plan) -> Iterator[Stage]:
    command = f"tests/packages/run --built={PACKAGES}"
    yield serving("packages", command, needs=("build-packages",), network=Network.HOST, about="packaging/ /packages/")
    endurance = f"tests/endurance/run --minutes {plan.amount(3, 120)}"
    inputs = ("build-packages", "released", "client-libraries", "build-tests")
    yield serving("endurance", endurance, needs=inputs, network=Network.HOST, width=2, about="/endurance/ secure-group")
    yield computing("cargo-install", "tests/packages/cargo_install", needs=("build-tests",), about="build.rs .cargo/")


def platforms(_: Plan) -> Iterator[Stage]:
    platform = partial(computing, about="tests/platforms/ kernel/src/os/ /jemalloc/")
    # They share one build folder, so they take turns.
    arm64 = partial(platform, needs=("build", "build-tests", "build-arm64"), width=Lane.COMPUTING.width)
    for part in "cases", "folders", "packages", "units":
        yield arm64(f"arm64-{part}", f"tests/platforms/arm64 {part}")
    yield platform("macos", "tests/platforms/macos", needs=("macos-tools",))


ROUNDS: dict[str, Callable[[Plan], Iterator[Stage]]] = {
    "server": server,
    "simulator": simulator,
    "comparisons": comparisons,
    "clients": clients,
    "releases": releases,
    "crashes": crashes,
    "code": code,
    "failovers": failovers,
    "mistakes": mistakes,
    "suites": suites,
    "packages": packages,
    "engines": engines,
    "uring": uring,
    "platforms": platforms,
}
