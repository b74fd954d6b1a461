"""The producer that main.ts describes, for RQ."""
import os

from python_jobs import produce, record
from redis import Redis
from rq import Queue

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
produce(lambda number: queue.enqueue(record, number), lambda job: job.is_finished)
