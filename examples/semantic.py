"""A semantic cache: a question gets the stored answer to a similar one, which saves a call of a language model.
Each model has its own answers, and answers expire."""

import hashlib
import struct
import time
import zlib

import redis
from redis.commands.search.query import Query
from servers import new_server

DIMENSIONS = 256
DISTANCE_MAX = 0.25  # the cosine distance up to which two questions count as the same. Tune it for your embedding model


def embed(text: str) -> bytes:
    """A stand-in for an embedding model. It counts hashed trigrams, so it knows spelling and no meaning."""
    counts = [0] * DIMENSIONS
    padded = f" {text.lower()} ".encode()
    for i in range(len(padded) - 2):
        counts[zlib.crc32(padded[i : i + 3]) % DIMENSIONS] += 1
    return struct.pack(f"<{DIMENSIONS}f", *counts)


class SemanticCache:
    def __init__(self, db: redis.Redis) -> None:
        self.db = db

    def create_index(self) -> None:
        self.db.execute_command(
            "FT.CREATE", "answers", "ON", "HASH", "PREFIX", 1, "answer:", "SCHEMA", "model", "TAG",
            "embedding", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", DIMENSIONS, "DISTANCE_METRIC", "COSINE",
        )

    def store(self, model: str, question: str, answer: str, ttl_millis: int) -> None:
        """Uses a transaction, so that no answer is left without a TTL. An answer that expires leaves the index too."""
        key = f"answer:{model}:{hashlib.sha256(question.encode()).hexdigest()}"
        with self.db.pipeline() as transaction:
            transaction.hset(key, mapping={"model": model, "answer": answer, "embedding": embed(question)})
            transaction.pexpire(key, ttl_millis)
            transaction.execute()

    def find(self, model: str, question: str) -> tuple[str, float] | None:
        """The answer to the nearest question and its distance, if that is near enough. Parameters need no escaping."""
        query = Query("(@model:{$model})=>[KNN 1 @embedding $question AS distance]").return_fields("answer", "distance")
        found = self.db.ft("answers").search(query.dialect(2), {"model": model, "question": embed(question)}).docs
        if not found or float(found[0].distance) > DISTANCE_MAX:
            return None
        return found[0].answer, float(found[0].distance)


with new_server() as db:
    cache = SemanticCache(db)

    def ask(model: str, question: str) -> None:
        hit = cache.find(model, question)
        print(f"{model}, {question} ->", f"{hit[0]} (distance {hit[1]:.2f})" if hit else "miss")

    cache.create_index()
    cache.store("small-1", "What is the capital of France?", "Paris", 3_600_000)
    cache.store("small-1", "How do I reset my password?", "Under Settings, Account", 3_600_000)
    cache.store("small-1", "Is it raining right now?", "Yes", 50)
    ask("small-1", "what's the capital of France")
    ask("small-1", "How can I reset my password?")
    ask("small-1", "How do I delete my account?")
    ask("large-2", "What is the capital of France?")
    time.sleep(0.1)
    print("the answer about the rain has expired")
    ask("small-1", "Is it raining right now?")
