"""Celery's application, with a result backend. As a program it is the producer that main.ts describes."""
import os

from celery import Celery
from python_jobs import produce, record

app = Celery("celery_jobs", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
work = app.task(name="work")(record)

if __name__ == "__main__":
    produce(work.delay, lambda job: job.successful())
