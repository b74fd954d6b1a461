"""The client of redis-py for main.ts. It reconnects after each write, because only then does it ask a Sentinel."""

import sys
import time

from redis import RedisError
from redis.sentinel import Sentinel

client = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]]).master_for("mymaster")
while True:
    try:
        client.incr("redis-py")
        print(client.info("server")["tcp_port"], flush=True)
    except RedisError as error:
        print("error", type(error).__name__, error, flush=True)
    client.connection_pool.disconnect()
    time.sleep(0.05)
