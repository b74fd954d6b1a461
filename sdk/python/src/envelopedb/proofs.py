"""Checks proofs against a trust file, as docs/internals/proof-formats.md specifies. Every failure is a ProofError."""

import base64
import hashlib
import json
import re
from dataclasses import dataclass
from typing import Any, Self
from urllib.parse import unquote

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from .errors import ProofError

NONCE_BYTES = 16
_DOCUMENT_BYTES_MAX = 96 * 1024 * 1024
_NOTE_CHARS_MAX = 256 * 1024
_PATH_MAX, _KEY_LISTS_MAX, _KEYS_MAX, _NONCES_MAX = 256, 256, 1024, 4096
_LEAF, _NODE, _EMPTY = b"\0", b"\1", bytes(32)

_ORIGIN = r"([^\s/]+/([^\s/]+)/[^\s/]+)\n"
_HEAD = re.compile(_ORIGIN + r"(?:(0|[1-9][0-9]{0,14})\n(\S+)|state (0|[1-9][0-9]{0,19})\n(\S+)\n(\S+))\n")
_KEY_LIST = re.compile(r"(\S+)\nkeys ([1-9][0-9]{0,8}) ([1-9][0-9]{0,8})\n(.+)\n", re.DOTALL)
_KEY = re.compile(r"([^\s+]+)\+([0-9a-f]{8})\+(\S+)")
_SIGNATURE = re.compile(r"\u2014 ([^\s+]+) (\S+)")


@dataclass(frozen=True)
class Head:
    """The signed claims about a bucket. `size` is 0 for a state, and `time_ms` is 0 for a ledger."""

    integrity: str
    origin: str
    root: str
    size: int
    time_ms: int


@dataclass(frozen=True)
class Trust:
    """A list of the members' public keys, by name and key id."""

    cluster: str
    number: int
    threshold: int
    keys: dict[tuple[str, bytes], bytes]

    @classmethod
    def parse(cls, text: str | bytes) -> Self:
        """Reads the output of `envelopedb trust`."""
        file = _document(text, "the trust file")
        _check(isinstance(file.get("cluster"), str), "the trust file names no cluster")
        return cls._of(file["cluster"], file.get("number"), file.get("threshold"), file.get("keys"))

    @classmethod
    def _of(cls, cluster: str, number: Any, threshold: Any, lines: Any) -> Self:
        keys = {}
        for line in _list(lines, "the list of keys", _KEYS_MAX):
            name, key_id, encoded = _match(_KEY, line, "a trusted key")
            key = _bytes(encoded, "a trusted key", 33)
            _check(key[0] == 1, "a trusted key is not an Ed25519 key")
            keys[name, bytes.fromhex(key_id)] = key[1:]
        _check(len(set(keys.values())) == len(lines), "a trusted key is repeated")
        _check(1 <= _whole(threshold, "the threshold") <= len(keys), "the threshold is not within the number of keys")
        return cls(cluster, _whole(number, "the number of the list of keys"), threshold, keys)


def verify_proof(
    proof: str | bytes, trust: Trust, bucket: str, key: bytes, nonce: bytes | None = None, after: Head | None = None
) -> tuple[Head, bytes | None]:
    """Returns the head and the value, which is None for an absent key.

    A state's head must contain `nonce`. The head must have the origin of `after`, and a ledger must extend it.
    """
    document = _document(proof, "the proof")
    head = _verify_head(document, trust, bucket, nonce)
    if after is not None:
        _check_succession(after, head, document.get("consistency"))
    _check(_bytes(document.get("key"), "the key") == key, "the proof is of another key")
    is_absent = head.integrity == "state" and document.get("value", "") is None
    value = None if is_absent else _bytes(document.get("value"), "the value")
    if head.integrity == "ledger" and value is not None:
        number = _whole(document.get("number"), "the number")
        _check(number < head.size, "the record lies beyond the signed ledger")
        leaf = _hash(_LEAF, _whole(document.get("timeMs"), "the time").to_bytes(8), _hash(value), key)
        path, sides = _hashes(document.get("path")), _sides(number, head.size - 1)
    else:
        leaf = _state_leaf(document, _hash(key), value, head)
        path, bits = _hashes(document.get("path"), has_gaps=True), int.from_bytes(_hash(key))
        sides = [bool(bits >> (255 - depth) & 1) for depth in reversed(range(len(path)))]
    _check(_leads_to(head.root, leaf, path, sides), "the value and its path do not lead to the signed root")
    return head, value


