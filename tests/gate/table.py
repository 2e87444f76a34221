"""The stages. Within a lane, an earlier stage starts first."""

import shlex
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from pykit import ORACLES

from .plan import Mode, Plan
from .stage import Lane, Network, Stage

FULL = Mode.FULL
CAMPAIGN = Mode.CAMPAIGN
TOOLS = shlex.quote(str(ORACLES))
PYTHON = f"{TOOLS}/venv/bin/python -B"
PYTEST = f"{PYTHON} -m pytest -q -p no:cacheprovider"
NEXTEST = f'PATH="$PATH":{TOOLS}/nextest/bin cargo nextest'
PACKAGES = "target/tests/packages/target/packages"
# The releases before the one that `tests/released/build` names. These had no groups.
OLDER_RELEASES = ["a34b70f"]
ON_URING = "SIMURGH_IO_BACKEND=uring"
ON_FJALL = "SIMURGH_STORAGE_ENGINE=fjall"
# Every key leaves memory after every command. That takes several syncs, so the files lie in memory.
COLD = f"TMPDIR=/dev/shm SIMURGH_ENGINE_DROP_KEYS=yes {ON_FJALL}"
# Compiling jemalloc takes a minute, so the debug builds link the library of the release build.
SHARE_JEMALLOC = (
    'JEMALLOC_OVERRIDE=$(ls -t "$PWD"/target/release/build/tikv-jemalloc-sys-*/out/lib/libjemalloc_pic.a | sed -n 1p)\n'
    "export JEMALLOC_OVERRIDE\n"
)
# Clippy can compile too, which spares the gate a second analysis of every crate.
COMPILE_WITH_CLIPPY = "export RUSTC_WORKSPACE_WRAPPER=clippy-driver\n"

step = partial(Stage, counts_tests=False)
serving = partial(Stage, lane=Lane.SERVERS, needs=("build", "oracles"), network=Network.LOOPBACK, niceness=0)
harness = partial(serving, needs=("build", "oracles", "build-tests"))
rust = partial(serving, needs=("build", "oracles", "list-tests", "released"), network=Network.LOOPBACK_AS_USER)


def nextest(plan: Plan, tests: str, threads: int) -> str:
    """Runs the binaries that `list-tests` has noted, and so does not wait for a build that holds cargo's lock."""
    built = "--binaries-metadata target/tests/binaries.json --cargo-metadata target/tests/workspace.json"
    profile = plan.amount("gate", "gate", "campaign")
    return f"{NEXTEST} run {built} --profile {profile} --test-threads {threads} -E '{tests}'"


def installations(plan: Plan) -> Iterator[Stage]:
    install = partial(step, lane=Lane.INSTALL, niceness=7)
    yield install("oracles", f"tests/oracles/install {plan.in_campaign('--with-8.10 --with-go --with-model')}")
    yield install("console-tools", "tests/console/run --install", since=FULL)
    yield install("iproute2", "command -v ip || (apt-get -q update && apt-get -qy install iproute2)", since=FULL)
    yield install("package-tools", "tests/packages/run --campaign --install", since=CAMPAIGN)
    cross_compilers = "tests/platforms/arm64 --install\ntests/platforms/macos --install"
    yield install("platform-tools", cross_compilers, since=CAMPAIGN)


def release_builds(plan: Plan) -> Iterator[Stage]:
    yield step("build", "cargo build --release --features wasm", Lane.RELEASE, niceness=5)
    package = f"tests/packages/run --campaign --build {PACKAGES}"
    yield step("build-packages", package, Lane.RELEASE, ("build", "package-tools"), CAMPAIGN)
    long = partial(Stage, lane=Lane.RELEASE, needs=("build", "oracles", "build-tests"), since=CAMPAIGN)
    yield long("five-hundred-nodes", "cargo test --release -p simurgh-cluster --lib five_hundred -- --ignored")
    yield long("instructions", "tests/bench/instructions")
    yield long("cargo-install", "tests/packages/cargo_install")
    yield long("plugin-sources", "plugins/build --check")
    yield long("stress-finds-faults", "tests/stress/planted", niceness=0)
    yield long("fuzz", f"tests/fuzz/run 1200 {plan.seed}")
    yield long("arm64", "tests/platforms/arm64", needs=("build", "build-tests", "platform-tools"))
    yield long("macos", "tests/platforms/macos", needs=("platform-tools",))


