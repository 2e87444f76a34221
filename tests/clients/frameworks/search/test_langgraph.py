"""LangGraph's checkpointers and its store."""

import operator
from typing import Annotated, TypedDict

import pytest
from embedding import DIMENSIONS, WordEmbeddings, distance
from langgraph.checkpoint.redis import RedisSaver
from langgraph.checkpoint.redis.shallow import ShallowRedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt


class State(TypedDict):
    steps: Annotated[list[str], operator.add]


def graph_with(saver):
    """Drafts, waits for a person's answer, and sends."""
    saver.setup()
    builder = StateGraph(State)
    builder.add_node("draft", lambda _: {"steps": ["drafted"]})
    builder.add_node("review", lambda _: {"steps": [interrupt("send it?")]})
    builder.add_node("send", lambda _: {"steps": ["sent"]})
    builder.add_edge(START, "draft").add_edge("draft", "review").add_edge("review", "send")
    return builder.compile(checkpointer=saver)


def thread(name):
    return {"configurable": {"thread_id": name}}


def test_an_interrupted_graph_resumes_and_keeps_its_history(servers):
    saver = RedisSaver(redis_client=servers.client())
    graph = graph_with(saver)
    ada, bob = thread("ada@example.org"), thread("bob-2")
    for config in ada, bob:
        assert graph.invoke({"steps": []}, config)["__interrupt__"][0].value == "send it?"

    servers.disturb()

    assert graph.get_state(ada).next == ("review",)
    assert graph.invoke(Command(resume="approved"), ada) == {"steps": ["drafted", "approved", "sent"]}
    history = list(graph.get_state_history(ada))
    assert [state.metadata["step"] for state in history] == [3, 2, 1, 0, -1]
    assert [state.metadata["step"] for state in graph.get_state_history(ada, filter={"source": "input"})] == [-1]
    assert graph.get_state(history[2].config).values == {"steps": ["drafted"]}
    saver.delete_thread("ada@example.org")
    assert list(saver.list(ada)) == []
    assert len(list(saver.list(bob))) == 3


def test_a_shallow_checkpointer_keeps_the_last_state(servers):
    prefixes = {"checkpoint_prefix": "shallow", "checkpoint_write_prefix": "shallow_write"}
    saver = ShallowRedisSaver(redis_client=servers.client(), ttl={"default_ttl": 60}, **prefixes)
    graph = graph_with(saver)
    graph.invoke({"steps": []}, thread("eve"))

    servers.disturb()

    assert graph.invoke(Command(resume="approved"), thread("eve")) == {"steps": ["drafted", "approved", "sent"]}
    assert len(list(saver.list(thread("eve")))) == 1


def test_the_store_finds_memories_by_namespace_and_by_meaning(servers, beyond_the_oracle):
    """A namespace is sought as a phrase of one escaped word, which the oracle does not find."""
    store = RedisStore(servers.client(), index={"dims": DIMENSIONS, "embed": WordEmbeddings(), "fields": ["text"]})
    store.setup()
    store.put(("users", "ada"), "drink", {"text": "likes green tea", "kind": "taste"})
    store.put(("users", "ada"), "home", {"text": "lives in London", "kind": "fact"})
    store.put(("users", "bob"), "drink", {"text": "likes black coffee", "kind": "taste"})

    servers.disturb()

    assert store.get(("users", "ada"), "home").value["text"] == "lives in London"
    assert sorted(store.list_namespaces(prefix=("users",))) == [("users", "ada"), ("users", "bob")]
    assert [item.key for item in store.search(("users", "ada"), filter={"kind": "fact"})] == ["home"]
    best = store.search(("users",), query="green tea", limit=2)[0]
    assert (best.namespace, best.key) == (("users", "ada"), "drink")
    assert best.score == pytest.approx(1 - distance("green tea", "likes green tea"), abs=1e-5)
    store.put(("users", "ada"), "home", {"text": "lives in Paris", "kind": "fact"})
    store.delete(("users", "ada"), "drink")
    assert [item.value["text"] for item in store.search(("users", "ada"))] == ["lives in Paris"]
