"""Where the servers are. `SIMURGH_BINARY` and `SIMURGH_ORACLES` name other places than the usual ones."""

import os
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
ORACLES = Path(os.environ.get("SIMURGH_ORACLES", REPOSITORY / ".oracles")).resolve()
OURS = os.path.abspath(os.environ.get("SIMURGH_BINARY", REPOSITORY / "target/release/simurgh"))
# The peers of most comparisons.
REDIS = "redis-8.8.0"
VALKEY = "valkey-9.1.2"
# Our server takes SIMURGH_ variables for directives, and refuses or warns of those of the tests.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("SIMURGH_")}
_DIRECTIVES = ["SIMURGH_IO_BACKEND", "SIMURGH_STORAGE_ENGINE", "SIMURGH_ENGINE_DROP_KEYS", "SIMURGH_STRING_COMPRESSION"]
ENVIRONMENT |= {name: value for name, value in os.environ.items() if name in _DIRECTIVES}


def program(name: str) -> str:
    """Returns the path of the server `ours`, or of an oracle such as `valkey-9.1.2`."""
    if name == "ours":
        return OURS
    return str(ORACLES / name / f"{name.split('-')[0]}-server")
