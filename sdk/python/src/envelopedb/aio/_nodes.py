"""The nodes that a client knows, from its settings and from other nodes, with one connection to each."""

import functools
import itertools
import random
import threading
from collections.abc import Container
from time import monotonic
from typing import Any

from .. import _asyncio as runtime
from .._open_calls import closed_error
from .._routes import Place, Scope, Topology, choose_leaders, token_of
from .._settings import Settings, split_address
from ..errors import EnvelopeError, ProtocolError, UnavailableError, error_of
from ._connection import Connection

_CLOSED = "the database was closed"
_FOREIGN = "the node belongs to another database than the given addresses; check the addresses that the nodes announce"
_LOOK_MIN, _LOOK_MAX, _END_WAIT = 0.001, 0.05, 1.0


def pause_of(attempt: int, most: float = 1.0) -> float:
    """Exponential backoff with full jitter, so that many clients do not return at the same moment."""
    return random.random() * min(most, 0.025 * 2.0 ** min(attempt, 10))


class _Node:
    def __init__(self, address: tuple[str, int], name: str | None = None) -> None:
        self.address = address
        self.name = name
        self.connection: Connection | None = None
        # The same connection, already during its login.
        self.dialed: Connection | None = None
        # Held from the start of an attempt to connect until the end of that connection.
        self.active = threading.Lock()
        # The id of the database that the present connection has reported.
        self.database_id: str | None = None
        self.failure: EnvelopeError | None = None
        self.failures = 0
        self.retry_at = 0.0


