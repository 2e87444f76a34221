"""Lists the code in a binary: a CycloneDX bill of materials, and the licence texts that must accompany it."""

import functools
import hashlib
import json
import re
import tomllib
from pathlib import Path

from workspace import ROOT, environment_of, metadata, run, version

# Crates that compile a C library into the binary: the library and its licence.
BUNDLED = {"tikv-jemalloc-sys": ("jemalloc", "BSD-2-Clause"), "lua-src": ("lua", "MIT")}

STATIC_NOTICE = """
This binary contains the GNU C Library {}, under the GNU Lesser General Public License 2.1 or later, and the GCC runtime
library, under the GNU General Public License 3 with the GCC Runtime Library Exception. To link it with another version of
either, run `packaging/build tarball` in Simurgh's source.
"""


def reference(name, number):
    return f"pkg:cargo/{name}@{number.replace('+', '%2B')}"


@functools.cache
def graph(arch, program, edges):
    """Each crate with those that it uses. `cargo metadata` would add the features of the tests and the other program."""
    uses, path = {}, []
    build = ["-p", program.name, *program.features, *program.configuration, "--target", arch.rust_target]
    form = ["--edges", edges, "--prefix=depth", "--color=never"]
    tree = run("cargo", "tree", "--locked", *build, *form, env=environment_of(program))
    for depth, name, number in re.findall(r"^(\d+)(\S+) v(\S+)", tree, re.M):
        path[int(depth) :] = [reference(name, number)]
        uses.setdefault(path[-1], set())
        if len(path) > 1:
            uses[path[-2]].add(path[-1])
    return uses


def crates(arch, program):
    """Each crate of the build: its reference, its metadata, and whether its code is in the binary."""
    known = metadata(arch.rust_target, program=program)["packages"]
    packages = {reference(package["name"], package["version"]): package for package in known}
    for key in sorted(graph(arch, program, "normal,build")):
        yield key, packages[key], key in graph(arch, program, "normal,no-proc-macro") or packages[key]["name"] in BUNDLED


def library(name, number, licence):
    return {"type": "library", "name": name, "version": number, "licenses": [{"expression": re.sub(" ?/ ?", " OR ", licence)}]}


def lua_folder(package):
    return next(Path(package["manifest_path"]).parent.glob("lua-5.1.*"))


def bundled_library(package):
    name, licence = BUNDLED[package["name"]]
    number = lua_folder(package).name.removeprefix("lua-") if name == "lua" else package["version"].partition("+")[2]
    return library(name, number, licence)


def bill(arch, program, binary, static):
    locked = tomllib.loads((ROOT / "Cargo.lock").read_text())["package"]
    sums = {reference(package["name"], package["version"]): package.get("checksum") for package in locked}
    root = reference(program.name, version())
    sums[root] = hashlib.sha256(binary.read_bytes()).hexdigest()
    components = {}
    for key, package, is_linked in crates(arch, program):
        component = components[key] = library(package["name"], package["version"], package["license"])
        component |= {"bom-ref": key, "scope": "required" if is_linked else "excluded"}
        # Our own crates are in no registry, where the same name may mean other code.
        if package["source"]:
            component["purl"] = key
        if sums[key]:
            component["hashes"] = [{"alg": "SHA-256", "content": sums[key]}]
        if package["name"] in BUNDLED:
            component["components"] = [bundled_library(package)]
    runtime = [library("rust-std", run("rustc", "--version").split()[1], "MIT OR Apache-2.0")]
    if static:
        runtime.append(library("glibc", arch.glibc_version(), "LGPL-2.1-or-later"))
        runtime.append(library("libgcc", run(arch.tool("gcc"), "-dumpversion").strip(), "GPL-3.0-or-later WITH GCC-exception-3.1"))
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": components.pop(root) | {"type": "application"}},
        "components": [*components.values(), *runtime],
        "dependencies": [{"ref": key, "dependsOn": sorted(used)} for key, used in sorted(graph(arch, program, "normal,build").items())],
    }
    return json.dumps(document, indent=1) + "\n"


def licence_texts(package):
    for path in sorted(Path(package["manifest_path"]).parent.rglob("*")):
        if path.is_file() and re.match("LICEN[CS]E|COPYING|COPYRIGHT|NOTICE", path.name.upper()):
            yield path.read_text(errors="replace").strip()
    if package["name"] == "lua-src":
        header = (lua_folder(package) / "lua.h").read_text()
        yield header[header.rindex("/****") : header.rindex("*/") + 2]


def notices(arch, program, static):
    users = {}
    for _, package, is_linked in crates(arch, program):
        if is_linked and package["source"]:
            for text in list(licence_texts(package)) or ["These crates name their licence but do not include its text."]:
                users.setdefault(text, set()).add(f"{package['name']} {package['version']} ({package['license']})")
    users[(ROOT / "storage/types/search/NOTICE").read_text().strip()] = {"Unihan 15.0 (Unicode-DFS-2016)"}
    head = "Simurgh contains Rust's standard library (MIT OR Apache-2.0) and the software below.\n"
    if static:
        head += STATIC_NOTICE.format(arch.glibc_version())
        if (lgpl := Path("/usr/share/common-licenses/LGPL-2.1")).exists():
            users[lgpl.read_text()] = {"glibc"}
    return head + "".join("\n".join(["", "=" * 79, *sorted(names), "", text, ""]) for text, names in users.items())
