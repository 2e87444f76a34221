"""redisvl's indexes and queries, its semantic cache and its message histories."""

import pytest
from embedding import DIMENSIONS, distance, embed
from redis.commands.search import reducers
from redis.commands.search.aggregation import Desc
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.index import SearchIndex
from redisvl.query import (
    AggregateHybridQuery,
    AggregationQuery,
    CountQuery,
    FilterQuery,
    HybridQuery,
    TextQuery,
    VectorQuery,
    VectorRangeQuery,
)
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer
from redisvl.utils.vectorize import CustomVectorizer

PRODUCTS = [
    {"sku": "a", "text": "green tea", "kind": "drink", "price": 4, "shop": "-0.13,51.51"},
    {"sku": "b", "text": "black tea leaves", "kind": "drink", "price": 6, "shop": "-1.26,51.75"},
    {"sku": "c", "text": "green clay pot for tea", "kind": "kitchen-ware", "price": 30, "shop": "2.35,48.86"},
    {"sku": "d", "text": "running shoes", "kind": "sport", "price": 80, "shop": "2.35,48.86"},
]
# Without `stopwords=None`, queries of text download a list of words.
BOTH = {"text_field_name": "text", "vector_field_name": "vector", "return_fields": ["sku"], "stopwords": None}


def catalogue(servers, name, storage="hash", algorithm="flat"):
    vector = {"dims": DIMENSIONS, "algorithm": algorithm, "distance_metric": "cosine", "datatype": "float32"}
    kinds = {"sku": "tag", "text": "text", "kind": "tag", "price": "numeric", "shop": "geo"}
    fields = [{"name": field, "type": kind} for field, kind in kinds.items()]
    fields.append({"name": "vector", "type": "vector", "attrs": vector})
    schema = {"index": {"name": name, "prefix": name, "storage_type": storage}, "fields": fields}
    index = SearchIndex.from_dict(schema, redis_client=servers.client())
    index.create()
    stored = embed if storage == "json" else lambda text: array_to_buffer(embed(text), "float32")
    index.load([product | {"vector": stored(product["text"])} for product in PRODUCTS], id_field="sku")
    return index


def skus(index, query):
    return "".join(row["sku"] for row in index.query(query))


def check_vector_queries(index):
    wanted = {"vector": embed("green tea"), "vector_field_name": "vector", "return_fields": ["sku"]}
    found = [float(row["vector_distance"]) for row in index.query(VectorQuery(**wanted))]
    assert found == pytest.approx(sorted(distance("green tea", product["text"]) for product in PRODUCTS), abs=1e-5)
    assert skus(index, VectorQuery(**wanted, num_results=2)) == "ac"
    assert skus(index, VectorQuery(**wanted, num_results=2, filter_expression=Tag("kind") == "drink")) == "ab"
    assert skus(index, VectorRangeQuery(**wanted, distance_threshold=0.7)) == "acb"
    assert skus(index, VectorRangeQuery(**wanted, distance_threshold=0.7, filter_expression=Num("price") > 5)) == "cb"


def check_filters(index):
    for condition, expected in [
        (Tag("kind") == ["kitchen-ware", "sport"], "cd"),
        ((Tag("kind") != "drink") & (Num("price") < 50), "c"),
        (Num("price").between(4, 6) | (Text("text") % "run*"), "abd"),
        (Text("text") == "green tea", "a"),
        (Text("text") % "%shoos%", "d"),
        (Geo("shop") == GeoRadius(-0.1, 51.5, 100, "km"), "ab"),
    ]:
        assert skus(index, FilterQuery(condition, ["sku"], sort_by="price")) == expected, str(condition)
        assert index.query(CountQuery(condition)) == len(expected)
    pages = index.paginate(FilterQuery(return_fields=["sku"], sort_by=("price", "DESC")), page_size=3)
    assert [[row["sku"] for row in page] for page in pages] == [["d", "c", "b"], ["a"]]


