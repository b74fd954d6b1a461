"""`connect`, and the calls that concern the whole database."""

import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import timedelta
from time import monotonic
from typing import Any, Self, TypeVar, overload

from .. import _arguments as arguments
from .. import _asyncio as runtime
from .. import _wire as wire
from .._arguments import Duration, Terms
from .._conditions import snake
from .._settings import Settings
from ..errors import BucketExistsError, InvalidArgumentError, ProofError
from ..proofs import Head, Trust
from ..values import JSON, Codec
from . import _transaction
from ._bucket import Bucket
from ._caller import Caller, Effect

T = TypeVar("T")
R = TypeVar("R")


@runtime.eager
async def connect(
    nodes: str | Sequence[str] = "127.0.0.1:9001",
    *,
    user: str | None = None,
    password: str | None = None,
    token: str | Callable[[], str] | None = None,
    tls: bool | ssl.SSLContext = False,
    timeout: Duration = 10.0,
    connect_timeout: Duration = 5.0,
    trust: str | bytes | None = None,
    heads: Mapping[str, Head] | None = None,
) -> "Database":
    """Connects to a cluster, given the addresses of some nodes or a URL. The client discovers the other nodes.

    `timeout` limits each call with all its retries. A function as `token` is called for each new connection.
    `trust` is the content of a trust file, and `heads` are those of an earlier client, for verified reads.
    """
    settings = Settings(nodes, (user, password, token), tls, arguments.seconds("connect_timeout", connect_timeout))
    terms = Terms(arguments.seconds("timeout", timeout))
    try:
        keys = None if trust is None else Trust.parse(trust)
    except ProofError as cause:
        raise InvalidArgumentError(f"trust must be the output of `envelopedb trust`, but {cause}") from cause
    if not all(isinstance(head, Head) for head in (heads or {}).values()):
        raise InvalidArgumentError("heads must be the `heads` of an earlier client")
    known = dict(heads or {})
    await runtime.arguments_taken()
    caller = Caller(settings, keys, known)
    try:
        await caller.nodes.wait(monotonic() + settings.connect_timeout, is_hasty=True)
    except BaseException:
        caller.nodes.close()
        raise
    return Database(caller, terms)


class Database:
    """A client of a cluster, from `connect`. A program needs only one, because it carries many calls at once."""

    def __init__(self, caller: Caller, terms: Terms) -> None:
        self._caller, self._terms = caller, terms
        self.heads = caller.heads
        """The last verified head of each bucket. Remove a head to accept a bucket that was replaced."""

    @overload
    def bucket(self, name: str) -> Bucket[Any]: ...
    @overload
    def bucket(self, name: str, codec: Codec[T]) -> Bucket[T]: ...
    def bucket(self, name: str, codec: Codec[Any] = JSON) -> Bucket[Any]:
        """Returns a handle, and sends nothing. The bucket must exist when the handle is used."""
        return Bucket(self._caller, name, codec, self._terms)

    async def create_bucket(self, name: str, *, exist_ok: bool = False, **settings: str | int | timedelta) -> None:
        """Takes the settings of a bucket, such as `changes="1h"` or `quota_bytes="100MiB"`."""
        wanted, may_exist = arguments.settings(settings), arguments.flag("exist_ok", exist_ok)
        with self._caller.whole(self._terms.timeout):
            try:
                await self._administer(wire.SET_BUCKET, name, True, wanted)
            except BucketExistsError:
                if not may_exist:
                    raise
                found = (await self.list_buckets()).get(name) if wanted else None
                if lacking := found and arguments.lacking(wanted, found):
                    is_fixed = lacking in ("integrity", "consistency")
                    advice = "copy its keys into a new bucket" if is_fixed else "call alter_bucket first"
                    raise BucketExistsError(f"the bucket {name} exists without this {lacking}; {advice}") from None

    async def alter_bucket(self, name: str, **settings: str | int | timedelta) -> None:
        await self._administer(wire.SET_BUCKET, name, False, arguments.settings(settings))

    async def empty_bucket(self, name: str) -> None:
        await self._administer(wire.EMPTY_BUCKET, name)

    async def drop_bucket(self, name: str, *, force: bool = False) -> None:
        """A ledger is dropped only with `force`."""
        await self._administer(wire.FORCE_DROP_BUCKET if arguments.flag("force", force) else wire.DROP_BUCKET, name)

    async def list_buckets(self) -> dict[str, dict[str, str]]:
        """Returns the buckets by name, each with its durability and the settings that differ from their defaults."""
        buckets = {}
        for info in (await self._caller.ask(Effect.READ, wire.LIST_BUCKETS, [], wire.BUCKETS, self._terms.timeout))[0]:
            times = {name: f"{ms}ms" for name, ms in zip(("history", "changes"), info[5:7], strict=False) if ms}
            more = {snake(pair[0]): pair[1] for pair in (info[7] if len(info) > 7 else [])}
            buckets[info[0]] = {"durability": info[3], **times, **more}
        return buckets

    async def _administer(self, kind: int, name: str, *fields: Any) -> None:
        name = arguments.name_of("the name of a bucket", name)
        await self._caller.ask(Effect.ADMIN, kind, [name, *fields], wire.DONE, self._terms.timeout)
        self._caller.forget_place(name)

    async def transaction(
        self, work: Callable[[_transaction.Transaction], Awaitable[R]], *, timeout: Duration | None = None
    ) -> R:
        """Runs the function in a transaction, commits it once, and returns its result. An exception rolls it back.

        The function runs again after a conflict or a failover, so it should have no other effects.
        """
        most = _transaction.TIMEOUT_MAX
        if timeout is not None:
            most = arguments.milliseconds("timeout", timeout, int(most * 1000)) / 1000
        limit = min(most, self._terms.timeout) if timeout is None else most
        with self._caller.whole(limit):
            return await _transaction.run(self._caller, work, limit)

    async def close(self) -> None:
        """Refuses new calls, waits for the open ones within their timeouts, and closes the connections."""
        await self._caller.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
