"""A preprocessor for mdBook that keeps the manual's links working in the site.

The pages link as files of the repository do, also to folders and to files outside `docs`. Each such file becomes a page
of the site below `repository`, so the site needs no other host.
"""

import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# An item of mdBook's JSON: a chapter, the title of a part, or a separator.
Item = Any

# Code is matched too, so that brackets inside it are not taken for a link.
CODE_OR_LINK = re.compile(r"```.*?```|`[^`]*`|\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)", re.S)


class Site:
    def __init__(self, root: Path, pages: Path) -> None:
        self.root = root
        self.pages = pages
        # The linked files outside the manual, in the order in which they were found.
        self.outside: list[Path] = []

    def place_of(self, file: Path) -> Path:
        """Returns the path of a file's page within the book."""
        if file.is_relative_to(self.pages):
            place = file.relative_to(self.pages)
        else:
            name = file.name if file.suffix == ".md" else f"{file.name}.md"
            place = "repository" / file.relative_to(self.root).with_name(name)
        return place.with_name("index.md") if place.name == "README.md" else place

    def relinked(self, text: str, file: Path) -> str:
        """Returns the text of a file with links for the site. A broken link stays, so that a link checker finds it."""

        def replacement(found: re.Match[str]) -> str:
            if not found["path"]:
                return found[0]
            target = page_for((file.parent / found["path"]).resolve())
            if not target.is_file() or not target.is_relative_to(self.root):
                return found[0]
            if not target.is_relative_to(self.pages) and target not in self.outside:
                self.outside.append(target)
            link = os.path.relpath(self.place_of(target), self.place_of(file).parent)
            return f"]({link}{found['anchor'] or ''})"

        return CODE_OR_LINK.sub(replacement, text)

    def chapter_for(self, file: Path) -> Item:
        name = str(file.relative_to(self.root))
        text = file.read_text(encoding="utf-8")
        if file.suffix == ".md":
            content = self.relinked(text, file)
        else:
            content = f"# `{name}`\n\n`````{file.suffix.removeprefix('.')}\n{text.rstrip()}\n`````\n"
        place = str(self.place_of(file))
        chapter = {"name": name, "content": content, "path": place, "source_path": place}
        return {"Chapter": {**chapter, "number": None, "sub_items": [], "parent_names": []}}


def page_for(path: Path) -> Path:
    """A folder stands for its README, or else for its first page."""
    if not path.is_dir():
        return path
    readme = path / "README.md"
    return readme if readme.exists() else min(path.glob("*.md"), default=path)


def chapters_in(items: list[Item]) -> Iterator[Item]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters_in(item["Chapter"]["sub_items"])


def main() -> None:
    # mdBook first asks whether a renderer is supported, which exit code 0 confirms.
    if sys.argv[1:2] == ["supports"]:
        return
    context, book = json.load(sys.stdin.buffer)
    root = Path(context["root"]).resolve()
    site = Site(root, root / context["config"]["book"]["src"])
    for chapter in chapters_in(book["items"]):
        if chapter["source_path"]:
            chapter["content"] = site.relinked(chapter["content"], site.pages / chapter["source_path"])
    # The list grows meanwhile, because these files have links too.
    added = [site.chapter_for(file) for file in site.outside]
    added.sort(key=lambda item: item["Chapter"]["name"])
    book["items"] += [{"PartTitle": "Files of the repository"}, *added]
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
