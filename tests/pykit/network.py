"""Hosts in network namespaces, joined by a router that can cut or delay what goes between them.

The router is the caller's own namespace, which `run_isolated` makes. It has no route to anything outside. Clients run
there, so they reach both sides of a partition.
"""

import fcntl
import os
import queue
import struct
import subprocess
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

DELAY_SECONDS = 0.2
CUT, DELAY = "blackhole", "table 100"
_ROUTER = "192.0.2.254"
_SET_TUNNEL, _PLAIN_IP_PACKETS = 0x400454CA, 0x1001
# Debian leaves sbin out of a user's path.
_ENVIRONMENT = os.environ | {"PATH": os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"}


def _ip(lines: Iterable[str], launcher: Iterable[str] = ()) -> None:
    subprocess.run([*launcher, "ip", "-batch", "-"], input="\n".join(lines), text=True, check=True, env=_ENVIRONMENT)


@dataclass(frozen=True)
class Host:
    """`launcher` is a command that runs a program on this host. `device` is the router's end of its cable."""

    address: str
    device: str
    launcher: tuple[str, ...]


LOOPBACK = Host("127.0.0.1", "lo", ())


class Network:
    def __init__(self) -> None:
        if os.getpid() != 1:
            raise RuntimeError("a Network changes the routes of its namespace: start it with run_isolated")
        self._hosts = 0
        self._rules: list[str] = []
        settings = {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0"}
        for name, value in settings.items():
            Path("/proc/sys/net/ipv4", name).write_text(value)
        _ip(["link set lo up", f"address add {_ROUTER}/32 dev lo"])
        self._start_delay_line()

    def add_host(self) -> Host:
        self._hosts += 1
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        assert holder.stdout and holder.stdout.readline(), "no network namespace could be made"
        host = Host(f"192.0.2.{self._hosts}", f"host{self._hosts}", ("nsenter", f"--net=/proc/{holder.pid}/ns/net"))
        cable = f"link add name {host.device} up type veth peer name eth0 netns {holder.pid}"
        _ip([cable, f"route add {host.address}/32 dev {host.device}"])
        inside = ["link set lo up", "link set eth0 up", f"address add {host.address}/32 dev eth0"]
        _ip([*inside, f"route add 192.0.2.0/24 via {_ROUTER} dev eth0 onlink"], host.launcher)
        return host

    def impair(self, action: str, target: Host, others: Iterable[Host], port: int | None = None) -> None:
        """Cuts or delays the connections of `others` to one port of `target`, or all traffic between them.

        A delay holds what `target` sends. A cut is silent, goes both ways, and also drops what a delay still holds.
        """
        source, destination = (f"ipproto tcp {end} {port}" if port else "" for end in ("sport", "dport"))
        rules = []
        for other in others:
            if action == DELAY:
                rules.append(f"iif {target.device} to {other.address} {source} {DELAY}")
            else:
                rules.append(f"from {target.address} to {other.address} {source} {CUT}")
                rules.append(f"from {other.address} to {target.address} {destination} {CUT}")
        rules = [f"priority {1000 - len(self._rules) - number} {rule}" for number, rule in enumerate(rules)]
        _ip(f"rule add {rule}" for rule in rules)
        self._rules += rules

    def heal(self) -> None:
        _ip(f"rule delete {rule}" for rule in self._rules)
        self._rules.clear()

    def _start_delay_line(self) -> None:
        """Not every kernel has netem. Delayed packets are routed into a tunnel device, and written back later."""
        tunnel = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(tunnel, _SET_TUNNEL, struct.pack("16sH22x", b"delay", _PLAIN_IP_PACKETS))
        _ip(["link set delay up", f"route add default dev delay {DELAY}"])
        packets: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def take() -> None:
            while packet := os.read(tunnel, 65536):
                packets.put((time.monotonic() + DELAY_SECONDS, packet))

        def give() -> None:
            while True:
                due, packet = packets.get()
                time.sleep(max(0, due - time.monotonic()))
                os.write(tunnel, packet)

        for work in take, give:
            threading.Thread(target=work, daemon=True).start()
