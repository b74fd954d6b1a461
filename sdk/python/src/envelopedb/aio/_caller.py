"""Executes calls: finds the connection, sends, and repeats where that is safe, until an answer or the deadline."""

import contextlib
import enum
import itertools
import math
import os
import threading
from collections import Counter
from collections.abc import Callable, Iterable
from time import monotonic
from typing import Any

from .. import _asyncio as runtime
from .. import _wire as wire
from .._open_calls import OpenCall, OpenCalls, closed_error
from .._routes import Place, Scope, place_in
from .._sessions import TTL, Grant, Session, Sessions
from .._settings import Settings
from ..errors import DeadlineExceededError, EnvelopeError, ShuttingDownError, error_of
from ..proofs import Head, Trust
from ._connection import Connection
from ._nodes import Nodes, pause_of

# Nothing was executed after the first two, but waiting does not help. After the others, the caller's time is over too.
_FINAL = {"DISKFULL", "QUOTA_EXCEEDED", "DEADLINE_EXCEEDED", "CANCELLED", "SESSION_GONE"}
# Results of the command itself, which are the same for every attempt in a session. Other errors are of one attempt.
_OF_COMMAND = {"CONFLICT", "NOT_AN_INTEGER", "NOT_A_FLOAT", "NOT_JSON", "NO_KEY", "OVERFLOW"}
_OF_COMMAND |= {"INVALID_ARGUMENT", "CROSS_SHARD", "APPEND_ONLY", "DUPLICATE"}
# A bucket that was dropped and created again has another place.
_PLACE_AGE_MAX, _PLACES_MAX, _ASK_TIMEOUT = 60.0, 4096, 1.0
_WAVE_CALLS_MAX = 128
_WINDOW_LOOK = _DRAIN_POLL = 0.002


class Effect(enum.Enum):
    READ = "It may be repeated at any time."
    WRITE = "It is repeated under the same session and sequence."
    ADMIN = "It is repeated only if it was certainly not executed."


def remaining_ms(deadline: float) -> int:
    return max(1, math.ceil((deadline - monotonic()) * 1000))


def too_late(in_doubt: bool, last: EnvelopeError | None = None) -> EnvelopeError:
    fate = "may have been executed" if in_doubt else "was not executed"
    why = "" if last is None else f"; before that {last.code} {last}"
    return DeadlineExceededError(f"no answer in time; the call {fate}{why}", "unknown" if in_doubt else "safe")


