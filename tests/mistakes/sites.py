"""Finds the lines of the server in which a mistake can be made, and makes it behind a switch."""

import random
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

AREAS = {
    "persistence": "actors/store/src/persistence actors/store/src/log_host.rs actors/log/src",
    "replication": "actors/replication/src cluster/src/replication",
    "groups": "cluster/src/group actors/group/src",
    "migrations": "actors/replication/src/migration.rs actors/replication/src/slots cluster/src/migration",
    "pages": "storage/values/src/paged storage/keyspace/src/cold storage/commands/src/pages",
    "blocking": "storage/keyspace/src/blocking.rs storage/keyspace/src/wait_queues.rs "
    "actors/node/src/client/blocking.rs actors/node/src/execution/commit/blocking.rs",
}

CONDITION = re.compile(r"^(\s*(?:\} else )?(?:if|while) )(.*)( \{)$")
BINDING = re.compile(r"^(\s*let (?:mut )?\w+ = )(.*)(;)$")
STATEMENT = re.compile(r"^\s+\*?[a-z_][\w.]*(\(| [-+|&]?= ).*;$")
BOUNDS = {" < ": " <= ", " <= ": " < ", " > ": " >= ", " >= ": " > ", " + 1": "", " - 1": ""}
BOUND = re.compile(r" [<>]=? | [-+] 1\b(?!\.\d)")
# What stands in these macros is not the server's behaviour.
ASIDE = re.compile(r"\b(planted|sometimes|rarely|assert\w*|debug_assert\w*|tracing::\w+)!")


@dataclass(frozen=True)
class Site:
    area: str
    kind: str
    path: str
    line: int
    text: str

    def with_mistake(self, number: int) -> str:
        """The line as it makes its mistake whenever that number is switched on."""
        is_on = f"simurgh_protocol::drawn::is_on({number})"
        parts = CONDITION.match(self.text) or BINDING.match(self.text)
        if self.kind == "dropped statement" or parts is None:
            return f"if !{is_on} {{ {self.text.strip()} }}"
        front, right, end = parts.groups()
        if self.kind == "turned condition":
            return f"{front}({right}) != {is_on}{end}"
        wrong = BOUND.sub(lambda found: BOUNDS[found.group()], right, count=1)
        return f"{front}(if {is_on} {{ {wrong} }} else {{ {right} }}){end}"


def depth_of(text: str) -> int:
    return sum(map(text.count, "([{")) - sum(map(text.count, ")]}"))


def kinds_of(text: str, before: str) -> Iterator[str]:
    parts = CONDITION.match(text) or BINDING.match(text)
    if parts and depth_of(parts[2]) == 0 and not re.search(r"\blet ", parts[2]):
        yield from ["turned condition"] if parts[3] != ";" else []
        yield from ["bound off by one"] if BOUND.search(parts[2]) else []
    begins_statement = before.endswith((";", "{", "}")) or before.lstrip().startswith("//") or not before
    if STATEMENT.match(text) and depth_of(text) == 0 and begins_statement:
        yield "dropped statement"


def sites_in(root: Path, path: Path, area: str) -> Iterator[Site]:
    lines = path.read_text().partition("#[cfg(test)]\nmod tests {")[0].splitlines()
    aside_depth = 0
    for number, (before, text) in enumerate(zip(["", *lines], lines, strict=False), 1):
        if aside_depth > 0 or ASIDE.search(text):
            aside_depth += depth_of(text)
        else:
            yield from (Site(area, kind, str(path.relative_to(root)), number, text) for kind in kinds_of(text, before))


def all_sites(root: Path) -> list[Site]:
    """A file belongs to the last area that names it."""
    areas: dict[Path, str] = {}
    for area, places in AREAS.items():
        for place in (root / name for name in places.split()):
            files = [*place.rglob("*.rs"), *place.parent.glob(f"{place.stem}.rs")]
            assert files, f"{place} has no source"
            areas |= {file: area for file in files if "tests" not in str(file.relative_to(root))}
    return [site for path, area in sorted(areas.items()) for site in sites_in(root, path, area)]


def draw(root: Path, seed: int) -> Iterator[Site]:
    """Sites on different lines. Each area and each kind is as likely as any other, as long as it has lines left."""
    generator, cells, taken = random.Random(seed), dict[tuple[str, str], list[Site]](), set[tuple[str, int]]()
    for site in all_sites(root):
        cells.setdefault((site.area, site.kind), []).append(site)
    while left := [sites for sites in cells.values() if sites]:
        sites = generator.choice(left)
        site = sites.pop(generator.randrange(len(sites)))
        if (site.path, site.line) not in taken:
            taken.add((site.path, site.line))
            yield site
