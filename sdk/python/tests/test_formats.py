"""The parsers, with the vectors of the repository and with random input."""

import base64
import contextlib
import json
import pickle
import re

import pytest
from conftest import ROOT
from hypothesis import given
from hypothesis import strategies as st

from envelopedb import BigInt, ProofError, decode_tuple, encode_tuple, errors
from envelopedb import _wire as wire
from envelopedb._settings import Settings
from envelopedb.proofs import Head, Trust, verify_proof

BIG = st.integers(-(2**200), 2**200).map(BigInt)
NUMBERS = st.floats(allow_nan=False) | st.integers(-(2**53), 2**53)
PARTS = st.text() | st.binary() | st.booleans() | NUMBERS | BIG
ANYTHING = st.recursive(st.none() | st.booleans() | st.integers(-1, 300) | st.text(max_size=5), st.lists, max_leaves=12)
REPLIES = json.loads((ROOT / "test/wire/vectors/replies.golden.json").read_bytes())
TRUST, FIRST_HEAD, RECORD, LATER_KEYS, *STATES = map(
    json.loads,
    re.findall(r"```json\n(.*?)```", (ROOT / "docs/internals/proof-formats.md").read_text("utf-8"), re.DOTALL),
)


@given(st.lists(PARTS).map(tuple))
def test_a_tuple_reads_back(parts):
    decoded = decode_tuple(encode_tuple(parts))
    assert decoded == parts
    assert [isinstance(part, BigInt) for part in decoded] == [isinstance(part, BigInt) for part in parts]


@given(st.one_of(st.tuples(kind, kind) for kind in (st.binary(), NUMBERS, BIG)))
def test_tuples_sort_as_their_parts(pair):
    assert (encode_tuple(pair[:1]) < encode_tuple(pair[1:])) == (pair[0] < pair[1])


@given(st.lists(st.sampled_from(b"\x00\x01\x02\x0b\x13\x14\x15\x1d\x21\x26\x80\xff")).map(bytes))
def test_any_bytes_are_a_tuple_or_are_refused(key):
    with contextlib.suppress(errors.InvalidArgumentError):
        assert encode_tuple(decode_tuple(key)) == key


@given(st.integers(1, 200))
def test_the_golden_replies_are_read_in_pieces_of_any_size(size):
    stream, decoder = bytes.fromhex("".join(one["frame"] for one in REPLIES)), wire.Decoder()
    ids = [one for at in range(0, len(stream), size) for one, _ in decoder.feed(stream[at : at + size])]
    assert ids == [one["requestId"] for one in REPLIES]


@given(st.sampled_from(REPLIES), st.data())
def test_a_changed_bit_is_noticed(reply, data):
    frame = bytearray.fromhex(reply["frame"])
    frame[data.draw(st.integers(4, len(frame) - 1))] ^= 1 << data.draw(st.integers(0, 7))
    with pytest.raises(errors.ProtocolError):
        list(wire.Decoder().feed(frame))


@given(st.sampled_from([wire.ERROR, wire.RESULTS, wire.PAGE, wire.BUCKETS, wire.WELCOME]), ANYTHING)
def test_any_body_is_read_or_refused(kind, body):
    with contextlib.suppress(errors.ProtocolError):
        [(_, reply)] = wire.Decoder().feed(wire.encode(kind, 1, body))
        assert reply.body == body and len(body) >= 1


def verify(proof, **expected):
    key = base64.b64decode(expected.pop("key", None) or proof["key"])
    bucket = expected.pop("bucket", None) or proof["bucket"]
    return verify_proof(json.dumps(proof), Trust.parse(json.dumps(TRUST)), bucket, key, **expected)


def test_the_vectors_of_proofs_are_accepted():
    origin, size, root = FIRST_HEAD["note"].split("\n")[:3]
    assert verify(RECORD, after=Head("ledger", origin, root, int(size), 0))[1] == b"v2"
    assert verify(RECORD | LATER_KEYS)[1] == b"v2"
    assert [verify(proof, nonce=b"\7" * 16)[1] for proof in STATES] == [b"2", None, None]
    for size in (2, 3, 7, 8):
        with pytest.raises(ProofError):
            verify(
                RECORD | {"consistency": RECORD["consistency"] | {"from": size}},
                after=Head("ledger", origin, RECORD["path"][0], size, 0),
            )
    with pytest.raises(ProofError, match="too few"):
        verify(RECORD | LATER_KEYS | {"keyLists": []})
    with pytest.raises(ProofError, match="nonce"):
        verify(STATES[0], nonce=bytes(16))


@given(st.sampled_from([RECORD | LATER_KEYS, *STATES]), st.data())
def test_a_changed_proof_never_shows_another_value(proof, data):
    name = data.draw(st.sampled_from(sorted(proof)))
    text = json.dumps(proof[name])
    at = data.draw(st.integers(0, len(text) - 1))
    try:
        value = json.loads(text[:at] + data.draw(st.sampled_from(["", "A", "1", "\\ud800"])) + text[at + 1 :])
    except ValueError:
        value = data.draw(ANYTHING)
    with contextlib.suppress(ProofError):
        assert verify(proof | {name: value}, key=proof["key"], bucket=proof["bucket"]) == verify(proof)


def test_a_url_has_a_login_and_several_nodes():
    settings = Settings("envelopedbs://ann:a%2Fb@c@db1,[::1]:9002/", (None, None, None), False, 1)
    assert settings.addresses == [("db1", 9001), ("::1", 9002)]
    assert settings.credentials() == [1, "ann", "a/b@c"] and settings.tls is not None


@given(st.text("ab1:/@,[]?#%"), st.text("ab1:/@,[]?#%"))
def test_no_error_quotes_a_url(before, after):
    try:
        Settings(f"envelopedb://{before}SECRET{after}", (None, None, None), False, 1)
    except errors.InvalidArgumentError as error:
        assert "SECRET" not in str(error)


def test_each_error_of_the_manual_has_its_class_and_advice():
    manual = (ROOT / "docs/reference/errors.md").read_text("utf-8")
    rows = re.findall(r"^\| `(\w+)` \| `\w+` \| `(\w+)` \| (\w+) \|", manual, re.MULTILINE)
    assert len(rows) > 25
    assert [(getattr(errors, name).code, name, getattr(errors, name).retry) for _, name, _ in rows] == rows
    copy = pickle.loads(pickle.dumps(errors.error_of("OF_A_LATER_RELEASE", "why", "unknown")))
    assert (copy.code, copy.retry, str(copy)) == ("OF_A_LATER_RELEASE", "unknown", "why")