class Caller:
    def __init__(self, settings: Settings, trust: Trust | None, heads: dict[str, Head]) -> None:
        self.nodes = Nodes(settings)
        self.trust, self.heads = trust, heads
        self.transaction_numbers = itertools.count(1)
        self.write_counts: Counter[str] = Counter()
        self._process = os.getpid()
        self._fork_locks: dict[int, threading.RLock] = {}
        self._reset()
        runtime.guard(self, self.nodes.close)

    def notice_fork(self) -> None:
        """Call it before using a session or a connection. It goes by the process id, because a fork in C runs no hooks.

        A child that kept the parent's sessions would use the same sequences, and its writes would be dropped.
        """
        if (process := os.getpid()) == self._process:
            return
        # Each process has its own lock, because a thread of the parent may have held one during the fork.
        with self._fork_locks.setdefault(process, threading.RLock()):
            if process != self._process:
                self._reset()
                self.nodes.after_fork()
                self._process = process

    def _reset(self) -> None:
        self.sessions = Sessions()
        self._open_calls = OpenCalls()
        self.verifying: dict[str, runtime.Mutex] = {}
        self._opening = runtime.Mutex()
        self._places: dict[str, tuple[Place | None, float]] = {}

    def whole(self, timeout: float) -> OpenCall:
        """Returns the block of a call. `close` waits for it, and lets it make further requests."""
        self.notice_fork()
        return OpenCall(self._open_calls, monotonic() + timeout)

    async def ask(self, effect: Effect, kind: int, fields: list[Any], answer: int, timeout: float) -> list[Any]:
        """Performs a request that any node may answer."""
        return wire.expect(await Call(self, effect, kind, fields, timeout).finish(), answer)

    async def pipeline(self, calls: Iterable["Call"]) -> list[wire.Reply | EnvelopeError]:
        """Sends calls in waves, and returns their outcomes in order. Writes of one key are never in the same wave."""
        if self._open_calls.refuses():
            return [closed_error() for _ in calls]
        # Each wave has its own timeout.
        with self.whole(math.inf):
            return await self._send_waves(calls)

    async def _send_waves(self, calls: Iterable["Call"]) -> list[wire.Reply | EnvelopeError]:
        outcomes: list[wire.Reply | EnvelopeError] = []
        wave: list[Call] = []
        written: set[bytes | Scope | None] = set()

        async def finish_wave() -> bool:
            ended = [await call.outcome() for call in wave]
            outcomes.extend(ended)
            wave.clear()
            written.clear()
            return not any(isinstance(outcome, DeadlineExceededError) for outcome in ended)

        is_answering = True
        try:
            for call in calls:
                # A call waits for a sequence only while this loop holds none, or loops could block each other.
                is_sent = is_answering and len(wave) < _WAVE_CALLS_MAX and call.key not in written and call.start()
                if not is_sent and is_answering:
                    is_answering = await finish_wave()
                    call.renew()
                # After a timeout the rest is not sent, because each call would wait as long again.
                if not is_answering:
                    outcomes.append(too_late(False))
                    continue
                wave.append(call)
                if not is_sent and not call.start():
                    is_answering = await finish_wave()
                elif call.effect is Effect.WRITE:
                    written.add(call.key)
            await finish_wave()
            return outcomes
        finally:
            for call in wave:
                call.end()

    def is_quorum(self, bucket: str | None) -> bool:
        return bucket in self.nodes.topology.quorum_buckets

    def leader_of(self, bucket: str, key: bytes | Scope) -> str | None:
        topology = self.nodes.topology
        if bucket in topology.quorum_buckets:
            return self.nodes.near(b"" if isinstance(key, Scope) else key)
        place, stale_at = self._places.get(bucket, (None, 0.0))
        if topology.shard_count > 1 and monotonic() >= stale_at and not self.nodes.is_closed:
            if len(self._places) >= _PLACES_MAX:
                self._places = {}
            self._places[bucket] = (place, monotonic() + _ASK_TIMEOUT)
            runtime.spawn(self._find_place, bucket)
        return self.nodes.leader_of(place, key)

    def forget_place(self, bucket: str) -> None:
        self._places.pop(bucket, None)

    async def _find_place(self, bucket: str) -> None:
        # A call on the bucket itself reports the error.
        with contextlib.suppress(EnvelopeError):
            found = await self.ask(Effect.READ, wire.DESCRIBE_BUCKET, [bucket, False], wire.BUCKETS, _ASK_TIMEOUT)
            self._places[bucket] = place_in(found), monotonic() + _PLACE_AGE_MAX

    async def grant(self, deadline: float) -> Grant:
        """Waits for a free sequence, and opens another session if all are full."""
        self.notice_fork()
        if grant := self.sessions.grant():
            return grant
        opening = self._opening
        if not await opening.acquire(deadline):
            raise too_late(False)
        try:
            while (grant := self.sessions.grant()) is None:
                if (now := monotonic()) >= deadline:
                    raise too_late(False)
                if self.sessions.make_room():
                    opened = await self.ask(
                        Effect.READ, wire.OPEN_SESSION, [int(TTL * 1000)], wire.SESSION, deadline - now
                    )
                    self.sessions.add(Session(opened[0], now))
                else:
                    await runtime.sleep(_WINDOW_LOOK)
            return grant
        finally:
            opening.release()

    async def close(self) -> None:
        self.notice_fork()
        try:
            # Tasks that were created before this call get their first turn.
            await runtime.sleep(0)
            self._open_calls.begin_closing()
            while not self._open_calls.is_drained():
                await runtime.sleep(_DRAIN_POLL)
            sessions = self.sessions.take_idle()
            calls = [Call(self, Effect.ADMIN, wire.CLOSE_SESSION, [one.number], _ASK_TIMEOUT) for one in sessions]
            for call in [call for call in calls if call.start()]:
                # The cluster closes the session after its lifetime.
                with contextlib.suppress(EnvelopeError):
                    await call.reply()
        finally:
            self.nodes.close()
        await self.nodes.ended()


