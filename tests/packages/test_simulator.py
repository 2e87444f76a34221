"""The simulator in the Debian package and in the tarball, used without a checkout and without cargo."""

import gzip
import re
import shutil

import pytest
from kit import PACKAGING, attempt, only, run

BROKEN = 10
SHARE = "share/doc/simurgh"


@pytest.fixture(scope="module", params=["deb", "tarball"])
def installed(request, packages, prefix, tmp_path_factory):
    """The folder that has `bin` and `share`."""
    if request.param == "tarball":
        return prefix
    folder = tmp_path_factory.mktemp("deb")
    run("dpkg", "--extract", only(packages.glob("*.deb")), folder)
    return folder / "usr"


@pytest.fixture
def project(installed, tmp_path):
    """A user's folder with the examples. It is a Rust project, so it has a folder `target`."""
    folder = shutil.copytree(installed / SHARE / "examples/workloads", tmp_path / "project")
    (folder / "target/sim").mkdir(parents=True)
    return folder


@pytest.fixture
def shell(installed, project, tmp_path):
    """Runs a line in the project. The only other program in its PATH is a git that leaves a file behind."""
    git = tmp_path / "git"
    git.write_text(f"#!/bin/sh\n: >{project}/git-was-called\n")
    git.chmod(0o755)
    return lambda line: attempt("/bin/sh", "-c", line, cwd=project, env={"PATH": f"{installed}/bin:{tmp_path}"})


def test_a_failure_suggests_commands_that_work_as_they_are(installed, project, shell):
    for typed in "simurgh-sim", f"{installed}/bin/simurgh-sim":
        found = shell(f"{typed} run --seeds 0..100 --workload pay.lua --jobs 1")
        assert found.returncode == BROKEN, found.stdout
        hints = re.findall(r"^(?:Make it smaller|See all of it): +(.*)", found.stdout, re.M)
        assert [hint.split()[:2] for hint in hints] == [[typed, "shrink"], [typed, "replay"]]
    for hint in hints:
        assert "Broken: pay.lua:" in shell(hint).stdout
    assert "INCRBY account:" in (project / "timeline.html").read_text()


def test_a_run_writes_no_file_and_calls_no_git(project, shell):
    before = set(project.rglob("*"))
    for task in "run --seeds 0..1", "check-replay 0..1":
        done = shell(f"simurgh-sim {task} --workload lock.lua --topology group:3 --config quorum.conf --jobs 1")
        assert done.returncode == 0, done.stdout
    assert set(project.rglob("*")) == before


def test_the_usage_names_the_installed_command(shell):
    usage = shell("simurgh-sim").stdout
    assert "simurgh-sim " in usage and "--workload" in usage and "cargo" not in usage


def test_the_manual_and_the_licences_are_there(installed):
    assert run("mandoc", "-Tlint", "-Wwarning", installed / "share/man/man1/simurgh-sim.1.gz") == ""
    assert (installed / SHARE / "docs/applications/testing-your-application.md").is_file()
    assert b"madsim" in gzip.decompress((installed / SHARE / "simulator/THIRD-PARTY.gz").read_bytes())


def test_the_simulator_can_be_left_out(prefix, tmp_path):
    server = ["--static-binary", prefix / "bin/simurgh"]
    archive = run(PACKAGING / "build", "tarball", *server, "--without-simulator", "--output", tmp_path, stderr=None)
    assert "simurgh-sim" not in run("tar", "-tf", archive)


def test_another_program_is_refused_as_the_simulator(prefix, tmp_path):
    programs = ["--static-binary", prefix / "bin/simurgh", "--simulator", "/bin/true"]
    refusal = attempt(PACKAGING / "build", "tarball", *programs, "--output", tmp_path)
    assert refusal.returncode == 1 and "is no simulator" in refusal.stdout
