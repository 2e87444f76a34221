"""Runs each test on every deployment that `run` names. Tests share the servers, so each has its own indexes."""

import pytest
from deployments import KINDS


def pytest_addoption(parser):
    parser.addoption("--server")
    parser.addoption("--on", action="append")


def pytest_generate_tests(metafunc):
    if "servers" in metafunc.fixturenames:
        metafunc.parametrize("servers", metafunc.config.getoption("on"), indirect=True, scope="session")


@pytest.fixture(scope="session")
def servers(request, tmp_path_factory):
    deployment = KINDS[request.param](request.config.getoption("server"), tmp_path_factory.mktemp(request.param))
    yield deployment
    deployment.end()


@pytest.fixture
def beyond_the_oracle(pytestconfig):
    if pytestconfig.getoption("server") != "ours":
        pytest.skip("RediSearch 2.10.5 cannot do this")
