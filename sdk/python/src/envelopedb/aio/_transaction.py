"""Interactive transactions: begins, calls the function, commits, and repeats all of it while that is safe.

A transaction lives at one node, so a commit cannot be sent to another. If its reply is lost, the client asks any node
to settle its sequence. The commit has then happened, or never will.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from time import monotonic
from typing import Any, TypeVar, overload

from .. import _asyncio as runtime
from .. import _wire as wire
from .._arguments import Operation, Range
from .._routes import Scope
from .._sessions import Grant
from ..errors import EnvelopeError, InvalidArgumentError, ProtocolError, UnavailableError, UnknownOutcomeError
from ..keys import Key, key_bytes
from ..values import JSON, Codec
from ._caller import Call, Caller, Effect, remaining_ms, too_late
from ._connection import Connection, ignore
from ._keys import Keys
from ._nodes import pause_of

T = TypeVar("T")
R = TypeVar("R")

TIMEOUT_MAX = 600.0
# The next attempt begins at once and at the same node, which locks the contended keys first.
_CONTENTION = {"CONFLICT", "DEADLOCK"}
# The next attempt begins after a pause, at another node if there is one.
_OUTAGE = {"UNAVAILABLE", "OVERLOADED", "SHUTTING_DOWN", "FENCED", "NO_QUORUM", "ABORTED"}
_RATE_PAUSE = 0.05
# At the timeout, the node withdraws a commit that still waits for a lock. The client waits so long to hear that.
_WITHDRAWAL = 1.0


class Transaction:
    """One run of a transaction's function. The first request that fails ends it, even if the function catches that."""

    def __init__(self, caller: Caller, connection: Connection, number: int, deadline: float, attempt: int) -> None:
        self.attempt = attempt
        """The number of this run, from 1."""
        self._caller = caller
        self._connection, self._number, self._deadline = connection, number, deadline
        self._turn = runtime.Mutex()
        self._failure: EnvelopeError | None = None
        self._has_written = self._has_ended = False

    @overload
    def bucket(self, bucket: Keys[T]) -> "TransactionBucket[T]": ...
    @overload
    def bucket(self, bucket: str) -> "TransactionBucket[Any]": ...
    @overload
    def bucket(self, bucket: str, codec: Codec[T]) -> "TransactionBucket[T]": ...
    def bucket(self, bucket: str | Keys[Any], codec: Codec[Any] = JSON) -> "TransactionBucket[Any]":
        """Takes a name, or a handle with its codec."""
        if isinstance(bucket, Keys):
            return TransactionBucket(self, bucket.name, bucket.codec)
        return TransactionBucket(self, bucket, codec)

    async def _exchange(self, kind: int, fields: list[Any]) -> wire.Reply:
        """Sends a request, and repeats it while the user is over the rate limit."""
        self._caller.notice_fork()
        inbox = runtime.Inbox()
        while monotonic() < self._deadline:
            self._connection.send(kind, [0, self._number, *fields], inbox.put)
            reply = await inbox.get(self._deadline + (_WITHDRAWAL if kind == wire.COMMIT else 0))
            if reply is None:
                raise too_late(kind == wire.COMMIT)
            if reply.type != wire.ERROR:
                return reply
            if (error := wire.error_in(reply)).code != "RATE_LIMITED":
                raise error
            await runtime.sleep(_RATE_PAUSE)
        raise too_late(False)

    async def _ask(self, kind: int, fields: list[Any], answer: int) -> list[Any]:
        if not await self._turn.acquire(self._deadline):
            self._failure = too_late(False)
            raise self._failure
        try:
            if self._has_ended:
                raise InvalidArgumentError("the transaction has ended; make its calls inside its function")
            if self._failure is None:
                try:
                    return wire.expect(await self._exchange(kind, fields), answer)
                except EnvelopeError as error:
                    is_lost = error.retry == "unknown"
                    self._failure = (
                        UnavailableError("the transaction lost its node; nothing was done") if is_lost else error
                    )
                except BaseException:
                    self._failure = InvalidArgumentError("a call of the transaction was interrupted; nothing was done")
                    raise
            raise self._failure
        finally:
            self._turn.release()

    async def _run(self, work: Callable[["Transaction"], Awaitable[R]]) -> R:
        await self._ask(wire.BEGIN, [remaining_ms(self._deadline)], wire.DONE)
        result = await work(self)
        if hasattr(result, "__await__"):
            raise InvalidArgumentError("the function of the transaction has returned a coroutine that has not run")
        # Calls that the function has left running end before the commit.
        if not await self._turn.acquire(self._deadline):
            raise too_late(False)
        self._has_ended = True
        self._turn.release()
        if self._failure is not None:
            raise self._failure
        # A transaction without writes needs no commit, because its reads were those of one moment.
        if self._has_written:
            try:
                await self._commit(await self._caller.grant(self._deadline))
            except EnvelopeError as error:
                self._failure = error
                raise
        return result

    async def _commit(self, grant: Grant) -> None:
        try:
            wire.expect(await self._exchange(wire.COMMIT, [grant.once]), wire.DONE)
        except EnvelopeError as doubt:
            if doubt.retry != "unknown" or monotonic() >= self._deadline:
                raise
            if doubt.code == "SESSION_GONE":
                grant.retire_session()
                raise UnavailableError("the session had ended; nothing was done") from doubt
            settle = Call(self._caller, Effect.READ, wire.SETTLE, [grant.once], self._deadline - monotonic())
            # The node of the commit may be cut off, and would use up the time that is left.
            settle.avoid(self._connection.node)
            try:
                settled = wire.expect(await settle.finish(), wire.FLAG)
            except EnvelopeError as cause:
                raise UnknownOutcomeError("no node could tell whether the commit happened") from cause
            if not settled[0]:
                # After the end of the session, the cluster may have forgotten the commit.
                if grant.has_ended:
                    raise
                raise UnavailableError("the commit was interrupted; nothing was done") from doubt
        finally:
            grant.release()

    def _roll_back(self) -> None:
        self._connection.send(wire.ROLLBACK, [0, self._number], ignore)


