"""The processors that packages are made for, and the tools for one that is not this machine's."""

import os
import platform
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Architecture:
    # As Debian and Docker call it.
    name: str
    # As `uname -m` calls it.
    machine: str

    @property
    def is_native(self) -> bool:
        return self.machine == platform.machine()

    @property
    def rust_target(self) -> str:
        return f"{self.machine}-unknown-linux-gnu"

    def tool(self, name: str) -> str:
        """The name of `gcc` or `strip` for this processor."""
        if self.is_native:
            return "cc" if name == "gcc" else name
        return f"{self.machine}-linux-gnu-{name}"

    def launcher(self) -> list[str]:
        """The words that run a program for this processor here."""
        return [] if self.is_native else [f"qemu-{self.machine}", "-L", f"/usr/{self.machine}-linux-gnu"]

    def cargo_options(self) -> list[str]:
        """A native build names no target, so that it shares its files with `cargo build`."""
        if self.is_native:
            return []
        return ["--target", self.rust_target, "--config", f'target.{self.rust_target}.linker="{self.tool("gcc")}"']

    def glibc_version(self) -> str:
        """The version of the C library that the compiler links."""
        command = [self.tool("gcc"), "-E", "-dM", "-include", "features.h", "-x", "c", "/dev/null"]
        macros = subprocess.check_output(command, text=True)
        numbers = dict(re.findall(r"#define (__GLIBC__|__GLIBC_MINOR__) (\d+)", macros))
        return f"{numbers['__GLIBC__']}.{numbers['__GLIBC_MINOR__']}"

    def needed_packages(self, programs: list[Path], folder: Path) -> str:
        """The Debian packages of the programs' shared libraries. `folder` must have a file debian/control."""
        search = [] if self.is_native else [f"-l/usr/{self.machine}-linux-gnu/lib"]
        command = ["dpkg-shlibdeps", "-O", *search, *map(str, programs)]
        line = subprocess.check_output(command, cwd=folder, env=os.environ | {"DEB_HOST_ARCH": self.name}, text=True)
        # The cross-compiler's copies of the libraries have other names than those on the target.
        return re.sub(f":{self.name}|-{self.name}-cross", "", line.strip().partition("=")[2])

    def require_tools(self) -> None:
        """The emulator is needed because the binary prints its own manual pages and completions."""
        if not self.is_native and not all(map(shutil.which, [self.tool("gcc"), self.launcher()[0]])):
            compiler = f"gcc-{self.machine.replace('_', '-')}-linux-gnu"
            sys.exit(
                f"Packages for {self.name} need a cross-compiler and an emulator. On Debian:\n"
                f"  apt-get install {compiler} libc6-dev-{self.name}-cross qemu-user\n"
                f"  rustup target add {self.rust_target}"
            )

    def is_that_of(self, header: bytes) -> bool:
        """Whether an ELF file that begins with `header` is for this processor."""
        return header[:4] == b"\x7fELF" and header[18:20] == ELF_MACHINES[self.machine]


ELF_MACHINES = {"x86_64": b"\x3e\0", "aarch64": b"\xb7\0"}
ALL = {"amd64": Architecture("amd64", "x86_64"), "arm64": Architecture("arm64", "aarch64")}
NATIVE = next((name for name, architecture in ALL.items() if architecture.is_native), None)
