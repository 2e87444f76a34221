"""Time series with a retention."""

from typing import Any

from app import connect, serve

PREFIX = "app:series:"
client = connect()
series = client.ts()


def prepare() -> None:
    """The first sample creates a series, so this only waits for the server."""
    client.ping()


def write(key: str, number: int, retention: int) -> None:
    # The library sends a sample again if its connection breaks.
    series.add(PREFIX + key, number, number, retention_msecs=retention, labels={"name": key}, on_duplicate="last")


def delete(key: str, number: int) -> None:
    series.delete(PREFIX + key, number, number)


def read(key: str) -> Any:
    return series.range(PREFIX + key, "-", "+")


serve(prepare, write, delete, read)
