/**
 * Bit rot on one node of a cluster: flips bits of tables and of sealed segments of the log. Segments that may still be
 * written, and the one before them, are skipped: damage to bytes without a later proof of durability cannot be
 * distinguished from a torn write, and no protocol protects against a voter that loses acknowledged data.
 */
import type { Random } from "../../core/random.ts";
import type { SimDisk } from "../world/sim-disk.ts";

const TABLE = /\/\d+\.sst$/;
const SEGMENT = /^(.*)\/\d{8,}\.evp$/;
/** The newest segments of each shard, which are skipped. */
const SPARED_SEGMENTS = 3;
const BITS_MAX = 3;

/** Damages a file whose path contains `directory`. Describes the damage; null if there is no such file yet. */
export function rot(disk: SimDisk, random: Random, directory = ""): string | null {
  const files = disk.files().filter((path) => path.includes(directory));
  const targets = [...files.filter((path) => TABLE.test(path)), ...sealedSegments(files)];
  const path = random.pickIfAny(targets);
  const byteCount = path === undefined ? 0 : disk.byteCount(path);
  // A table may just have been created.
  if (path === undefined || byteCount === 0) return null;
  const bits = Array.from({ length: random.between(1, BITS_MAX) }, () => {
    const position = random.below(byteCount);
    const bit = random.below(8);
    disk.flipBit(path, position, bit);
    return `${position}.${bit}`;
  });
  return `bits ${bits.join(", ")} of ${path} are turned over`;
}

function sealedSegments(files: readonly string[]): string[] {
  const byShard = Map.groupBy(
    files.filter((path) => SEGMENT.test(path)),
    (path) => SEGMENT.exec(path)?.[1] ?? "",
  );
  return [...byShard.values()].flatMap((paths) => paths.sort().slice(0, -SPARED_SEGMENTS));
}
