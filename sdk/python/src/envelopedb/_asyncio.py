"""The runtime of the asyncio client. _threads.py has the same interface. Deadlines are times of `monotonic`."""

import asyncio
import os
import socket
import ssl
import types
from collections import deque
from collections.abc import Callable, Coroutine, Generator
from time import monotonic
from typing import Any, Generic, TypeVar, cast

from ._keepalive import keep_alive
from ._stand_in import stand_in
from ._wire import Reply

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])

sleep = asyncio.sleep
# The loop keeps only weak references to its tasks.
_tasks: set[asyncio.Task[None]] = set()


def eager(function: F) -> F:
    """Runs a coroutine function up to `arguments_taken` during the call.

    A coroutine normally begins when it is awaited, and the program may have changed its arguments by then. Requests and
    errors still wait for the `await`.
    """

    def start(*arguments: Any, **options: Any) -> Any:
        begun = function(*arguments, **options)
        try:
            begun.send(None)
            rest: Any = _finish(begun, None)
        except Exception as error:
            rest = _finish(begun, error)
        # The warning about a missing `await` shows this name.
        rest.__qualname__ = function.__qualname__
        return rest

    return stand_in(function, start)


@types.coroutine
def arguments_taken() -> Generator[None, None, None]:
    """Must be the first `await` of an `eager` function."""
    yield


async def _finish(begun: Any, error: Exception | None) -> Any:
    if error is not None:
        raise error
    return await _resume(begun)


@types.coroutine
def _resume(begun: Any) -> Generator[Any, Any, Any]:
    # `await` refuses a coroutine that has begun.
    return (yield from begun)


def spawn(work: Callable[..., Coroutine[Any, Any, None]], *arguments: Any) -> None:
    task = asyncio.create_task(work(*arguments), name="envelopedb")
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)


def guard(client: object, close: Callable[[], None]) -> None:
    """The event loop ends the connections when it ends, and the next call notices a fork."""


class _Queue(Generic[T]):
    """A queue with one reader."""

    __slots__ = ("_items", "_waiter")

    def __init__(self) -> None:
        self._items: deque[T] = deque()
        self._waiter: asyncio.Future[None] | None = None

    def put(self, item: T) -> None:
        self._items.append(item)
        self._wake()

    async def get(self, deadline: float | None) -> T | None:
        if not self._items:
            if self._waiter is not None:
                raise RuntimeError("another task is already reading this scan or watch")
            loop = asyncio.get_running_loop()
            self._waiter = loop.create_future()
            timer = None if deadline is None else loop.call_later(deadline - monotonic(), self._wake)
            try:
                await self._waiter
            finally:
                self._waiter = None
                if timer is not None:
                    timer.cancel()
        return self._items.popleft() if self._items else None

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done() and not self._waiter.get_loop().is_closed():
            self._waiter.set_result(None)


class Inbox(_Queue[Reply]):
    """The replies to one request."""

    __slots__ = ()


class Mutex:
    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self.release = self._lock.release

    async def acquire(self, deadline: float) -> bool:
        try:
            async with asyncio.timeout(deadline - monotonic()):
                return await self._lock.acquire()
        except TimeoutError:
            return False


class Stream(asyncio.Protocol):
    """The frames of one turn of the loop share one system call."""

    _transport: asyncio.Transport

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._process = os.getpid()
        self._received: _Queue[bytes] = _Queue()
        self._queued: list[bytes] = []

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._received.put(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self._received.put(b"")

    def write(self, frame: bytes) -> None:
        if not self._queued:
            self._loop.call_soon(self._flush)
        self._queued.append(frame)

    async def read(self, timeout: float) -> bytes | None:
        """Returns b"" at the end, and None if nothing came and no long frame made progress."""
        while True:
            unsent = self._unsent()
            data = await self._received.get(monotonic() + timeout)
            if data is not None or self._unsent() >= unsent:
                return data

    def close(self) -> None:
        if self._process == os.getpid():
            self._transport.abort()
        elif (inherited := self._transport.get_extra_info("socket")) is not None and inherited.fileno() >= 0:
            # A child of fork shares the loop's epoll, so `abort` would unregister the socket for the parent too.
            with socket.socket() as unconnected:
                os.dup2(unconnected.fileno(), inherited.fileno(), inheritable=False)

    interrupt = close

    def _unsent(self) -> int:
        return 0 if self._transport.is_closing() else self._transport.get_write_buffer_size()

    def _flush(self) -> None:
        frames, self._queued = self._queued, []
        if not self._transport.is_closing() and self._process == os.getpid():
            self._transport.write(b"".join(frames))


async def dial(address: tuple[str, int], tls: ssl.SSLContext | None, timeout: float) -> Stream:
    async with asyncio.timeout(timeout):
        transport, stream = await asyncio.get_running_loop().create_connection(Stream, *address, ssl=tls)
    try:
        # A connection that has already ended has no socket.
        if (sock := transport.get_extra_info("socket")) is not None:
            keep_alive(sock)
    except OSError:
        transport.abort()
        raise
    return stream