class TransactionBucket(Keys[T]):
    """A bucket whose calls are part of a transaction. They see its own writes."""

    def __init__(self, transaction: Transaction, name: str, codec: Codec[T]) -> None:
        super().__init__(name, codec)
        self._transaction = transaction

    @runtime.eager
    async def lock(self, keys: Iterable[Key], *, shared: bool = False) -> None:
        """Locks keys until the transaction ends, so that it need not run again because of them."""
        if isinstance(keys, str | bytes):
            raise InvalidArgumentError("lock takes a list of keys, not one key")
        raws = [key_bytes(key) for key in keys]
        await runtime.arguments_taken()
        await self._transaction._ask(wire.LOCK, [self.name, bool(shared), raws], wire.DONE)

    async def _operate(self, operation: Operation) -> wire.Reply:
        if operation[0] != wire.GET:
            self._transaction._has_written = True
            self._transaction._caller.write_counts[self.name] += 1
        results = (await self._transaction._ask(wire.STEP, [self.name, [operation]], wire.RESULTS))[0]
        if not results:
            raise ProtocolError("the node answers a step without results")
        return wire.Reply(*results[0][:2])

    async def _pages(self, keys: Range, keys_only: bool) -> AsyncIterator[list[Any]]:
        while not keys.is_over:
            page = await self._transaction._ask(wire.RANGE, [self.name, *keys.fields(keys_only)], wire.ENTRIES)
            keys.advance(page[1], not (page[0] and page[1]))
            yield page[1]


async def run(caller: Caller, work: Callable[[Transaction], Awaitable[R]], timeout: float) -> R:
    caller.notice_fork()
    deadline, number = monotonic() + timeout, next(caller.transaction_numbers)
    nodes, attempt, outages = caller.nodes, 0, 0
    last: EnvelopeError | None = None
    connection = nodes.pick(nodes.leader_of(None, Scope.BUCKET)) or await nodes.wait(deadline)
    while connection is not None:
        attempt += 1
        transaction = Transaction(caller, connection, number, deadline, attempt)
        try:
            result = await transaction._run(work)
        except BaseException as error:
            transaction._has_ended = True
            last = transaction._failure if isinstance(error, Exception) else None
            is_contended = last is not None and last.code in _CONTENTION and last.retry != "unknown"
            if is_contended and monotonic() < deadline:
                continue
            transaction._roll_back()
            if last is None or (last is error and not _may_repeat(last)):
                raise
            if not _may_repeat(last):
                raise last from error
        else:
            if not transaction._has_written:
                transaction._roll_back()
            return result
        await runtime.sleep(max(0.0, min(pause_of(outages), deadline - monotonic())))
        outages += 1
        if monotonic() >= deadline:
            break
        connection = nodes.pick(None, [connection.node]) or await nodes.wait(deadline)
    raise too_late(False, last)


def _may_repeat(failure: EnvelopeError) -> bool:
    return failure.retry != "unknown" and failure.code in _CONTENTION | _OUTAGE
