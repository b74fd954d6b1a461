"""Finds the leader of a key or a bucket. A wrong result is harmless, because nodes forward requests."""

import bisect
import enum
import functools
from collections import Counter
from typing import Any, NamedTuple

import mmh3

# A larger ring is not built, and any node is used.
_POINTS_MAX = 256 * 1024


class Scope(enum.Enum):
    """Stands for the key of a request that has none."""

    BUCKET = "The request goes to the leader of the bucket's only shard, or to any node if it has several."


class Place(NamedTuple):
    seed: int
    shard: int | None
    """The shard of a bucket that lies in one."""


def place_in(reply: list[Any]) -> Place | None:
    """Reads the first bucket of the reply `buckets`."""
    if not reply[0]:
        return None
    info, layouts = reply[0][0], reply[1]
    if len(info) > 8 and info[8] is not None:
        return Place(info[2], info[8])
    return Place(info[2], 0 if layouts and layouts[0][0] == 1 else None)


@functools.lru_cache(maxsize=4)
def _ring(shard_count: int, points: int) -> tuple[list[int], list[int]]:
    ring = sorted((token_of(b"shard/%d/%d" % (s, p), 0), s) for s in range(shard_count) for p in range(points))
    return [token for token, _ in ring], [shard for _, shard in ring]


def token_of(data: bytes, seed: int) -> int:
    return mmh3.mmh3_32_uintdigest(data, seed & 0xFFFFFFFF)


class Topology:
    """One report of a node. It never changes, so threads may share it."""

    def __init__(self, fields: list[Any], earlier: "Topology | None" = None) -> None:
        _, shard_count, points, members, leaders = fields[:5]
        self.shard_count: int = shard_count
        self.addresses: dict[str, str] = {member[0]: member[1] for member in members}
        self.racks: dict[str, str] = {member[0]: member[2] for member in members}
        self.leaders: list[str | None] = [members[at][0] if 0 <= at < len(members) else None for at in leaders]
        self._points: int = points
        epoch, buckets = fields[5][:2]
        self.epoch: int = epoch
        self.quorum_buckets: frozenset[str] = frozenset(buckets)
        local_reads, local_writes = fields[5][2:4] if len(fields[5]) > 3 else ([], [])
        # The buckets whose default level is LOCAL_QUORUM.
        self.local_reads: frozenset[str] = frozenset(local_reads)
        self.local_writes: frozenset[str] = frozenset(local_writes)
        if earlier is not None and earlier.epoch > epoch:
            self.epoch, self.quorum_buckets = earlier.epoch, earlier.quorum_buckets
            self.local_reads, self.local_writes = earlier.local_reads, earlier.local_writes

    def shard_of(self, place: Place | None, key: bytes | Scope) -> int | None:
        if self.shard_count == 1:
            return 0
        if place is None:
            return None
        if place.shard is not None or isinstance(key, Scope):
            return place.shard
        if self._points < 1 or not 0 < self.shard_count * self._points <= _POINTS_MAX:
            return None
        if (start := key.find(b"{") + 1) and (end := key.find(b"}", start)) > start:
            key = key[start:end]
        tokens, shards = _ring(self.shard_count, self._points)
        return shards[bisect.bisect_left(tokens, token_of(key, place.seed)) % len(tokens)]


def choose_leaders(reports: list[Topology]) -> dict[int, str]:
    """Takes the latest report first. The leader that most nodes name wins, and of equals the one named latest.

    The latest report alone may be that of a former leader that is cut off.
    """
    votes: dict[int, Counter[str | None]] = {}
    for report in reports:
        for shard, leader in enumerate(report.leaders):
            votes.setdefault(shard, Counter())[leader] += 1
    leaders = {}
    for shard, counts in votes.items():
        # More nodes know no leader during an election.
        if named := [name for name, count in counts.most_common() if name is not None and count >= counts[None]]:
            leaders[shard] = named[0]
    return leaders
