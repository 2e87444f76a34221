"""Lays out and packs each kind of package. Each function returns the path of its result."""

import contextlib
import email.utils
import gzip
import hashlib
import os
import shutil
import string
import tempfile
import time
from pathlib import Path

import sbom
from workspace import ROOT, SERVER, SIMULATOR, maintainer, run, timestamp, version

HERE = ROOT / "packaging"
UNITS = ["simurgh.service", "simurgh.socket"]

APACHE_CHOICE = """
At your option, you may instead use Simurgh under the Apache License 2.0, in
/usr/share/common-licenses/Apache-2.0. THIRD-PARTY.gz in this folder has the
licences of the libraries in the server. If the simulator is installed, its
list is simulator/THIRD-PARTY.gz.
"""


def put(path, content, mode=0o644):
    """Writes a text or copies a file, compressed if `path` ends in .gz."""
    data = content.read_bytes() if isinstance(content, Path) else content.encode()
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(data, mtime=0) if path.suffix == ".gz" else data)
    path.chmod(mode)


@contextlib.contextmanager
def staging(output, name):
    os.umask(0o022)
    with tempfile.TemporaryDirectory(dir=output) as folder:
        yield Path(folder, name)


def is_static(binary):
    return "INTERP" not in run("readelf", "--program-headers", binary.resolve())


def put_program(arch, program, binary, prefix, documents):
    """The binary, with the licences of its libraries and its bill of materials."""
    installed = prefix / "bin" / program.name
    static = is_static(binary)
    put(installed, binary, 0o755)
    run(arch.tool("strip"), "--remove-section=.comment", installed)
    put(documents / "THIRD-PARTY.gz", sbom.notices(arch, program, static))
    put(documents / "sbom.cdx.json", sbom.bill(arch, program, installed, static))


def put_server(arch, binary, prefix):
    documents = prefix / "share/doc/simurgh"
    put_program(arch, SERVER, binary, prefix, documents)
    put(documents / "copyright", (ROOT / "LICENSE-MIT").read_text() + APACHE_CHOICE)


def put_simulator(arch, binary, prefix):
    documents = prefix / "share/doc/simurgh"
    put_program(arch, SIMULATOR, binary, prefix, documents / "simulator")
    put(prefix / "share/man/man1/simurgh-sim.1.gz", dated((HERE / "simurgh-sim.1").read_text()))
    for example in ROOT.glob("sim/examples/*.*"):
        put(documents / "examples/workloads" / example.name, example)


def dated(manual):
    return manual.replace('""', time.strftime("%Y-%m-%d", time.gmtime(timestamp())), 1)


def put_documentation(arch, prefix, zsh_folder):
    program, share = [*arch.launcher(), prefix / "bin/simurgh"], prefix / "share"
    for name, section in ("simurgh", 1), ("simurgh.conf", 5):
        put(share / f"man/man{section}/{name}.{section}.gz", dated(run(*program, "manual", name)))
    put(share / "bash-completion/completions/simurgh", run(*program, "completions", "bash"))
    put(share / f"zsh/{zsh_folder}/_simurgh", run(*program, "completions", "zsh"))
    put(share / "fish/vendor_completions.d/simurgh.fish", run(*program, "completions", "fish"))
    put(share / "doc/simurgh/changelog.gz", ROOT / "CHANGELOG.md")
    for page in ROOT / "README.md", *ROOT.glob("docs/**/*.md"):
        put(share / "doc/simurgh" / page.relative_to(ROOT), page)
    for example in HERE.glob("monitoring/*.*"):
        put(share / "doc/simurgh/examples" / example.name, example)


