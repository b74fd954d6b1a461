"""The load of drivers.ts: callers that share one client, and get or put values of 100 bytes."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from time import monotonic

import envelopedb
import envelopedb.aio
import redis
import redis.asyncio

PORT, CALLERS, ROUNDS = map(int, sys.argv[1:4])
SECONDS = float(sys.argv[4])
KEYS, VALUE = [f"key:{i:012}" for i in range(1000)], b"x" * 100


def with_threads(call, arguments, seconds):
    def caller(first):
        count = 0
        while monotonic() < start + seconds:
            assert call(KEYS[(first * 20 + count) % len(KEYS)], *arguments)
            count += 1
        return count

    with ThreadPoolExecutor(CALLERS) as pool:
        start = monotonic()
        return sum(pool.map(caller, range(CALLERS))) / (monotonic() - start)


def with_tasks(call, arguments, seconds):
    async def caller(first):
        count = 0
        while monotonic() < start + seconds:
            assert await call(KEYS[(first * 20 + count) % len(KEYS)], *arguments)
            count += 1
        return count

    async def callers():
        return sum(await asyncio.gather(*map(caller, range(CALLERS))))

    start = monotonic()
    return loop.run(callers()) / (monotonic() - start)


def compare(work, measure, calls, *arguments):
    rates = {name: [] for name in calls}
    for call in calls.values():
        measure(call, arguments, SECONDS / 2)
    for turn in range(ROUNDS):
        for name in sorted(calls, reverse=turn % 2 == 1):
            rates[name].append(measure(calls[name], arguments, SECONDS))
    print(json.dumps({"work": work, **rates}))


with asyncio.Runner() as loop, envelopedb.connect(f"127.0.0.1:{PORT}") as db:
    bucket = db.bucket("0", envelopedb.BYTES)
    for key in KEYS:
        bucket.put(key, VALUE)
    async_bucket = loop.run(envelopedb.aio.connect(f"127.0.0.1:{PORT}")).bucket("0", envelopedb.BYTES)
    for style, measure, ours, theirs in [
        ("threads", with_threads, bucket, redis.Redis("127.0.0.1", PORT)),
        ("asyncio", with_tasks, async_bucket, redis.asyncio.Redis(host="127.0.0.1", port=PORT)),
    ]:
        compare(f"{style}, get", measure, {"ours": ours.get, "theirs": theirs.get})
        compare(f"{style}, put", measure, {"ours": ours.put, "theirs": theirs.set}, VALUE)
