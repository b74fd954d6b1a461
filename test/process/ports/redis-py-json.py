"""The json calls of redis-py against the node at argv[1], in both protocols."""
import sys

import redis

host, port = sys.argv[1].split(":")
for protocol in (2, 3):
    client = redis.Redis(host, int(port), protocol=protocol, decode_responses=True)
    json = client.json()
    value = {"s": "é", "b": True, "n": 2, "l": [1, {"x": "ü"}, 3]}
    assert json.mset([("a", "$", value), ("b", ".", [])])
    assert json.type("a") == ("object" if protocol == 2 else ["object"])
    assert json.type("a", "$.n") == (["integer"] if protocol == 2 else [["integer"]])
    assert json.objkeys("a") == ["s", "b", "n", "l"]
    assert json.objlen("a", "$") == [4]
    assert json.strappend("a", "x", "$.*") == [3, None, None, None]
    assert json.strlen("a", "s") == 3
    assert json.toggle("a", "b") is False
    assert json.toggle("a", "$.b") == [1]
    assert json.nummultby("a", "$.n", 1.5) == [3]
    assert json.arrinsert("a", "l", -1, "a", None) == 5
    assert json.arrindex("a", "$.l", "a", 1, 3) == [2]
    assert json.arrpop("a", "l", 1) == {"x": "ü"}
    assert [json.arrpop("b"), json.arrlen("absent")] == [None, None]
    pipeline = json.pipeline()
    pipeline.arrtrim("a", "l", 1, -2)
    pipeline.arrlen("a", "$.l")
    pipeline.merge("a", "$", {"s": None, "o": {"p": 1}})
    pipeline.clear("a", "$.o")
    assert pipeline.execute() == [2, [2], True, 1]
    assert json.get("a") == {"b": True, "n": 3, "l": ["a", None], "o": {}}
    assert json.forget("a") == 1
    print("ok")
