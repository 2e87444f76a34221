"""What cargo and git know about the checkout, and the compiled server."""

import functools
import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# The feature with which cargo lists the crate that has jemalloc's sources.
JEMALLOC_SOURCES = "simurgh-jemalloc/sources"


def run(*words, cwd=ROOT, **options):
    return subprocess.run([str(word) for word in words], cwd=cwd, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


@functools.cache
def metadata(*targets):
    """About the crates for this machine, which build scripts use, and for `targets`."""
    platforms = [f"--filter-platform={name}" for name in (run("rustc", "--print", "host-tuple").strip(), *targets)]
    return json.loads(run("cargo", "metadata", "--locked", "--format-version=1", "--features", JEMALLOC_SOURCES, *platforms))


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
    messages = run(*command, env=os.environ | {"CARGO_BUILD_BUILD_DIR": metadata()["build_directory"]})
    return Path(next(path for line in messages.splitlines() if (path := json.loads(line).get("executable"))))
