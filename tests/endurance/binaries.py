"""The two binaries of a run: the previous release, and the one in the built tarball."""

import os
import platform
import sys
import tarfile
from dataclasses import dataclass
from pathlib import Path

from gate.kinds import PACKAGES
from pykit import OURS, REPOSITORY


@dataclass(frozen=True)
class Binaries:
    released: Path
    packaged: Path


def find_binaries(folder: Path) -> Binaries:
    """Unpacks the tarball into `folder`, unless `SIMURGH_BINARY` names another binary."""
    released = Path(os.environ.get("RELEASED_BINARY", REPOSITORY / "target/released/simurgh")).absolute()
    if not released.exists():
        sys.exit(f"{released} is missing: run tests/released/build")
    return Binaries(released, Path(OURS) if "SIMURGH_BINARY" in os.environ else _unpack(folder))


def _unpack(folder: Path) -> Path:
    tarballs = list((REPOSITORY / PACKAGES).glob(f"simurgh-*-linux-{platform.machine()}.tar.gz"))
    if len(tarballs) != 1:
        sys.exit(f"{PACKAGES} has {len(tarballs)} tarballs for this machine: run tests/run --only build-packages")
    with tarfile.open(tarballs[0]) as archive:
        (member,) = (member for member in archive if member.name.endswith("/bin/simurgh"))
        archive.extract(member, folder, filter="data")
    return folder / member.name
