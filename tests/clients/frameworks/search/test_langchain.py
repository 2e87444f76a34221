"""langchain-redis's vector store and its chat history."""

import pytest
from embedding import WordEmbeddings, distance
from langchain_core.documents import Document
from langchain_redis import RedisChatMessageHistory, RedisVectorStore
from redisvl.query.filter import Num, Tag

NOTES = {
    "tea": Document("green tea needs cool water", metadata={"topic": "kitchen", "year": 2020}),
    "coffee": Document("black coffee needs hot water", metadata={"topic": "kitchen", "year": 2024}),
    "lawn": Document("a green lawn", metadata={"topic": "garden", "year": 2025}),
}


@pytest.mark.parametrize("storage", ["hash", "json"])
def test_the_vector_store_retrieves_documents(servers, storage):
    metadata = [{"name": "topic", "type": "tag"}, {"name": "year", "type": "numeric"}]
    options = {"index_name": f"{storage}_notes", "storage_type": storage, "metadata_schema": metadata}
    store = RedisVectorStore(WordEmbeddings(), redis_client=servers.client(), **options)
    store.add_documents(list(NOTES.values()), ids=list(NOTES))
    tea, coffee, lawn = (note.page_content for note in NOTES.values())

    servers.disturb()

    def texts(documents):
        return [document.page_content for document in documents]

    [(best, score)] = store.similarity_search_with_score("green tea", k=1)
    assert (best.page_content, best.metadata["topic"]) == (tea, "kitchen")
    assert score == pytest.approx(distance("green tea", tea), abs=1e-5)
    assert texts(store.as_retriever(search_kwargs={"k": 2}).invoke("green tea")) == [tea, lawn]
    recent = (Tag("topic") == "kitchen") & (Num("year") > 2022)
    assert texts(store.similarity_search("green tea", filter=recent)) == [coffee]
    assert texts(store.max_marginal_relevance_search("cool water", k=2, lambda_mult=0.1)) == [tea, lawn]
    store.delete(["tea"])
    assert texts(store.similarity_search("green tea")) == [lawn, coffee]


def test_the_chat_history_keeps_sessions_apart(servers):
    ada, bob = (RedisChatMessageHistory(name, redis_client=servers.client()) for name in ("ada-1", "bob-1"))
    ada.add_user_message("which trains are running?")
    ada.add_ai_message("none today")
    bob.add_user_message("my train is late")

    servers.disturb()

    assert [message.content for message in ada.messages] == ["which trains are running?", "none today"]
    assert [found["content"] for found in ada.search_messages("train")] == ["which trains are running?"]
    ada.clear()
    assert (len(ada.messages), len(bob.messages)) == (0, 1)
