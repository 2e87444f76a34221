"""One plan on one server: the load, a quiet hour, and FLUSHALL."""

import re
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from pykit import Server, port_block, program

from .application import Application
from .measures import CUT, RESIDENT_WHEN_EMPTY, USED_AT_REST, USED_WHEN_EMPTY, Measure, Tally, peak, worse
from .operations import Operator, allow_time_for
from .plan import KB, Plan
from .pool import REST_SECONDS, count_readable
from .slow_link import is_cut_while_reading

EXPORTS_CUT = Measure("slow readers cut")
IDLE_KEPT = Measure("idle connections that outlast the timeout")


class Memory:
    """A server's memory in KB, less what it had at its start."""

    def __init__(self, server: Server, operator: Operator) -> None:
        self._status = Path(f"/proc/{server.process.pid}/status")
        self._operator = operator
        self._used_at_start = self._used()
        self._resident_at_start = self._resident("VmRSS")

    def _used(self) -> int:
        return int(self._operator.info("memory")["used_memory"]) // KB

    def _resident(self, field: str) -> int:
        # The program's own pages are left out, because a debug build has many more.
        status = dict(re.findall(r"(\w+):\s+(\d+) kB", self._status.read_text()))
        return int(status[field]) - int(status["RssFile"])

    def peak(self) -> int:
        return self._resident("VmHWM") - self._resident_at_start

    def at_rest(self, cached_bytes: int) -> Tally:
        return Tally({USED_AT_REST: self._used() - self._used_at_start - cached_bytes // KB})

    def when_empty(self) -> Tally:
        self._operator.command("MEMORY", "PURGE")
        resident = self._resident("VmRSS") - self._resident_at_start
        return Tally({USED_WHEN_EMPTY: self._used() - self._used_at_start, RESIDENT_WHEN_EMPTY: resident})


def settled(read: Callable[[], Tally], on_redis: Tally | None) -> Tally:
    """Memory comes back in the background, so the server under test gets time to come within the bounds."""
    if on_redis is None:
        time.sleep(REST_SECONDS)
        return read()
    readings = []

    def is_within_bounds() -> bool:
        readings.append(read())
        return not worse(readings[-1], on_redis)

    allow_time_for(is_within_bounds)
    return readings[-1]


def quiet_hour(application: Application) -> None:
    """The pool idles while an export runs. Under load, the machine's speed would decide whom `timeout` closes."""
    timeout = application.plan.timeout
    tally = application.tally
    idle = application.pool.clients
    export = application.export()
    application.operator.command("CONFIG", "SET", "timeout", timeout)
    tally[EXPORTS_CUT] += is_cut_while_reading(application.connect(), export, timeout)
    if timeout:
        allow_time_for(lambda: count_readable(idle) == len(idle))
        tally[IDLE_KEPT] += len(idle) - count_readable(idle)
        application.operator.command("CONFIG", "SET", "timeout", 0)
    else:
        tally[CUT] += count_readable(idle)
    tally[CUT] += count_readable(application.listeners)


def run_trial(server_name: str, model: type[Application], plan: Plan, on_redis: Tally | None) -> Tally:
    """Returns the outcomes. `on_redis` is None for the run that sets the bounds."""
    threads = ["--threads", plan.threads] if server_name == "ours" else []
    with (
        port_block(1) as (port,),
        Server(program(server_name), *plan.options(), *threads, port=port) as server,
        ExitStack() as sockets,
    ):
        memory = Memory(server, Operator(port, plan, Tally()))
        application = model(port, plan, sockets)
        application.start()
        for number, action in enumerate(plan.actions):
            application.restart_a_process()
            with application.operator.doing(action):
                application.play(number)
        application.finish()
        application.tally.update(settled(lambda: memory.at_rest(application.cached_bytes), on_redis))
        quiet_hour(application)
        application.tally[peak(plan)] = memory.peak()
        application.operator.command("FLUSHALL", "SYNC")
        application.tally.update(settled(memory.when_empty, on_redis))
        return application.tally
