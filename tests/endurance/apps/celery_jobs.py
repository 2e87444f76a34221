"""Celery's application. As a script it is the producer, and `celery -A celery_jobs worker` is the worker."""

import logging
import os
import ssl
import time
from typing import Any

from app import ACCESS, sentinel_options, serve
from celery import Celery

IS_PRODUCER = __name__ == "__main__"
app = Celery("celery_jobs")
options: dict[str, Any] = {"global_keyprefix": "app:", "visibility_timeout": 10}
if ACCESS["kind"] == "group":
    url = ";".join(f"sentinel://{ACCESS['username']}:{ACCESS['password']}@localhost:{port}" for port in ACCESS["ports"])
    options |= {"master_name": "mymaster", "sentinel_kwargs": sentinel_options()}
    tls = {"ssl_ca_certs": ACCESS["authority"], "ssl_cert_reqs": ssl.CERT_REQUIRED}
    app.conf.update(broker_use_ssl=tls, redis_backend_use_ssl=tls)
else:
    url = f"redis://127.0.0.1:{ACCESS['ports'][0]}"
app.conf.update(
    broker_url=url,
    broker_transport_options=options,
    # The producer reads no results. With a backend it would still subscribe to each.
    result_backend=None if IS_PRODUCER else url,
    result_backend_transport_options=options,
    result_expires=60,
    task_acks_late=True,
)


def note(*words: object) -> None:
    with open(os.environ["JOURNAL"], "a") as journal:
        journal.write(" ".join(map(str, (time.time(), *words))) + "\n")


def note_disconnection(record: logging.LogRecord) -> bool:
    """Celery has no signal for this."""
    if "Connection to broker lost" in record.getMessage():
        note("disconnected")
    return True


@app.task(name="work")
def work(number: int) -> int:
    note("ran", number)
    return number


def prepare() -> None:
    with app.connection_for_write() as connection:
        connection.ensure_connection(max_retries=0)


def add(number: int) -> None:
    work.delay(number)


def purge() -> None:
    app.control.purge()


if IS_PRODUCER:
    serve(prepare, add, purge)
else:
    logging.getLogger("celery.worker.consumer.consumer").addFilter(note_disconnection)
