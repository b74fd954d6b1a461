"""A bucket outside a transaction, with its batches and watches."""

import os
import struct
from collections import deque
from collections.abc import AsyncIterator, Iterable, Mapping
from math import inf
from time import monotonic
from typing import Any, Generic, Literal, Self, TypeVar, Unpack, overload

from .. import _arguments as arguments
from .. import _asyncio as runtime
from .. import _wire as wire
from .._arguments import Condition, Duration, Level, Operation, Order, Part, PutOptions, Range, Read, Selection, Terms
from .._routes import Scope
from ..errors import (
    ConflictError,
    DuplicateError,
    EnvelopeError,
    InvalidArgumentError,
    NoIndexError,
    NoKeyError,
    ProofError,
    ProtocolError,
    TooLargeError,
)
from ..keys import ESCAPE, Key, bound_bytes, key_bytes
from ..proofs import NONCE_BYTES, verify_proof
from ..values import JSON, Codec, Entry, Event, Neighbour, Page, Versioned, time_of
from ._caller import Call, Caller, Effect, Pages, too_late
from ._keys import Keys

T = TypeVar("T")
D = TypeVar("D")
Where = Mapping[str, Any] | None
StepResult = bool | int | EnvelopeError | None

_SCAN_CREDITS, _WATCH_CREDITS = 2, 32
_FIND_PAGE_ENTRIES = 256
_UNWRITTEN_KEYS_MAX = 10_000
"""A loop remembers so many keys until its client writes to the bucket, and then all further ones."""
_INDEX_READY, _INDEX_POLL_MAX = 2, 0.5
_EVENT_TYPES: dict[int, Literal["put", "delete", "expire"]] = {1: "put", 2: "delete", 3: "expire"}


def _selected(where: Where, selection: Selection) -> list[Any]:
    if unknown := selection.keys() - Selection.__optional_keys__:
        raise InvalidArgumentError(f"an aggregate has no option {min(unknown)}")
    index, scan = selection.get("index"), selection.get("scan")
    return arguments.query(selection.get("prefix", b""), where=where, index=index, scan=scan)


def _total(text: str) -> Any:
    # The suffix marks a sum of large integers, for JavaScript.
    return JSON.decode(text.removesuffix("n").encode())


def _groups(name: str | None, groups: list[Any]) -> dict[Any, Any]:
    results = {-inf if group[0] == "null" else _total(group[0]): _total(group[1]) for group in groups}
    if len(results) < len(groups):
        raise InvalidArgumentError(f"two values of {name} are one key of a dict, as 1 and True are; narrow the query")
    return results