class Nodes:
    def __init__(self, settings: Settings) -> None:
        self.topology = Topology([0, 0, 0, [], [], [0, []]])
        self.is_closed = False
        self._settings = settings
        # The list is replaced, never changed, so readers need no lock.
        self._nodes = [_Node(address) for address in settings.addresses]
        # The last report of each connected node, in the order of their arrival.
        self._reports: dict[str, Topology] = {}
        self._leaders: dict[int, str] = {}
        self._database_id: str | None = None
        self._learning = threading.Lock()
        self._turns = itertools.count()

    def pick(self, name: str | None, avoided: Container[str] = ()) -> Connection | None:
        """An open connection: to this node if possible, otherwise to another, which forwards the request."""
        # This connects to all nodes, because their reports decide who leads, and a retry needs another node at once.
        usable = [one for one in map(self._connection_to, self._nodes) if one and one.node not in avoided]
        for connection in usable:
            if connection.node == name:
                return connection
        return usable[next(self._turns) % len(usable)] if usable else None

    def leader_of(self, place: Place | None, key: bytes | Scope) -> str | None:
        """Without a place, only the leader of a database with one shard is known."""
        shard = self.topology.shard_of(place, key)
        leader = None if shard is None else self._leaders.get(shard)
        return self._for_queries(leader) if leader is not None and isinstance(key, Scope) else leader

    def _for_queries(self, leader: str) -> str | None:
        """The node for a query or a transaction: this leader, with two exceptions.

        If it is in another site, any node will do, because a near follower needs fewer round trips. If it is silent,
        another node is chosen, because the others still name a leader that only the client cannot reach.
        """
        # The client's site is unknown once the configured nodes have left the cluster.
        own = self._own_racks() - {None}
        if own and self.topology.racks.get(leader) not in own:
            return None
        if not any(node.name == leader and (one := node.connection) and one.ping_if_silent() for node in self._nodes):
            return leader
        other = self.pick(None, (leader,))
        return None if other is None else other.node

    def near(self, key: bytes) -> str | None:
        """The node for a key of a quorum bucket. It is in a rack that the settings name, which defines LOCAL_QUORUM."""
        nodes, racks = self._nodes, self.topology.racks
        own = self._own_racks()
        near = [node.name for node in nodes if racks.get(node.name or "") in own and self._connection_to(node)]
        return near[token_of(key, 0) % len(near)] if near else None

    def is_near(self, name: str) -> bool:
        return self.topology.racks.get(name) in self._own_racks()

    def _own_racks(self) -> set[str | None]:
        racks = self.topology.racks
        return {racks.get(node.name or "") for node in self._nodes if node.address in self._settings.addresses}

    async def wait(self, deadline: float, is_hasty: bool = False) -> Connection | None:
        """Waits for any connection, and returns None at the deadline.

        Raises the refusal of a login, and if `is_hasty` also the failure of one attempt to reach each node.
        """
        look, tried = _LOOK_MIN, {node: node.failures for node in self._nodes}
        while (connection := self.pick(None)) is None:
            if self.is_closed:
                raise closed_error()
            failures = [node.failure for node, count in tried.items() if node.failure and node.failures != count]
            if len(failures) == len(tried) or (is_hasty and monotonic() >= deadline):
                for failure in failures:
                    if failure.retry == "never":
                        raise error_of(failure.code, str(failure), "never")
                if is_hasty:
                    reasons = "; ".join(map(str, failures)) or "no greeting in time"
                    raise UnavailableError(f"no node can be reached: {reasons}")
            if monotonic() >= deadline:
                return None
            await runtime.sleep(look)
            look = min(look * 1.5, _LOOK_MAX)
        return connection

    def close(self) -> None:
        self.is_closed = True
        for node in self._nodes:
            if connection := node.dialed:
                connection.close(_CLOSED)

    async def ended(self) -> None:
        """Waits until the connections that `close` has interrupted have closed their sockets."""
        deadline = monotonic() + _END_WAIT
        while any(node.dialed for node in self._nodes) and monotonic() < deadline:
            await runtime.sleep(_LOOK_MIN)

    def after_fork(self) -> None:
        """The connections belong to the parent, and their threads do not exist here."""
        inherited, self._nodes = self._nodes, [_Node(node.address, node.name) for node in self._nodes]
        self._learning = threading.Lock()
        for node in inherited:
            if connection := node.dialed:
                connection.stream.close()
                connection.fail("the process has forked")

    def _connection_to(self, node: _Node) -> Connection | None:
        connection = node.connection
        if connection is None and not self.is_closed and monotonic() >= node.retry_at and node.active.acquire(False):
            try:
                runtime.spawn(self._run, node)
            except Exception:
                node.active.release()
                raise
        return connection if connection and connection.is_open and not connection.is_probed else None

    def _probe(self) -> None:
        """One connection is silent, and a firewall may have forgotten all. Calls take the first that answers."""
        for node in self._nodes:
            if connection := node.connection:
                connection.probe()

    async def _run(self, node: _Node) -> None:
        label = "{}:{}".format(*node.address)
        failure: EnvelopeError = UnavailableError(f"{label}: the connection was interrupted")
        connection = None
        try:
            timeout = self._settings.connect_timeout
            credentials, deadline = self._settings.credentials(), monotonic() + timeout
            connection = node.dialed = Connection(label, await runtime.dial(node.address, self._settings.tls, timeout))
            topology = await connection.greet(credentials, deadline)
            self._learn(node, connection.node, topology)
            node.connection, node.failure, node.failures = connection, None, 0
            if not self.is_closed:
                await connection.serve(functools.partial(self._learn, node, connection.node), self._probe)
        except Exception as cause:
            # No caller waits here, so every error is kept for the next one, also that of a token function.
            reason = str(cause) or type(cause).__name__
            failure = UnavailableError(f"{label}: {reason}")
            if isinstance(cause, EnvelopeError) and not isinstance(cause, ProtocolError):
                failure = error_of(cause.code, str(failure), cause.retry)
            if connection is not None:
                node.connection = None
                connection.fail(reason)
                with self._learning:
                    self._choose_leaders()
        finally:
            node.connection = node.dialed = node.database_id = None
            if connection is not None:
                connection.stream.close()
                connection.fail("the connection was interrupted")
            node.failure, node.retry_at = failure, monotonic() + pause_of(node.failures, 2.0)
            node.failures += 1
            node.active.release()

    def _choose_leaders(self) -> None:
        """It drops the reports of nodes without a connection, because nothing would update them."""
        connected = {one.node for node in self._nodes if (one := node.dialed) and one.is_open}
        self._reports = {name: report for name, report in self._reports.items() if name in connected}
        members = self.topology.addresses
        self._leaders = choose_leaders([report for name, report in reversed(self._reports.items()) if name in members])

    def _check_database(self, reporter: _Node, database_id: str | None) -> None:
        """Closes the connections to other databases than that of the given addresses. A node without an id matches any.

        The id changes only when no given address is connected with it, as after the database was created anew.
        """
        reporter.database_id = database_id
        given = [node for node in self._nodes if node.database_id and node.address in self._settings.addresses]
        if reporter in given and all(node.database_id != self._database_id for node in given):
            self._database_id = database_id
        own = self._database_id
        foreign = [node for node in self._nodes if own and node.database_id not in (None, own)]
        if reporter in foreign:
            raise UnavailableError(_FOREIGN)
        for node in foreign:
            if connection := node.dialed:
                connection.close(_FOREIGN)

    def _learn(self, source: _Node, reporter: str, fields: list[Any]) -> None:
        with self._learning:
            self._check_database(source, fields[7] if len(fields) > 7 else None)
            source.name = reporter
            self.topology = Topology(fields, self.topology)
            self._reports.pop(reporter, None)
            self._reports[reporter] = self.topology
            self._choose_leaders()
            members = {name: split_address(address) for name, address in self.topology.addresses.items()}
            wanted = [*self._settings.addresses, *members.values()]
            nodes = [node for node in self._nodes if node.active.locked() or node.address in wanted]
            for name, address in members.items():
                # A node may be connected under another address than the one that the cluster knows.
                if address and not any(n.address == address or (n.name == name and n.active.locked()) for n in nodes):
                    nodes.append(_Node(address, name))
            self._nodes = nodes