def workspace_builds(plan: Plan) -> Iterator[Stage]:
    """They take the whole workspace: another choice of packages would compile the dependencies with other features."""
    build = partial(step, lane=Lane.DEBUG, niceness=5)
    compiler = plan.amount("", COMPILE_WITH_CLIPPY, "")
    build_all = f"{compiler}cargo build --workspace --all-targets"
    yield build("build-tests", build_all)
    note_binaries = compiler + (
        "cargo metadata --format-version 1 --no-deps >target/tests/workspace.json\n"
        f"{NEXTEST} list --workspace --list-type binaries-only --message-format json >target/tests/binaries.json"
    )
    yield build("list-tests", note_binaries, needs=("build-tests", "oracles"))
    yield build("released", "tests/released/build", needs=("build-tests",))
    for commit in OLDER_RELEASES:
        yield build(f"released-{commit}", f"tests/released/build {commit}", needs=("build-tests",), since=CAMPAIGN)
    yield Stage("documentation", f"{compiler}cargo test --workspace --doc --no-fail-fast", Lane.DEBUG)
    if plan.mode is FULL:
        # Cargo repeats the warnings of a finished build.
        no_warning = f"{build_all} 2>&1 | awk '{{ print }} /generated [0-9]+ warning/ {{ n++ }} END {{ exit n > 0 }}'"
        yield step("lints", no_warning, Lane.DEBUG, ("build-tests",))
    else:
        yield step("lints", "cargo clippy --workspace --all-targets -- -D warnings", Lane.DEBUG)
    api_docs = "RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps --keep-going"
    yield step("api-docs", api_docs, Lane.DEBUG, since=CAMPAIGN)
    long = partial(Stage, lane=Lane.DEBUG, needs=("build-tests", "oracles"), since=CAMPAIGN, niceness=0)
    yield long("other-engines", f"tests/engines/server {plan.seed} 200")
    yield long("memcheck", "tests/memcheck/run")


def debug_builds(plan: Plan) -> Iterator[Stage]:
    for stage in workspace_builds(plan):
        sharing = replace(stage, command=SHARE_JEMALLOC + stage.command, needs=("build", *stage.needs))
        yield stage if plan.mode is Mode.QUICK else sharing
    # These reuse most dependencies of the workspace's build.
    later = partial(Stage, lane=Lane.DEBUG, needs=("build-tests",))
    yield later("engines", f"tests/engines/run {plan.seed} 500 5000 513", since=CAMPAIGN)
    yield later("model", f"tests/model/run {plan.amount(2000, 2000, 1_000_000)} {plan.seed}")
    yield later("fuzz-targets", "tests/fuzz/run --check", since=FULL, counts_tests=False)


