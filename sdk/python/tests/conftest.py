"""A real node for the tests that need one. The variable BUN names the program that runs it."""

import os
import socket
import subprocess
import uuid
from dataclasses import dataclass
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

import envelopedb

ROOT = Path(__file__).parents[3]
settings.register_profile("seeded", derandomize=True, deadline=None, suppress_health_check=list(HealthCheck))
settings.load_profile("seeded")


@dataclass
class Node:
    address: str
    process: subprocess.Popen


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    address = free_address()
    flags = ["--client", address, "--http", free_address(), "--peer", free_address(), "--log-level", "error"]
    flags += ["--data", tmp_path_factory.mktemp("data"), "--shards", "2", "--workers", "0"]
    command = [os.environ.get("BUN", "bun"), ROOT / "src/main.ts", "node", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            assert b"ready on" in process.stdout.readline()
            yield Node(address, process)
        finally:
            process.kill()


@pytest.fixture
def db(node):
    with envelopedb.connect(node.address, timeout=60) as db:
        yield db


@pytest.fixture
def bucket(db):
    name = uuid.uuid4().hex
    db.create_bucket(name, changes="1h")
    return db.bucket(name)
