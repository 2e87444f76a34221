"""The semantic search of docs/applications/search.md, as it is printed."""

import os
import re
import subprocess

from pykit import ORACLES, REPOSITORY, Server, program

PAGE = (REPOSITORY / "docs/applications/search.md").read_text()


def test_the_semantic_search_prints_what_the_page_says(pytestconfig):
    [(script, printed)] = re.findall(r"```python\n(.*?)```\n\n```text\n(.*?)```", PAGE, re.DOTALL)
    downloaded = {"HF_HUB_CACHE": str(ORACLES / "model/cache"), "HF_HUB_OFFLINE": "1"}
    command = [ORACLES / "model/venv/bin/python", "-c", script]
    with Server(program(pytestconfig.getoption("server")), port=6379):
        done = subprocess.run(command, env=os.environ | downloaded, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, printed), done.stderr
