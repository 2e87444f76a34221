"""What access control and TLS cost a GET."""

import re
import subprocess
import tempfile
from argparse import Namespace

from pykit import REPOSITORY

from .figures import CPU, Figures, Unit
from .generators import benchmark
from .subject import Subject

INSTRUCTIONS = Unit("instructions for a GET at pipeline 64")
SHAPE = ["-r", 10_000, "-d", 64, "-c", 8]
FILLING = [30_000, "-t", "set", "-P", 64, *SHAPE]


def key_patterns(name: str, options: Namespace) -> Figures:
    def control(*words: str) -> None:
        subprocess.run(["callgrind_control", *words, str(server.process.pid)], check=True, capture_output=True)

    callgrind = ["valgrind", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=profile"]
    for keys in "~*", "~key:* ~session:* ~cache:*", "~session:* ~cache:* ~key:*":
        user = f"--user default on nopass &* +@all {keys}"
        with Subject(name, *user.split(), processors="0", launcher=callgrind) as server:
            benchmark(server, *FILLING)
            control("-i", "on")
            benchmark(server, options.requests, "-t", "get", "-P", 64, *SHAPE)
            control("--dump")
            [total] = re.findall(r"^totals: (\d+)", (server.folder / "profile.1").read_text(), re.MULTILINE)
        yield INSTRUCTIONS, f"`{keys}`", int(total) // options.requests


def tls(name: str, options: Namespace) -> Figures:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([REPOSITORY / "tests/tls/certificates", folder], check=True)
        files = "--tls-cert-file server.crt --tls-key-file server.key --tls-auth-clients no"
        trust = ["--tls", "--cacert", f"{folder}/ca.crt"]
        with Subject(name, *files.split(), processors="0", folder=folder, tls=True) as server:
            benchmark(server, *FILLING, *trust)
            for pipeline, factor in (1, 1), (16, 10):
                words = ["-t", "get", "-P", pipeline, *SHAPE, *trust]
                yield CPU, f"pipeline {pipeline}", benchmark(server, factor * options.requests, *words)
