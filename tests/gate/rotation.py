"""The order of the slices: first those about changed paths, then one round after the other."""

import subprocess
from pathlib import Path
from typing import TypeVar

from .stage import Stage

Item = TypeVar("Item")

# In a clone that does not differ from its origin, the commits of so many seconds count as the change.
_RECENT_SECONDS = 4 * 3600
# Stands among the changed paths if one of them has `unsafe` code.
UNSAFE_CODE = "(unsafe)"


def _git(*words: str) -> str:
    """Returns nothing if git has no answer, as in a source archive."""
    return subprocess.run(["git", *words], capture_output=True, text=True, check=False).stdout.strip()


def commit_count() -> int:
    return int(_git("rev-list", "--count", "HEAD") or 0)


def _changed_since(commit: str) -> list[str]:
    return _git("diff", "--name-only", "--merge-base", commit, "--").splitlines() if commit else []


def changed_paths(base: str) -> list[str]:
    """The paths that differ from the commit `base`, or else those of the latest commits."""
    newest = int(_git("log", "-1", "--format=%ct") or 0)
    earlier = _git("rev-list", "-1", f"--min-age={newest - _RECENT_SECONDS}", "HEAD")
    paths = _changed_since(base) or _changed_since(earlier)
    sources = (path for path in map(Path, paths) if path.suffix == ".rs" and path.exists())
    has_unsafe = any(b"unsafe " in source.read_bytes() for source in sources)
    return [*paths, UNSAFE_CODE] if has_unsafe else paths


def _rotated(items: list[Item], turn: int) -> list[Item]:
    first = turn % len(items)
    return items[first:] + items[:first]


def in_order(rounds: list[list[Stage]], turn: int, changed: list[str]) -> list[Stage]:
    """A round's own slices rotate too, because a slow machine may never reach the end of a round."""
    slices = [stage for stages in _rotated(rounds, turn) for stage in _rotated(stages, turn // len(rounds))]
    return sorted(slices, key=lambda stage: not any(part in path for part in stage.about.split() for path in changed))
