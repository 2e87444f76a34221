"""The packages under test, built once for each run."""

import subprocess

import pytest
from kit import PACKAGING, ROOT, only, run


def pytest_addoption(parser):
    parser.addoption("--profile", default="release", help="the cargo profile to package")
    parser.addoption("--built", nargs="?", const="target/packages", help="test the packages that are in this folder")


@pytest.fixture(scope="session")
def packages(request, tmp_path_factory):
    """The output folder, at its usual place within a build context for the Dockerfile."""
    if built := request.config.getoption("built"):
        return ROOT / built
    folder = tmp_path_factory.mktemp("context") / "target/packages"
    run(PACKAGING / "build", "--profile", request.config.getoption("profile"), "--output", folder, timeout=None)
    return folder


@pytest.fixture(scope="session")
def prefix(packages, tmp_path_factory):
    """The unpacked static tarball."""
    folder = tmp_path_factory.mktemp("prefix")
    run("tar", "-xf", only(packages.glob("*-linux-*.tar.gz")), "--strip-components=1", "-C", folder)
    return folder


@pytest.fixture
def spawn():
    """Starts processes that end with the test."""
    processes = []

    def start(*words, **options):
        processes.append(subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL, **options))
        return processes[-1]

    yield start
    for process in processes:
        process.kill()
        process.wait()
