import { expect, test } from "bun:test";
import { ANYBODY } from "../../../src/server/access/principal.ts";
import { ScriptScheduler } from "../../../src/modules/scripts/ports/scheduler.ts";

test("the governor shrinks the memory that scripts share", () => {
  const intake = { roomShare: 1 };
  const coordinator = { memory: { capacityBytes: 64 << 20 } };
  const settings = { scriptMemoryBytes: 64 << 20 };
  const scheduler = new ScriptScheduler({
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
    coordinator,
    settings,
    intake,
  } as never);
  scheduler.hold(ANYBODY.name, 32 << 20);
  expect(scheduler.hasMemoryFor(ANYBODY, 8 << 20)).toBe(true);
  intake.roomShare = 1 / 4;
  expect(scheduler.hasMemoryFor(ANYBODY, 8 << 20)).toBe(false);
  // A script that is alone always continues.
  expect(scheduler.hasMemoryFor(ANYBODY, 32 << 20)).toBe(true);
});
