"""The runners of other projects' suites count every failure, and repeat only the listed tests."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from pykit.node import PANIC
from pykit.suite import run_suite
from stubs import CLOCK, Attempt, Stubs


def from_tcl(passed: list[str], failed: list[str]) -> Attempt:
    lines = [f"[ok]: {name} (1 ms)" for name in passed]
    lines += [f"[err]: {name} in tests/unit/stub.tcl\nExpected 1" for name in failed]
    return Attempt("\n".join([*lines, "   The End"]), int(bool(failed)))


def from_pytest(passed: list[str], failed: list[str]) -> Attempt:
    lines = [f"PASSED {name}" for name in passed] + [f"FAILED {name} - assert 0" for name in failed]
    return Attempt("\n".join([*lines, f"{len(failed)} failed, {len(passed)} passed in 1s"]), int(bool(failed)))


TCL = "tests/tcl/run --suite redis-8.2 --file"
RUNNERS = {
    "tcl": (f"{TCL} unit/keyspace", from_tcl),
    "tcl with own servers": (f"{TCL} unit/auth", from_tcl),
    "frameworks": ("tests/clients/frameworks/run --only rq", from_pytest),
    "redis-py": ("tests/clients/redis_py_suite --lanes RESP3", from_pytest),
}


@dataclass
class Runner:
    command: str
    attempt: Callable[[list[str], list[str]], Attempt]
    folder: Path
    capture: pytest.CaptureFixture[str]

    def ends_with(self, total: str, *attempts: Attempt) -> str:
        """Checks that the runner makes just these attempts and prints this total. Returns its output."""
        stubs = Stubs(self.folder, list(attempts))
        status = stubs.run(*self.command.split())
        output = self.capture.readouterr().out
        assert not stubs.coming
        assert output.splitlines()[-1] == total
        assert (status == 0) == total.endswith(" 0 failed")
        return output


@pytest.fixture(params=RUNNERS)
def runner(request: pytest.FixtureRequest, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Runner:
    support = "support/aofmanifest.tcl", "support/util.tcl", "assets/default.conf"
    for name in "unit/keyspace.tcl", "unit/auth.tcl", *support:
        path = tmp_path / "suites/redis-8.2/tests" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    return Runner(*RUNNERS[request.param], tmp_path, capsys)


def only(*names: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("runner", names, indirect=True)


def test_a_clean_run_passes(runner: Runner) -> None:
    runner.ends_with("2 passed, 0 failed", runner.attempt(["a", CLOCK], []))


def test_a_run_without_tests_fails(runner: Runner) -> None:
    runner.ends_with("0 passed, 1 failed", runner.attempt([], []))


def test_an_unlisted_failure_is_named_and_final(runner: Runner) -> None:
    output = runner.ends_with("1 passed, 2 failed", runner.attempt(["a"], ["other", CLOCK]))
    assert any(line.startswith("FAILED ") and line.endswith(": other") for line in output.splitlines())


def test_a_listed_test_gets_a_second_attempt_that_is_reported(runner: Runner) -> None:
    output = runner.ends_with("2 passed, 0 failed", runner.attempt(["a"], [CLOCK]), runner.attempt(["a", CLOCK], []))
    assert output.count("\nSECOND ATTEMPT ") == 1


@pytest.mark.parametrize("passed, failed", [(["a"], [CLOCK]), ([CLOCK], ["a"]), (["a"], [])])
def test_the_second_attempt_must_pass_everything(runner: Runner, passed: list[str], failed: list[str]) -> None:
    runner.ends_with("1 passed, 1 failed", runner.attempt(["a"], [CLOCK]), runner.attempt(passed, failed))


@pytest.mark.parametrize("status", [None, -11, 2])
def test_a_suite_that_hangs_or_crashes_fails_at_once(runner: Runner, status: int | None) -> None:
    runner.ends_with("1 passed, 1 failed", replace(runner.attempt(["a"], []), status=status))
    runner.ends_with("1 passed, 2 failed", replace(runner.attempt(["a"], [CLOCK]), status=status))


def test_a_suite_that_stops_early_fails(runner: Runner) -> None:
    runner.ends_with("1 passed, 1 failed", Attempt(runner.attempt(["a"], []).output.splitlines()[0], 0))


@only("tcl", "frameworks", "redis-py")
def test_a_server_that_dies_or_panics_fails_at_once(runner: Runner) -> None:
    runner.ends_with("1 passed, 2 failed", replace(runner.attempt(["a"], [CLOCK]), kills_server=True))
    runner.ends_with("1 passed, 1 failed", replace(runner.attempt(["a"], []), log=PANIC))


@only("tcl", "tcl with own servers")
@pytest.mark.parametrize("text", ["[exception]: x", "[TIMEOUT]: x", f"[err]: {CLOCK} in tests/a.tcl\nreading reply"])
def test_an_exception_or_a_lost_connection_fails_at_once(runner: Runner, text: str) -> None:
    runner.ends_with("0 passed, 1 failed", Attempt(f"{text}\nThe End", 1))


@only("frameworks", "redis-py")
def test_a_listed_test_that_hangs_fails_at_once(runner: Runner) -> None:
    runner.ends_with("0 passed, 1 failed", Attempt(f"FAILED {CLOCK} - Failed: Timeout\n1 failed in 60s", 1))


@only("tcl")
def test_an_exclusion_is_named_if_it_passes(runner: Runner) -> None:
    name = "Regression for pattern matching very long nested loops"
    runner.command += " --stale"
    assert name in runner.ends_with("1 passed, 0 failed", from_tcl([name], []))
    assert name not in runner.ends_with("1 passed, 0 failed", from_tcl([], [name]))


@only("tcl")
def test_a_file_without_a_test_fails_unless_its_tests_are_excluded(runner: Runner) -> None:
    runner.command += " --file unit/auth --jobs 1"
    good = from_tcl(["a"], [])
    output = runner.ends_with("1 passed, 1 failed", good, Attempt("[ignore]: Tag: slow denied\nThe End", 0))
    assert "FAILED redis-8.2 unit/auth: (the file)" in output
    runner.ends_with("1 passed, 0 failed", good, Attempt("[skip]: b\nThe End", 0))


@only("tcl")
def test_a_built_in_file_must_be_in_some_suite(runner: Runner) -> None:
    other = runner.folder / "suites/valkey/tests/unit/commandlog.tcl"
    other.parent.mkdir(parents=True)
    other.touch()
    stubs = Stubs(runner.folder, 2 * [from_tcl(["a"], [])])
    assert stubs.run("tests/tcl/run", "--suite", "redis-8.2", "--jobs", "1") == 1
    output = runner.capture.readouterr().out
    assert "FAILED no suite has the file unit/expire" in output
    assert "unit/commandlog" not in output


def test_a_program_is_ended_at_its_time_limit(tmp_path: Path) -> None:
    assert run_suite(["sleep", 600], tmp_path, None, 0.05) == ("", None)
    assert run_suite(["sh", "-c", "sleep 600 & echo done; exit 3"], tmp_path, None, 60) == ("done\n", 3)