class Bucket(Keys[T]):
    """A handle of a bucket, from `Database.bucket`. It is cheap, and never changes."""

    def __init__(self, caller: Caller, name: str, codec: Codec[T], terms: Terms) -> None:
        super().__init__(name, codec)
        self._caller, self._terms = caller, terms

    def with_options(
        self, *, timeout: Duration | None = None, level: Level | None = None, read: Read | None = None
    ) -> "Bucket[T]":
        """Returns a handle with another timeout, level of a quorum bucket, or read mode."""
        return Bucket(self._caller, self.name, self.codec, self._terms.changed(timeout, level, read))

    def _call(self, operation: Operation) -> Call:
        terms, key = self._terms, operation[1]
        if operation[0] != wire.GET:
            self._caller.write_counts[self.name] += 1
            fields = [self.name, 1, 0, None, operation, operation[0] == wire.PUT, terms.level]
            return Call(self._caller, Effect.WRITE, wire.OPERATION, fields, terms.timeout, self.name, key)
        if not (terms.needs_leader or operation[2] or self._caller.is_quorum(self.name)):
            key = None
        fields = [self.name, terms.mode, terms.stale_ms, None, operation, False, terms.level]
        return Call(self._caller, Effect.READ, wire.OPERATION, fields, terms.timeout, self.name, key)

    async def _operate(self, operation: Operation) -> wire.Reply:
        return await self._call(operation).finish()

    async def _ask(self, kind: int, fields: list[Any], answer: int, effect: Effect = Effect.READ) -> list[Any]:
        call = Call(self._caller, effect, kind, [self.name, *fields], self._terms.timeout, self.name, Scope.BUCKET)
        return wire.expect(await call.finish(), answer)

    async def _pages(self, keys: Range, keys_only: bool) -> AsyncIterator[list[Any]]:
        def fields() -> list[Any]:
            return [self.name, *keys.fields(keys_only), 0, _SCAN_CREDITS, self._terms.level]

        pages = Pages(self._caller, wire.SCAN, fields, self.name)
        try:
            while not keys.is_over:
                is_last, entries = wire.expect(await pages.next(self._terms.timeout), wire.PAGE)[:2]
                keys.advance(entries, is_last)
                yield entries
        finally:
            pages.close()

    @runtime.eager
    async def get_versioned(self, key: Key) -> Versioned[T] | None:
        """Returns the value with its expiry, and with its version for `if_version`."""
        raw = key_bytes(key)
        reply = await self._perform([wire.GET, raw, True])
        if reply.type == wire.ABSENT:
            return None
        stored, expiry_ms, version = wire.expect(reply, wire.VALUE)[:3]
        return Versioned(raw, self._decode(raw, stored), time_of(expiry_ms), version)

    @overload
    async def get_many(self, keys: Iterable[Key]) -> list[T | None]: ...
    @overload
    async def get_many(self, keys: Iterable[Key], default: D) -> list[T | D]: ...
    @runtime.eager
    async def get_many(self, keys: Iterable[Key], default: Any = None) -> list[Any]:
        """Returns the values in the order of the keys. They are read separately, not at one moment."""
        if isinstance(keys, str | bytes):
            raise InvalidArgumentError("get_many takes a list of keys, not one key")
        raws = [key_bytes(key) for key in keys]
        await runtime.arguments_taken()
        values: list[Any] = []
        for outcome in await self._caller.pipeline(self._call([wire.GET, raw, False]) for raw in raws):
            if isinstance(outcome, EnvelopeError):
                raise outcome
            values.append(self._value(raws[len(values)], outcome, default))
        return values

    @runtime.eager
    async def count(self, prefix: Key = b"", *, start: Key | None = None, end: Key | None = None) -> int:
        """Returns the number of entries that a scan would yield."""
        bounds = Range(prefix, start, end).bounds()
        await runtime.arguments_taken()
        return int((await self._ask(wire.COUNT, [*bounds, self._terms.level], wire.INTEGER))[0])

    def batch(self) -> "Batch[T]":
        return Batch(self)

    @runtime.eager
    async def watch(
        self, key: Key | None = None, *, prefix: Key = b"", since: str | None = None, previous: bool = False
    ) -> "Watch[T]":
        """Follows the changes of a key, or of a prefix, from now or after the token `since`."""
        watch = Watch(self, key, prefix, since, previous)
        await runtime.arguments_taken()
        try:
            await watch._fetch(self._terms.timeout)
        except BaseException:
            watch.close()
            raise
        return watch

    @runtime.eager
    async def create_index(
        self,
        name: str,
        fields: Mapping[str, str | Mapping[str, Any]],
        *,
        unique: bool = False,
        prefix: Key = b"",
        wait: bool = True,
    ) -> None:
        """Creates an index of these paths and types, and waits until it is built. An equal index is no error."""
        definition = arguments.query(prefix, fields=arguments.index_fields(fields), unique=unique)
        await runtime.arguments_taken()
        with self._caller.whole(self._terms.timeout):
            indexes = await self._ask(
                wire.CREATE_INDEX, [arguments.name_of("an index", name), *definition], wire.INDEXES
            )
            pause = 0.002
            while wait:
                index = next((one for one in indexes[0] if one[0] == name), None)
                if index is None:
                    raise NoIndexError(f"the index {name!r} was dropped during its build")
                if index[3] == _INDEX_READY:
                    return
                if index[7] is not None:
                    raise (TooLargeError if " entries" in index[7] and "at most" in index[7] else DuplicateError)(
                        index[7]
                    )
                await runtime.sleep(pause := min(2 * pause, _INDEX_POLL_MAX))
                indexes = await self._ask(wire.LIST_INDEXES, [], wire.INDEXES)

    async def drop_index(self, name: str) -> None:
        await self._ask(wire.DROP_INDEX, [arguments.name_of("an index", name)], wire.DONE, Effect.ADMIN)

    @arguments.copying
    async def find(
        self,
        where: Where = None,
        *,
        order_by: Order | None = None,
        reverse: bool = False,
        include_missing: bool | None = None,
        limit: int | None = None,
        until: str | None = None,
        prefix: Key = b"",
        index: str | None = None,
        scan: bool = False,
    ) -> AsyncIterator[Entry[T]]:
        """Yields the entries whose JSON values match. With `scan`, it reads all keys if no index fits.

        Values that lack a field of the order come last, unless `include_missing` is False. `until` takes the cursor of
        a page, and ends the loop with that position.
        """
        left = 2**53 if limit is None else arguments.whole("limit", limit, 0, 2**53)
        options = {"where": where, "order_by": order_by, "reverse": reverse, "index": index, "scan": scan}
        cursor, write_count = None, self._caller.write_counts[self.name]
        # A value that this client moves ahead in the index would be met again.
        seen: set[bytes] = set()
        while left > 0:
            size = min(left, _FIND_PAGE_ENTRIES)
            place = {"limit": size, "after": cursor, "until": until or None}
            query = arguments.query(prefix, **options, include_missing=include_missing, **place)
            entries, cursor = (await self._found(query))[:2]
            entries = [fields for fields in entries if fields[0] not in seen]
            left = 0 if cursor is None else left - len(entries)
            if len(seen) >= _UNWRITTEN_KEYS_MAX and write_count == self._caller.write_counts[self.name]:
                seen.clear()
            for fields in entries:
                seen.add(fields[0])
                yield self._entry(fields)

    @runtime.eager
    async def find_page(
        self,
        where: Where = None,
        *,
        order_by: Order | None = None,
        reverse: bool = False,
        include_missing: bool | None = None,
        limit: int | None = None,
        after: str | None = None,
        before: str | None = None,
        until: str | None = None,
        prefix: Key = b"",
        index: str | None = None,
        scan: bool = False,
    ) -> Page[T]:
        """Returns one page of `find`, of 100 entries by default. `after` or `before` takes a cursor of another page.

        With `until`, the page ends at that cursor and has no default limit. Its own cursor is None if it has got there.
        """
        order = {"order_by": order_by, "reverse": reverse, "include_missing": include_missing}
        place = {"limit": limit, "after": after or None, "before": before or None, "until": until or None}
        query = arguments.query(prefix, where=where, index=index, scan=scan, **order, **place)
        await runtime.arguments_taken()
        found = await self._found(query)
        # The first page lacks `previous`.
        entries, cursor, used, examined, previous, *_ = *found, None
        return Page([self._entry(fields) for fields in entries], cursor, previous, used, examined)

    async def _found(self, query: list[Any]) -> list[Any]:
        return await self._ask(wire.FIND, [*query, wire.TAKES_MISSING], wire.FOUND)

    @overload
    async def sum(self, field: str, where: Where = None, **selection: Unpack[Selection]) -> int | float: ...
    @overload
    async def sum(
        self, field: str, where: Where = None, *, by: str, **selection: Unpack[Selection]
    ) -> dict[Any, int | float]: ...
    @runtime.eager
    async def sum(
        self, field: str, where: Where = None, *, by: str | None = None, **selection: Unpack[Selection]
    ) -> Any:
        """Adds the numbers in a field of all matches. With `by`, it returns a sum for each value of that field."""
        return await self._aggregate(wire.SUM, field, where, by, selection)

    @overload
    async def min(self, field: str, where: Where = None, **selection: Unpack[Selection]) -> Any: ...
    @overload
    async def min(
        self, field: str, where: Where = None, *, by: str, **selection: Unpack[Selection]
    ) -> dict[Any, Any]: ...
    @runtime.eager
    async def min(
        self, field: str, where: Where = None, *, by: str | None = None, **selection: Unpack[Selection]
    ) -> Any:
        """Like `sum`, but returns the first value in the order of `order_by`, or None if no match has one."""
        return await self._aggregate(wire.MIN, field, where, by, selection)

    @overload
    async def max(self, field: str, where: Where = None, **selection: Unpack[Selection]) -> Any: ...
    @overload
    async def max(
        self, field: str, where: Where = None, *, by: str, **selection: Unpack[Selection]
    ) -> dict[Any, Any]: ...
    @runtime.eager
    async def max(
        self, field: str, where: Where = None, *, by: str | None = None, **selection: Unpack[Selection]
    ) -> Any:
        """Like `min`, but returns the last value."""
        return await self._aggregate(wire.MAX, field, where, by, selection)

    @overload
    async def average(self, field: str, where: Where = None, **selection: Unpack[Selection]) -> float | None: ...
    @overload
    async def average(
        self, field: str, where: Where = None, *, by: str, **selection: Unpack[Selection]
    ) -> dict[Any, float | None]: ...
    @runtime.eager
    async def average(
        self, field: str, where: Where = None, *, by: str | None = None, **selection: Unpack[Selection]
    ) -> Any:
        """Like `sum`, but returns the mean, or None if no match has a number."""
        return await self._aggregate(wire.AVERAGE, field, where, by, selection)

    @runtime.eager
    async def totals(
        self, parts: Mapping[str, Part], where: Where = None, **selection: Unpack[Selection]
    ) -> dict[str, Any]:
        """Computes several named parts in one pass and at one moment. The result of a part with `by` is a dict."""
        asked = [arguments.parts(parts), *_selected(where, selection)]
        await runtime.arguments_taken()
        return {
            name: _total(results[0]) if values is None else _groups(name, list(zip(values, results, strict=False)))
            for name, values, results, *_ in (await self._ask(wire.TOTALS, asked, wire.TOTALED))[0]
        }

    async def _aggregate(self, function: int, field: str, where: Where, by: str | None, selection: Selection) -> Any:
        query = _selected(where, selection)
        asked = [function, arguments.name_of("a field", field), by if by is None else arguments.name_of("by", by)]
        await runtime.arguments_taken()
        result, groups = (await self._ask(wire.AGGREGATE, [*asked, *query], wire.AGGREGATED))[:2]
        return _groups(by, groups) if result is None else _total(result)

    @runtime.eager
    async def nearest(
        self,
        field: str,
        vector: Iterable[float],
        *,
        k: int = 10,
        where: Where = None,
        prefix: Key = b"",
        index: str | None = None,
        ef_search: int | None = None,
    ) -> list[Neighbour[T]]:
        """Returns the `k` entries whose vector in an indexed field is nearest, the nearest first."""
        try:
            numbers = list(vector)
            packed = struct.pack(f"<{len(numbers)}f", *numbers)
        except (struct.error, TypeError, OverflowError) as cause:
            raise InvalidArgumentError("a vector is a sequence of numbers that fit into float32") from cause
        query = arguments.query(prefix, k=k, where=where, index=index, ef_search=ef_search)
        await runtime.arguments_taken()
        hits = (await self._ask(wire.NEAREST, [arguments.name_of("a field", field), packed, *query], wire.NEIGHBOURS))[
            0
        ]
        return [Neighbour(hit[0], self._decode(hit[0], hit[2]), time_of(hit[1]), float(hit[3])) for hit in hits]

    @overload
    async def get_verified(self, key: Key) -> T | None: ...
    @overload
    async def get_verified(self, key: Key, default: D) -> T | D: ...
    @runtime.eager
    async def get_verified(self, key: Key, default: Any = None) -> Any:
        """Like `get` in a ledger or a state bucket, but the value comes from a proof. A failure raises ProofError."""
        raw = key_bytes(key)
        await runtime.arguments_taken()
        caller, deadline = self._caller, monotonic() + self._terms.timeout
        last = caller.heads.get(self.name)
        if last is not None and last.integrity == "state":
            stored = await self._prove(raw, deadline)
        else:
            # Two heads of a ledger could extend the last one and still contradict each other, so reads take turns.
            with caller.whole(self._terms.timeout):
                turn = caller.verifying.setdefault(self.name, runtime.Mutex())
                if not await turn.acquire(deadline):
                    raise too_late(False)
                try:
                    stored = await self._prove(raw, deadline)
                finally:
                    turn.release()
        return default if stored is None else self._decode(raw, stored)

    async def _prove(self, key: bytes, deadline: float) -> bytes | None:
        caller, nonce = self._caller, os.urandom(NONCE_BYTES)
        if caller.trust is None:
            raise InvalidArgumentError("a verified read needs connect(trust=…), with the output of `envelopedb trust`")
        last = caller.heads.get(self.name)
        fields = [self.name, key, nonce, last.size if last else 0]
        try:
            reply = await Call(caller, Effect.READ, wire.PROVE, fields, deadline - monotonic(), self.name, key).finish()
        except NoKeyError as cause:
            raise ProofError("the node says that the ledger lacks this key, and nothing can prove that") from cause
        except InvalidArgumentError as cause:
            if last is None:
                raise
            raise ProofError(f"the bucket had a verified head, but the node says: {cause}") from cause
        proof = wire.expect(reply, wire.DOCUMENT)[0]
        caller.heads[self.name], stored = verify_proof(proof, caller.trust, self.name, key, nonce, last)
        return stored


