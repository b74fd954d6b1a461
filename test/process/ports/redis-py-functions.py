"""The function calls of redis-py, against the port in the argument."""
import sys

import redis

CODE = "#!lua name=py\nredis.register_function{function_name='echo', callback=function(k, a) return a[1] end, flags={'no-writes'}}"

for protocol in (2, 3):
    client = redis.Redis(host="127.0.0.1", port=int(sys.argv[1]), protocol=protocol)
    assert client.function_load(CODE, replace=True) == b"py"
    assert len(client.function_list(library="py", withcode=True)) == 1
    payload = client.function_dump()
    assert client.function_delete("py")
    assert client.function_restore(payload, "REPLACE")
    assert client.pipeline().fcall("echo", 1, "k", "a").fcall_ro("echo", 0, "b").execute() == [b"a", b"b"]
    assert client.function_stats()
print("ok")
