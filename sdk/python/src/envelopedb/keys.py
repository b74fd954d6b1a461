"""Keys, and the encoding of tuples that all clients share: that of FoundationDB, with five types."""

import math
import re
import struct

from .errors import InvalidArgumentError


class BigInt(int):
    """A part of a tuple that is stored as an integer of any size, like a bigint of JavaScript.

    An ordinary int is stored as a double, so that ("orders", 2026) is the same key in every language.
    """

    def __repr__(self) -> str:
        return f"BigInt({int(self)})"

    __str__ = int.__repr__


Part = str | bytes | bool | int | float
Key = str | bytes | tuple[Part, ...]

ESCAPE = b"\xff"
_BYTES, _TEXT, _LONG_NEGATIVE, _ZERO, _LONG_POSITIVE, _NUMBER, _FALSE, _TRUE = 1, 2, 0x0B, 0x14, 0x1D, 0x21, 0x26, 0x27
_SIGN, _ALL = 1 << 63, (1 << 64) - 1
_EXACT_MAX = 2**53
_END = re.compile(rb"\x00(?!\xff)")


def utf8(text: str) -> bytes:
    if not isinstance(text, str):
        raise InvalidArgumentError(f"text is needed, not {type(text).__name__}")
    try:
        return text.encode()
    except UnicodeEncodeError as cause:
        raise InvalidArgumentError("the text has a surrogate, which UTF-8 cannot hold") from cause


def bound_bytes(key: Key) -> bytes:
    """The bytes of a prefix or a bound, which may be the empty tuple."""
    if isinstance(key, str):
        return utf8(key)
    if isinstance(key, bytes | bytearray | memoryview):
        return bytes(key)
    if isinstance(key, tuple):
        return encode_tuple(key)
    raise InvalidArgumentError(f"a key is str, bytes or a tuple, not {type(key).__name__}")


def key_bytes(key: Key) -> bytes:
    if isinstance(key, tuple) and not key:
        raise InvalidArgumentError("a tuple that is a key has at least one part")
    return bound_bytes(key)


def encode_tuple(parts: tuple[Part, ...]) -> bytes:
    """Returns the bytes under which a tuple is stored."""
    return b"".join(map(_encode_part, parts))


def _encode_part(part: Part) -> bytes:
    if isinstance(part, str | bytes):
        tag, data = (_TEXT, utf8(part)) if isinstance(part, str) else (_BYTES, part)
        return bytes([tag]) + data.replace(b"\0", b"\0" + ESCAPE) + b"\0"
    if isinstance(part, bool):
        return bytes([_TRUE if part else _FALSE])
    if isinstance(part, BigInt):
        size = (abs(part).bit_length() + 7) // 8
        if size > 255:
            raise InvalidArgumentError("a BigInt in a tuple has at most 255 bytes")
        if part >= 0:
            return bytes([_ZERO + size] if size <= 8 else [_LONG_POSITIVE, size]) + part.to_bytes(size)
        tags = [_ZERO - size] if size <= 8 else [_LONG_NEGATIVE, size ^ 0xFF]
        return bytes(tags) + (part + (1 << 8 * size) - 1).to_bytes(size)
    if not isinstance(part, int | float):
        raise InvalidArgumentError(f"a part of a tuple is str, bytes, bool, int or float, not {type(part).__name__}")
    if isinstance(part, int) and abs(part) > _EXACT_MAX:
        raise InvalidArgumentError("an int in a tuple lies within ±2^53; use BigInt for all values of this part")
    if math.isnan(part):
        raise InvalidArgumentError("NaN cannot be a part of a tuple")
    bits = int.from_bytes(struct.pack(">d", part or 0.0))
    return bytes([_NUMBER]) + (bits ^ (_ALL if bits & _SIGN else _SIGN)).to_bytes(8)


def decode_tuple(key: bytes) -> tuple[Part, ...]:
    """Returns the tuple of a stored key. A whole number within ±2^53 is returned as an int."""
    parts, at = [], 0
    try:
        while at < len(key):
            part, at = _decode_part(key, at + 1, key[at])
            parts.append(part)
        # This also refuses parts that are cut, and forms that no client writes.
        if encode_tuple(tuple(parts)) == key:
            return tuple(parts)
    except (ValueError, IndexError) as cause:
        raise InvalidArgumentError(f"the key {key[:100]!r} is not a tuple") from cause
    raise InvalidArgumentError(f"the key {key[:100]!r} is not a tuple")


def _decode_part(key: bytes, at: int, tag: int) -> tuple[Part, int]:
    if tag in (_BYTES, _TEXT) and (end := _END.search(key, at)):
        data = key[at : end.start()].replace(b"\0" + ESCAPE, b"\0")
        return data.decode() if tag == _TEXT else data, end.end()
    if tag in (_FALSE, _TRUE):
        return tag == _TRUE, at
    if tag == _NUMBER:
        bits = int.from_bytes(key[at : at + 8])
        (number,) = struct.unpack(">d", (bits ^ (_SIGN if bits & _SIGN else _ALL)).to_bytes(8))
        return int(number) if number.is_integer() and abs(number) <= _EXACT_MAX else number, at + 8
    if not _LONG_NEGATIVE <= tag <= _LONG_POSITIVE:
        raise ValueError(f"a part has the tag {tag}, or no end")
    size = abs(tag - _ZERO)
    if size > 8:
        size, at = key[at] if tag > _ZERO else key[at] ^ 0xFF, at + 1
    stored = int.from_bytes(key[at : at + size])
    return BigInt(stored if tag >= _ZERO else stored - (1 << 8 * size) + 1), at + size
