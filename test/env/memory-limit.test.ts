import { expect, test } from "bun:test";
import { join } from "node:path";
import { memoryLimit } from "../../src/env/system-figures.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

test.each([
  ["0::/\n", { "memory.max": "268435456\n" }, 268_435_456],
  ["0::/a/b\n", { "a/memory.max": "1000\n", "a/b/memory.max": "max\n" }, 1000],
  ["0::/a/b\n", { "a/memory.max": "3000\n", "a/b/memory.max": "max\n", "a/b/memory.high": "2000\n" }, 2000],
  ["0::/a\n", { "a/memory.max": "1000\n", "a/memory.high": "2000\n" }, 1000],
  ["5:cpu:/x\n4:memory:/docker/c\n0::/\n", { "memory/memory.limit_in_bytes": "2000\n" }, 2000],
  ["4:memory:/\n", { "memory/memory.limit_in_bytes": "9223372036854771712\n" }, null],
  ["", {}, null],
])("the memory limit of %j is the lowest on its path", async (groups, files, limit) => {
  using root = temporaryDirectory();
  await Bun.write(join(root.path, "proc/self/cgroup"), groups);
  for (const [name, text] of Object.entries(files)) await Bun.write(join(root.path, "sys/fs/cgroup", name), text);
  expect(memoryLimit(root.path)).toBe(limit);
});