def simulations(plan: Plan) -> Iterator[Stage]:
    settings = "--config profile.dev.opt-level=1 --config \"build.rustflags=['--cfg','madsim']\""
    settings += " --target-dir target/sim"
    if plan.mode is not Mode.QUICK:
        settings += " --config tests/gate/simulator.toml"
    yield step("build-simulator", f"cargo build -p simurgh-sim {settings}", Lane.SIMULATOR)

    def simulate(name: str, arguments: str, since: Mode = Mode.QUICK) -> Stage:
        return Stage(name, f"target/sim/debug/simurgh-sim {arguments}", Lane.SIMULATOR, ("build-simulator",), since)

    # Clippy also checks each crate of the workspace that the simulator depends on.
    yield step("lints-simulated", f"cargo clippy -p simurgh-sim {settings} -- -D warnings", Lane.SIMULATOR, since=FULL)
    yield simulate("simulator-regressions", "regressions")
    yield Stage("workloads", "tests/workloads/run target/sim/debug/simurgh-sim", Lane.SIMULATOR, ("build-simulator",))

    def seeds(quick: int, full: int, campaign: int) -> str:
        """Only a campaign has fresh seeds."""
        return plan.amount(f"0..{quick}", f"0..{full}", f"{plan.seed}..{plan.seed + campaign}")

    # With fewer than about 1,200 seeds, it is luck whether every command and directive is used.
    yield simulate("simulator", f"run --seeds {seeds(20, 500, 20_000)} {plan.in_campaign('--reach-all')}")
    yield simulate("simulator-finds-mistakes", f"mutants 0..{plan.amount(0, 400, 5000)}", FULL)
    yield simulate("replication-mistakes", "mutants 0..5000 --scenario replication", CAMPAIGN)
    for scenario, arguments in {
        "mixed": f"{seeds(3, 16, 20_000)} {plan.in_campaign('--reach-all')}",
        "replication": seeds(3, 25, 10_000),
        "group": seeds(3, 88, 40_000),
        "cluster": seeds(3, 36, 25_000),
        "mishaps": seeds(3, 12, 5000),
        "engine": seeds(5, 90, 20_000),
    }.items():
        yield simulate(f"simulator-{scenario}", f"run --scenario {scenario} --seeds {arguments}")
    yield simulate("simulator-search", f"run --scenario search --seeds {seeds(0, 0, 4000)}", CAMPAIGN)
    yield simulate("simulator-search-lasting", f"run --lasting --scenario search --seeds {seeds(0, 0, 1000)}", CAMPAIGN)
    for name, scenario in ("group", "group"), ("migration", "cluster"), ("engine", "engine"):
        yield simulate(f"{name}-mistakes", f"mutants 0..5000 --scenario {scenario}", CAMPAIGN)
    yield simulate("simulator-lasting", f"run --lasting --scenario mixed --seeds {seeds(0, 0, 5000)}", CAMPAIGN)
    yield simulate("same-seed-twice", f"check-replay {seeds(3, 20, 200)}")
    yield simulate("same-mix-twice", f"check-replay {seeds(0, 0, 200)} --scenario mixed", CAMPAIGN)


def checks(plan: Plan) -> Iterator[Stage]:
    yield step("format", "cargo fmt --all --check", Lane.CHECKS)
    yield Stage("stress-faults-fit", "tests/stress/planted --check", Lane.CHECKS)
    yield Stage("scripts", "tests/lint/run", Lane.CHECKS, ("oracles",))
    deny = f"{TOOLS}/linters/bin/cargo-deny check --hide-inclusion-graph licenses bans sources"
    yield step("dependencies", deny, Lane.CHECKS, ("oracles",))
    yield serving("runners", f"{PYTEST} tests/runners", lane=Lane.CHECKS, needs=("oracles",))
    unit = nextest(plan, "not package(simurgh-tests)", 2)
    yield rust("unit", unit, lane=Lane.CHECKS, needs=("list-tests",), niceness=5)


