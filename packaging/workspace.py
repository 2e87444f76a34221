"""What cargo and git know about the checkout, and the compiled programs."""

import functools
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# The feature with which cargo lists the crate that has jemalloc's sources.
JEMALLOC_SOURCES = "simurgh-jemalloc/sources"


@dataclass(frozen=True)
class Program:
    # The name of both the crate and its binary.
    name: str
    # The options that decide which crates it has.
    features: tuple[str, ...] = ()
    configuration: tuple[str, ...] = ()


SERVER = Program("simurgh", features=("--features", f"wasm,{JEMALLOC_SOURCES}"))
SIMULATOR = Program("simurgh-sim", configuration=("--config", "tests/gate/simulator.toml"))


def run(*words, cwd=ROOT, **options):
    return subprocess.run([str(word) for word in words], cwd=cwd, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


@functools.cache
def metadata(*targets, program=SERVER):
    """About the crates for this machine, which build scripts use, and for `targets`."""
    platforms = [f"--filter-platform={name}" for name in (run("rustc", "--print", "host-tuple").strip(), *targets)]
    options = ["--features", JEMALLOC_SOURCES, *program.configuration, *platforms]
    return json.loads(run("cargo", "metadata", "--locked", "--format-version=1", *options, env=environment_of(program)))


def version():
    return next(package["version"] for package in metadata()["packages"] if package["name"] == "simurgh")


def last_commit(field):
    """None outside a git checkout, as in the source archive."""
    try:
        return run("git", "--git-dir=.git", "log", "-1", f"--format={field}", stderr=subprocess.DEVNULL).strip()
    except (subprocess.CalledProcessError, FileNotFoundError):
        return None


@functools.cache
def timestamp():
    """The time of every packaged file. It is fixed, so that one binary always gives the same packages."""
    return int(os.environ.get("SOURCE_DATE_EPOCH") or last_commit("%ct") or (ROOT / "Cargo.toml").stat().st_mtime)


def maintainer():
    name, address = os.environ.get("DEBFULLNAME") or last_commit("%an"), os.environ.get("DEBEMAIL") or last_commit("%ae")
    if not (name and address):
        sys.exit("A .deb names its maintainer. Outside a git checkout, set DEBFULLNAME and DEBEMAIL.")
    return f"{name} <{address}>"


def compile_server(arch, profile, static, quick=False):
    command = ["cargo", "rustc", "--locked", "-p", "simurgh", "--bin", "simurgh", "--profile", profile]
    command += ["--features", "wasm", *arch.cargo_options()]
    command += ["--message-format=json-render-diagnostics"]
    if static:
        # Only the last crate is compiled again. Its own target folder keeps it from replacing the dynamic binary.
        command += ["--target-dir", f"{metadata()['target_directory']}/static", "--", "-C", "target-feature=+crt-static"]
        if quick:
            command += ["-C", "opt-level=0"]
    return executable_in(run(*command, env=os.environ | {"CARGO_BUILD_BUILD_DIR": metadata()["build_directory"]}))


def compile_simulator(arch):
    """The gate's own build, whatever the server's profile: the simulator's judges need its debug assertions."""
    command = ["cargo", "build", "--locked", "-p", SIMULATOR.name, *SIMULATOR.configuration, *arch.cargo_options()]
    command += ["--target-dir", f"{metadata()['target_directory']}/sim", "--message-format=json-render-diagnostics"]
    return executable_in(run(*command, env=environment_of(SIMULATOR)))


def environment_of(program):
    """RUSTFLAGS replaces the flags of a configuration file, so it must repeat the flag that makes a simulator."""
    if program == SIMULATOR and "RUSTFLAGS" in os.environ:
        return os.environ | {"RUSTFLAGS": f"{os.environ['RUSTFLAGS']} --cfg madsim"}
    return os.environ


def executable_in(messages):
    return Path(next(path for line in messages.splitlines() if (path := json.loads(line).get("executable"))))
