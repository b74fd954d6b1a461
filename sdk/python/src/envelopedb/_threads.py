"""The runtime of the blocking client. _asyncio.py has the same interface. Deadlines are times of `monotonic`."""

import contextlib
import os
import queue
import selectors
import socket
import ssl
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from ._keepalive import keep_alive
from ._wire import Reply

F = TypeVar("F")

_CHUNK_BYTES = 256 * 1024
# A child of fork would share the state of epoll with its parent.
_Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)

sleep = time.sleep


def eager(function: F) -> F:
    """A blocking function takes its arguments during the call anyway."""
    return function


def arguments_taken() -> None:
    """A blocking function continues at once."""


def spawn(work: Callable[..., None], *arguments: Any) -> None:
    threading.Thread(target=work, args=arguments, name="envelopedb", daemon=True).start()


class _Forkable(Protocol):
    def notice_fork(self) -> None: ...


_clients: weakref.WeakSet[_Forkable] = weakref.WeakSet()


def guard(client: _Forkable, close: Callable[[], None]) -> None:
    """Calls `notice_fork` right after `os.fork`, and `close` when the program has dropped the client."""
    _clients.add(client)
    weakref.finalize(client, close)


def _after_fork() -> None:
    for client in list(_clients):
        client.notice_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class Inbox:
    """The replies to one request."""

    __slots__ = ("_queue", "put")

    def __init__(self) -> None:
        self._queue: queue.SimpleQueue[Reply] = queue.SimpleQueue()
        self.put = self._queue.put

    def get(self, deadline: float | None) -> Reply | None:
        try:
            return self._queue.get(True, None if deadline is None else max(0.0, deadline - time.monotonic()))
        except queue.Empty:
            return None


class Mutex:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.release = self._lock.release

    def acquire(self, deadline: float) -> bool:
        return self._lock.acquire(timeout=max(0.0, deadline - time.monotonic()))


class Stream:
    """A socket that only its reading thread touches. Other threads queue whole frames for it.

    TLS allows no concurrent use of a socket, and a KeyboardInterrupt in a caller cannot leave half a frame behind.
    The frames of concurrent callers also share one system call.
    """

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._alarm, self._bell = socket.socketpair()
        # Another thread may ring during `close`, and must not reach a descriptor that has been reused.
        weakref.finalize(self, self._bell.close)
        self._selector = _Selector()
        for one in (sock, self._alarm, self._bell):
            one.setblocking(False)
        self._selector.register(self._alarm, selectors.EVENT_READ)
        self._selector.register(sock, selectors.EVENT_READ)
        self._queued: deque[bytes] = deque()
        self._unsent = memoryview(b"")
        self._is_awake = self._is_open = True

    def write(self, frame: bytes) -> None:
        self._queued.append(frame)
        if not self._is_awake:
            self._wake()

    def interrupt(self) -> None:
        """Makes `read` report the end. Any thread may call it."""
        self._is_open = False
        self._wake()

    def read(self, timeout: float) -> bytes | None:
        """Returns b"" at the end, and None if nothing came and no long frame made progress."""
        deadline = time.monotonic() + timeout
        while True:
            self._is_awake = False
            if not self._is_open:
                return b""
            self._flush()
            self._selector.modify(self._socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if self._unsent else 0))
            ready = self._selector.select(max(0.0, deadline - time.monotonic()))
            self._is_awake = True
            for key, events in ready:
                if key.fileobj is self._alarm:
                    self._alarm.recv(4096)
                elif events & selectors.EVENT_READ:
                    with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                        # The chunk is larger than a record of TLS, so nothing stays hidden from the selector.
                        return self._socket.recv(_CHUNK_BYTES)
                else:
                    deadline = time.monotonic() + timeout
            if time.monotonic() >= deadline:
                return None

    def close(self) -> None:
        """Closes the descriptors and sends nothing, so a child of fork does not disturb its parent."""
        self._socket.close()
        self._alarm.close()

    def _wake(self) -> None:
        self._is_awake = True
        # The bell is full or closed only if the thread needs no waking.
        with contextlib.suppress(OSError):
            self._bell.send(b"\0")

    def _flush(self) -> None:
        with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            while self._unsent or self._queued:
                if not self._unsent:
                    self._unsent = memoryview(b"".join([self._queued.popleft() for _ in range(len(self._queued))]))
                self._unsent = self._unsent[self._socket.send(self._unsent[:_CHUNK_BYTES]) :]


def dial(address: tuple[str, int], tls: ssl.SSLContext | None, timeout: float) -> Stream:
    sock = socket.create_connection(address, timeout)
    try:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        keep_alive(sock)
        return Stream(sock if tls is None else tls.wrap_socket(sock, server_hostname=address[0]))
    except BaseException:
        sock.close()
        raise
