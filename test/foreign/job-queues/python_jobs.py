"""The job and the producer's loop of both Python libraries."""
import os
import select
import sys
import time


def record(number):
    with open(os.environ["RUNS_FILE"], "a") as runs:
        runs.write(f"{number}\n")


def produce(add, is_finished, is_full=lambda: False):
    jobs = []
    number = 0
    while not select.select([sys.stdin], [], [], float(os.environ["PAUSE_SECONDS"]))[0]:
        number += 1
        try:
            if is_full():
                continue
            jobs.append(add(number))
            print("added", number, flush=True)
        except Exception as error:
            print("error", repr(error), flush=True)
    deadline = time.monotonic() + float(os.environ["FINISH_SECONDS"])
    while (jobs := [job for job in jobs if not is_finished(job)]) and time.monotonic() < deadline:
        time.sleep(0.5)
    print("unfinished", len(jobs), flush=True)
