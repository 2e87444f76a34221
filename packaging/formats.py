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
from workspace import ROOT, maintainer, run, timestamp, version

HERE = ROOT / "packaging"
UNITS = ["simurgh.service", "simurgh.socket"]

APACHE_CHOICE = """
At your option, you may instead use Simurgh under the Apache License 2.0, in
/usr/share/common-licenses/Apache-2.0. THIRD-PARTY.gz in this folder has the
licences of the libraries in the binary.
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


def put_program(arch, binary, prefix):
    """The binary, with its licence and bill of materials."""
    program, documents, static = prefix / "bin/simurgh", prefix / "share/doc/simurgh", is_static(binary)
    put(program, binary, 0o755)
    run(arch.tool("strip"), "--remove-section=.comment", program)
    put(documents / "copyright", (ROOT / "LICENSE-MIT").read_text() + APACHE_CHOICE)
    put(documents / "THIRD-PARTY.gz", sbom.notices(arch, static))
    put(documents / "sbom.cdx.json", sbom.bill(arch, program, static))


def put_documentation(arch, prefix, zsh_folder):
    program, share = [*arch.launcher(), prefix / "bin/simurgh"], prefix / "share"
    date = time.strftime("%Y-%m-%d", time.gmtime(timestamp()))
    for name, section in ("simurgh", 1), ("simurgh.conf", 5):
        put(share / f"man/man{section}/{name}.{section}.gz", run(*program, "manual", name).replace('""', date, 1))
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
    libraries = arch.needed_packages(tree / "usr/bin/simurgh", tree.parent)
    size = sum((tree / path).stat().st_size // 1024 + 1 for path in files)
    control = string.Template((HERE / "debian/control").read_text())
    put(tree / "DEBIAN/control", control.substitute(fields, size=size, libraries=libraries).replace(", \n", "\n"))


def deb(arch, binary, revision, output):
    # A tilde sorts a pre-release before its release.
    number = f"{version().replace('-', '~')}-{revision}"
    package = output / f"simurgh_{number}_{arch.name}.deb"
    with staging(output, "simurgh") as tree:
        put_program(arch, binary, tree / "usr")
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


def tarball(arch, binary, output):
    name = f"simurgh-{version()}-linux-{arch.machine}"
    archive = output / f"{name}.tar.gz"
    with staging(output, name) as tree:
        put_program(arch, binary, tree)
        put_documentation(arch, tree, "site-functions")
        for example in *UNITS, "simurgh.conf":
            text = (HERE / "systemd" / example).read_text()
            put(tree / "share/doc/simurgh/examples" / example, text.replace("/usr/bin/", "/usr/local/bin/"))
        fixed = ["--sort=name", f"--mtime=@{timestamp()}", "--owner=0", "--group=0", "--numeric-owner"]
        run("tar", *fixed, "-czf", archive, name, cwd=tree.parent)
        put(output / f"{archive.name}.cdx.json", tree / "share/doc/simurgh/sbom.cdx.json")
    return archive


def image(arch, binary, output):
    """The files that container/Dockerfile copies."""
    folder = output / "simurgh-image"
    with staging(output, "image") as tree:
        put_program(arch, binary, tree / "usr")
        (tree / "data").mkdir()
        shutil.rmtree(folder, ignore_errors=True)
        tree.rename(folder)
    return folder


def source(output):
    """The last commit, without uncommitted changes."""
    archive = output / f"simurgh-{version()}-source.tar.gz"
    run("git", "--git-dir=.git", "archive", f"--prefix=simurgh-{version()}/", "--output", archive, "HEAD")
    return archive
