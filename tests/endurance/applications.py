"""The workloads of a deployment, with their rates and the bounds of their data."""

from collections.abc import Iterator

from deployments import Cluster, Deployment
from jobs import Jobs
from programs import APPS, PYTHON, Program
from stored import Series, Texts
from workload import Workload

_CELERY_WORKER = "-m celery --quiet -A celery_jobs worker -c 1 --without-gossip --without-mingle --without-heartbeat"


def workloads_of(deployment: Deployment) -> Iterator[Workload]:
    def program(name: str, *command: object) -> Program:
        return Program(command, deployment.access, deployment.folder / name)

    is_cluster = isinstance(deployment, Cluster)
    # The cluster's sessions exceed its memory, so that its engine has to read them.
    keys, text_bytes = (2000, 24_000) if is_cluster else (300, 2000)
    yield Texts("sessions", program("sessions", "node", APPS / "sessions.mjs"), 3, keys, text_bytes)
    yield Texts("search", program("search", *PYTHON, APPS / "search.py"), 2, keys=200, text_bytes=200)
    yield Series("series", program("series", *PYTHON, APPS / "series.py"), 3, keys=20)
    bullmq = ["node", APPS / "bullmq.mjs"]
    yield Jobs("BullMQ", program("bullmq", *bullmq), 2, program("bullmq-worker", *bullmq, "worker"))
    # Celery has no transport for a cluster.
    if not is_cluster:
        worker = program("celery-worker", *PYTHON, *_CELERY_WORKER.split())
        yield Jobs("Celery", program("celery", *PYTHON, APPS / "celery_jobs.py"), 2, worker)