class Attempts:
    """Chooses the node for each attempt of a request, and decides after a failure whether there is another."""

    def __init__(self, caller: Caller, bucket: str | None, key: bytes | Scope | None) -> None:
        self.key = key
        self._caller, self._bucket = caller, bucket
        self._avoided: tuple[str, ...] = ()
        self._count = 0
        self._last: EnvelopeError | None = None

    def avoid(self, node: str) -> None:
        """The next attempt goes to another node if there is one."""
        self._avoided = (node,)

    def _pick(self) -> Connection | None:
        caller, bucket, key = self._caller, self._bucket, self.key
        caller.notice_fork()
        leader = None if bucket is None or key is None else caller.leader_of(bucket, key)
        return caller.nodes.pick(leader, self._avoided) or caller.nodes.pick(None)

    def _leveled(self, connection: Connection, kind: int, body: list[Any], is_write: bool) -> list[Any]:
        """LOCAL_QUORUM means the rack of the node that gets the request, so in another site it becomes QUORUM."""
        nodes = self._caller.nodes
        if self._bucket not in nodes.topology.quorum_buckets or kind not in wire.LEVELED:
            return body
        by_default = nodes.topology.local_writes if is_write else nodes.topology.local_reads
        is_local = self._bucket in by_default if body[-1] is None else body[-1] == "local_quorum"
        return [*body[:-1], "quorum"] if is_local and not nodes.is_near(connection.node) else body

    async def _back_off(self, error: EnvelopeError, node: str, deadline: float) -> None:
        """Waits before the next attempt, or raises the error if there must be none."""
        if error.code in _FINAL or error.retry in ("never", "decide"):
            raise error
        self._last = error
        if error.code == "NO_QUORUM" and self._caller.is_quorum(self._bucket):
            # Another node may reach more replicas, so each is asked once.
            self._avoided += (node,)
            if self._caller.nodes.pick(None, self._avoided) is None:
                raise error
            return
        self.avoid(node)
        self._count += 1
        await runtime.sleep(max(0.0, min(pause_of(self._count - 1), deadline - monotonic())))


