"""Cross-compilers for the other platforms. They and their builds lie in target/platforms."""

import os
import shlex
import shutil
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

# For machines on which rustup cannot download: the newest Rust of conda-forge, which is older than the project's.
STAND_IN = "1.96.0"
# What our code uses of the standard library and is still unstable there. The compiler's error names a missing feature.
NEWER_FEATURES = ["string_from_utf8_lossy_owned", "strip_circumfix", "uint_bit_width"]
STAND_IN_CARGO = """#!/bin/sh
case $1 in build | clippy | test) task=$1; shift; set -- "$task" --ignore-rust-version "$@" ;; esac
exec {cargo} "$@"
"""
STAND_IN_WRAPPER = """#!/bin/sh
case $CARGO_PKG_NAME in
  simurgh*) RUSTC_BOOTSTRAP=1 exec "$@" '-Zcrate-attr=feature({features})' -Aunused-features ;;
esac
exec "$@"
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


def has_standard_library(target: str) -> bool:
    if Path(output("rustc", "--print", "target-libdir", "--target", target)).exists():
        return True
    add = ["rustup", "target", "add", target]
    return bool(shutil.which("rustup")) and subprocess.run(add, cwd=REPOSITORY, check=False).returncode == 0


def install_stand_in() -> Environment:
    """Returns the variables that make `cargo` run the stand-in compiler."""
    programs = install_conda(f"rust={STAND_IN}") / "bin"
    cargo = write_script(FOLDER / "stand-in/cargo", STAND_IN_CARGO.format(cargo=shlex.quote(str(programs / "cargo"))))
    wrapper = write_script(FOLDER / "stand-in/wrapper", STAND_IN_WRAPPER.format(features=",".join(NEWER_FEATURES)))
    return {"PATH": f"{cargo.parent}:{programs}:{os.environ['PATH']}", "RUSTC_WRAPPER": str(wrapper)}


def compile_standard_library(target: str, sysroot: Path, compiler: Environment) -> None:
    """conda-forge has the sources of the library, but few builds."""
    sources, built = FOLDER / "std-sources", FOLDER / "std-build"
    shutil.rmtree(sources, ignore_errors=True)
    shutil.copytree(install_conda(f"rust-src={STAND_IN}") / "lib/rustlib/src/rust/library", sources)
    # Nothing links the shared library.
    manifest = sources / "std/Cargo.toml"
    manifest.write_text(manifest.read_text().replace('["dylib", "rlib"]', '["rlib"]'))
    # The library uses unstable features. The flag keeps its own dependencies from being taken for ours.
    unstable = os.environ | compiler | {"RUSTC_BOOTSTRAP": "1", "RUSTFLAGS": "-Zforce-unstable-if-unmarked"}
    build = ["cargo", "build", "--release", "--locked", "--features", "backtrace,panic-unwind", "--target", target]
    run(*build, "--manifest-path", sources / "sysroot/Cargo.toml", "--target-dir", built, environment=unstable)
    libraries = sysroot / "lib/rustlib" / target / "lib"
    libraries.mkdir(parents=True, exist_ok=True)
    for pattern in "*.rlib", "*.rmeta":
        for library in (built / target / "release/deps").glob(pattern):
            shutil.copy(library, libraries)
    (sysroot / "installed").touch()
    shutil.rmtree(built)


def cargo_environment(target: str, settings: Environment) -> Environment:
    """`settings` are cargo's for this target, such as LINKER."""
    environment = os.environ | {"CARGO_TARGET_DIR": str(FOLDER), "CARGO_INCREMENTAL": "0"}
    sysroot = FOLDER / f"sysroot-{STAND_IN}-{target}"
    if (sysroot / "installed").exists() or not has_standard_library(target):
        print(f"rustup has no standard library for {target}, so Rust {STAND_IN} compiles for it", flush=True)
        compiler = install_stand_in()
        if not (sysroot / "installed").exists():
            compile_standard_library(target, sysroot, compiler)
        environment |= compiler
        settings = settings | {"RUSTFLAGS": f"--sysroot={sysroot}"}
    prefix = f"CARGO_TARGET_{target.upper().replace('-', '_')}_"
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