class Batch(Generic[T]):
    """Writes that are sent together. Each method checks its arguments at once, and returns the batch."""

    def __init__(self, bucket: Bucket[T]) -> None:
        self._bucket = bucket
        self._operations: list[Operation] = []

    def put(self, key: Key, value: T, **options: Unpack[PutOptions[T]]) -> Self:
        return self._add(arguments.put(key, value, self._bucket.codec, options))

    def delete(self, key: Key, **condition: Unpack[Condition[T]]) -> Self:
        return self._add(arguments.delete(key, self._bucket.codec, condition))

    def increment(self, key: Key, by: int = 1) -> Self:
        return self._add(arguments.increment(key, by))

    def check(self, key: Key, **condition: Unpack[Condition[T]]) -> Self:
        """Adds a condition on a key that an atomic batch does not write."""
        return self._add(arguments.check(key, self._bucket.codec, condition))

    def _add(self, operation: Operation) -> Self:
        self._operations.append(operation)
        return self

    @runtime.eager
    async def commit(self, *, atomic: bool = False) -> list[StepResult]:
        """Sends the steps and empties the batch. The result of a put or a check is None.

        An atomic batch writes nothing if a step or a condition fails. In a plain batch, a condition that fails has
        ConflictError as its result. Any other error is raised, with the `results` of all steps.
        """
        bucket, operations = self._bucket, self._operations
        if not arguments.flag("atomic", atomic) and any(operation[0] == wire.CHECK for operation in operations):
            raise InvalidArgumentError("a batch with a check is committed with atomic=True")
        self._operations = []
        await runtime.arguments_taken()
        if not atomic or not operations:
            return _checked([_step_result(one) for one in await bucket._caller.pipeline(map(bucket._call, operations))])
        terms = bucket._terms
        bucket._caller.write_counts[bucket.name] += 1
        fields = [bucket.name, 1, 0, None, True, operations, False, terms.level]
        call = Call(bucket._caller, Effect.WRITE, wire.BATCH, fields, terms.timeout, bucket.name, operations[0][1])
        return [_step_result(wire.Reply(*one[:2])) for one in wire.expect(await call.finish(), wire.RESULTS)[0]]