class Call(Attempts):
    """One request with one reply. `bucket` and `key` choose the node."""

    def __init__(
        self,
        caller: Caller,
        effect: Effect,
        kind: int,
        fields: list[Any],
        timeout: float,
        bucket: str | None = None,
        key: bytes | Scope | None = None,
    ) -> None:
        super().__init__(caller, bucket, key)
        self.effect = effect
        self._kind, self._body, self._timeout = kind, [0, *fields], timeout
        self._deadline = monotonic() + timeout
        self._inbox = runtime.Inbox()
        self._grant: Grant | None = None
        self._sent: tuple[Connection, int] | None = None
        # The error of an earlier attempt that may have been executed.
        self._doubt: EnvelopeError | None = None

    def renew(self) -> None:
        """Starts the timeout again, for a call that has waited for its turn."""
        self._deadline = monotonic() + self._timeout

    def start(self) -> bool:
        """Sends the first attempt if that needs no waiting. Otherwise `finish` sends it, or raises its error."""
        if (connection := self._pick()) is None:
            return False
        if self._needs_grant():
            self._grant = self._caller.sessions.grant()
            if self._grant is None:
                return False
        try:
            self._send(connection)
        except EnvelopeError:
            self.end()
            return False
        return True

    async def finish(self) -> wire.Reply:
        """Returns the reply, which is no error."""
        with self._caller.whole(self._timeout):
            return await self.reply()

    async def reply(self) -> wire.Reply:
        """Like `finish`, for a step of a pipeline or of `close`."""
        try:
            while True:
                connection = self._sent[0] if self._sent else await self._attempt()
                reply = await self._inbox.get(self._deadline)
                if reply is None:
                    raise too_late(self.effect is not Effect.READ, self._last)
                self._sent = None
                if reply.type != wire.ERROR:
                    return reply
                await self._judge(wire.error_in(reply), connection.node)
        except EnvelopeError as error:
            doubt = self._doubt
            if doubt is None or error.retry == "unknown" or error.code in _OF_COMMAND:
                raise
            if error.code == "DEADLINE_EXCEEDED":
                raise too_late(True, self._last) from None
            raise error_of(error.code, f"{error}; before that {doubt.code} {doubt}", "unknown") from None
        finally:
            self.end()

    async def outcome(self) -> wire.Reply | EnvelopeError:
        try:
            return await self.reply()
        except EnvelopeError as error:
            return error

    def end(self) -> None:
        if self._sent is not None:
            self._sent[0].cancel(self._sent[1])
        if self._grant is not None:
            self._grant.release()
        self._sent = self._grant = None

    def _needs_grant(self) -> bool:
        return self.effect is Effect.WRITE and self._grant is None and not self._caller.is_quorum(self._bucket)

    async def _attempt(self) -> Connection:
        if self._doubt is None and self._needs_grant():
            self._grant = await self._caller.grant(self._deadline)
        connection = self._pick() or await self._caller.nodes.wait(self._deadline)
        if connection is None or monotonic() >= self._deadline:
            raise too_late(False, self._last)
        # A quorum bucket ignores sessions. The client may have learned only now that this is one.
        if self._doubt and (self._grant is None or self._grant.has_ended or self._caller.is_quorum(self._bucket)):
            raise self._doubt
        self._send(connection)
        return connection

    def _send(self, connection: Connection) -> None:
        self._body[0] = remaining_ms(self._deadline)
        if self.effect is Effect.WRITE:
            self._body[wire.ONCE_AT] = self._grant and self._grant.once
        body = self._leveled(connection, self._kind, self._body, self.effect is Effect.WRITE)
        self._sent = connection, connection.send(self._kind, body, self._inbox.put)

    async def _judge(self, error: EnvelopeError, node: str) -> None:
        grant = self._grant
        if grant is not None and self._doubt is None and error.code == "SESSION_GONE":
            # The write was not executed, so it may have a new session.
            grant.retire_session()
            self.end()
            return
        if error.retry == "unknown" and self.effect is not Effect.READ:
            if grant is None:
                raise error
            self._doubt = error
        elif grant is not None and self._doubt is None and monotonic() > grant.session.retires_at:
            self.end()
        await self._back_off(error, node, self._deadline)


class Pages(Attempts):
    """The replies to a scan or a watch. After a failure, another node gets the request for the rest."""

    def __init__(self, caller: Caller, kind: int, fields: Callable[[], list[Any]], bucket: str) -> None:
        super().__init__(caller, bucket, Scope.BUCKET if kind == wire.SCAN or caller.is_quorum(bucket) else None)
        self._kind, self._fields = kind, fields
        self._inbox = runtime.Inbox()
        self._sent: tuple[Connection, int] | None = None
        self._is_closed = False

    async def next(self, timeout: float | None) -> wire.Reply:
        """Without a timeout, it waits as long as it takes, also for a cluster that is down."""
        deadline = math.inf if timeout is None else monotonic() + timeout
        self._caller.notice_fork()
        while not self._is_closed:
            if (sent := self._sent) is None:
                connection = self._pick() or await self._caller.nodes.wait(min(deadline, monotonic() + _ASK_TIMEOUT))
                if monotonic() >= deadline:
                    raise too_late(False, self._last)
                if connection is not None:
                    body = self._leveled(connection, self._kind, [0, *self._fields()], False)
                    self._sent = connection, connection.send(self._kind, body, self._inbox.put)
                continue
            reply = await self._inbox.get(None if timeout is None else deadline)
            if reply is None:
                raise too_late(False, self._last)
            if reply.type != wire.ERROR:
                sent[0].grant(sent[1], 1)
                self._count = 0
                return reply
            if not self._is_closed:
                self._sent = None
                await self._back_off(wire.error_in(reply), sent[0].node, deadline)
        self.close()
        raise ShuttingDownError("the scan or watch was closed", "never")

    def close(self) -> None:
        """It also ends a `next` that is waiting."""
        self._is_closed = True
        if sent := self._sent:
            sent[0].cancel(sent[1])
        self._inbox.put(wire.lost("closed", was_sent=False))
