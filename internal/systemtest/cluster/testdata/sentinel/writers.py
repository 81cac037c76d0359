"""Applications that are set up for Redis Sentinel, with default options but for names and passwords.

Usage: writers.py ROLE SENTINEL_ADDRESS...

Each role but the worker writes numbers, and prints each acknowledged number with the time.
"""

import itertools
import sys
import time
from collections.abc import Callable
from typing import Any

from redis.sentinel import Sentinel

ROLE, *ADDRESSES = sys.argv[1:]
MASTER_NAME, PASSWORD, SENTINEL_LOGIN = "mymaster", "data-secret", {"password": "sentinel-secret"}


def write_forever(write: Callable[[int], object]) -> None:
    for number in itertools.count(1):
        try:
            write(number)
            print(number, time.time_ns() // 1_000_000, flush=True)
        except Exception as error:  # an application would report the error, and go on
            print(repr(error), file=sys.stderr, flush=True)
        time.sleep(0.01)


def run_redis_py() -> None:
    sentinels = [(host, int(port)) for host, port in (address.split(":") for address in ADDRESSES)]
    master = Sentinel(sentinels, sentinel_kwargs=SENTINEL_LOGIN).master_for(MASTER_NAME, password=PASSWORD)
    write_forever(lambda number: master.rpush("redis-py", number))


def echo(number: int) -> int:
    return number


def run_celery() -> None:
    from celery import Celery  # type: ignore

    url = ";".join(f"sentinel://:{PASSWORD}@{address}/0" for address in ADDRESSES)
    options = {"master_name": MASTER_NAME, "sentinel_kwargs": SENTINEL_LOGIN}
    app = Celery("writers", broker=url, backend=url)
    app.conf.update(broker_transport_options=options, result_backend_transport_options=options)
    task: Any = app.task(name="echo")(echo)

    def enqueue(number: int) -> None:  # no worker takes from this queue, so the queue keeps every task
        task.apply_async((number,), queue="celery-producer", task_id=f"queued-{number}", ignore_result=True)

    def call(number: int) -> None:
        result = task.apply_async((number,), task_id=f"called-{number}").get(timeout=1)
        if result != number:
            sys.exit(f"task {number} has the result {result!r}")

    if ROLE == "celery-worker":
        app.worker_main(["worker", "--pool=solo", "--without-mingle", "--loglevel=warning"])
    else:
        write_forever(enqueue if ROLE == "celery-producer" else call)


if ROLE == "redis-py":
    run_redis_py()
else:
    run_celery()
