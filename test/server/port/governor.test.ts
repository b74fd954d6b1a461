/** The governor follows the real memory, and reports a plan that is too small once. */
import { expect, test } from "bun:test";
import { resolveSettings } from "../../../src/node/config.ts";
import { Governor } from "../../../src/server/port/governor.ts";

test("the intake shrinks above three quarters of the plan, never to nothing, and grows back", () => {
  const state = { nowMs: 0, bytes: 700, share: 1, look: null, warnings: [] };
  const clock = { monotonicMs: () => state.nowMs, after: (_, look) => Object.assign(state, { look }) };
  const log = { warn: (message) => state.warnings.push(message) };
  const governed = { anonymousBytes: () => state.bytes, setShare: (share) => Object.assign(state, { share }) };
  const governor = new Governor({ clock, log }, { memoryBytes: 1024, wholeBytes: 1024 }, governed);
  const shareAt = (bytes: number, afterMs = 100): number => {
    Object.assign(state, { bytes, nowMs: state.nowMs + afterMs });
    state.look();
    return Math.round(1 / state.share);
  };
  expect([768, 832, 896, 960, 5000, 700].map((bytes) => shareAt(bytes))).toEqual([1, 4, 16, 64, 64, 1]);
  shareAt(900, 29_000);
  expect([governor.isPlanTooSmall, state.warnings]).toEqual([false, []]);
  shareAt(900, 2_000);
  shareAt(900);
  expect([governor.isPlanTooSmall, state.warnings.length]).toEqual([true, 1]);
  shareAt(700);
  expect(governor.isPlanTooSmall).toBe(false);
});

test.each([
  [{ memoryBytes: "1GiB" }, "memoryBytes is too small", {}],
  [{}, "the memory limit of the cgroup is too small", { limitBytes: 1.5 * 2 ** 30 }],
])("with the flags %j, the warning says that %s", (flags, said, limit) => {
  const sources = { flags, environment: {}, file: null, cores: 2, memoryLimit: 1.5 * 2 ** 30 };
  const state = { nowMs: 0, look: null, warnings: [] };
  const clock = { monotonicMs: () => state.nowMs, after: (_, look) => Object.assign(state, { look }) };
  const log = { warn: (...line) => state.warnings.push(line) };
  const governed = { anonymousBytes: () => 2 ** 30, setShare: () => undefined };
  new Governor({ clock, log }, resolveSettings(sources).requested.memory, governed);
  state.nowMs = 30_000;
  state.look();
  const fields = { anonymousBytes: 2 ** 30, plannedBytes: 2 ** 30, ...limit };
  expect(state.warnings).toEqual([[`${said}, so requests are slowed`, fields]]);
});

test("the governor warns if the system does not report the memory", () => {
  const warnings = [];
  const environment = {
    clock: { monotonicMs: () => 0, after: () => null },
    log: { warn: (text) => warnings.push(text) },
  };
  new Governor(environment, { memoryBytes: 1024, wholeBytes: 1024 }, { anonymousBytes: () => null });
  expect(warnings).toEqual([expect.stringContaining("does not report the memory")]);
});
