/** `rekey` keeps every byte, wherever it is interrupted, and a half converted directory is never opened. */
import { beforeEach, expect, test } from "bun:test";
import { dirname } from "node:path";
import { EnvelopeError } from "../../src/core/errors.ts";
import { Random } from "../../src/core/random.ts";
import { withDataKey } from "../../src/env/encryption/encrypted-disk.ts";
import { createDataKey, findDataKey, headerOf } from "../../src/node/directory-keys.ts";
import { rekeyDirectory, type RekeyRequest } from "../../src/node/rekey.ts";
import { type PlannedFault, SimDisk } from "../../src/sim/world/sim-disk.ts";
import { newSeed } from "../seed.ts";
import { SCALE } from "../scale.ts";

let random = new Random(newSeed());
beforeEach(() => {
  random = new Random(newSeed());
});
const bytesOf = (length: number) => Uint8Array.from({ length }, () => random.below(256));
const [OLD, NEW] = [bytesOf(32), bytesOf(32)];
const FILES = {
  "/d/node.meta": bytesOf(100),
  "/d/signing.key": bytesOf(44),
  "/d/shard-0000/00000001.manifest": bytesOf(200),
  "/d/shard-0000/00000002.sst": bytesOf(0),
  "/d/shard-0000/generation-00000001/00000001.evp": bytesOf(8192),
};

function directory(masterKey: Uint8Array | undefined): SimDisk {
  const stored = new SimDisk(random.u32(), { capacityBytes: 2 ** 30, sync: null });
  stored.makeDirectory("/d");
  const disk = withDataKey(stored, createDataKey(stored, "/d", masterKey));
  stored.makeDirectory("/d/shard-0000/generation-00000001");
  for (const [path, bytes] of Object.entries(FILES)) disk.open(path, "create").write(bytes, 0);
  stored.open("/d/notes.txt", "create").write(OLD, 0);
  for (const path of Object.keys(FILES)) stored.syncDirectory(dirname(path));
  stored.crash({ sector: 1 });
  return stored;
}

function expectWhole(stored: SimDisk, masterKey: Uint8Array | undefined): void {
  const disk = withDataKey(stored, findDataKey(stored, "/d", masterKey));
  for (const [path, bytes] of Object.entries(FILES)) expect(disk.readWhole(path).toHex()).toBe(bytes.toHex());
  expect(stored.readWhole("/d/notes.txt")).toEqual(OLD);
}

const FAULTS: readonly PlannedFault[] = [
  { kind: "crash" },
  { kind: "tear", code: null },
  { kind: "tear", code: "DISKFULL" },
];

test.each([
  ["turning encryption on", undefined, [NEW], "keep", NEW],
  ["a new master key", OLD, [OLD, NEW], "keep", NEW],
  ["a new data key", OLD, [OLD, NEW], "renew", NEW],
  ["turning encryption off", OLD, [OLD], "remove", undefined],
] as const)("%s survives a fault at every call of the disk", (_, before, masterKeys, dataKey, after) => {
  const request: RekeyRequest = { masterKeys, dataKey, onProgress: () => undefined };
  const whole = directory(before);
  const idBefore = findDataKey(whole, "/d", before)?.id.toHex();
  const firstCall = whole.callCount;
  const isRewritten = before === undefined || dataKey !== "keep";
  expect(rekeyDirectory(whole, "/d", request)).toBe(isRewritten ? 4 : 0);
  const callCount = whole.callCount - firstCall;
  expect(findDataKey(whole, "/d", after)?.id.toHex() !== idBefore).toBe(isRewritten);
  expect(() => findDataKey(whole, "/d", before)).toThrow(/encrypted/);
  const callsApart = { small: Math.ceil(callCount / 4), medium: 3, full: 1 }[SCALE];
  for (let call = 1; call <= callCount; call += callsApart) {
    for (const fault of FAULTS) {
      const stored = directory(before);
      stored.plan(call, fault);
      expect(() => rekeyDirectory(stored, "/d", request)).toThrow();
      if (random.chance(0.3)) stored.kill();
      else stored.crash({ sector: random.fraction() });
      // A release without encryption looks only at node.meta.
      if (headerOf(stored, "/d/node.meta") === null)
        for (const [path, bytes] of Object.entries(FILES)) expect(stored.readWhole(path).toHex()).toBe(bytes.toHex());
      for (const masterKey of [before, after]) {
        try {
          expectWhole(stored, masterKey);
        } catch (cause) {
          if (!(cause instanceof EnvelopeError) || cause.code !== "CONFIG") throw cause;
        }
      }
      rekeyDirectory(stored, "/d", request);
      stored.crash({ sector: 0 });
      expectWhole(stored, after);
      expect(stored.files()).toEqual(whole.files());
    }
  }
});

test("without room for the largest file, nothing is changed", () => {
  const stored = directory(undefined);
  stored.leaveRoom(8000);
  const request: RekeyRequest = { masterKeys: [NEW], dataKey: "keep", onProgress: () => undefined };
  expect(() => rekeyDirectory(stored, "/d", request)).toThrow("needs 8192 free bytes");
  expectWhole(stored, undefined);
});

test("a missing keys.meta, and that of another directory, are not taken for a wrong key", () => {
  const stored = directory(OLD);
  stored.remove("/d/keys.meta");
  expect(() => findDataKey(stored, "/d", OLD)).toThrow("keys.meta is missing");
  stored.open("/d/keys.meta", "create").write(directory(OLD).readWhole("/d/keys.meta"), 0);
  expect(() => findDataKey(stored, "/d", OLD)).toThrow("belongs to another data directory");
});
