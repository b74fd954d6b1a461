"""Finds the leader of a key. A wrong result is harmless, because nodes forward requests."""

import bisect
import functools
from typing import Any, NamedTuple

import mmh3

# A larger ring is not built, and any node is used.
_POINTS_MAX = 256 * 1024


class Place(NamedTuple):
    seed: int
    shard: int | None
    """The shard of a bucket that lies in one."""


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
        self._leaders = {shard: members[at][0] for shard, at in enumerate(leaders) if 0 <= at < len(members)}
        self._points: int = points
        epoch, buckets = fields[5][:2] if len(fields) > 5 else (0, [])
        self.epoch: int = epoch
        self.quorum_buckets: frozenset[str] = frozenset(buckets)
        local_reads, local_writes = fields[5][2:4] if len(fields) > 5 and len(fields[5]) > 3 else ([], [])
        # The buckets whose default level is LOCAL_QUORUM.
        self.local_reads: frozenset[str] = frozenset(local_reads)
        self.local_writes: frozenset[str] = frozenset(local_writes)
        if earlier is not None and earlier.epoch > epoch:
            self.epoch, self.quorum_buckets = earlier.epoch, earlier.quorum_buckets
            self.local_reads, self.local_writes = earlier.local_reads, earlier.local_writes

    def leader_of(self, place: Place | None, key: bytes) -> str | None:
        if self.shard_count == 1:
            return self._leaders.get(0)
        if place is not None and place.shard is not None:
            return self._leaders.get(place.shard)
        if place is None or self._points < 1 or not 0 < self.shard_count * self._points <= _POINTS_MAX:
            return None
        if (start := key.find(b"{") + 1) and (end := key.find(b"}", start)) > start:
            key = key[start:end]
        tokens, shards = _ring(self.shard_count, self._points)
        return self._leaders.get(shards[bisect.bisect_left(tokens, token_of(key, place.seed)) % len(tokens)])
