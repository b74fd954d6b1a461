"""The open calls, for which `close` waits. It needs no lock, so a signal handler may close the database too."""

from contextvars import ContextVar
from time import monotonic

from .errors import ShuttingDownError

# The calls to which the running code belongs, the outermost first.
_enclosing: ContextVar[tuple["OpenCall", ...]] = ContextVar("envelopedb", default=())


def closed_error() -> ShuttingDownError:
    return ShuttingDownError("the database was closed", "never")


class OpenCalls:
    def __init__(self) -> None:
        self.calls: set[OpenCall] = set()
        self.is_closing = False

    def refuses(self) -> bool:
        """Whether the running code may begin no call. While the client closes, only the open calls may."""
        return self.is_closing and not any(one in self.calls and one.deadline > monotonic() for one in _enclosing.get())

    def begin_closing(self) -> None:
        """Refuses new calls. A call that closes the database cannot be waited for."""
        self.is_closing = True
        self.calls.difference_update(_enclosing.get())

    def is_drained(self) -> bool:
        now = monotonic()
        return all(call.deadline <= now for call in self.calls.copy())


class OpenCall:
    """A block for which `close` waits until the deadline."""

    __slots__ = ("_open", "deadline")

    def __init__(self, open_calls: OpenCalls, deadline: float) -> None:
        self._open, self.deadline = open_calls, deadline

    def __enter__(self) -> None:
        # The call is listed before the check, so a `close` in another thread cannot miss it.
        self._open.calls.add(self)
        if self._open.refuses():
            self._open.calls.discard(self)
            raise closed_error()
        _enclosing.set((*_enclosing.get(), self))

    def __exit__(self, *_: object) -> None:
        self._open.calls.discard(self)
        # The garbage collector ends a dropped coroutine in another context.
        if (enclosing := _enclosing.get()) and enclosing[-1] is self:
            _enclosing.set(enclosing[:-1])
