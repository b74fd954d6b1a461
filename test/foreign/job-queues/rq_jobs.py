"""The producer that main.ts describes, for RQ."""
import os

from python_jobs import produce, record
from redis import Redis
from rq import Queue

# By default RQ forgets a finished job after 500 seconds, and a run on a slow machine takes longer.
RESULT_SECONDS = 86_400
# A worker starts a process for each job. On a slow machine, a longer queue would not drain within FINISH_SECONDS.
QUEUED_JOBS_MAX = 30

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
produce(
    lambda number: queue.enqueue(record, number, result_ttl=RESULT_SECONDS),
    lambda job: job.is_finished,
    lambda: queue.count >= QUEUED_JOBS_MAX,
)
