"""What only Python has: threads, fork, cancellation and its arguments. sdk/contract tests the rest."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from conftest import PATIENT

import envelopedb
import envelopedb.aio
from envelopedb import _sessions, errors


def until(holds):
    for _ in range(3000):
        if holds():
            return
        time.sleep(0.01)
    raise AssertionError("the condition never held")


@pytest.mark.filterwarnings("ignore:.*fork")
def test_children_of_fork_and_their_busy_parent_count_exactly(db, bucket):
    def count(_=None):
        for _ in range(100):
            bucket.increment("n")

    bucket.increment("n", 0)
    with ThreadPoolExecutor(4) as pool:
        counting, children = pool.map(count, range(4)), []
        for _ in range(3):
            if (pid := os.fork()) == 0:
                try:
                    count()
                    db.close()
                finally:
                    os._exit(0)
            children.append(pid)
        list(counting)
    for pid in children:
        os.waitpid(pid, 0)
    assert bucket.increment("n", 0) == 700


@pytest.mark.parametrize("forker", ["Python", "C"])
@pytest.mark.parametrize("client", ["blocking", "open loop", "ended loop"])
def test_every_write_of_a_child_is_stored(node, bucket, client, forker):
    program = Path(__file__).with_name("forking.py")
    subprocess.run([sys.executable, program, node.address, bucket.name, client, forker], check=True, timeout=120)
    assert len(list(bucket.scan())) == 55


def test_a_client_that_is_dropped_ends_its_thread(node):
    before = set(threading.enumerate())
    envelopedb.connect(node.address, **PATIENT).bucket("0").put("k", 1)
    until(lambda: gc.collect() >= 0 and set(threading.enumerate()) <= before)


def test_closing_ends_a_watch_in_another_thread(db, bucket):
    with ThreadPoolExecutor(2) as pool:
        first, second = bucket.watch(), bucket.watch("k")
        loops = [pool.submit(list, watch) for watch in (first, second)]
        first.close()
        assert loops[0].result(30) == []
        db.close()
        assert loops[1].result(30) == []
    with pytest.raises(errors.ShuttingDownError):
        bucket.put("k", 1)


def test_closing_waits_for_whole_calls_and_refuses_new_ones(node, bucket):
    async def main():
        db = await envelopedb.aio.connect(node.address, **PATIENT)
        own, gate = db.bucket(bucket.name), asyncio.Event()
        batch = own.batch()
        for _ in range(20):
            batch.increment("n")

        async def work(tx):
            await gate.wait()
            await tx.bucket(own).put("t", await own.increment("nested"))

        calls = asyncio.gather(batch.commit(), db.transaction(work), own.put("p", 1), db.close())
        await asyncio.sleep(0.01)
        with pytest.raises(errors.ShuttingDownError):
            await own.put("late", 1)
        gate.set()
        await calls

    asyncio.run(main())
    assert bucket.get_many(["n", "t", "p", "late"]) == [20, 1, 1, None]


def test_a_transaction_that_closes_waits_for_other_threads_but_not_for_itself(db, bucket):
    begun = threading.Event()

    def slow(tx):
        begun.set()
        time.sleep(0.1)
        return tx.bucket(bucket).increment("n")

    with ThreadPoolExecutor(1) as pool:
        other = pool.submit(db.transaction, slow)
        assert begun.wait(60)
        with pytest.raises(errors.ShuttingDownError):
            db.transaction(lambda tx: (db.close(), tx.bucket(bucket).put("k", 1)))
        assert other.result(60) == 1


def test_a_silent_node_is_given_up_and_the_write_happens_once(node, db, bucket):
    bucket.increment("n")
    first = db._caller.nodes.pick(None)
    node.process.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        try:
            write = pool.submit(bucket.increment, "n")
            until(lambda: db._caller.nodes.pick(None) is not first)
        finally:
            node.process.send_signal(signal.SIGCONT)
        assert write.result() == 2
    assert bucket.get("n") == 2


def test_a_batch_sends_nothing_more_after_a_timeout(node, bucket):
    bucket.put("first", 0)
    batch = bucket.with_options(timeout=0.2).batch()
    for i in range(1000):
        batch.put(("k", i), i)
    node.process.send_signal(signal.SIGSTOP)
    try:
        with pytest.raises(errors.DeadlineExceededError) as failed:
            batch.commit()
        results = failed.value.results
    finally:
        node.process.send_signal(signal.SIGCONT)
    assert {error.code for error in results} == {"DEADLINE_EXCEEDED"}
    assert (results[0].retry, results[-1].retry) == ("unknown", "safe")
    assert bucket.count(("k",)) <= sum(error.retry == "unknown" for error in results)


def test_a_session_that_has_ended_is_replaced(db, bucket):
    bucket.increment("n")
    [session] = db._caller.sessions.open
    other = _sessions.Sessions()
    other.add(session)
    with envelopedb.connect(db._caller.nodes.pick(None)._label, **PATIENT) as closer:
        closer._caller.sessions = other
    assert bucket.increment("n") == 2
    assert session not in db._caller.sessions.open


def test_closing_keeps_a_session_with_an_open_write(node, db, bucket):
    bucket.increment("n")
    [session] = db._caller.sessions.open
    with envelopedb.connect(node.address, **PATIENT) as closer:
        closer._caller.sessions.add(session)
        open_write = closer._caller.sessions.grant()
    open_write.release()
    assert bucket.increment("n") == 2
    assert db._caller.sessions.open == [session]


def test_more_writes_than_the_sessions_hold_wait_and_survive_cancellations(node, bucket):
    async def main():
        async with await envelopedb.aio.connect(node.address, **PATIENT) as db:
            counters = db.bucket(bucket.name)
            doomed = [asyncio.create_task(counters.increment("doomed")) for _ in range(2500)]
            await doomed[0]
            for task in doomed:
                task.cancel()
            batches = [counters.batch() for _ in range(40)]
            for batch in batches:
                for i in range(100):
                    batch.increment(("n", i % 70))
            results = await asyncio.gather(*(batch.commit() for batch in batches))
            assert all(one[0] < one[70] for one in results)
            assert await counters.get_many([("n", 0), ("n", 69)]) == [80, 40]
            assert not any(any(session.busy) for session in db._caller.sessions.open)

    asyncio.run(main())


def test_a_cancelled_transaction_is_rolled_back(node, bucket):
    async def main():
        async with await envelopedb.aio.connect(node.address, **PATIENT) as db:
            reached = asyncio.Event()

            async def work(tx):
                await tx.bucket(bucket.name).lock(["k"])
                await tx.bucket(bucket.name).put("k", 1)
                reached.set()
                await asyncio.sleep(60)

            task = asyncio.create_task(db.transaction(work))
            await reached.wait()
            task.cancel()
            assert await db.transaction(lambda tx: tx.bucket(bucket.name).increment("k", 5), timeout=20) == 5

    asyncio.run(main())


def test_a_transaction_refuses_late_calls_and_a_coroutine(db, bucket):
    with pytest.raises(errors.InvalidArgumentError, match="has ended"):
        db.transaction(lambda tx: tx.bucket(bucket)).put("k", 1)
    coroutine = asyncio.sleep(0)
    with pytest.raises(errors.InvalidArgumentError, match="coroutine"):
        db.transaction(lambda tx: coroutine)
    coroutine.close()


def test_bad_arguments_change_nothing(db, bucket):
    for call in [
        lambda: bucket.put(1, 1),
        lambda: bucket.put("\ud800", 1),
        lambda: bucket.put((2**53 + 1,), 1),
        lambda: bucket.put((None,), 1),
        lambda: bucket.put("k", float("nan")),
        lambda: bucket.put("k", {1, 2}),
        lambda: bucket.put("k", 1, ttl=0),
        lambda: bucket.put("k", 1, ttl="5"),
        lambda: bucket.put("k", 1, expires_at=5),
        lambda: bucket.put("k", 1, expires_at=datetime.fromtimestamp(0, UTC)),
        lambda: bucket.expire("k", datetime.min),
        lambda: bucket.expire("k", time.time() + 60),
        lambda: bucket.put("k", 1, ttl=5, keep_ttl=True),
        lambda: bucket.put("k", 1, if_absent=True, if_version=3),
        lambda: bucket.increment("k", 1.5),
        lambda: bucket.increment("k", 2**63),
        lambda: bucket.get_many("abc"),
        lambda: bucket.with_options(level="most"),
        lambda: bucket.with_options(timeout=float("nan")),
        lambda: bucket.batch().put("k", 1).check("k", if_absent=True).commit(),
        lambda: bucket.nearest("v", "text"),
        lambda: list(bucket.find({"n": float("nan")}, scan=True)),
        lambda: db.bucket("\ud800").put("k", 1),
        lambda: db.bucket(bucket.name, envelopedb.BYTES).put("k", "text"),
        lambda: db.create_bucket("b", nonsense=1),
        lambda: envelopedb.connect("127.0.0.1:99999"),
        lambda: envelopedb.connect("127.0.0.1:1", trust="{}"),
    ]:
        with pytest.raises(errors.InvalidArgumentError):
            call()
    with pytest.raises(TypeError, match="ttl_ms"):
        bucket.put("k", 1, ttl_ms=5)
    with pytest.raises(errors.TooLargeError):
        db.bucket(bucket.name, envelopedb.BYTES).put("k", bytes(70 * 2**20))
    assert bucket.count() == 0


def test_times_settings_and_infinite_bounds(db, bucket):
    end = datetime(2100, 1, 1, tzinfo=UTC)
    bucket.put("k", {"n": 1, "s": "Infinity"}, expires_at=end)
    assert [(entry.key, entry.expires_at) for entry in bucket.scan_keys()] == [("k", end)]
    assert len(list(bucket.find({"n": envelopedb.Is(lt=float("inf")), "s": "Infinity"}, scan=True))) == 1
    assert list(bucket.scan(limit=0)) == []
    db.alter_bucket(bucket.name, changes=timedelta(minutes=1), quota_keys=5)
    assert db.list_buckets()[bucket.name].items() >= {("changes", "60000ms"), ("quota_keys", "5")}
    db.create_bucket(bucket.name, exist_ok=True)
    with pytest.raises(errors.BucketExistsError):
        db.create_bucket(bucket.name, exist_ok=True, integrity="ledger")
    db.create_bucket("ledger", integrity="ledger")
    db.create_bucket("ledger", exist_ok=True, integrity="ledger")
    db.drop_bucket("ledger", force=True)
    bucket.create_index("n", {"n": "number"})
    bucket.drop_index("n")
    with pytest.raises(errors.NoIndexError):
        list(bucket.find({"n": 1}))
