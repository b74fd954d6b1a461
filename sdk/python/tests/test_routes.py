"""The node at which each request arrives, in a cluster of scripted nodes."""

import asyncio
import contextlib
import socket
import struct
import threading
import time
from collections import Counter

import msgpack
import pytest
from conftest import PATIENT

import envelopedb
import envelopedb.aio
from envelopedb import _wire as wire

ANSWERS = {
    wire.SCAN: (wire.PAGE, [True, []]),
    wire.COUNT: (wire.INTEGER, [0]),
    wire.FIND: (wire.FOUND, [[], None, None, 0]),
    wire.NEAREST: (wire.NEIGHBOURS, [[]]),
}
# The fields that follow the number of keys, and the width.
LAYOUTS = {"single": ([0, 0, [], 1], 1), "narrow": ([], 1), "spread": ([], 2)}


class Cluster:
    """The nodes 0, 1 and 2, which at first all name these leaders of the shards."""

    def __init__(self, leaders):
        self.leaders, self.refuser = leaders, None
        self.requests, self.sockets = Counter(), {}
        self.listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
        self.addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in self.listeners]
        for node in range(3):
            threading.Thread(target=self._serve, args=[node], daemon=True).start()

    def arrivals(self, kind):
        return [self.requests[node, kind] for node in range(3)]

    def report(self, node, leader, members=(0, 1, 2)):
        fields = self._topology([-1 if leader is None else members.index(leader)], members)
        self.sockets[node].sendall(wire.encode(wire.TOPOLOGY, 0, fields))

    def stop(self, node):
        for one in (self.listeners[node], self.sockets.get(node)):
            with contextlib.suppress(OSError, AttributeError):
                one.shutdown(socket.SHUT_RDWR)

    def _topology(self, leaders, members=(0, 1, 2)):
        return [1, len(leaders), 8, [[str(node), self.addresses[node], ""] for node in members], leaders, [0, []]]

    def _serve(self, node):
        with contextlib.suppress(OSError), self.listeners[node] as listener:
            client = self.sockets[node] = listener.accept()[0]
            with client, client.makefile("rb") as stream:
                stream.read(len(wire.PREAMBLE))
                while header := stream.read(16):
                    length, kind, request_id = struct.unpack("<I4xB3xI", header)
                    fields = msgpack.unpackb(stream.read(length - 16))
                    self.requests[node, kind] += 1
                    if request_id != 0:
                        answer, body = self._answer(node, kind, fields)
                        client.sendall(wire.encode(answer, request_id, body))

    def _answer(self, node, kind, fields):
        if kind == wire.HELLO:
            return wire.WELCOME, [1, "", str(node), None, [100, 100, 4096, 1024, 100], self._topology(self.leaders)]
        if kind == wire.DESCRIBE_BUCKET:
            more, width = LAYOUTS[fields[1]]
            return wire.BUCKETS, [[[fields[1], 1, 1, "sync", -1, *more]], [[width, False]]]
        if kind == wire.LIST_BUCKETS:
            return wire.BUCKETS, [[], []]
        if node == self.refuser:
            return wire.ERROR, ["UNAVAILABLE", "scripted", 1]
        return ANSWERS.get(kind, (wire.DONE, [1]))


