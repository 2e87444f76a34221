"""Vector sets and HNSW fields. Recall is the share of the ten nearest by cosine that a search finds."""

import math
import time
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import numpy

from .figures import BYTES, CPU, Figures, Results, Unit, draw, label_of
from .subject import Request, Subject

DIMENSION = 384
FREEDOM = 48
CLUSTERS = 200
QUERIES = 1000
EXACT_QUERIES = 300
NEAREST = 10
WIDTHS = (10, 20, 35, 50, 100, 200)
KINDS = FIELD, SET = "HNSW field", "vector set"
RECALL = Unit("recall", more_is_better=True)
# For each width: the microseconds of a query, and its recall.
Curve = list[tuple[float, float]]


def _load_vectors(file: str, count: int) -> Any:
    """The first rows of a file that numpy has saved, or synthetic ones.

    Like embeddings, those form clusters and have far fewer degrees of freedom than dimensions.
    """
    if file:
        rows = numpy.load(file)[:count]
        assert len(rows) == count, f"the file needs {count} vectors"
        return rows.astype("<f4")
    random = numpy.random.default_rng(1)
    centres = random.normal(size=(CLUSTERS, FREEDOM))
    points = centres[random.integers(CLUSTERS, size=count)] + 1.5 * random.normal(size=(count, FREEDOM))
    rows = points @ random.normal(size=(FREEDOM, DIMENSION)) + 3 * random.normal(size=(count, DIMENSION))
    return rows.astype("<f4")


def _recall(truths: Iterable[Any], answers: Iterable[Any]) -> float:
    pairs = [(set(truth), set(answer)) for truth, answer in zip(truths, answers, strict=False)]
    return sum(len(truth & answer) for truth, answer in pairs) / sum(len(truth) for truth, _ in pairs)


def _curve_figures(title: str, widths: Iterable[int], curve: Curve) -> Figures:
    for width, (cpu, found) in zip(widths, curve, strict=True):
        yield CPU, f"{title}, EF {width}", cpu
        yield RECALL, f"{title}, EF {width}", found


def _adding(server: Subject, title: str, adds: Sequence[Request]) -> Figures:
    before = server.used_memory()
    yield CPU, f"{title}, insert", server.cost_of(adds)[0]
    yield BYTES, f"{title}, an element", (server.used_memory() - before) / len(adds)


class Data:
    """The truth comes from numpy, so a vector set's recall includes its loss by quantization."""

    def __init__(self, options: Namespace) -> None:
        rows = _load_vectors(options.vectors, options.elements + QUERIES)
        rows = rows / numpy.linalg.norm(rows, axis=1, keepdims=True)
        self.elements = rows[:-QUERIES]
        self.queries = rows[-QUERIES:]
        self._truths = numpy.argsort(-(self.queries @ self.elements.T), axis=1)[:, :NEAREST].tolist()

    def figures(self, kind: str, search: Callable[[int], tuple[float, Iterable[Any]]]) -> Figures:
        """`search` runs all queries with one width."""
        curve = [(cpu, _recall(self._truths, (map(int, it) for it in answers))) for cpu, answers in map(search, WIDTHS)]
        yield from _curve_figures(kind, WIDTHS, curve)
        for wanted in 0.97, 0.99:
            for (cheap, below), (dear, above) in zip(curve, curve[1:], strict=False):
                if below < wanted <= above:
                    share = (wanted - below) / (above - below)
                    yield CPU, f"{kind}, at recall {wanted}", cheap + share * (dear - cheap)


def _served(name: str, kind: str, data: Data) -> Figures:
    def ask(vector: bytes, width: int) -> Request:
        if kind == SET:
            return "VSIM", "k", "FP32", vector, "COUNT", NEAREST, "EF", width, "NOTHREAD"
        query = f"*=>[KNN {NEAREST} @v $q EF_RUNTIME {width}]"
        return "FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", 2, "q", vector, "DIALECT", 2

    def search(width: int) -> tuple[float, Iterator[Any]]:
        cpu, replies = server.cost_of([ask(query.tobytes(), width) for query in data.queries])
        # FT.SEARCH puts a count before the keys.
        return cpu, (reply[-NEAREST:] for reply in replies)

    rows = enumerate(row.tobytes() for row in data.elements)
    adds = [("VADD", "k", "FP32", row, at) if kind == SET else ("HSET", at, "v", row) for at, row in rows]
    with Subject(name) as server:
        if kind == FIELD:
            shape = "TYPE", "FLOAT32", "DIM", data.elements.shape[1], "DISTANCE_METRIC", "COSINE"
            server.send([("FT.CREATE", "i", "SCHEMA", "v", "VECTOR", "HNSW", 6, *shape)])
        yield from _adding(server, kind, adds)
        yield from data.figures(kind, search)


