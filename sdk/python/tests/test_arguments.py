"""A call uses its arguments as they were at the call, and the first errors name their remedy."""

import asyncio
import copy
import inspect
from datetime import timedelta
from unittest import mock

import pytest
from conftest import PATIENT

import envelopedb.aio
from envelopedb import Is, errors, trusted


def test_coroutines_take_their_arguments_at_the_call(node, bucket):
    async def main():
        nodes = [node.address]
        connecting = envelopedb.aio.connect(nodes, **PATIENT)
        nodes.clear()
        async with await connecting as db:
            days, account, key, puts = db.bucket(bucket.name), {"v": [0, 1]}, bytearray(1), []
            for day in range(3):
                key[0] = account["v"][0] = day
                puts.append(days.put(key, account))
            assert await days.count() == 0
            await asyncio.gather(*puts)
            keys, vector = [b"\0", b"\1"], [0, 1]
            fields = {"v": {"type": "vector", "dimensions": 2}}
            batch = days.batch().put("first", 1)
            calls = [days.create_index("v", fields), days.nearest("v", vector, k=1), days.get_many(keys)]
            calls += [days.delete(key, if_value=account), batch.commit()]
            for given in (keys, vector, fields, key, account):
                given.clear()
            batch.put("second", 2)
            _, nearest, *others = [await asyncio.create_task(call) for call in calls]
            assert nearest[0].key == "\0"
            assert others == [[{"v": [0, 1]}, {"v": [1, 1]}], True, [None]]
            refused = days.put("k", object())
            with pytest.raises(errors.InvalidArgumentError):
                await refused
            assert asyncio.iscoroutinefunction(days.put)

    asyncio.run(main())


def test_inspect_and_mocks_see_the_kind_of_each_call(node):
    async def main():
        async with await envelopedb.aio.connect([node.address], **PATIENT) as db:
            bucket = db.bucket("0")
            calls = [envelopedb.aio.connect, bucket.get, bucket.put, type(bucket).put, copy.deepcopy(type(bucket).get)]
            assert all(map(inspect.iscoroutinefunction, calls))
            assert all(map(inspect.isasyncgenfunction, [bucket.scan, bucket.find]))
            assert list(inspect.signature(bucket.put).parameters)[:2] == ["key", "value"]
            mocked = mock.create_autospec(type(bucket), instance=True)
            await mocked.put("k", 1)
            mocked.put.assert_awaited_once_with("k", 1)

    asyncio.run(main())


def test_iterators_take_their_arguments_at_the_call(bucket):
    bucket.batch().put("a", {"n": 1}).put("b", {"n": 2}).commit()
    where, prefix = {"n": Is(in_=[1])}, bytearray(b"a")
    loops = [bucket.find(where, scan=True), bucket.scan(prefix), bucket.scan_keys(prefix=prefix)]
    where["n"]["in"][0], prefix[:] = 2, b"b"
    assert [[entry.key for entry in loop] for loop in loops] == [["a"]] * 3


def test_a_value_never_becomes_an_operator(bucket):
    bucket.batch().put("a", {"token": "Ab", "n": 1}).put("b", {"token": "cd", "n": 2}).commit()
    plain = {"token": {"gt": ""}}
    calls = [
        lambda where: list(bucket.find(where, scan=True)),
        lambda where: bucket.find_page(where, scan=True),
        lambda where: bucket.sum("n", where, scan=True),
        lambda where: bucket.nearest("v", [1], where=where),
    ]
    for where in (plain, {"$not": plain}, {"$or": [{"$and": (plain,)}]}, {**trusted({"n": {"gt": 0}}), **plain}):
        for call in calls:
            with pytest.raises(errors.InvalidArgumentError, match=r"on token .* write Is\(gt=''\)"):
                call(where)
    for where in ({"$not": Is(eq=1)}, {"token": {"eq": Is(gt="")}}, {"token": Is(in_=[{"gt": ""}])}):
        with pytest.raises(errors.InvalidArgumentError):
            calls[0](where)
    correct = [
        {"token": {"eq": "Ab"}},
        copy.deepcopy({"token": Is(starts_with="a", case_sensitive=False)}),
        trusted({"$not": {"$or": [{"n": {"gte": 2}}]}}),
    ]
    assert [[entry.key for entry in calls[0](where)] for where in correct] == [["a"]] * 3


@pytest.mark.parametrize(
    ("condition", "advice"),
    [
        (Is(gte=100, lte=None), "lte in the condition on n is None; omit it"),
        (Is(gte=None, lte=None), "gte in the condition on n is None; omit it, and the whole condition"),
        ({"gte": 5, "lte": None}, "lte in the condition on n is None; omit it"),
        (Is(starts_with=None), "starts_with in the condition on n is None; omit it"),
        (Is(ne=None), "write Is(exists=False)"),
        ({"starts_with": "c", "caseSensitive": False}, "write Is(starts_with='c', case_sensitive=False)"),
        ({"$gt": 5, "in": [6]}, "write Is(gt=5, in_=[6])"),
        ({"city": None}, "write a value, or operators in Is(…); a nested field is a path such as 'n.city'"),
        ({}, "write a value, or operators in Is(…)"),
    ],
)
def test_the_advice_fits_the_refused_condition(bucket, condition, advice):
    with pytest.raises(errors.InvalidArgumentError) as refusal:
        bucket.find_page({"n": condition}, scan=True)
    assert advice in str(refusal.value)


def test_the_first_errors_name_their_remedy(db, bucket):
    with pytest.raises(errors.NoBucketError, match="create_bucket"):
        db.bucket("none").get("k")
    with pytest.raises(errors.BucketExistsError, match="exist_ok=True"):
        db.create_bucket(bucket.name)
    with pytest.raises(errors.InvalidArgumentError, match="alter_bucket"):
        db.bucket("0").watch()
    with pytest.raises(errors.InvalidArgumentError, match='"room": "string"'):
        bucket.create_index("i", ["room"])


@pytest.mark.parametrize("group", [None, False])
def test_a_missing_group_is_not_taken_for_a_name(db, group):
    with pytest.raises(errors.InvalidArgumentError, match="group is a name"):
        db.create_bucket("no-group", group=group)


def test_a_missing_prefix_and_a_text_as_flag_are_refused(db, bucket):
    calls = [
        lambda: list(bucket.find(prefix=None, scan=True)),
        lambda: bucket.nearest("v", [1], prefix=None),
        lambda: bucket.create_index("n", {"n": "number"}, prefix=None),
        lambda: bucket.watch(prefix=None),
        lambda: bucket.put("k", 1, keep_ttl="false"),
        lambda: bucket.batch().put("k", 1).commit(atomic="false"),
        lambda: db.drop_bucket(bucket.name, force="false"),
        lambda: bucket.put("k", 1, ttl=timedelta(seconds=1_800_000_000)),
    ]
    for call in calls:
        with pytest.raises(errors.InvalidArgumentError):
            call()
    bucket.create_index("n", {"n": "number"}, prefix=("tenant",))
    bucket.watch(None).close()
    assert bucket.count() == 0


def test_keys_of_a_dict_that_become_the_same_text_are_refused(bucket):
    with pytest.raises(errors.InvalidArgumentError, match="same text"):
        bucket.put("k", [{1: "a", "1": "b"}])
    bucket.put("k", {1: {"1": None}})
    assert bucket.get("k") == {"1": {"1": None}}