def put_control_files(arch, tree, fields):
    files = sorted(path.relative_to(tree) for path in tree.rglob("*") if path.is_file())
    put(tree / "DEBIAN/conffiles", "".join(f"/{path}\n" for path in files if path.parts[0] == "etc"))
    sums = (f"{hashlib.md5((tree / path).read_bytes()).hexdigest()}  {path}\n" for path in files if path.parts[0] != "etc")
    put(tree / "DEBIAN/md5sums", "".join(sums))
    for script in "postinst", "prerm", "postrm":
        put(tree / "DEBIAN" / script, HERE / "debian" / script, 0o755)
    # dpkg-shlibdeps runs only beside this file.
    put(tree.parent / "debian/control", "")
    libraries = arch.needed_packages(sorted(tree.glob("usr/bin/*")), tree.parent)
    size = sum((tree / path).stat().st_size // 1024 + 1 for path in files)
    control = string.Template((HERE / "debian/control").read_text())
    put(tree / "DEBIAN/control", control.substitute(fields, size=size, libraries=libraries).replace(", \n", "\n"))


def deb(arch, binary, simulator, revision, output):
    # A tilde sorts a pre-release before its release.
    number = f"{version().replace('-', '~')}-{revision}"
    package = output / f"simurgh_{number}_{arch.name}.deb"
    with staging(output, "simurgh") as tree:
        put_server(arch, binary, tree / "usr")
        if simulator:
            put_simulator(arch, simulator, tree / "usr")
        put_documentation(arch, tree / "usr", "vendor-completions")
        for unit in UNITS:
            put(tree / "usr/lib/systemd/system" / unit, HERE / "systemd" / unit)
        put(tree / "etc/simurgh/simurgh.conf", HERE / "systemd/simurgh.conf")
        put(tree / "etc/logrotate.d/simurgh", HERE / "debian/logrotate")
        put(tree / "usr/share/lintian/overrides/simurgh", HERE / "debian/lintian-overrides")
        put(
            tree / "usr/share/doc/simurgh/changelog.Debian.gz",
            f"simurgh ({number}) unstable; urgency=medium\n\n  * The changes are listed in changelog.gz.\n\n"
            f" -- {maintainer()}  {email.utils.formatdate(timestamp())}\n",
        )
        put_control_files(arch, tree, {"version": number, "architecture": arch.name, "maintainer": maintainer()})
        environment = os.environ | {"SOURCE_DATE_EPOCH": str(timestamp())}
        run("dpkg-deb", "--root-owner-group", "-Zxz", "-z1", "--build", tree, package, env=environment)
        put(output / f"{package.name}.cdx.json", tree / "usr/share/doc/simurgh/sbom.cdx.json")
    return package


def tarball(arch, binary, simulator, output):
    name = f"simurgh-{version()}-linux-{arch.machine}"
    archive = output / f"{name}.tar.gz"
    with staging(output, name) as tree:
        put_server(arch, binary, tree)
        if simulator:
            put_simulator(arch, simulator, tree)
        put_documentation(arch, tree, "site-functions")
        for example in *UNITS, "simurgh.conf":
            text = (HERE / "systemd" / example).read_text()
            put(tree / "share/doc/simurgh/examples" / example, text.replace("/usr/bin/", "/usr/local/bin/"))
        fixed = ["--sort=name", f"--mtime=@{timestamp()}", "--owner=0", "--group=0", "--numeric-owner"]
        run("tar", *fixed, "-czf", archive, name, cwd=tree.parent)
        put(output / f"{archive.name}.cdx.json", tree / "share/doc/simurgh/sbom.cdx.json")
    return archive


def image(arch, binary, output):
    """The files that container/Dockerfile copies. The simulator is left out: it needs a shared C library."""
    folder = output / "simurgh-image"
    with staging(output, "image") as tree:
        put_server(arch, binary, tree / "usr")
        (tree / "data").mkdir()
        shutil.rmtree(folder, ignore_errors=True)
        tree.rename(folder)
    return folder


def source(output):
    """The last commit, without uncommitted changes."""
    archive = output / f"simurgh-{version()}-source.tar.gz"
    run("git", "--git-dir=.git", "archive", f"--prefix=simurgh-{version()}/", "--output", archive, "HEAD")
    return archive
