"""The static tarball with its manual pages, completions and bill of materials."""

import gzip
import hashlib
import json
import os
import re
import socket

import pexpect
import pytest
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
from kit import PACKAGING, ROOT, attempt, client, run, wait_until

SHELLS = {
    "bash --norc": "source {}/bash-completion/completions/simurgh",
    "zsh --no-rcs": "fpath+=({}/zsh/site-functions); autoload compinit; compinit -uD",
    "fish --no-config": "source {}/fish/vendor_completions.d/simurgh.fish",
}
COMPLETIONS = {
    "rebui": "rebuild-manifest",
    "--maxmemory-po": "--maxmemory-policy",
    "--appendfsync al": "--appendfsync always",
    "--appendfsync=al": "--appendfsync=always",
    "check-config --appendonly y": "check-config --appendonly yes",
    "check-aof --f": "check-aof --fix",
    "check-aof --maxmemory-po": "check-aof --maxmemory-po",
    "group swi": "group switchover",
    "completions z": "completions zsh",
    "exam": "example.conf",
    "--aclfile exam": "--aclfile example.conf",
    "check-rdb exam": "check-rdb example.conf",
}


def test_the_sums_cover_every_file(packages):
    files = {f"{path.name}: OK" for path in packages.iterdir() if path.is_file() and path.name != "SHA256SUMS"}
    assert set(run("sha256sum", "--check", "SHA256SUMS", cwd=packages).splitlines()) == files and len(files) >= 4


def test_the_same_binary_gives_the_same_tarball(packages, prefix, tmp_path):
    programs = ["--static-binary", prefix / "bin/simurgh", "--simulator", prefix / "bin/simurgh-sim"]
    run(PACKAGING / "build", "tarball", *programs, "--output", tmp_path, umask=0o077)
    run("sha256sum", "--check", tmp_path / "SHA256SUMS", cwd=packages)


def test_a_dynamic_binary_is_refused_for_the_tarball(tmp_path):
    refusal = attempt(PACKAGING / "build", "tarball", "--static-binary", "/bin/sh", "--output", tmp_path)
    assert refusal.returncode == 1 and "needs shared libraries" in refusal.stdout


@pytest.mark.parametrize(
    ("program", "folder", "libraries"),
    [("simurgh", ".", {"jemalloc", "lua", "glibc"}), ("simurgh-sim", "simulator", {"lua", "madsim"})],
)
def test_the_bill_of_materials_is_valid_and_names_what_the_binary_holds(program, folder, libraries, prefix):
    documents = prefix / "share/doc/simurgh" / folder
    text = (documents / "sbom.cdx.json").read_text()
    binary = (prefix / "bin" / program).read_bytes()
    assert JsonStrictValidator(SchemaVersion.V1_5).validate_str(text) is None
    bill = json.loads(text)
    assert bill["metadata"]["component"]["hashes"][0]["content"] == hashlib.sha256(binary).hexdigest()
    linked = {f"{part['name']}-{part['version']}" for part in bill["components"] if part.get("scope") == "required"}
    # Panic messages carry the folders of the crates.
    traces = {name.decode() for name in re.findall(rb"/registry/src/[\w.-]+/([\w.+-]+)/src/", binary)}
    assert len(traces) > 10 and traces <= linked
    assert set(re.findall('"name": "(jemalloc|lua|glibc|madsim|proptest)"', text)) == libraries
    notices = gzip.decompress((documents / "THIRD-PARTY.gz").read_bytes())
    assert b"PUC-Rio" in notices and (b"Jason Evans" in notices) == ("jemalloc" in libraries)


def test_the_static_binary_reads_clocks_with_as_few_system_calls_as_other_programs(prefix, spawn, tmp_path):
    trace = ["strace", "--daemonize", "--follow-forks", "--trace=clock_gettime"]
    server = spawn(*trace, "--output=calls", prefix / "bin/simurgh", cwd=tmp_path)
    wait_until("the server", lambda: client().time())
    server.terminate()
    assert server.wait(90) == 0
    assert ("CLOCK_REALTIME" in (tmp_path / "calls").read_text()) == ("CLOCK_REALTIME" in run(*trace, "date"))


def manual(path):
    assert run("mandoc", "-Tlint", "-Wwarning", path) == ""
    return " ".join(re.sub(".\b", "", run("mandoc", "-Tascii", "-Owidth=900", path)).split())


def test_the_packaged_binary_exports_traces(prefix, spawn, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as collector:
        collector.settimeout(0.1)
        spawn(prefix / "bin/simurgh", "--otlp-endpoint", f"http://127.0.0.1:{collector.getsockname()[1]}", cwd=tmp_path)
        with client() as traced:
            connection, _ = wait_until("an export", lambda: traced.ping() and collector.accept())
        with connection:
            assert connection.recv(15) == b"POST /v1/traces"


def test_the_manual_has_every_command_and_directive(prefix):
    program, page = prefix / "bin/simurgh", manual(prefix / "share/man/man1/simurgh.1.gz")
    commands = re.findall(r"^  ([a-z-]+) ", run(program, "--help").split("Commands")[1], re.M)
    assert "backup" in commands
    for command in commands:
        for line in run(program, command, "--help").removeprefix("Usage: simurgh ").splitlines():
            assert " ".join(line.replace("`", "").split()) in page
    directives = set(re.findall(r"^\| `([\w-]+)", (ROOT / "docs/operators/configuration.md").read_text(), re.M))
    assert "port" in directives and directives <= set(re.split("[ ,]", manual(prefix / "share/man/man5/simurgh.conf.5.gz")))


@pytest.mark.parametrize("shell", SHELLS)
def test_the_tab_key_completes_commands_options_values_and_files(shell, prefix, tmp_path):
    (tmp_path / "example.conf").touch()
    (tmp_path / "simurgh").write_text('#!/bin/sh\necho "<<$*>>"\n')
    (tmp_path / "simurgh").chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "HOME": str(tmp_path), "TERM": "vt100"}
    with pexpect.spawn(shell, cwd=tmp_path, env=environment, encoding="utf-8", timeout=90) as terminal:
        terminal.sendline(SHELLS[shell].format(prefix / "share") + "; simurgh loaded")
        terminal.expect("<<loaded>>")
        for typed, completed in COMPLETIONS.items():
            terminal.sendline(f"simurgh {typed}\t")
            terminal.expect("<<(.*?)>>")
            assert terminal.match[1] == completed