def _verify_head(document: dict[str, Any], trust: Trust, bucket: str, nonce: bytes | None) -> Head:
    text = _signed_text(document.get("note"), _present_keys(trust, document.get("keyLists")), None)
    origin, name, size, ledger_root, stamp, state_root, nonces_hash = _match(_HEAD, text, "the head")
    head = Head("ledger" if size else "state", origin, ledger_root or state_root, int(size or 0), int(stamp or 0) >> 16)
    _check(origin.startswith(f"{trust.cluster}/"), "the head is of another cluster than the trust file")
    _check(unquote(name) == bucket == document.get("bucket"), "the head is of another bucket")
    _check(document.get("integrity") == head.integrity, "the head differs from its signed note")
    if head.integrity == "state":
        nonces = [_bytes(one, "a nonce", NONCE_BYTES) for one in _list(document.get("nonces"), "nonces", _NONCES_MAX)]
        _check(_hash(*nonces) == _bytes(nonces_hash, "the hash of the nonces"), "the nonces are not the signed ones")
        _check(nonce is None or nonce in nonces, "the head lacks the nonce of the request, so it may be old")
    return head


def _present_keys(first: Trust, key_lists: Any) -> Trust:
    """Follows the signed lists that are newer than the trust file."""
    present = first
    for note in _list(key_lists, "the chain of key lists", _KEY_LISTS_MAX):
        cluster, number, threshold, keys = _match(_KEY_LIST, _split_note(note)[0], "a list of keys")
        _check(cluster == first.cluster, "a list of keys is of another cluster")
        if int(number) > first.number:
            _check(int(number) == present.number + 1, f"no signed list of keys follows list {present.number}")
            _signed_text(note, present, len(present.keys) // 2 + 1)
            present = Trust._of(cluster, int(number), int(threshold), keys.split("\n"))
    return present


def _split_note(note: Any) -> tuple[str, list[str]]:
    _check(isinstance(note, str) and len(note) <= _NOTE_CHARS_MAX, "a note is missing or too large")
    text, gap, signatures = note.rpartition("\n\n")
    _check(gap and signatures.endswith("\n"), "a note is cut or malformed")
    return text + "\n", signatures[:-1].split("\n")


def _signed_text(note: Any, trust: Trust, needed: int | None) -> str:
    """Signatures of unknown keys are ignored, because witnesses may add theirs."""
    text, lines = _split_note(note)
    signers = set()
    for line in lines:
        name, encoded = _match(_SIGNATURE, line, "a signature")
        signed = _bytes(encoded, "a signature")
        if key := trust.keys.get((name, signed[:4])):
            _check(key not in signers, f"a note repeats the signer {name}")
            try:
                Ed25519PublicKey.from_public_bytes(key).verify(signed[4:], text.encode())
            except (InvalidSignature, ValueError) as cause:
                raise ProofError(f"a note has a wrong signature of {name}") from cause
            signers.add(key)
    needed = needed or trust.threshold
    _check(len(signers) >= needed, f"a note has too few trusted signers: {len(signers)} of {needed}")
    return text


def _check_succession(after: Head, head: Head, consistency: Any) -> None:
    is_same_bucket = (after.origin, after.integrity) == (head.origin, head.integrity)
    _check(is_same_bucket, "the head has another origin than the earlier one: the bucket was replaced")
    _check(head.time_ms >= after.time_ms, "the head is older than the earlier one")
    _check(head.size >= after.size, f"the ledger has {head.size} records, but it had {after.size} before")
    if after.size == 0 or (after.size, after.root) == (head.size, head.root):
        return
    _check(head.size > after.size, "the ledger is inconsistent with the earlier head")
    _check(isinstance(consistency, dict) and consistency.get("from") == after.size, "the consistency path is missing")
    path = _hashes(consistency.get("path"))
    # The path starts at the largest complete subtree that ends with the earlier ledger. It omits the earlier root.
    index, last = after.size - 1, head.size - 1
    while index % 2:
        index, last = index // 2, last // 2
    start, *path = [_bytes(after.root, "the earlier root"), *path] if index == 0 else path or [_EMPTY]
    sides = _sides(index, last)
    left = [sibling for sibling, is_left in zip(path, sides, strict=False) if is_left]
    holds = _leads_to(head.root, start, path, sides) and _leads_to(after.root, start, left, [True] * len(left))
    _check(holds, "the ledger is inconsistent with the earlier head")


def _state_leaf(document: dict[str, Any], key_hash: bytes, value: bytes | None, head: Head) -> bytes:
    if value is not None:
        expiry_ms = _whole(document.get("expiryMs"), "the expiry")
        _check(expiry_ms == 0 or expiry_ms > head.time_ms, "the key had expired at the time of the head")
        return _hash(_LEAF, key_hash, _hash(expiry_ms.to_bytes(8), value))
    neighbour = document.get("neighbour")
    if neighbour is None:
        return _EMPTY
    _check(isinstance(neighbour, dict), "the neighbour is malformed")
    other = _bytes(neighbour.get("keyHash"), "the neighbour's key hash", 32)
    _check(other != key_hash, "the neighbour of the absent key is the key itself")
    return _hash(_LEAF, other, _bytes(neighbour.get("valueHash"), "the neighbour's value hash", 32))


def _sides(index: int, last: int) -> list[bool]:
    """Whether each sibling on the way from a node to the root is on the left. `last` is the last node of its level."""
    sides = []
    while last > 0:
        if index % 2 or index < last:
            sides.append(index % 2 == 1)
        index, last = index // 2, last // 2
    return sides


def _leads_to(root: str, node: bytes, path: list[bytes], sides: list[bool]) -> bool:
    for sibling, is_left in zip(path, sides, strict=False):
        node = _hash(_NODE, sibling, node) if is_left else _hash(_NODE, node, sibling)
    return len(path) == len(sides) and node == _bytes(root, "the root", 32)


def _hash(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def _check(holds: object, reason: str) -> None:
    if not holds:
        raise ProofError(reason)


def _document(text: str | bytes, what: str) -> dict[str, Any]:
    _check(isinstance(text, str | bytes) and len(text) <= _DOCUMENT_BYTES_MAX, f"{what} is no text, or too large")
    try:
        document = json.loads(text.lstrip("\ufeff") if isinstance(text, str) else text)
    except (ValueError, RecursionError) as cause:
        raise ProofError(f"{what} is cut, or is not JSON") from cause
    _check(isinstance(document, dict) and document.get("version") == 1, f"{what} is not a document of version 1")
    return dict(document)


def _match(pattern: re.Pattern[str], text: Any, what: str) -> tuple[Any, ...]:
    found = pattern.fullmatch(text) if isinstance(text, str) else None
    if found is None:
        raise ProofError(f"{what} is malformed")
    return found.groups()


def _bytes(text: Any, what: str, length: int | None = None) -> bytes:
    """Accepts only the canonical form, so that equal bytes have equal texts."""
    try:
        data = base64.b64decode(text, validate=True)
    except (ValueError, TypeError) as cause:
        raise ProofError(f"{what} is not base64") from cause
    _check(base64.b64encode(data).decode() == text and length in (None, len(data)), f"{what} is malformed")
    return data


def _whole(value: Any, what: str) -> int:
    _check(type(value) is int and 0 <= value < 2**53, f"{what} is not a whole number")
    return int(value)


def _list(value: Any, what: str, length_max: int) -> list[Any]:
    _check(isinstance(value, list) and len(value) <= length_max, f"{what} is missing or too large")
    return list(value)


def _hashes(path: Any, has_gaps: bool = False) -> list[bytes]:
    hashes = _list(path, "a path", _PATH_MAX)
    return [_EMPTY if has_gaps and one is None else _bytes(one, "a hash of a path", 32) for one in hashes]
