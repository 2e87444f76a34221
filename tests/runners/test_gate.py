"""The gate's order of stages, its verdicts and its summary."""

import os
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from gate import core, inputs, slices
from gate.plan import Plan
from gate.result import Result
from gate.rotation import UNSAFE_CODE, changed_paths, in_order
from gate.scheduler import Pace, Scheduler
from gate.stage import Lane, Network, Stage, with_inputs
from gate.summary import summarise
from pykit import REPOSITORY


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def stub(name: str, command: str, *needs: str) -> Stage:
    return Stage(name, command, Lane.SERVERS, needs, niceness=0, counts_tests=False)


def counting(command: str) -> Stage:
    return replace(stub("tests", command), counts_tests=True)


def run(*stages: Stage, seconds: float = 600) -> list[Result]:
    return Scheduler([replace(it, seconds_max=seconds) for it in stages], Path("logs")).run()


@pytest.mark.parametrize(
    "command, counts",
    [
        ("echo 3 passed, 0 failed", (3, 0)),
        ("echo 3 passed, 2 failed", (3, 2)),
        ("echo 3 passed, 0 failed; kill -KILL $$", (3, 1)),
        ("echo 1 failed, 3 passed, 2 errors in 1s", (3, 3)),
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


@pytest.mark.parametrize("network", [Network.LOOPBACK, Network.AS_CALLER, Network.AS_USER])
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


def test_a_failure_comes_with_the_message_of_its_panic() -> None:
    lines = "test a ... FAILED\\nthread 'a' (7) panicked at a.rs:1:2:\\n9 bytes\\nnote: more\\n0 passed, 1 failed"
    (result,) = run(counting(f'printf "{lines}\\n"'))
    panic = ["thread 'a' (7) panicked at a.rs:1:2:", "9 bytes", "note: more", "0 passed, 1 failed"]
    assert result.failures() == ["test a ... FAILED", *panic]


def test_a_slow_test_is_named_only_if_it_has_not_ended() -> None:
    slow = [f"test {name} has been running for over 60 seconds" for name in ("ended", "hung")]
    (result,) = run(counting(f"printf '%s\\n' '{slow[0]}' '{slow[1]}' 'test ended ... ok'; false"))
    assert result.failures() == slow[1:]


def test_a_stage_is_killed_at_its_deadline_and_the_next_has_its_own() -> None:
    hanging = replace(counting("echo 3 passed, 0 failed; sleep 600"), width=Lane.SERVERS.width)
    killed, later = run(hanging, stub("later", "sleep 0.1"), seconds=3)
    assert killed.failures() == ["FAILED killed, it did not end within 3 s"]
    assert not later.failed


def test_a_run_ends_at_its_own_deadline() -> None:
    killed, waiting = Scheduler([stub("a", "sleep 600"), stub("b", "true", "a")], Path("logs"), 2).run()
    assert killed.failures() == ["FAILED killed, the run did not end within 2 s"]
    assert waiting.failed


INTERRUPTED_RUN = """
import runpy, signal, sys
import gate.core, pykit
from gate.stage import Lane, Stage

name = sys.argv.pop()
signal.signal(signal.Signals[name], signal.SIG_DFL)
commands = {"done": "echo 1 passed", "running": f"kill -{name} $PPID; sleep 60", "waiting": "echo 1 passed"}
sys.argv += ["--round", "core"]
gate.core.stages = lambda _: [Stage(*it, Lane.INSTALL, niceness=0) for it in commands.items()]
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


def test_an_ordinary_user_has_no_rights_of_root() -> None:
    command = "[ $(id -u) != 0 ]; touch file; chmod 0 file; ! cat file"
    (result,) = run(replace(stub("a", command), network=Network.AS_USER))
    assert not result.failed, result.lines


def test_after_the_budget_only_the_core_starts(capsys: pytest.CaptureFixture[str]) -> None:
    builds = [stub("slow", "sleep 1"), stub("shared", "true", "slow"), stub("own", "false", "slow")]
    known = {stage.name: stage for stage in builds}
    late = replace(stub("late", "false", "shared", "own"), latest_start=0.5)
    in_time = replace(stub("in-time", "true", "shared"), latest_start=600)
    unbuilt = replace(stub("unbuilt", "false", "own"), latest_start=600)
    scheduler = Scheduler(with_inputs([stub("core", "true", "shared"), late, in_time, unbuilt], known), Path("logs"))
    results = scheduler.run()
    assert {it.name for it in results} == {"slow", "shared", "core", "in-time"}
    assert scheduler.left_out == {"late", "own", "unbuilt"}
    assert summarise(results, {"whole": [], "cut": ["late"]}) == 0
    assert re.findall("not run.*", capsys.readouterr().out) == ["not run, of --round cut: late"]


@pytest.mark.parametrize("build, names", [("sleep 2", {"tests", "core"}), ("true", {"tests", "core", "long", "other"})])
def test_a_slow_machine_runs_only_the_kept_stages(build: str, names: set[str]) -> None:
    stages = [
        stub("tests", build),
        stub("long", "sleep 3"),
        stub("core", "true", "tests"),
        stub("other", "true", "long"),
    ]
    scheduler = Scheduler(stages, Path("logs"), pace=Pace("tests", 1.5, frozenset({"tests", "core"})))
    results = scheduler.run()
    assert {it.name for it in results} == names
    assert scheduler.left_out == {it.name for it in stages} - names
    assert summarise(results) == 0


@pytest.mark.parametrize(
    "turn, changed, order",
    [(0, [], "abcd"), (4, [], "cdba"), (2, ["README.md"], "dabc"), (1, ["x/b/y.rs", "x/d/y.rs"], "dbca")],
)
def test_changed_paths_choose_first_and_the_rounds_rotate(turn: int, changed: list[str], order: str) -> None:
    rounds = [[replace(stub(name, ""), about=f"other /{name}/") for name in names] for names in ("ab", "c", "d")]
    assert "".join(stage.name for stage in in_order(rounds, turn, changed)) == order


def test_the_change_is_what_differs_from_the_base_or_else_the_latest_commits() -> None:
    assert changed_paths("@{upstream}") == []
    subprocess.run(["git", "init", "-q"], check=True)
    for name, hour in ("old.rs", 1), ("new.rs", 11), ("newest.md", 12):
        Path(name).write_text("unsafe {}")
        commit = f"git add . && GIT_COMMITTER_DATE=2020-01-01T{hour:02}:00:00 git -c user.name=a -c user.email=a commit"
        subprocess.run(f"{commit} -qm {name}", shell=True, check=True)
    assert changed_paths("HEAD~") == ["newest.md"]
    assert changed_paths("HEAD") == changed_paths("@{upstream}") == ["new.rs", "newest.md", UNSAFE_CODE]


def all_stages(plan: Plan) -> list[Stage]:
    return [stage for stages in (core.stages, *slices.ROUNDS.values()) for stage in stages(plan)]


@pytest.mark.parametrize("is_campaign", [False, True])
def test_the_table_can_run_to_its_end(is_campaign: bool) -> None:
    tests = all_stages(Plan(is_campaign))
    stages = with_inputs(tests, {stage.name: stage for stage in inputs.stages()})
    assert len(stages) == len(tests) + len(inputs.stages()), "a name stands twice, or an input is not needed"
    idle = [replace(stub(it.name, "true", *it.needs), lane=it.lane, width=it.width) for it in stages]
    assert summarise(run(*idle)) == 0


def test_every_folder_of_the_servers_tests_is_in_a_slice() -> None:
    folders = {path.parent.name for path in REPOSITORY.glob("tests/tests/*/mod.rs")}
    assert folders == {"progress", *" ".join(slices.SERVER_FOLDERS).split()}


def test_every_slice_is_about_paths_that_exist() -> None:
    paths = subprocess.check_output(["git", "ls-files"], cwd=REPOSITORY, text=True) + UNSAFE_CODE
    assert [part for stage in all_stages(Plan()) for part in stage.about.split() if part not in paths] == []


def test_every_source_of_the_server_chooses_a_slice() -> None:
    folders = [f"{folder}/*src/*.rs" for folder in ("actors", "storage", "protocol")] + ["cluster/src"]
    paths = subprocess.check_output(["git", "ls-files", *folders], cwd=REPOSITORY, text=True).split()
    parts = {part for stage in all_stages(Plan()) if stage.counts_tests for part in stage.about.split()}
    assert paths and [path for path in paths if not any(part in path for part in parts)] == []
