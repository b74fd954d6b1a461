"""Sessions and sequences, with which the cluster executes a write once however often it is sent."""

import threading
from time import monotonic
from typing import NamedTuple

TTL = 120.0
_SESSIONS_MAX = 16
_WINDOW = 128


class Session:
    def __init__(self, number: int, opened_at: float) -> None:
        self.number = number
        # It takes new writes for half of its life, so that each has the other half to be repeated in.
        self.retires_at = opened_at + TTL / 2
        self.ends_at = opened_at + TTL
        self.next_sequence = 1
        self.busy = bytearray(_WINDOW)


class Grant(NamedTuple):
    """The permission to send one write any number of times, until its session ends."""

    session: Session
    sequence: int

    @property
    def once(self) -> list[int]:
        return [self.session.number, self.sequence]

    @property
    def has_ended(self) -> bool:
        return monotonic() > self.session.ends_at

    def release(self) -> None:
        self.session.busy[self.sequence % _WINDOW] = 0

    def retire_session(self) -> None:
        self.session.retires_at = 0


class Sessions:
    """The cluster forgets a retired session by itself."""

    def __init__(self) -> None:
        self.open: list[Session] = []
        self._lock = threading.Lock()

    def grant(self) -> Grant | None:
        """Returns None if all windows are full. A sequence is used only after the one 128 below it has ended."""
        now = monotonic()
        with self._lock:
            for session in self.open:
                sequence = session.next_sequence
                if now < session.retires_at and not session.busy[sequence % _WINDOW]:
                    session.next_sequence = sequence + 1
                    session.busy[sequence % _WINDOW] = 1
                    return Grant(session, sequence)
        return None

    def make_room(self) -> bool:
        """Drops the retired sessions, and returns whether another one may be opened."""
        with self._lock:
            self.open = [session for session in self.open if monotonic() < session.retires_at]
            return len(self.open) < _SESSIONS_MAX

    def take_idle(self) -> list[Session]:
        """Drops all sessions, and returns those without an open write. The cluster must remember the others."""
        with self._lock:
            taken, self.open = self.open, []
            return [session for session in taken if not any(session.busy)]

    def add(self, session: Session) -> None:
        with self._lock:
            self.open.append(session)