def _checked(results: list[StepResult]) -> list[StepResult]:
    """A condition that does not hold is a result. A step with an unknown outcome is reported before any other."""
    errors = [one for one in results if isinstance(one, EnvelopeError)]
    cause = min(
        (one for one in errors if not isinstance(one, ConflictError)),
        key=lambda one: one.retry != "unknown",
        default=None,
    )
    if cause is None:
        return results
    done = len(results) - len(errors)
    message = f"{done} of {len(results)} steps are done, as error.results shows; step {results.index(cause)}: {cause}"
    error = type(cause)(message, "unknown" if cause.retry == "safe" and done else cause.retry)
    error.code, error.results = cause.code, results
    raise error


def _step_result(outcome: wire.Reply | EnvelopeError) -> StepResult:
    if isinstance(outcome, EnvelopeError):
        return outcome
    if outcome.type == wire.ERROR:
        return wire.error_in(outcome)
    return outcome.body[0] if outcome.type in (wire.FLAG, wire.INTEGER) else None


class Watch(Generic[T]):
    """An iterator of changes, which resumes by itself after a failure. It ends when it or the database is closed."""

    token: str
    """A watch with this token as `since` continues after the last event that was returned."""

    def __init__(self, bucket: Bucket[T], key: Key | None, prefix: Key, since: str | None, previous: bool) -> None:
        if key is not None and prefix != b"":
            raise InvalidArgumentError("a watch has a key or a prefix, not both")
        raw = bound_bytes(prefix) if key is None else key_bytes(key)
        self._bucket = bucket
        self._since = since if since is None else arguments.name_of("since", since)
        # The node compares bytes, so it also sends ("a\0",) for the prefix ("a",).
        self._skipped = raw + ESCAPE if isinstance(prefix, tuple) else None
        self._changes: deque[list[Any]] = deque()
        self._is_closed = False

        def fields() -> list[Any]:
            return [bucket.name, raw, key is None, self._since, bool(previous), _WATCH_CREDITS]

        self._pages = Pages(bucket._caller, wire.WATCH, fields, bucket.name)

    async def _fetch(self, timeout: float | None) -> None:
        token, changes = wire.expect(await self._pages.next(timeout), wire.CHANGES)[:2]
        self._since = token
        self._changes.extend(changes)
        if not changes:
            self.token = token

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event[T]:
        bucket = self._bucket
        while not self._is_closed:
            if not self._changes:
                try:
                    await self._fetch(None)
                except EnvelopeError:
                    is_expected = self._is_closed or bucket._caller.nodes.is_closed
                    self.close()
                    if not is_expected:
                        raise
                continue
            # The token is set before decoding, so that a program can continue after a value that its codec refuses.
            kind, key, value, previous, expiry_ms, version, self.token = self._changes.popleft()[:7]
            if kind not in _EVENT_TYPES:
                raise ProtocolError(f"the node reports a change of type {kind}")
            if self._skipped is None or not key.startswith(self._skipped):
                value, previous = (None if one is None else bucket._decode(key, one) for one in (value, previous))
                return Event(key, _EVENT_TYPES[kind], value, previous, time_of(expiry_ms), version, self.token)
        raise StopAsyncIteration

    def close(self) -> None:
        """Ends the watch, and a loop that is waiting for it."""
        self._is_closed = True
        self._pages.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
