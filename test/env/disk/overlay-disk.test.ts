import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../../src/core/random.ts";
import { FileContent } from "../../../src/env/disk/memory-disk.ts";
import { OverlayDisk } from "../../../src/env/disk/overlay-disk.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { newSeed } from "../../seed.ts";

const SEED = newSeed();

test(`a stored file reads as if it had been changed, and is not (seed ${SEED})`, () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "node.meta");
  const random = new Random(SEED);
  for (let round = 0; round < 20; round++) {
    const stored = Buffer.alloc(60_000, "0123456");
    writeFileSync(path, stored);
    const model = new FileContent();
    model.write(stored, 0);
    const disk = new OverlayDisk();
    const lock = disk.lock(directory.path);
    const file = disk.open(path, "write");
    for (let step = 1; step <= 10; step++) {
      const [position, bytes] = [random.below(80_000), new Uint8Array(1 + random.below(20_000)).fill(step)];
      if (random.chance(0.3)) {
        file.truncate(position);
        model.resize(position);
      } else for (const one of [file, model]) one.write(bytes, position);
      const start = random.below(80_000);
      expect(bytes.subarray(0, file.read(bytes, start))).toEqual(model.whole().subarray(start, start + bytes.length));
      expect(disk.readWhole(path)).toEqual(model.whole());
    }
    lock.release();
    expect(readFileSync(path)).toEqual(stored);
  }
});
