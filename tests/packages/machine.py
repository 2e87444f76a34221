"""Boots a copy of the fresh Debian tree under systemd-nspawn. It shares the tests' network."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

from kit import attempt, run, wait_until

# nspawn sees only a control group made for it and an empty /run, so it works alike with and without systemd on the host.
BOOT = """
echo $$ >"$1/cgroup.procs"
exec unshare --cgroup --pid --kill-child --mount-proc sh -ec '
  mount -t tmpfs none /run
  mount -t tmpfs none /sys/fs/cgroup
  mount -t cgroup2 none /sys/fs/cgroup
  exec systemd-nspawn --quiet --boot --register=no --keep-unit --link-journal=no --resolv-conf=off --directory="$0"' "$2"
"""


class DebianMachine:
    def __init__(self, root, init):
        self.root = root
        self.enter = ["nsenter", f"--target={init}", "--mount", "--pid", "--uts", "--ipc", "env", "-i", "PATH=/usr/sbin:/usr/bin"]

    def sh(self, script):
        return run(*self.enter, "sh", "-ec", script)

    def output(self, script):
        """As `sh`, but the script may fail."""
        return attempt(*self.enter, "sh", "-c", script).stdout.strip()

    def install(self, package):
        shutil.copy(package, self.root / "root/simurgh.deb")
        return self.sh("dpkg --install /root/simurgh.deb")

    def service(self, name):
        return self.sh(f"systemctl show --value --property={name} simurgh.service")


@contextlib.contextmanager
def control_group():
    hierarchy = run("findmnt", "--noheadings", "--first-only", "--types=cgroup2", "--output=TARGET")
    group = Path(hierarchy + Path("/proc/self/cgroup").read_text().split("0::")[-1].strip(), f"simurgh-test-{os.getpid()}")
    group.mkdir()
    try:
        yield group
    finally:
        wait_until("the end of the machine", lambda: "populated 0" in (group / "cgroup.events").read_text())
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)


@contextlib.contextmanager
def boot(root):
    run("cp", "-a", os.environ["DEBIAN_TREE"], root)
    with control_group() as group:
        nspawn = subprocess.Popen(["sh", "-ec", BOOT, "-", group, root], stdin=subprocess.DEVNULL)
        try:
            wait_until("systemd", lambda: (group / "payload/system.slice").exists() or nspawn.poll())
            init = run("pgrep", "--parent", run("pgrep", "--parent", nspawn.pid), "--exact", "systemd")
            machine = DebianMachine(root, init)
            wait_until("the boot", lambda: machine.output("systemctl is-system-running") in ("running", "degraded"))
            yield machine
        finally:
            nspawn.kill()
            nspawn.wait()
    shutil.rmtree(root)
