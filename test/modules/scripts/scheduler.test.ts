import { expect, test } from "bun:test";
import { ANYBODY } from "../../../src/server/access/principal.ts";
import { KeyView } from "../../../src/modules/scripts/ports/key-view.ts";
import { CommandType } from "../../../src/record/command-format.ts";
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

test("the memory of a view includes its pages and its writes", () => {
  const surroundings = { defaultTtlMs: () => 0 };
  const routes = { newPeeks: () => null, newSurroundings: () => surroundings };
  const coordinator = { wallMs: () => 0, partOf: () => routes };
  const host = { coordinator, settings: { valueBytesMax: 1 << 20, notifyKeyspaceEvents: "" } };
  const view = new KeyView({ host, micros: { nowMs: 0 } } as never, {} as never, "guesses");
  const [key, value] = [new Uint8Array(1), new Uint8Array(100_000)];
  view.execute("0", { kind: "write", type: CommandType.put, modifiers: 0, key, value, expiryMs: 0 } as never);
  const writtenBytes = view.heldBytes;
  expect(writtenBytes).toBeGreaterThan(value.length);
  view.workspace.loadPages({ bucket: "0", id: "a", number: 0 } as never, {
    kind: "entries",
    entries: [{ key, value }],
  });
  expect(view.heldBytes).toBeGreaterThan(writtenBytes + value.length);
});
