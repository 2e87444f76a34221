"""Starts a stage's process, with its priority and its network."""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from .stage import Network, Stage

_SET_CHILD_SUBREAPER = 36
_ORDINARY_ID = 1000
_RAISE_LOOPBACK = [sys.executable, str(Path(__file__).with_name("loopback.py"))]


def _namespace(network: Network) -> list[str]:
    if network is Network.HOST:
        return []
    if network is Network.LOOPBACK:
        return ["unshare", "--map-root-user", "--net", *_RAISE_LOOPBACK]
    if os.geteuid() == 0 and network is Network.AS_CALLER:
        return ["unshare", "--net", *_RAISE_LOOPBACK]
    drop_rights = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    # In a user namespace, root becomes a user without rights who still owns the toolchain and the builds.
    user = [f"--map-user={os.geteuid() or _ORDINARY_ID}", f"--map-group={os.getegid() or _ORDINARY_ID}"]
    return ["unshare", *user, "--keep-caps", "--net", *_RAISE_LOOPBACK, *drop_rights]


def _lower_session(pid: int, niceness: int) -> None:
    """Where Linux shares the processors among sessions first, `nice` alone has no effect on other stages."""
    while True:
        try:
            Path(f"/proc/{pid}/autogroup").write_text(str(niceness))
            return
        except BlockingIOError:
            # An ordinary user may do this ten times a second.
            time.sleep(0.1)
        except OSError:
            # This kernel has no such groups, or the stage has ended.
            return


def adopt_orphans() -> None:
    """Makes this process the parent of what a stage leaves behind, so that those CPU seconds can be counted."""
    ctypes.CDLL(None).prctl(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def launch(stage: Stage, log: Path) -> subprocess.Popen[bytes]:
    shell = ["bash", "-e", "-o", "pipefail", "-c", stage.command]
    command = ["nice", "-n", str(stage.niceness), *_namespace(stage.network), *shell]
    with log.open("wb") as out:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)
    if stage.niceness:
        _lower_session(process.pid, stage.niceness)
    return process


def end_session(leader: int) -> None:
    """Kills what is left of the stage that `launch` has started as this process."""
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(ProcessLookupError, PermissionError):
            if os.getsid(pid) == leader:
                os.kill(pid, signal.SIGKILL)