def rust_tests(plan: Plan) -> Iterator[Stage]:
    yield rust("integration", nextest(plan, "package(simurgh-tests) - binary(progress)", 4), width=2)
    with_sockets = "package(simurgh-tests) & binary(/^(concurrency|meetings|replication|upgrade)$/) - test(released::)"
    most = plan.unless_campaign("& test(/(connections|closing|messages|state|full_sync|switchover|migrate)::/)")
    yield rust("uring", f"{ON_URING} {nextest(plan, f'({with_sockets}) {most}', 2)}", since=FULL)
    for name, variable, tests in [
        ("upgrades", "UPGRADES=100", "binary(upgrade) & test(no_acknowledged)"),
        ("guests", "GUESTS=10000", "binary(plugins) & test(misbehaving)"),
    ]:
        yield rust(name, f"{variable} {nextest(plan, tests, 1)}", since=CAMPAIGN)
    between_versions = nextest(plan, "test(released::) & (binary(upgrade) | binary(starting))", 2)
    for commit in OLDER_RELEASES:
        command = f'RELEASED_BINARY="$PWD"/target/released-{commit}/simurgh {between_versions}'
        yield rust(f"from-{commit}", command, needs=("list-tests", f"released-{commit}"), since=CAMPAIGN)


def tcl_suites(plan: Plan) -> Iterator[Stage]:
    run = f"tests/tcl/run {plan.unless_campaign('--short')}"
    yield serving("tcl-redis-8.2", f"{run} --suite redis-8.2 --jobs 3")
    yield serving("tcl-valkey", f"{run} --suite valkey --jobs 3", since=FULL)
    yield serving("tcl-redis-8.10", f"{run} --suite redis-8.10", since=FULL)
    yield serving("tcl-cluster", f"{run} --cluster", since=FULL)
    long = partial(serving, since=CAMPAIGN)
    yield long("tcl-replication", f"{run} --replication")
    yield long("cold-tcl", f"{COLD} {run} --cold 500")
    yield long("tcl-contradictions", f"{run} redis-8.2.3 --suite valkey --contradictions")
    yield long("tcl-exclusions", f"{run} --stale --suite redis-8.2 --suite valkey --suite redis-8.10")
    for topic in "replication", "cluster":
        yield long(f"tcl-{topic}-exclusions", f"{run} --stale --{topic}")


def clients(plan: Plan) -> Iterator[Stage]:
    for name, command in {
        "frameworks": f"tests/clients/frameworks/run {plan.unless_campaign('--short')}",
        "tls": f"{PYTEST} tests/tls " + plan.unless_campaign("-k 'not go_redis'"),
        "clients": "tests/clients/run",
    }.items():
        yield serving(name, command)
        yield serving(f"uring-{name}", f"{ON_URING} {command}", since=CAMPAIGN)
    console = f"CONSOLE_TESTS={plan.amount('short', 'short', 'all')} tests/console/run"
    yield serving("console", console, needs=("build", "oracles", "console-tools"), since=FULL)
    packages = f"tests/packages/run --campaign --built={PACKAGES}"
    yield serving("packages", packages, needs=("build-packages",), since=CAMPAIGN, network=Network.HOST)
    lanes = plan.unless_campaign("--lanes RESP3,search-RESP3")
    yield serving("redis-py-suite", f"tests/clients/redis_py_suite {lanes}")
    libraries = "tests/clients/frameworks/search/run " + plan.amount("", "--on node,group", "--with-model")
    yield serving("search-libraries", libraries, since=FULL, network=Network.HOST)
    yield serving("getting-started", "tests/getting_started.py", network=Network.HOST)
    yield serving("monitoring", f"{PYTEST} tests/monitoring")


def failovers(plan: Plan) -> Iterator[Stage]:
    script = partial(serving, needs=("build", "oracles", "iproute2"), since=FULL, network=Network.HOST)
    rounds = plan.amount("", "--rounds 3 --redis-rounds 1", "--rounds 100 --redis-rounds 6")
    yield script("group-faults", f"tests/group/faults --seed {plan.seed} {rounds}", width=2)
    yield script("group-clients", "tests/group/clients " + plan.in_campaign("--more-libraries"), width=2)
    yield script("group-cluster-clients", "tests/group/clients --system cluster")
    yield script("cluster-cli", "tests/cluster/cli")
    yield script("cluster-procedures", "tests/cluster/procedures " + plan.unless_campaign("--short"))
    yield script("cluster-clients", "tests/cluster/clients")
    yield script("cluster-redis-py-suite", "tests/cluster/redis_py_suite")
    for kind in "kill", "coordinated":
        yield serving(f"sentinel-{kind}", f"{PYTHON} tests/sentinel/run {kind} 100", since=CAMPAIGN)