def check_ranking_and_aggregation(index):
    assert skus(index, TextQuery("green pot", "text", return_fields=["sku"], stopwords=None)) == "ca"
    assert skus(index, AggregateHybridQuery(text="shoes", vector=embed("running"), num_results=1, **BOTH)) == "d"
    totals = AggregationQuery("*").group_by("@kind", reducers.sum("@price").alias("total")).sort_by(Desc("@total"))
    found = [(kind, total) for _, kind, _, total in index.aggregate(totals).rows]
    assert found == [(b"sport", b"80"), (b"kitchen-ware", b"30"), (b"drink", b"10")]


@pytest.mark.parametrize(("storage", "algorithm"), [("hash", "hnsw"), ("json", "flat")])
def test_an_index_answers_every_kind_of_query(servers, storage, algorithm):
    index = catalogue(servers, f"{storage}-shop", storage, algorithm)

    servers.disturb()

    check_vector_queries(index)
    check_filters(index)
    check_ranking_and_aggregation(index)
    found = SearchIndex.from_existing(index.name, redis_client=servers.client())
    assert found.schema.field_names == index.schema.field_names
    assert found.schema.fields["vector"].attrs.dims == DIMENSIONS
    index.drop_documents("a")
    assert int(index.info()["num_docs"]) == 3
    index.delete(drop=True)
    assert not index.exists()
    assert not servers.client().exists(index.key("b"))


def test_a_hybrid_query_fuses_two_rankings(servers, beyond_the_oracle):
    index = catalogue(servers, "fused")

    servers.disturb()

    wanted = {"text": "leaves", "vector": embed("green tea"), "yield_combined_score_as": "fused", **BOTH}
    rows = index.query(HybridQuery(**wanted, combination_method="RRF"))
    assert [row["sku"] for row in rows] == ["b", "a", "c", "d"]
    assert [float(row["fused"]) for row in rows] == pytest.approx([1 / 61 + 1 / 63, 1 / 61, 1 / 62, 1 / 64])
    assert skus(index, HybridQuery(**wanted, combination_method="LINEAR", linear_alpha=0.01)) == "acbd"
    assert skus(index, HybridQuery(**wanted, combination_method="RRF", filter_expression=Num("price") > 10)) == "cd"


def test_the_semantic_cache_answers_a_similar_prompt(servers):
    options = {"distance_threshold": 0.3, "ttl": 600, "filterable_fields": [{"name": "user", "type": "tag"}]}
    cache = SemanticCache("answers", vectorizer=CustomVectorizer(embed), redis_client=servers.client(), **options)
    key = cache.store("what is the capital of France", "Paris", metadata={"model": "m1"}, filters={"user": "ada"})
    cache.store("how tall is a giraffe", "five metres", filters={"user": "bob"})

    servers.disturb()

    [hit] = cache.check("the capital of France is what city")
    assert (hit["response"], hit["metadata"]) == ("Paris", {"model": "m1"})
    assert cache.check("who wrote Hamlet") == []
    assert cache.check("what is the capital of France", filter_expression=Tag("user") == "bob") == []
    cache.drop(keys=[key])
    assert cache.check("what is the capital of France") == []


def test_histories_give_recent_and_relevant_messages(servers):
    plain = MessageHistory("talk", redis_client=servers.client())
    semantic = SemanticMessageHistory("recall", vectorizer=CustomVectorizer(embed), redis_client=servers.client())
    for history in plain, semantic:
        for role, content in ("user", "I like green tea"), ("llm", "noted"), ("user", "my train leaves at nine"):
            history.add_message({"role": role, "content": content}, session_tag="ada")
        history.add_message({"role": "user", "content": "I like green tea too"}, session_tag="bob")

    servers.disturb()

    for history in plain, semantic:
        assert history.get_recent(top_k=2, as_text=True, session_tag="ada") == ["noted", "my train leaves at nine"]
    assert semantic.get_relevant("like green tea", as_text=True, session_tag="ada") == ["I like green tea"]
