"""Namespaces in which a script has all ports to itself, reaches nothing outside, and leaves no process behind."""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

_SET_INTERFACE_FLAGS, _UP = 0x8914, 1
_FOLDER_VARIABLE = "SIMURGH_ISOLATED_FOLDER"


def run_isolated(*arguments: object) -> subprocess.CompletedProcess[str]:
    """Runs Python as the first process of new namespaces. All that it has started ends with it, or with the caller."""
    unshare = "setpriv --pdeathsig KILL unshare --map-root-user --net --pid --kill-child --mount-proc"
    command = [*unshare.split(), sys.executable, "-B", *map(str, arguments)]
    return subprocess.run(command, stdin=subprocess.DEVNULL, check=False, text=True)


def on_own_loopback(work: Callable[[Path], int], keep: bool = False) -> int:
    """Runs this script again in namespaces that have only loopback, and there calls `work` with an empty folder.

    Returns the exit status that `work` returns. The folder stays after a failure, or with `keep`.
    """
    if os.getpid() == 1 and _FOLDER_VARIABLE in os.environ:
        with socket.socket() as handle:
            fcntl.ioctl(handle, _SET_INTERFACE_FLAGS, struct.pack("16sH22x", b"lo", _UP))
        return work(Path(os.environ[_FOLDER_VARIABLE]))
    folder = os.environ[_FOLDER_VARIABLE] = tempfile.mkdtemp(prefix="simurgh-")
    print(f"after a failure or with --keep, the logs stay in {folder}", flush=True)
    status = run_isolated("-u", *sys.argv).returncode
    if status == 0 and not keep:
        shutil.rmtree(folder)
    return status
