"""Frames of the binary protocol, as docs/internals/binary-protocol.md specifies them.

length u32 | CRC-32 of the rest u32 | type u8 | flags u8 | zero u16 | request id u32 | MessagePack array
"""

import struct
import zlib
from collections.abc import Iterator
from typing import Any, NamedTuple

import msgpack

from .errors import EnvelopeError, InvalidArgumentError, ProtocolError, Retry, error_of

PREAMBLE = b"\xedDB\x01"
GREETING_BYTES_MAX = 64 * 1024
_FRONT = struct.Struct("<II")
_CHECKED = struct.Struct("<BBHI")
_HEADER_BYTES = _FRONT.size + _CHECKED.size

# Requests.
HELLO, PING, OPERATION, BATCH, SCAN, CREDIT, CANCEL = 1, 2, 3, 4, 5, 6, 7
DROP_BUCKET, EMPTY_BUCKET, LIST_BUCKETS, DESCRIBE_BUCKET, OPEN_SESSION, CLOSE_SESSION = 9, 10, 11, 12, 13, 14
BEGIN, STEP, RANGE, LOCK, COMMIT, ROLLBACK, SETTLE = 17, 18, 19, 20, 21, 22, 23
WATCH, SET_BUCKET, PROVE, FORCE_DROP_BUCKET, COUNT = 33, 42, 45, 50, 56
CREATE_INDEX, DROP_INDEX, LIST_INDEXES, FIND, NEAREST, AGGREGATE, TOTALS = 57, 58, 59, 61, 63, 105, 112
# The functions of an aggregate.
SUM, MIN, MAX, AVERAGE = 1, 2, 3, 4
# The last field of a find. It tells the node that this driver expects an order to keep the values that lack its field.
TAKES_MISSING = True
# The place of `once` in the body of an operation or a batch.
ONCE_AT = 4
# The requests whose last field is the level.
LEVELED = (OPERATION, BATCH, SCAN, COUNT)

# Operations on a key.
GET, PUT, DELETE, INCREMENT, EXPIRE, PERSIST, CHECK, CALL = 1, 4, 5, 6, 9, 10, 11, 12

# Replies.
WELCOME, DONE, ABSENT, VALUE, INTEGER, FLAG, RESULTS, PAGE = 129, 131, 132, 133, 135, 136, 137, 138
BUCKETS, SESSION, TOPOLOGY, ENTRIES, CHANGES, LIST, DOCUMENT = 139, 140, 141, 143, 153, 160, 161
INDEXES, FOUND, NEIGHBOURS, AGGREGATED, TOTALED, ERROR = 168, 170, 172, 175, 176, 255


class Reply(NamedTuple):
    type: int
    body: list[Any]


class _Optional(NamedTuple):
    """A field at the end of an array, which a node omits if it has its default."""

    shape: object


class _OrNil(NamedTuple):
    shape: object


# A tuple is an array with at least these fields, and a list is an array of any length.
_ENTRIES = [(bytes, int, bytes)]
_TOPOLOGY = (int, int, int, [(str, str, str)], [int], (int, [str]))
_BUCKET = (str, int, int, str, int, _Optional(int), _Optional(int), _Optional([(str, str)]), _Optional(int))
_SHAPES: dict[int, object] = {
    WELCOME: (int, str, str, str | None, (int, int, int), _TOPOLOGY),
    DONE: (int, _Optional(int)),
    VALUE: (bytes, int, int),
    INTEGER: (int,),
    FLAG: (bool,),
    RESULTS: ([Reply],),
    LIST: ([Reply],),
    PAGE: (bool, _ENTRIES),
    ENTRIES: (bool, _ENTRIES),
    BUCKETS: ([_BUCKET], [(int,)]),
    SESSION: (int,),
    TOPOLOGY: _TOPOLOGY,
    CHANGES: (str, [(int, bytes, bytes | None, bytes | None, int, int, str)]),
    DOCUMENT: (bytes,),
    INDEXES: ([(str, str, [bytes], int, int, int, int, str | None)],),
    FOUND: (_ENTRIES, str | None, _Optional(str | None), _Optional(int), _Optional(str | None)),
    AGGREGATED: (str | None, [(str, str)]),
    TOTALED: ([(str, _OrNil([str]), [str])],),
    NEIGHBOURS: ([(bytes, int, bytes, float | int)],),
    ERROR: (str, str, int),
}
_RETRIES: dict[int, Retry] = {1: "safe", 3: "never"}


