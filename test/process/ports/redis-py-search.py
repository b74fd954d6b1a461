"""The search calls of redis-py against the node at argv[1], in both protocols."""
import json
import struct
import sys

import redis
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.index_definition import IndexDefinition, IndexType
from redis.commands.search.query import NumericFilter, Query
from redis.utils import str_if_bytes


def rows(result, field):
    """The total, and a field of each hit. With protocol 3 the client returns the reply as it is."""
    if isinstance(result, dict):
        return result["total_results"], [(one["id"], one["extra_attributes"][field]) for one in result["results"]]
    return result.total, [(doc.id, getattr(doc, "json" if field == "$" else field)) for doc in result.docs]


for db, options in enumerate([{}, {"protocol": 2}, {"protocol": 3}, {"protocol": 3, "decode_responses": True}]):
    client = redis.Redis.from_url(f"redis://{sys.argv[1]}/{db}", socket_timeout=120, **options)
    for n in range(20):
        client.json().set(f"user:{n}", "$", {"name": f"Ann {n}", "age": n, "city": ["Graz", "Tel Aviv"][n % 2], "v": [n, 1]})
    index = client.ft("users")
    fields = [
        TextField("$.name", as_name="name"),
        TagField("$.city", as_name="city"),
        NumericField("$.age", as_name="age", sortable=True),
        VectorField("$.v", "FLAT", {"TYPE": "FLOAT32", "DIM": 2, "DISTANCE_METRIC": "L2"}, as_name="v"),
    ]
    index.create_index(fields, definition=IndexDefinition(prefix=["user:"], index_type=IndexType.JSON))

    total, [(key, document)] = rows(index.search("ann @age:[3 3]"), "$")
    assert (total, key, json.loads(document)["city"]) == (1, "user:3", "Tel Aviv")
    query = Query("@city:{tel aviv}").add_filter(NumericFilter("age", 5, 15, maxExclusive=True))
    found = rows(index.search(query.sort_by("age", asc=False).paging(1, 2).return_field("$.age", as_field="years")), "years")
    assert found == (5, [("user:11", "11"), ("user:9", "9")]), found
    query = Query("(@city:{Graz})=>[KNN 2 @v $v AS score]").sort_by("score").return_fields("score").dialect(2)
    found = rows(index.search(query, {"v": struct.pack("<2f", 4.5, 1)}), "score")
    assert found == (2, [("user:4", "0.25"), ("user:6", "2.25")]), found
    info = {str_if_bytes(name): value for name, value in index.info().items()}
    assert (int(info["num_docs"]), int(info["hash_indexing_failures"]), len(info["attributes"])) == (20, 0, 4), info
    index.dropindex(delete_documents=True)
    assert client.dbsize() == 0
    print("ok")
