/**
 * Loaded before the quick tests. A node asks for a full garbage collection when its heap has grown. Tests open many
 * databases, and each such collection marks the heap of all test files. So nodes on this thread ask only for young
 * collections, except at full scale. The long tests need the full ones, or their processes grow by gigabytes.
 */
import { beforeEach, spyOn } from "bun:test";
import { setCollector } from "../src/core/bytes/allocation.ts";
import * as threadGarbage from "../src/env/threads/thread-garbage.ts";
import { SCALE } from "./scale.ts";

// Some tests restore all mocks.
beforeEach(() => {
  if (SCALE === "full") return;
  spyOn(threadGarbage, "startCollecting").mockImplementation(() => setCollector(() => void Bun.gc(false), 1));
});
