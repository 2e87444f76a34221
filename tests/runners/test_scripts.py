"""The runners in shell pass only if their tools succeed and count a test."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from pykit import REPOSITORY, Checks
from pykit.node import PANIC

CARGO = "".join(f"test {engine}::a ... ok\n" for engine in ["model", "fjall", "rocksdb", "lmdb"])
CARGO += "test result: ok. 4 passed; 0 failed"
# Each runner, with the tool that runs its tests and what that prints after a success.
RUNNERS = {
    "tests/model/run": ("cargo", CARGO),
    "tests/engines/run": ("cargo", CARGO),
    "tests/memcheck/run": ("valgrind", CARGO),
    "tests/console/run": ("node", "i pass 4\ni fail 0"),
    "source tests/clients/counting.sh; counted a node; conclude": ("node", "4 passed, 0 failed"),
}


def put_program(path: Path, output: str = "", status: int = 0) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho '{output}'\nexit {status}\n")
    path.chmod(0o755)


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """A repository that has the runners, and tools in `bin` that do nothing."""
    for name in "model/run", "engines/run", "memcheck/run", "console/run", "fuzz/run", "clients/counting.sh":
        copy = tmp_path / "tests" / name
        copy.parent.mkdir(parents=True)
        shutil.copy(REPOSITORY / "tests" / name, copy)
    (tmp_path / "tests/engines/rocksdb.sh").write_text("prefix=none")
    for tool in "cargo", "rustc", "tsc", "prettier":
        put_program(tmp_path / "bin" / tool)
    return tmp_path


def passes(command: str, tree: Path) -> bool:
    environment = os.environ | {"PATH": f"{tree}/bin:{os.environ['PATH']}"}
    return subprocess.run(["bash", "-c", command], cwd=tree, env=environment, check=False).returncode == 0


@pytest.mark.parametrize("command", RUNNERS)
def test_a_crash_after_the_tests_fails_and_so_does_silence(command: str, tree: Path) -> None:
    tool, success = RUNNERS[command]
    for output, status, expected in (success, 0, True), (success, 134, False), ("", 0, False):
        put_program(tree / "bin" / tool, output, status)
        assert passes(command, tree) == expected


@pytest.mark.parametrize("corpus, target", [(0, 0), (1, 0), (0, 1)])
def test_fuzzing_needs_its_corpus_and_sound_targets(corpus: int, target: int, tree: Path) -> None:
    (tree / "fuzz").mkdir()
    (tree / "fuzz/Cargo.toml").write_text('[[bin]]\nname = "a"\n')
    put_program(tree / "target/debug/fuzz_corpus", status=corpus)
    put_program(tree / "target/fuzz/release/a", status=target)
    assert passes("tests/fuzz/run", tree) == (corpus == target == 0)


@pytest.mark.parametrize("log, status, expected", [("bye", 0, True), ("bye", 134, False), (PANIC, 0, False)])
def test_the_server_of_the_clients_must_end_well(log: str, status: int, expected: bool, tree: Path) -> None:
    put_program(tree / "bin/server", log, status)
    assert passes("source tests/clients/counting.sh; server >log & check_end $! log; conclude", tree) == expected


def test_the_checks_of_a_script_need_a_pass_and_no_failure(tmp_path: Path) -> None:
    checks = Checks()
    assert checks.conclude() == 1
    checks.run("good", tmp_path.stat)
    assert checks.conclude() == 0
    checks.run("bad", (tmp_path / "absent").stat)
    assert checks.conclude() == 1
