"""The runner for sdk/contract. hatch_build.py derives the runner of the blocking client from it."""

import asyncio
import inspect
import json
import math
import ssl
import sys
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

from envelopedb import BYTES, JSON, TEXT, BigInt, Codec, EnvelopeError, ProofError, trusted
from envelopedb.aio import Database, Transaction, connect

Step = dict[str, Any]
CODECS: dict[str, Codec[Any]] = {"json": JSON, "text": TEXT, "bytes": BYTES}
ABSENT = object()
clients: dict[str, Database] = {}
watches: dict[str, tuple[Step, Any]] = {}


class GiveUp(Exception):
    pass


def key_in(key: Any) -> Any:
    if isinstance(key, list):
        return tuple(map(key_in, key))
    if not isinstance(key, dict):
        return key
    return (
        bytes.fromhex(key["hex"]) if "hex" in key else BigInt(key["bigint"]) if "bigint" in key else float(key["float"])
    )


def part_out(part: Any) -> Any:
    if isinstance(part, BigInt):
        return {"bigint": str(part)}
    if isinstance(part, float) and math.isinf(part):
        return {"float": json.dumps(part)}
    return {"hex": part.hex()} if isinstance(part, bytes) else part


def result_out(result: Any) -> Any:
    if isinstance(result, list):
        return [result_out(item) for item in result]
    if isinstance(result, EnvelopeError):
        return {"error": result.code}
    return str(result) if type(result) is int else part_out(result)


def value_in(step: Step, value: Any) -> Any:
    return key_in(value) if step.get("codec") == "bytes" else value


def found(value: Any) -> Any:
    return None if value is ABSENT else {"value": part_out(value)}


def entry_out(step: Step, entry: Any) -> Step:
    form = step.get("keys")
    key = list(map(part_out, entry.key_tuple)) if form == "tuple" else entry.key_bytes if form else entry.key
    return {"key": part_out(key), "value": part_out(entry.value)}


def options(step: Step) -> Step:
    names: dict[str, tuple[str, Any]] = {
        "ifAbsent": ("if_absent", bool),
        "ifPresent": ("if_present", bool),
        "ifVersion": ("if_version", int),
        "ifValue": ("if_value", lambda value: value_in(step, value)),
        "ttlMs": ("ttl", lambda ms: ms / 1000),
        "expiresAtMs": ("expires_at", lambda ms: datetime.fromtimestamp(ms / 1000, UTC)),
        "keepTtl": ("keep_ttl", bool),
        "orderBy": ("order_by", lambda same: same),
        "includeMissing": ("include_missing", bool),
        **{name: (name, str) for name in ("after", "before", "until")},
        **{name: (name, key_in) for name in ("prefix", "start", "end")},
        **{name: (name, lambda same: same) for name in ("reverse", "limit", "scan", "k", "since", "previous")},
        "where": ("where", trusted),
    }
    return {name: convert(step[field]) for field, (name, convert) in names.items() if field in step}


def timeout_of(step: Step) -> Step:
    return {"timeout": step["timeoutMs"] / 1000} if "timeoutMs" in step else {}


def write(step: Step, target: Any) -> Any:
    """Calls put, delete, increment or check of a bucket or a batch."""
    more = [value_in(step, step["value"])] if step["op"] == "put" else [int(step["by"])] if "by" in step else []
    return getattr(target, step["op"])(key_in(step["key"]), *more, **options(step))


async def entries(step: Step, iterator: AsyncIterator[Any], bucket: Any) -> list[Step]:
    taken = []
    async for entry in iterator:
        taken.append(entry_out(step, entry))
        if "rewrite" in step:
            await bucket.put(entry.key_bytes, step["rewrite"])
        if len(taken) == step.get("take"):
            break
    return taken


async def transaction(step: Step, db: Database) -> Any:
    async def work(tx: Transaction) -> Step:
        results = []
        for one in step["steps"]:
            results.append(await on_bucket(one, tx.bucket(one["bucket"], CODECS[one.get("codec", "json")])))
            if "interfere" in step and tx.attempt == 1 and len(results) == 1:
                await execute(step["interfere"])
        if step.get("fail"):
            raise GiveUp
        return {"attempts": tx.attempt, "results": results}

    try:
        return await db.transaction(work, **timeout_of(step))
    except GiveUp:
        return "rolled back"


async def count_up(step: Step, db: Database) -> list[int]:
    bucket, key = db.bucket(step["bucket"]), step["key"]

    async def add(tx: Transaction) -> int:
        count: int = await tx.bucket(bucket).get(key, 0) + 1
        await tx.bucket(bucket).put(key, count)
        return count

    async def task(_: int) -> list[int]:
        is_transactional = step.get("transactional")
        return [
            await (db.transaction(add) if is_transactional else bucket.increment(key)) for _ in range(step["times"])
        ]

    any_task: Any = task
    with ThreadPoolExecutor(step["tasks"]) as pool:
        started = list(pool.map(any_task, range(step["tasks"])))
    lists = await asyncio.gather(*started) if inspect.iscoroutinefunction(any_task) else started
    return [count for counts in lists for count in counts]


