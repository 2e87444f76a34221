"""JSON documents with a tag, a text and a vector. They are read only through their index."""

import random

from app import connect, serve
from redis.commands.search.field import TagField, TextField, VectorField
from redis.commands.search.index_definition import IndexDefinition, IndexType
from redis.commands.search.query import Query
from redis.exceptions import ResponseError

PREFIX = "app:document:"
DIMENSIONS = 16
client = connect()
index = client.ft("app:documents")


def prepare() -> None:
    vectors = {"TYPE": "FLOAT32", "DIM": DIMENSIONS, "DISTANCE_METRIC": "L2"}
    fields = [
        TagField("$.name", as_name="name"),
        TextField("$.text", as_name="text"),
        VectorField("$.vector", "HNSW", vectors, as_name="vector"),
    ]
    try:
        index.create_index(fields, definition=IndexDefinition(prefix=[PREFIX], index_type=IndexType.JSON))
    except ResponseError as error:
        # An earlier attempt has timed out, and has made it nevertheless.
        if "already exists" not in str(error):
            raise


def write(key: str, text: str) -> None:
    vector = [random.random() for _ in range(DIMENSIONS)]
    client.json().set(PREFIX + key, "$", {"name": key, "text": text, "vector": vector})


def delete(key: str) -> None:
    client.delete(PREFIX + key)


def read(key: str) -> str | None:
    """A document that is found twice gives a text that was never written."""
    found = index.search(Query(f"@name:{{{key}}}").return_field("text"))
    return "".join(document.text for document in found.docs) or None


serve(prepare, write, delete, read)
