"""A stand-in for a model: texts are near if they share words."""

import re
import zlib

import numpy
from langchain_core.embeddings import Embeddings

DIMENSIONS = 128


def embed(text: str, **_: object) -> list[float]:
    vector = numpy.zeros(DIMENSIONS)
    for word in re.findall(r"\w+", text.lower()):
        vector[zlib.crc32(word.encode()) % DIMENSIONS] += 1
    return (vector / numpy.linalg.norm(vector)).tolist()


def distance(first: str, second: str) -> float:
    """The cosine distance."""
    return 1 - float(numpy.dot(embed(first), embed(second)))


class WordEmbeddings(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [embed(text) for text in texts]

    def embed_query(self, text: str) -> list[float]:
        return embed(text)
