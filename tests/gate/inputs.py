"""The stages that install or build what other stages need. They run only for those."""

from collections.abc import Iterator
from functools import partial

from .kinds import PACKAGES, SERVER_TESTS, SIMULATOR_BUILD, step
from .stage import Lane, Stage


def installations() -> Iterator[Stage]:
    install = partial(step, lane=Lane.INSTALL, niceness=7)
    yield install("oracles", "tests/oracles/install --without-clients")
    # These two compile for minutes.
    yield step("client-libraries", "tests/oracles/install --with-go", needs=("oracles",))
    yield step("redis-8.10", "tests/oracles/install --without-clients --with-8.10", needs=("oracles",))
    later = partial(install, needs=("build",))
    yield later("embedding-model", "tests/oracles/install --without-clients --with-model")
    yield later("console-tools", "tests/console/run --install")
    for package, program in ("iproute2", "ip"), ("valgrind", "valgrind"):
        yield later(package, f"command -v {program} || (apt-get -q update && apt-get -qy install {package})")
    yield later("package-tools", "tests/packages/run --install")
    for platform in "arm64", "macos":
        yield later(f"{platform}-tools", f"tests/platforms/{platform} --install")


def builds() -> Iterator[Stage]:
    long = partial(step, seconds_max=70 * 60)
    yield long("build", "cargo build --locked --release -p simurgh --features wasm")
    link_tests = (
        "cargo test --locked --no-run --message-format json-render-diagnostics |\n"
        f"""  sed -n 's/.*"executable":"\\([^"]*\\/server-[0-9a-f]*\\)".*/\\1/p' | xargs -I % ln -sf % {SERVER_TESTS}"""
    )
    yield long("build-tests", link_tests)
    yield long("build-simulator", f"cargo build --locked -p simurgh-sim {SIMULATOR_BUILD}")
    packed = ("build", "build-simulator", "package-tools")
    yield step("build-packages", f"tests/packages/run --build {PACKAGES}", needs=packed)
    yield step("build-arm64", "tests/platforms/arm64 --build", needs=("arm64-tools",))
    # These reuse the dependencies of the tests' build.
    after_tests = partial(step, needs=("build-tests",))
    yield after_tests("build-engines", "tests/engines/server --build")
    yield after_tests("build-planted", "tests/stress/planted --build")
    yield after_tests("released", "tests/released/build")


def stages() -> list[Stage]:
    return [*installations(), *builds()]
