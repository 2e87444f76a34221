"""A pytest plugin for redis_py_suite: expects the tests to fail that the list at $SIMURGH_EXCLUDED names, and leaves out the
tracing of memory, which the suite switches on and never looks at: it makes every test several times slower."""
import os
import sys
import tracemalloc

import pytest

tracemalloc.start = lambda *_: None
tracemalloc.stop = lambda: None


def excluded():
    """Test to reason; a test stands without its folder and without its parameters."""
    tests, reason = {}, None
    path = os.environ.get("SIMURGH_EXCLUDED")
    for line in open(path) if path else []:
        line = line.strip()
        if line.startswith("== "):
            reason = line[3:]
        elif line and not line.startswith("#"):
            tests[line] = reason
    return tests


def reason_for(node_id, tests):
    return tests.get(node_id.removeprefix("tests/").removeprefix("test_asyncio/").split("[")[0])


def pytest_collectstart(collector):
    """The tests of FT.HYBRID are skipped unless the server reports 8.4. This one has the command and reports 8.2."""
    if collector.path.name == "test_search.py":
        sys.modules["tests.conftest"].REDIS_INFO["version"] = "8.4.0"


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    tests = excluded()
    for item in items:
        if item.path.name in ("test_bloom.py", "test_json.py", "test_timeseries.py"):
            item.add_marker("built_in")
        if item.path.name == "test_search.py":
            item.add_marker("built_in")
        reason = reason_for(item.nodeid, tests)
        if reason is not None:
            item.add_marker(pytest.mark.xfail(reason=reason, strict=False))


@pytest.fixture(autouse=True)
def default_protocol(request, monkeypatch):
    """These tests want a client that was given no protocol, and --protocol would give it one."""
    names = "test_vadd_vrem_vsetattr_reply_types", "test_profile_field_encodings"
    if request.node.name.endswith("[default-resp3]") or request.node.name.startswith(names):
        monkeypatch.setattr(request.config.option, "protocol", None)
