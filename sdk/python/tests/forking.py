"""A program whose children write through the client that they inherit. test_client.py runs it."""

import asyncio
import ctypes
import os
import sys
import time

import envelopedb
import envelopedb.aio
from envelopedb._sync import _connection as blocking_connection
from envelopedb.aio import _connection as asyncio_connection

address, name, client, forker = sys.argv[1:]
# The parent must keep its connection, also while a slow node is silent for some seconds.
blocking_connection._TICK = asyncio_connection._TICK = 10


def fork_in_c():
    """It runs no hooks of Python. The pause lets the client's threads stop waiting for the interpreter's lock."""
    time.sleep(0.2)
    return ctypes.PyDLL(None).fork()


async def write_async(writer):
    for i in range(10):
        await db.bucket(name).put(f"{writer} {i}", i)
    await db.transaction(lambda tx: tx.bucket(name).put(f"{writer} last", 0))


def write(writer, run):
    if client != "blocking":
        return run(write_async(writer))
    for i in range(10):
        db.bucket(name).put(f"{writer} {i}", i)
    return db.transaction(lambda tx: tx.bucket(name).put(f"{writer} last", 0))


with_loop = asyncio.new_event_loop().run_until_complete if client == "open loop" else asyncio.run
connect = envelopedb.connect if client == "blocking" else envelopedb.aio.connect
opened = connect(address, timeout=60, connect_timeout=60)
db = opened if client == "blocking" else with_loop(opened)
write("before", with_loop)
sessions = list(db._caller.sessions.open)
connection = db._caller.nodes._nodes[0].connection
for child in ["a", "b", "c", "closing", "idle"]:
    if (pid := fork_in_c() if forker == "C" else os.fork()) == 0:
        if child == "closing":
            db.close() if client == "blocking" else asyncio.run(db.close())
        elif child != "idle":
            write(child, asyncio.run)
        (os._exit if forker == "C" else sys.exit)(0)
    assert os.waitpid(pid, 0)[1] == 0
write("after", with_loop)
assert db._caller.sessions.open == sessions, "a child has ended the session of its parent"
assert db._caller.nodes._nodes[0].connection is connection, "a child has disturbed the connection of its parent"
