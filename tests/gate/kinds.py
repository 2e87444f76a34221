"""The kinds of stages, and the programs that they run."""

import shlex
from functools import partial

from pykit import ORACLES

from .stage import Lane, Network, Stage

TOOLS = shlex.quote(str(ORACLES))
PYTHON = f"{TOOLS}/venv/bin/python -B"
PYTEST = f"{PYTHON} -m pytest -q -p no:cacheprovider"
PACKAGES = "target/tests/packages/target/packages"
SIMULATOR = "target/sim/debug/simurgh-sim"
SIMULATOR_BUILD = "--target-dir target/sim --config tests/gate/simulator.toml"
# A link to the program with the tests of `tests/tests`. Without cargo, it tests the release build.
SERVER_TESTS = "target/tests/server"

computing = partial(Stage, lane=Lane.COMPUTING)
step = partial(computing, counts_tests=False)
simulating = partial(computing, needs=("build-simulator",))
serving = partial(Stage, lane=Lane.SERVERS, needs=("build", "oracles"), network=Network.LOOPBACK, niceness=0)
with_harness = partial(serving, needs=("build", "oracles", "build-tests"))
with_clients = partial(serving, needs=("build", "client-libraries"))
