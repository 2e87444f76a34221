"""The gate's order of stages, its verdicts and its summary."""

import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from gate.plan import Mode, Plan
from gate.result import Result
from gate.scheduler import Scheduler
from gate.stage import Lane, Network, Stage, with_inputs
from gate.summary import summarise
from gate.table import all_stages
from pykit import REPOSITORY


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def stub(name: str, command: str, *needs: str) -> Stage:
    return Stage(name, command, Lane.SERVERS, needs, niceness=0, counts_tests=False)


def counting(command: str) -> Stage:
    return replace(stub("tests", command), counts_tests=True)


def run(*stages: Stage, seconds: float = 600) -> list[Result]:
    return Scheduler(list(stages), Path("logs"), seconds).run()


@pytest.mark.parametrize(
    "command, counts",
    [
        ("echo 3 passed, 0 failed", (3, 0)),
        ("echo 3 passed, 2 failed", (3, 2)),
        ("echo 3 passed, 0 failed; kill -KILL $$", (3, 1)),
        ("echo 1 failed, 3 passed, 2 errors in 1s", (3, 3)),
        ("echo '  Summary [ 1s] 5 tests run: 3 passed (1 slow), 1 failed, 1 timed out'", (3, 2)),
        ("echo one file: 3 passed, 0 failed", (0, 1)),
        ("false | cat; echo 3 passed", (0, 1)),
        ("true", (0, 1)),
    ],
)
def test_a_stage_is_judged_by_its_total_and_its_status(command: str, counts: tuple[int, int]) -> None:
    (result,) = run(counting(command))
    assert (result.passed, result.failed) == counts


def test_a_stage_waits_for_its_inputs_and_for_nothing_else() -> None:
    slow = stub("slow", "timeout 60 sh -c 'until [ -e used ]; do sleep 0.01; done'")
    assert summarise(run(slow, stub("use", "mv built used", "build"), stub("build", "touch built"))) == 0


def test_a_wide_stage_runs_alone() -> None:
    stages = [stub(name, f"echo {name} >>order; sleep 0.05; echo {name} >>order") for name in "abc"]
    stages[1] = replace(stages[1], width=Lane.SERVERS.width)
    run(*stages)
    assert Path("order").read_text().split() == list("aabbcc")


def test_a_stage_without_its_input_fails_and_others_go_on() -> None:
    results = run(stub("build", "false"), stub("use", "true", "build"), stub("other", "true"))
    assert {it.name: it.failed for it in results} == {"build": 1, "use": 1, "other": 0}


@pytest.mark.parametrize("network", [Network.LOOPBACK, Network.LOOPBACK_AS_USER])
def test_a_stage_gets_its_own_network_and_priority(network: Network) -> None:
    (result,) = run(replace(stub("a", "readlink /proc/self/ns/net; nice"), network=network, niceness=3))
    namespace, niceness = result.lines
    assert namespace != os.readlink("/proc/self/ns/net")
    assert int(niceness) == min(os.nice(0) + 3, 19)


def test_the_summary_names_each_failure_and_counts_second_attempts(capsys: pytest.CaptureFixture[str]) -> None:
    results = run(counting("echo SECOND ATTEMPT x; seq -f 'FAILED %g' 50; seq 100; echo 1 passed, 50 failed"))
    assert summarise(results) == 1
    names = [f"tests: FAILED {number}" for number in range(1, 51)]
    ending = ["tests: SECOND ATTEMPT x", *names, "second attempts: 1", "1 passed, 50 failed"]
    assert capsys.readouterr().out.splitlines()[-len(ending) :] == ending


def test_a_stage_is_killed_at_its_deadline_and_the_next_has_its_own() -> None:
    hanging = replace(counting("echo 3 passed, 0 failed; sleep 600"), width=Lane.SERVERS.width)
    killed, later = run(hanging, stub("later", "sleep 0.1"), seconds=3)
    assert killed.failures() == ["FAILED killed, it did not end within 3 s"]
    assert not later.failed


INTERRUPTED_RUN = """
import runpy, signal, sys
import gate.table, pykit
from gate.stage import Lane, Stage

name = sys.argv.pop()
signal.signal(signal.Signals[name], signal.SIG_DFL)
commands = {"done": "echo 1 passed", "running": f"kill -{name} $PPID; sleep 60", "waiting": "echo 1 passed"}
gate.table.all_stages = lambda _: [Stage(*it, Lane.CHECKS, niceness=0) for it in commands.items()]
script, pykit.REPOSITORY = pykit.REPOSITORY / "tests/run", "."
runpy.run_path(str(script), run_name="__main__")
"""


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_a_signal_fails_the_unfinished_stages_and_prints_the_summary(name: str) -> None:
    environment = os.environ | {"PYTHONPATH": str(REPOSITORY / "tests")}
    command = [sys.executable, "-B", "-c", INTERRUPTED_RUN, name]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert f"running: FAILED killed, the run was stopped by {name}" in done.stdout
    assert done.stdout.endswith("1 passed, 2 failed\n")


def test_a_run_without_stages_fails() -> None:
    assert summarise(run()) == 1


@pytest.mark.parametrize("mode", Mode)
def test_the_table_can_run_to_its_end(mode: Mode) -> None:
    stages = all_stages(Plan(mode, 1))
    names = {stage.name for stage in stages}
    assert len(names) == len(stages)
    assert all(set(stage.needs) <= names for stage in stages)
    assert {"build", "build-tests"} <= {stage.name for stage in with_inputs(stages, {"integration"})}
    idle = [replace(stub(it.name, "true", *it.needs), lane=it.lane, width=it.width) for it in stages]
    assert summarise(run(*idle)) == 0