def _in_faiss(data: Data) -> Figures:
    import faiss

    def search(width: int) -> tuple[float, Any]:
        index.hnsw.efSearch = width
        start = time.process_time()
        answers = index.search(data.queries, NEAREST)[1]
        return (time.process_time() - start) * 1e6 / QUERIES, answers

    faiss.omp_set_num_threads(1)
    index = faiss.IndexHNSWFlat(data.elements.shape[1], 16, faiss.METRIC_INNER_PRODUCT)
    index.hnsw.efConstruction = 200
    start = time.process_time()
    index.add(data.elements)
    yield CPU, f"{FIELD}, insert", (time.process_time() - start) * 1e6 / len(data.elements)
    yield BYTES, f"{FIELD}, an element", len(faiss.serialize_index(index)) / len(data.elements)
    yield from data.figures(FIELD, search)


def recall(name: str, options: Namespace) -> Figures:
    """Every graph has M 16, and is built with EF 200."""
    data = Data(options)
    if name == "faiss":
        yield from _in_faiss(data)
    else:
        for kind in KINDS:
            yield from _served(name, kind, data)


def draw_recall(results: Results, options: Namespace) -> None:
    """Draws the first round. Both scales are logarithmic: the share of missed neighbours, and the queries."""

    def across(found: float) -> float:
        return -math.log10(max(1 - found, 1e-4))

    lines = {}
    for name in options.servers:
        for kind in [FIELD] if name == "faiss" else KINDS:
            titles = [f"{kind}, EF {width}" for width in WIDTHS]
            points = [(results[RECALL][title][name][0], results[CPU][title][name][0]) for title in titles]
            lines[f"{label_of(name)}, {kind}"] = [(across(found), math.log2(1e6 / cpu)) for found, cpu in points]
    marks = {across(found): found for found in (0.6, 0.9, 0.97, 0.99, 0.997, 0.9995)}
    up = {math.log2(500 << power): f"{500 << power:,}" for power in range(8)}
    draw("recall", "Queries for a second of CPU, against recall. Higher is better.", marks, up, lines)


def vector_sets(name: str, options: Namespace) -> Figures:
    """The truth is the server's own exact search, so recall leaves out the loss by quantization."""
    count = options.elements
    with_replacements = count + count // 2
    vectors = [row.tobytes() for row in _load_vectors(options.vectors, with_replacements + QUERIES)]

    def adds(numbers: range) -> list[Request]:
        return [("VADD", "k", "FP32", vectors[at], f"e{at}", options.quantization) for at in numbers]

    def searches(title: str, *more: object) -> Figures:
        # NOTHREAD spares Redis the start of a thread.
        requests = [("VSIM", "k", "FP32", query, "NOTHREAD", *more) for query in vectors[-QUERIES:]]
        truths = server.send([(*request, "TRUTH") for request in requests[:EXACT_QUERIES]])
        widths = 20, 50, 100, 200
        runs = (server.cost_of([(*request, "EF", width) for request in requests]) for width in widths)
        yield from _curve_figures(title, widths, [(cpu, _recall(truths, answers)) for cpu, answers in runs])

    with Subject(name) as server:
        yield from _adding(server, SET, adds(range(count)))
        yield from searches("VSIM")
        yield CPU, "VREM", server.cost_of([("VREM", "k", f"e{at}") for at in range(0, count, 2)])[0]
        server.send(adds(range(count, with_replacements)))
        yield from searches("VSIM after half are replaced")
        server.send([("VSETATTR", "k", f"e{at}", f'{{"n":{at}}}') for at in range(with_replacements)])
        yield from searches("VSIM with a FILTER that 5% pass", "FILTER", ".n % 20 == 1")
