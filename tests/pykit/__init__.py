"""What the Python tests and benchmarks share: programs, free ports, namespaces, waiting, servers, groups, clusters.

pytest finds this package through `tests/pytest.ini`. A script puts `tests` on `sys.path` first.
"""

from .checks import Checks
from .connection import Connection, ErrorReply, encode
from .deployment import Deployment
from .group import Group
from .isolation import on_own_loopback, run_isolated
from .node import Login, Node, StartError, kill_all
from .ports import free_port, port_block
from .programs import ENVIRONMENT, ORACLES, OURS, REDIS, REPOSITORY, VALKEY, program
from .selection import select
from .server import Server
from .waiting import wait_for

__all__ = [
    "ENVIRONMENT",
    "ORACLES",
    "OURS",
    "REDIS",
    "REPOSITORY",
    "VALKEY",
    "Checks",
    "Connection",
    "Deployment",
    "ErrorReply",
    "Group",
    "Login",
    "Node",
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
