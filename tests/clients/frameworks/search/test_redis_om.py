"""redis-om's models, on hashes and on JSON."""

import datetime

import pytest
from deployments import Cluster
from embedding import DIMENSIONS, embed
from redis_om import (
    Coordinates,
    EmbeddedJsonModel,
    Field,
    GeoFilter,
    HashModel,
    JsonModel,
    KNNExpression,
    Migrator,
    NotFoundError,
    VectorFieldOptions,
)
from redis_om.model.model import model_registry
from redisvl.redis.utils import array_to_buffer


@pytest.fixture
def client(servers):
    if isinstance(servers, Cluster):
        pytest.skip("redis-om takes no client of a cluster")
    model_registry.clear()
    return servers.client(protocol=3, decode_responses=True)


def names(query):
    return [found.name for found in query.sort_by("age").all()]


def test_hash_models(servers, client):
    class Customer(HashModel, index=True):
        name: str = Field(index=True)
        email: str = Field(index=True)
        age: int = Field(index=True, sortable=True)
        joined: datetime.date = Field(index=True)
        bio: str = Field(index=True, full_text_search=True)

        class Meta:
            database = client

    Migrator().run()
    for name, age, bio in ("Ada", 36, "writes programs"), ("Bob", 51, "repairs engines"), ("Eve", 28, "programming"):
        joined = datetime.date(1980 + age, 1, 1)
        Customer(name=name, email=f"{name}@my-shop.example", age=age, joined=joined, bio=bio).save()

    servers.disturb()

    Migrator().run()
    assert names(Customer.find()) == ["Eve", "Ada", "Bob"]
    assert names(Customer.find(Customer.email == "Bob@my-shop.example")) == ["Bob"]
    assert names(Customer.find((Customer.age < 30) | (Customer.name == "Bob"))) == ["Eve", "Bob"]
    assert names(Customer.find(~(Customer.name == "Eve") & (Customer.age <= 36))) == ["Ada"]
    assert names(Customer.find(Customer.name << ["Ada", "Eve"])) == ["Eve", "Ada"]
    assert names(Customer.find(Customer.bio % "program")) == ["Eve", "Ada"]
    assert names(Customer.find(Customer.joined > datetime.date(2020, 1, 1))) == ["Bob"]
    assert [found.name for found in Customer.find().sort_by("-age").page(offset=1, limit=1)] == ["Ada"]
    ada = Customer.find(Customer.name == "Ada").first()
    ada.update(age=60)
    assert Customer.find(Customer.age > 50).count() == 2
    Customer.delete(ada.pk)
    with pytest.raises(NotFoundError):
        Customer.find(Customer.name == "Ada").first()


def test_json_models(servers, client):
    options = VectorFieldOptions.flat(
        type=VectorFieldOptions.TYPE.FLOAT32,
        dimension=DIMENSIONS,
        distance_metric=VectorFieldOptions.DISTANCE_METRIC.COSINE,
    )

    class Address(EmbeddedJsonModel, index=True):
        city: str = Field(index=True)

        class Meta:
            database = client
            embedded = True

    class Member(JsonModel, index=True):
        name: str = Field(index=True)
        age: int = Field(index=True, sortable=True)
        active: bool = Field(index=True)
        skills: list[str] = Field(index=True)
        address: Address
        place: Coordinates = Field(index=True)
        vector: list[float] = Field(vector_options=options)
        score: float | None = None

        class Meta:
            database = client

    Migrator().run()
    for name, age, skills, city, place in [
        ("Ada", 36, ["maths", "poetry"], "London", (51.51, -0.13)),
        ("Bob", 51, ["engines", "maths"], "New York", (40.71, -74.01)),
        ("Eve", 28, ["ciphers"], "Oxford", (51.75, -1.26)),
    ]:
        details = {"skills": skills, "address": Address(city=city), "place": place, "vector": embed(" ".join(skills))}
        Member(name=name, age=age, active=age < 50, **details).save()

    servers.disturb()

    assert names(Member.find(Member.address.city == "New York")) == ["Bob"]
    assert names(Member.find(Member.skills << ["maths"])) == ["Ada", "Bob"]
    assert names(Member.find(Member.active == True)) == ["Eve", "Ada"]  # noqa: E712
    near_london = GeoFilter(longitude=-0.1, latitude=51.5, radius=100, unit="km")
    assert names(Member.find(Member.place == near_london)) == ["Eve", "Ada"]
    reference = array_to_buffer(embed("poetry maths"), "float32")
    nearest = KNNExpression(k=2, vector_field=Member.vector, score_field=Member.score, reference_vector=reference)
    found = [(member.name, member.score) for member in Member.find(knn=nearest).all()]
    assert found == [("Ada", pytest.approx(0, abs=1e-5)), ("Bob", pytest.approx(0.5, abs=1e-5))]
    Member.find(Member.name == "Eve").first().update(address__city="London")
    assert names(Member.find(Member.address.city == "London")) == ["Eve", "Ada"]
    assert Member.find(Member.age > 30).delete() == 2
    assert names(Member.find()) == ["Eve"]