async def on_bucket(step: Step, bucket: Any) -> Any:
    key = key_in(step.get("key"))
    match step["op"]:
        case "get":
            return found(await (bucket.get_verified if step.get("verify") else bucket.get)(key, ABSENT))
        case "getVersioned":
            if (seen := await bucket.get_versioned(key)) is None:
                return None
            expiry = seen.expires_at and round(seen.expires_at.timestamp() * 1000)
            return {**found(seen.value), "version": str(seen.version), "expiresAtMs": expiry}
        case "getMany":
            return [found(value) for value in await bucket.get_many(map(key_in, step["list"]), ABSENT)]
        case "put" | "delete" | "increment":
            return result_out(await write(step, bucket))
        case "expire":
            return await bucket.expire(key, step["ttlMs"] / 1000)
        case "persist":
            return await bucket.persist(key)
        case "call":
            return result_out(await bucket.call(step["name"], key, *step["args"]))
        case "batch":
            batch = bucket.batch()
            for one in step["steps"]:
                write({"codec": step.get("codec"), **one}, batch)
            return result_out(await batch.commit(atomic=step["atomic"]))
        case "scan" | "find":
            return await entries(step, getattr(bucket, step["op"])(**options(step)), bucket)
        case "page":
            page = await bucket.find_page(**options(step))
            ends = {name: getattr(page, name) for name in ("cursor", "previous", "index", "examined")}
            return {"keys": [entry_out(step, entry)["key"] for entry in page.entries], **ends}
        case "aggregate":
            result = await getattr(bucket, step["function"])(step["field"], by=step.get("by"), **options(step))
            return list(result.items()) if "by" in step else result
        case "totals":
            for part in step["parts"].values():
                if "timeZone" in part.get("by", ""):
                    part["by"]["time_zone"] = part["by"].pop("timeZone")
            totals = await bucket.totals(step["parts"], **options(step))
            return {
                name: [(None if key == float("-inf") else key, one) for key, one in total.items()]
                if isinstance(total, dict)
                else total
                for name, total in totals.items()
            }
        case "count":
            return await bucket.count(**options(step))
        case "watch":
            watches[step["watch"]] = step, await bucket.watch(key, **options(step))
            return None
        case "createIndex":
            return await bucket.create_index(step["name"], dict(step["fields"]), unique=step.get("unique", False))
        case "nearest":
            hits = await bucket.nearest(step["field"], step["vector"], **options(step))
            return [{**entry_out(step, hit), "distance": hit.distance} for hit in hits]
    raise NotImplementedError(step["op"])


async def execute(step: Step) -> Any:
    if step["op"] == "connect":
        login = {name: step[name] for name in ("user", "password", "token", "trust") if name in step}
        tls = "ca" in step and ssl.create_default_context(cadata=step["ca"])
        clients[step["client"]] = await connect(step["nodes"], tls=tls, **login, **timeout_of(step))
        return None
    db: Any = clients[step["client"]]
    match step["op"]:
        case "close":
            return await db.close()
        case "createBucket":
            return await db.create_bucket(step["bucket"], exist_ok="ifAbsent" in step, **step.get("settings", {}))
        case "dropBucket":
            return await db.drop_bucket(step["bucket"])
        case "emptyBucket":
            return await db.empty_bucket(step["bucket"])
        case "listBuckets":
            return list(await db.list_buckets())
        case "transaction":
            return await transaction(step, db)
        case "countUp":
            return await count_up(step, db)
        case "unwatch":
            return watches.pop(step["watch"])[1].close()
        case "next":
            first, watch = watches[step["watch"]]
            return [
                entry_out(first, event)
                | {"type": event.type, "previous": part_out(event.previous)}
                | {"version": str(event.version), "token": event.token}
                for event in [await anext(watch) for _ in range(step["count"])]
            ]
    read = timedelta(milliseconds=step["staleMs"]) if "staleMs" in step else step.get("read")
    bucket = db.bucket(step["bucket"], CODECS[step.get("codec", "json")])
    return await on_bucket(step, bucket.with_options(level=step.get("level"), read=read, **timeout_of(step)))


async def main() -> None:
    read_line: Any = sys.stdin.buffer.readline
    is_asyncio = inspect.iscoroutinefunction(main)
    # The event loop must keep running between steps.
    while line := await asyncio.to_thread(read_line) if is_asyncio else read_line():
        try:
            result = {"ok": await execute(json.loads(line))}
        except EnvelopeError as error:
            results = result_out(error.results)
            result = {"error": {"code": error.code, "retry": error.retry, "message": str(error), "results": results}}
        except ProofError as error:
            result = {"error": {"code": "PROOF", "retry": "never", "message": str(error)}}
        print(json.dumps(result), flush=True)


started: Any = main()
if started is not None:
    asyncio.run(started)
