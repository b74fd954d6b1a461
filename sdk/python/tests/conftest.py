"""A real node for the tests that need one. EDB_PROGRAM names its executable, or BUN the runtime of its source."""

import os
import subprocess
import uuid
from dataclasses import dataclass
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

import envelopedb

ROOT = Path(__file__).parents[3]
PATIENT = {"timeout": 60, "connect_timeout": 60}
EXAMPLES = 100 if os.environ.get("EDB_SCALE") == "full" else 30
settings.register_profile(
    "seeded",
    max_examples=EXAMPLES,
    derandomize=True,
    deadline=None,
    suppress_health_check=list(HealthCheck),
)
settings.load_profile("seeded")


@dataclass
class Node:
    address: str
    process: subprocess.Popen


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    # The node chooses its ports, because another program could take one between a probe and the start.
    flags = ["--client", "127.0.0.1:0", "--http", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--log-level", "error"]
    flags += ["--data", tmp_path_factory.mktemp("data"), "--shards", "2", "--workers", "0"]
    built = os.environ.get("EDB_PROGRAM")
    program = [ROOT / built] if built else [os.environ.get("BUN", "bun"), ROOT / "src/main.ts"]
    with subprocess.Popen([*program, "node", *flags], stdout=subprocess.PIPE) as process:
        try:
            _, address = process.stdout.readline().decode().strip().split(" ready on ")
            yield Node(address, process)
        finally:
            process.kill()


@pytest.fixture
def db(node):
    with envelopedb.connect(node.address, **PATIENT) as db:
        yield db


@pytest.fixture
def bucket(db):
    name = uuid.uuid4().hex
    db.create_bucket(name, changes="1h")
    return db.bucket(name)
