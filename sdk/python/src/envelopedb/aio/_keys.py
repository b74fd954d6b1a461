"""The calls on keys that a bucket has both inside and outside a transaction."""

import abc
from collections.abc import AsyncIterator
from datetime import datetime
from typing import Any, Generic, TypeVar, Unpack, overload

from .. import _arguments as arguments
from .. import _asyncio as runtime
from .. import _wire as wire
from .._arguments import Condition, Duration, Operation, PutOptions, Range
from ..keys import Key, key_bytes, utf8
from ..values import Codec, Entry, checked_bytes, time_of

T = TypeVar("T")
D = TypeVar("D")
CallResult = bool | int | bytes | list["CallResult"] | None


def result_of(reply: wire.Reply) -> CallResult:
    if reply.type == wire.LIST:
        return [result_of(wire.Reply(*item[:2])) for item in reply.body[0]]
    if reply.type in (wire.DONE, wire.ABSENT):
        return True if reply.type == wire.DONE else None
    result: CallResult = wire.expect(reply, wire.INTEGER if reply.type == wire.INTEGER else wire.VALUE)[0]
    return result


class Keys(abc.ABC, Generic[T]):
    def __init__(self, name: str, codec: Codec[T]) -> None:
        self.name = arguments.name_of("the name of a bucket", name)
        self.codec = codec

    @abc.abstractmethod
    async def _operate(self, operation: Operation) -> wire.Reply: ...

    @abc.abstractmethod
    def _pages(self, keys: Range, keys_only: bool) -> AsyncIterator[list[Any]]: ...

    async def _perform(self, operation: Operation) -> wire.Reply:
        """Ends the eager part of a call whose arguments are all in the operation."""
        await runtime.arguments_taken()
        return await self._operate(operation)

    def _decode(self, key: bytes, stored: bytes) -> T:
        try:
            return self.codec.decode(stored)
        except Exception as error:
            error.add_note(f"The key is {key[:100]!r}, in the bucket {self.name!r}.")
            raise

    def _value(self, key: bytes, reply: wire.Reply, default: D) -> T | D:
        return default if reply.type == wire.ABSENT else self._decode(key, wire.expect(reply, wire.VALUE)[0])

    def _entry(self, fields: list[Any]) -> Entry[T]:
        return Entry(fields[0], self._decode(fields[0], fields[2]), time_of(fields[1]))

    @overload
    async def get(self, key: Key) -> T | None: ...
    @overload
    async def get(self, key: Key, default: D) -> T | D: ...
    @runtime.eager
    async def get(self, key: Key, default: Any = None) -> Any:
        """Returns the value, or `default` if the key is absent."""
        raw = key_bytes(key)
        return self._value(raw, await self._perform([wire.GET, raw, False]), default)

    @runtime.eager
    async def put(self, key: Key, value: T, **options: Unpack[PutOptions[T]]) -> int | None:
        """Returns the new version, or None in a transaction. A condition that fails raises ConflictError."""
        done = wire.expect(await self._perform(arguments.put(key, value, self.codec, options)), wire.DONE)
        return done[1] if len(done) > 1 else None

    @runtime.eager
    async def delete(self, key: Key, **condition: Unpack[Condition[T]]) -> bool:
        """Returns whether the key existed."""
        return bool(wire.expect(await self._perform(arguments.delete(key, self.codec, condition)), wire.FLAG)[0])

    @runtime.eager
    async def increment(self, key: Key, by: int = 1) -> int:
        """Adds to a counter of 64 bits, which starts at 0, and returns the sum."""
        return int(wire.expect(await self._perform(arguments.increment(key, by)), wire.INTEGER)[0])

    @runtime.eager
    async def expire(self, key: Key, when: Duration | datetime) -> bool:
        """Lets the key expire after a duration or at a time. Returns whether the key exists."""
        reply = await self._perform([wire.EXPIRE, key_bytes(key), arguments.end_of(when), 1])
        return bool(wire.expect(reply, wire.FLAG)[0])

    @runtime.eager
    async def persist(self, key: Key) -> bool:
        """Removes the expiry, and returns whether the key had one."""
        return bool(wire.expect(await self._perform([wire.PERSIST, key_bytes(key)]), wire.FLAG)[0])

    @runtime.eager
    async def call(self, name: str, key: Key, *args: str | bytes | float) -> CallResult:
        """Runs a command on one key by its Redis name, without the codec. OK is returned as True."""
        texts = [utf8(str(one)) if isinstance(one, str | int | float) else checked_bytes(one) for one in args]
        return result_of(await self._perform([wire.CALL, key_bytes(key), arguments.name_of("a command", name), texts]))

    @arguments.copying
    async def scan(
        self,
        prefix: Key = b"",
        *,
        start: Key | None = None,
        end: Key | None = None,
        reverse: bool = False,
        limit: int | None = None,
    ) -> AsyncIterator[Entry[T]]:
        """Yields entries in the order of their keys, from `start` and before `end`. Leaving the loop ends the scan."""
        async for page in self._pages(Range(prefix, start, end, reverse, limit), False):
            for fields in page:
                yield self._entry(fields)

    @arguments.copying
    async def scan_keys(
        self,
        prefix: Key = b"",
        *,
        start: Key | None = None,
        end: Key | None = None,
        reverse: bool = False,
        limit: int | None = None,
    ) -> AsyncIterator[Entry[None]]:
        """Like `scan`, but the node sends no values."""
        async for page in self._pages(Range(prefix, start, end, reverse, limit), True):
            for fields in page:
                yield Entry(fields[0], None, time_of(fields[1]))