class Client:
    """Makes the same calls with the blocking client or with that for asyncio."""

    def __init__(self, cluster, runner):
        self.cluster, self._runner = cluster, runner
        self.db = self.wait(lambda: (envelopedb.aio if runner else envelopedb).connect(cluster.addresses[0], **PATIENT))
        for node in range(3):
            self.hear(node)

    def wait(self, call):
        async def awaited():
            result = call()
            return [one async for one in result] if hasattr(result, "__aiter__") else await result

        if self._runner:
            return self._runner.run(awaited())
        result = call()
        return list(result) if hasattr(result, "__next__") else result

    def until(self, call, holds):
        for _ in range(3000):
            self.cluster.requests.clear()
            self.wait(call)
            if holds():
                return
            time.sleep(0.002)
        raise AssertionError("the condition never held")

    def hear(self, node):
        """Returns when the client has a further reply of this node, and so has read its earlier reports."""
        self.until(self.db.list_buckets, lambda: self.cluster.requests[node, wire.LIST_BUCKETS])

    def run(self, name="spread"):
        """Makes three queries of each kind, and three transactions."""
        bucket, work = self.db.bucket(name), (lambda _: asyncio.sleep(0)) if self._runner else (lambda _: None)
        self.cluster.requests.clear()
        for call in bucket.scan, bucket.count, bucket.find, lambda: bucket.nearest("v", [1]):
            for _ in range(3):
                self.wait(call)
        for _ in range(3):
            self.wait(lambda: self.db.transaction(work))


@pytest.fixture(params=["blocking", "asyncio"])
def start(request):
    with contextlib.ExitStack() as stack:
        runner = stack.enter_context(asyncio.Runner()) if request.param == "asyncio" else None

        def start(leaders):
            cluster = Cluster(leaders)
            for node in range(3):
                stack.callback(cluster.stop, node)
            client = Client(cluster, runner)
            stack.callback(client.wait, client.db.close)
            return cluster, client

        yield start


@pytest.mark.parametrize(("name", "counts"), [("single", [0, 0, 3]), ("narrow", [0, 3, 0]), ("spread", [1, 1, 1])])
def test_queries_go_to_the_leader_of_the_only_shard(start, name, counts):
    cluster, client = start([1, 2])
    client.until(client.db.bucket(name).count, lambda: client.db._caller._places.get(name, [None])[0])
    client.run(name)
    assert [cluster.arrivals(kind) for kind in ANSWERS] == [counts] * 4


def test_with_one_shard_queries_and_transactions_go_to_its_leader(start):
    cluster, client = start([2])
    client.run()
    assert [cluster.arrivals(kind) for kind in [*ANSWERS, wire.BEGIN]] == [[0, 0, 3]] * 5


def test_a_retry_avoids_the_leader_that_has_failed(start):
    cluster, client = start([2])
    cluster.refuser = 2
    client.run()
    for kind in [*ANSWERS, wire.BEGIN]:
        assert (cluster.arrivals(kind)[2], sum(cluster.arrivals(kind))) == (3, 6)


def test_a_leader_that_cannot_be_dialled_is_left_out(start):
    cluster, client = start([2])
    cluster.stop(2)
    client.run()
    assert [sum(cluster.arrivals(kind)[:2]) for kind in [*ANSWERS, wire.BEGIN]] == [3] * 5


def test_a_node_without_a_connection_loses_its_vote(start):
    cluster, client = start([0])
    cluster.report(1, 1)
    client.hear(1)
    cluster.stop(2)
    client.until(client.db.bucket("spread").count, lambda: cluster.arrivals(wire.COUNT) == [0, 1, 0])
    client.run()
    assert cluster.arrivals(wire.FIND) == [0, 3, 0]


@pytest.mark.parametrize(
    ("reports", "counts"),
    [
        pytest.param([(1, 1), (2, 1), (0, 0), (0, 0)], [0, 3, 0], id="a former leader reports last"),
        pytest.param([(2, 2), (1, 1)], [0, 3, 0], id="equals"),
        pytest.param([(2, 2), (1, 1), (2, 2)], [0, 0, 3], id="equals, reported again"),
        pytest.param([(1, 1), (2, None)], [0, 3, 0], id="one node knows no leader"),
        pytest.param([(1, None), (2, None), (0, 0)], [1, 1, 1], id="most nodes know no leader"),
        pytest.param([(2, 2, (2,))], [0, 0, 3], id="nodes have left"),
    ],
)
def test_the_leader_that_most_members_name_is_believed(start, reports, counts):
    cluster, client = start([0])
    for report in reports:
        cluster.report(*report)
        client.hear(report[0])
    client.run()
    assert cluster.arrivals(wire.FIND) == counts
