"""What the Python tests and benchmarks share: programs, free ports, namespaces, waiting, connections, servers.

pytest finds this package through `tests/pytest.ini`. A script puts `tests` on `sys.path` first.
"""

from .checks import Checks
from .connection import Connection, ErrorReply, encode
from .isolation import on_own_loopback, run_isolated
from .ports import free_port, port_block
from .programs import ENVIRONMENT, ORACLES, OURS, REPOSITORY, program
from .selection import select
from .server import Server, StartError, kill_all
from .waiting import wait_for

__all__ = [
    "ENVIRONMENT",
    "ORACLES",
    "OURS",
    "REPOSITORY",
    "Checks",
    "Connection",
    "ErrorReply",
    "Server",
    "StartError",
    "encode",
    "free_port",
    "kill_all",
    "on_own_loopback",
    "port_block",
    "program",
    "run_isolated",
    "select",
    "wait_for",
]