def _fits(value: Any, shape: Any) -> bool:
    kind = type(shape)
    if kind is tuple:
        if type(value) is not list or (len(value) < len(shape) and type(shape[len(value)]) is not _Optional):
            return False
        return all(map(_fits, value, shape))
    if kind is list:
        return type(value) is list and all(_fits(item, shape[0]) for item in value)
    if kind is _Optional:
        return _fits(value, shape.shape)
    if kind is _OrNil:
        return value is None or _fits(value, shape.shape)
    if shape is Reply:
        return _fits(value, (int, list)) and _fits(value[1], _SHAPES.get(value[0], ()))
    return isinstance(value, shape)


def encode(kind: int, request_id: int, body: list[Any]) -> bytes:
    # The default buffer has 256 KiB. The stubs of msgpack lack this option.
    packer = msgpack.Packer(buf_size=256)  # type: ignore[call-arg]
    try:
        checked = _CHECKED.pack(kind, 0, 0, request_id) + packer.pack(body)
    except (TypeError, ValueError, OverflowError) as cause:
        raise InvalidArgumentError(f"an argument cannot be sent: {cause}") from cause
    return _FRONT.pack(_FRONT.size + len(checked), zlib.crc32(checked)) + checked


class Decoder:
    """Cuts a stream into replies. It yields only replies whose fields have the right types."""

    def __init__(self) -> None:
        self.frame_bytes_max = GREETING_BYTES_MAX
        self._held = bytearray()

    def feed(self, data: bytes) -> Iterator[tuple[int, Reply]]:
        held = self._held
        held += data
        while len(held) >= _HEADER_BYTES:
            length, checksum = _FRONT.unpack_from(held)
            if not _HEADER_BYTES <= length <= self.frame_bytes_max:
                raise ProtocolError("the answer is no frame of EnvelopeDB; is this the client port, and is TLS on?")
            if len(held) < length:
                return
            checked = held[_FRONT.size : length]
            del held[:length]
            kind, flags, zero, request_id = _CHECKED.unpack_from(checked)
            if zlib.crc32(checked) != checksum or flags or zero:
                raise ProtocolError("a frame of the node is damaged")
            try:
                body = msgpack.unpackb(checked[_CHECKED.size :])
                is_valid = _fits(body, _SHAPES.get(kind, ()))
            except (ValueError, TypeError, RecursionError):
                is_valid = False
            if not is_valid:
                raise ProtocolError(f"a reply of type {kind} is malformed")
            yield request_id, Reply(kind, body)


def error_in(reply: Reply) -> EnvelopeError:
    code, message, retry = reply.body[:3]
    return error_of(code, message + _remedy(code, message), _RETRIES.get(retry, "unknown"))


def _remedy(code: str, message: str) -> str:
    """Names the call that resolves a common error, because a node does not know the language of its caller."""
    if code == "NO_BUCKET":
        return "; to create it, call db.create_bucket(name)"
    if code == "BUCKET_EXISTS":
        return "; to accept that, call db.create_bucket with exist_ok=True"
    if code == "INVALID_ARGUMENT" and message.endswith("`changes` is off"):
        return '; to turn it on, call db.alter_bucket(name, changes="1h")'
    if code == "PROTOCOL" and message.startswith("a request of unknown type"):
        return ": this call needs a newer build on every member"
    return ""


def expect(reply: Reply, kind: int) -> list[Any]:
    """Returns the body of a reply of this type, and raises any other reply."""
    if reply.type == kind:
        return reply.body
    if reply.type == ERROR:
        raise error_in(reply)
    raise ProtocolError(f"the node answers with type {reply.type}, where it should be {kind}", "unknown")


def lost(reason: str, was_sent: bool) -> Reply:
    """The reply that stands for a broken connection."""
    if was_sent:
        return Reply(ERROR, ["UNKNOWN_OUTCOME", f"{reason}; the call may have been executed", 2])
    return Reply(ERROR, ["UNAVAILABLE", reason, 1])
