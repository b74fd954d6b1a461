"""Derives the blocking client from the asyncio client whenever the package is built or installed.

The two differ only in `async`, `await` and their runtime module, so the logic is written once, in envelopedb/aio.
"""

import re
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

RULES = [
    (r"\b(async|await) ", ""),
    (r"\bAsync(Iterator|Generator)\b", r"\1"),
    (r"\bAwaitable\[(\w+)\]", r"\1"),
    (r"\b__a(enter|exit|iter|next)__", r"__\1__"),
    (r"\banext\b", "next"),
    (r"\bStopAsyncIteration\b", "StopIteration"),
    (r"\b_asyncio\b", "_threads"),
    (r"\benvelopedb\.aio\b", "envelopedb"),
]


def derive(source: Path, target: Path) -> None:
    code = source.read_text(encoding="utf-8")
    for pattern, replacement in RULES:
        code = re.sub(pattern, replacement, code)
    target.parent.mkdir(exist_ok=True)
    target.write_text(f"{code}\n# Generated from {source.parent.name}/{source.name}. Do not edit.\n", encoding="utf-8")


class DeriveBlockingClient(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        package = Path(self.root, "src/envelopedb")
        for stale in package.glob("_sync/*.py"):
            stale.unlink()
        for source in package.glob("aio/*.py"):
            derive(source, package / "_sync" / source.name)


if __name__ == "__main__":
    import sys

    derive(Path(sys.argv[1]), Path(sys.argv[2]))