def comparisons(plan: Plan) -> Iterator[Stage]:
    servers = f"{TOOLS}/redis-8.2.3/redis-server "
    servers += plan.in_campaign(f"{TOOLS}/redis-7.0.15/redis-server {TOOLS}/valkey-9.1.2/valkey-server")
    for kind in "snapshot", "aof":
        yield harness(f"{kind}-exchange", f"tests/{kind}_exchange.py {servers}", since=FULL)
    cases = "target/debug/cases check ours tests/cases/*.case"
    yield harness("cases-ours", cases)
    yield harness("cold-cases", f"{COLD} {cases}", since=CAMPAIGN)
    yield harness("uring-cases", f"{ON_URING} {cases}", since=CAMPAIGN)
    yield harness("cases-oracle", "target/debug/cases check oracle tests/cases/*.case", since=CAMPAIGN)
    compare = f"target/debug/differential --seed {plan.seed} --commands"
    yield harness("differential-redis-8.2", f"{compare} {plan.amount(50_000, 75_000, 20_000_000)}")
    in_dialect = f"{compare} {plan.amount(10_000, 30_000, 5_000_000)} --dialect"
    yield harness("differential-valkey-9.1", f"{in_dialect} valkey-9.1")
    yield harness("differential-redis-8.8", f"{in_dialect} redis-8.8")
    yield harness("differential-redis-8.2-on-8.8", f"{in_dialect} redis-8.2-on-8.8")
    yield harness("differential-redis-bloom", f"{in_dialect} redis-bloom-2.8")
    yield harness("differential-redis-stack", f"{in_dialect} redis-stack")
    yield harness("differential-redis-8.10", f"{in_dialect} redis-8.10", since=CAMPAIGN)
    yield harness("cold-differential", f"{COLD} {compare} {plan.amount(2000, 10_000, 1_000_000)}")


def crashes(plan: Plan) -> Iterator[Stage]:
    kill = f"target/debug/kill_loop --seed {plan.seed}"
    yield harness("kill-finds-loss", f"{kill} --mode forgetful --rounds 3")
    kill += f" --rounds {plan.amount(5, 10, 300)}"
    for mode in "always", "write", "everysec":
        yield harness(f"kill-{mode}", f"{kill} --mode {mode} --rewrites yes")
    yield harness("kill-fjall", f"{ON_FJALL} {kill} --mode always --rewrites yes")
    yield harness("shutdown-under-load", f"{kill} --mode no --end shutdown")


def saturations(plan: Plan) -> Iterator[Stage]:
    """Each starts up to hundreds of busy threads, so no other stage with servers runs beside it."""
    alone = Lane.SERVERS.width
    # The build with debug assertions stops when two threads use one shard.
    stress = f"SIMURGH_BINARY=target/debug/simurgh target/debug/stress --seed {plan.seed}"
    yield harness("stress", f"{stress} --seconds {plan.amount(10, 15, 7200)}", width=alone)
    for engine in "memory", "fjall":
        large = f"tests/group/large --engine {engine}"
        yield serving(f"group-large-{engine}", large, since=CAMPAIGN, network=Network.HOST, width=alone)
    rounds = f"PROGRESS_ROUNDS={plan.amount(1, 3, 300)}"
    yield rust("progress", f"{rounds} {nextest(plan, 'binary(progress)', 1)}", width=alone)


def all_stages(plan: Plan) -> list[Stage]:
    computing = [installations, release_builds, debug_builds, simulations, checks]
    with_servers = [rust_tests, clients, tcl_suites, failovers, comparisons, crashes, saturations]
    return [stage for part in computing + with_servers for stage in part(plan) if stage.since <= plan.mode]
