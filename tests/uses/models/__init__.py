"""The applications, by name."""

from ..application import Application
from .fan_out import FanOut
from .job_queue import JobQueue
from .lock import Lock
from .page_cache import PageCache
from .rate_limiter import RateLimiter
from .sessions import Sessions

MODELS: dict[str, type[Application]] = {
    "page-cache": PageCache,
    "sessions": Sessions,
    "job-queue": JobQueue,
    "rate-limiter": RateLimiter,
    "lock": Lock,
    "fan-out": FanOut,
}


def model_of(seed: int) -> str:
    return list(MODELS)[seed % len(MODELS)]
