"""What a load yields, and pictures of it."""

import statistics
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from pykit import REPOSITORY

OUT = REPOSITORY / "target/bench"
_COLOURS = ["#0b6e4f", "#7fbf9f", "#c8553d", "#6a7fdb", "#e0a458", "#8d99ae"]
_LABELS = {"ours": "Simurgh", "redis-8.8.0": "Redis 8.8", "redis-stack": "Redis", "valkey-sid": "Valkey"}


@dataclass(frozen=True)
class Unit:
    """Each unit gets a table of its own."""

    text: str
    more_is_better: bool = False


CPU = Unit("µs of server CPU a request")
RATE = Unit("thousand requests a second", more_is_better=True)
SECONDS = Unit("s")
MILLISECONDS = Unit("ms")
MICROSECONDS = Unit("µs")
BYTES = Unit("bytes")
MEGABYTES = Unit("MB")
PERCENT = Unit("%")

# A unit, the title of a row, and the figure.
Figures = Iterator[tuple[Unit, str, float]]
# For each row and server, the figure of each round.
Table = dict[str, dict[str, list[float]]]
Results = dict[Unit, Table]
# The place of each mark, with its label. The first and the last are the ends of the axis.
Axis = Mapping[float, object]


def percentile(figures: Sequence[float], share: float) -> float:
    return sorted(figures)[min(int(len(figures) * share), len(figures) - 1)]


def medians(table: Table, server: str) -> list[float]:
    return [statistics.median(row[server]) for row in table.values()]


def label_of(server: str) -> str:
    name, *directives = server.split(":")
    return ", ".join([_LABELS.get(name, name), *directives]).replace("=", " ")


def draw(name: str, title: str, across: Axis, up: Axis, lines: Mapping[str, Sequence[tuple[float, float]]]) -> None:
    """Writes target/bench/NAME.svg. For a logarithmic scale, pass logarithms."""

    def share(axis: Axis, place: float) -> float:
        return max(0, min(1, (place - min(axis)) / (max(axis) - min(axis))))

    def x_of(place: float) -> int:
        return round(70 + 440 * share(across, place))

    def y_of(place: float) -> int:
        return round(310 - 260 * share(up, place))

    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 780 345" font-family="sans-serif" font-size="13">',
        f'<rect width="100%" height="100%" fill="white"/><text x="20" y="26" font-size="15">{title}</text>',
    ]
    for place, label in up.items():
        parts.append(f'<path d="M70 {y_of(place)}h440" stroke="#ddd"/>')
        parts.append(f'<text x="60" y="{y_of(place) + 4}" text-anchor="end">{label}</text>')
    for place, label in across.items():
        parts.append(f'<text x="{x_of(place)}" y="330" text-anchor="middle">{label}</text>')
    for index, (label, line) in enumerate(lines.items()):
        stroke = f'stroke="{_COLOURS[index % len(_COLOURS)]}" stroke-width="2"'
        points = " ".join(f"{x_of(x)},{y_of(y)}" for x, y in line)
        y = 60 + 24 * index
        parts.append(f'<polyline points="{points}" fill="none" {stroke}/>')
        parts.append(f'<path d="M526 {y}h20" {stroke}/><text x="552" y="{y + 4}">{label}</text>')
    OUT.mkdir(parents=True, exist_ok=True)
    (OUT / f"{name}.svg").write_text("\n".join([*parts, "</svg>\n"]))
