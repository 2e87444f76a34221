"""The stages that every run of the gate has."""

from collections.abc import Iterator

from .kinds import PYTEST, SIMULATOR, TOOLS, computing, serving, simulating, step, with_harness
from .plan import Plan
from .stage import Lane, Network, Stage


def stages(plan: Plan) -> Iterator[Stage]:
    # The README's command. No test may find an oracle or an earlier release that another stage has left.
    test = "SIMURGH_ORACLES=/nonexistent RELEASED_BINARY=/nonexistent cargo test --locked --no-fail-fast"
    yield serving("cargo-test", test, needs=("build-tests",), network=Network.AS_USER, width=Lane.SERVERS.width)
    yield serving("tcl-redis-8.2", "tests/tcl/run --short --suite redis-8.2 --jobs 3", width=2)
    commands = plan.amount(75_000, 20_000_000)
    yield with_harness("differential-redis-8.2", f"target/debug/differential --seed {plan.seed} --commands {commands}")
    yield simulating("simulator-regressions", f"{SIMULATOR} regressions")
    mixed = f"{SIMULATOR} run --seeds {plan.seeds(30, 20_000)} {plan.amount('', '--reach-all')}"
    yield simulating("simulator-mixed", mixed)
    yield step("lints", "cargo clippy --locked --all-targets --features simurgh/wasm -- -D warnings")
    yield step("format", "cargo fmt --all --check")
    yield computing("scripts", "tests/lint/run", needs=("oracles",))
    yield computing("manual", "tests/lint/manual", needs=("oracles",))
    yield computing("size", "tests/lint/size", needs=("build",))
    deny = f"{TOOLS}/linters/bin/cargo-deny check --hide-inclusion-graph licenses bans sources"
    yield step("dependencies", deny, needs=("oracles",))
    yield computing("stress-faults-fit", "tests/stress/planted --check")
    yield serving("runners", f"{PYTEST} tests/runners", needs=("oracles",))
