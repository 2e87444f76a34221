"""Cross-compilers for the other platforms. They and their builds lie in target/platforms."""

import os
import shlex
import subprocess
from pathlib import Path

from pykit import REPOSITORY

FOLDER = REPOSITORY / "target/platforms"
ARM64 = "aarch64-unknown-linux-gnu"
MACOS = "aarch64-apple-darwin"
EMULATOR = ["qemu-aarch64", "-L", "/usr/aarch64-linux-gnu"]

ARM64_PACKAGES = ["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "qemu-user", "dpkg-dev"]
ZIG = "zig=0.15.2"
# zig has the headers and the stub of macOS's C library. It spells the target differently, takes no list of exports,
# and has no libiconv, which Rust names but does not call.
ZIG_CC = """#!/bin/sh
for word; do
  shift
  case $word in --target=* | -liconv | -Wl,-exported_symbols_list | -Wl,*/list) ;; *) set -- "$@" "$word" ;; esac
done
exec {zig} cc -target aarch64-macos -fno-sanitize=undefined -idirafter {headers} "$@"
"""

Environment = dict[str, str]


def run(*words: object, environment: Environment | None = None) -> None:
    subprocess.run([str(word) for word in words], cwd=REPOSITORY, env=environment, check=True)


def output(*words: str) -> str:
    return subprocess.run(words, cwd=REPOSITORY, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def write_script(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


def install_debian(packages: list[str]) -> None:
    if subprocess.run(["dpkg", "--status", *packages], capture_output=True, check=False).returncode != 0:
        run("apt-get", "-q", "update")
        run("apt-get", "-qy", "install", "--no-install-recommends", *packages)


def install_conda(package: str) -> Path:
    """Returns the folder that holds the package."""
    folder = FOLDER / package.replace("=", "-")
    if not (folder / "installed").exists():
        run("micromamba", "create", "-qy", "-p", folder, "-c", "conda-forge", package)
        (folder / "installed").touch()
    return folder


def cargo_environment(target: str, settings: Environment) -> Environment:
    """`settings` are cargo's for this target, such as LINKER."""
    if not Path(output("rustc", "--print", "target-libdir", "--target", target)).exists():
        run("rustup", "target", "add", target)
    prefix = f"CARGO_TARGET_{target.upper().replace('-', '_')}_"
    environment = os.environ | {"CARGO_TARGET_DIR": str(FOLDER), "CARGO_INCREMENTAL": "0"}
    return environment | {prefix + name: value for name, value in settings.items()}


def for_arm64() -> Environment:
    install_debian(ARM64_PACKAGES)
    return cargo_environment(ARM64, {"LINKER": "aarch64-linux-gnu-gcc", "RUNNER": " ".join(EMULATOR)})


def for_macos() -> Environment:
    zig = shlex.quote(str(install_conda(ZIG) / "bin/zig"))
    # zig lacks this header. jemalloc includes it, and does without its numbers.
    headers = FOLDER / "macos-headers"
    write_script(headers / "sys/syscall.h", "")
    compiler = write_script(FOLDER / "macos-cc", ZIG_CC.format(zig=zig, headers=shlex.quote(str(headers))))
    archiver = write_script(FOLDER / "macos-ar", f'#!/bin/sh\nexec {zig} ar "$@"\n')
    indexer = write_script(FOLDER / "macos-ranlib", f'#!/bin/sh\nexec {zig} ranlib "$@"\n')
    name = MACOS.replace("-", "_")
    tools = {f"CC_{name}": compiler, f"AR_{name}": archiver, "AR": archiver, "RANLIB": indexer}
    tools["ZIG_GLOBAL_CACHE_DIR"] = FOLDER / "zig-cache"
    environment = cargo_environment(MACOS, {"LINKER": str(compiler)})
    return environment | {variable: str(path) for variable, path in tools.items()}
