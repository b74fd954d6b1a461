/**
 * A sample of the versions of each table, from which dead-bytes.ts estimates what a compaction would free. A *probe* is
 * one version without its value. Each byte has the same chance to be probed, and a pointer counts with its value.
 *
 * At most 32 blocks of a table are read, once and past the page cache. If its separate values weigh much, and these
 * blocks may have missed many of them, the sample is *rough* until `refine` has read the whole table.
 *
 * The probes stay in memory (probes.ts), so that judging them at a later time reads nothing. Nothing is stored, and old
 * tables are sampled like new ones. A table that cannot be read has no probes and counts as live; readers and the
 * scrubber report its damage. The generators yield after each read. One thread.
 */
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { isUserBucket } from "../../../core/companions.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { HINT_BUCKET } from "../../../core/ids.ts";
import { Random } from "../../../core/random.ts";
import { isAbove, MAX_STAMP, stampOf, ZERO_STAMP } from "../../../core/stamp.ts";
import { endOfLifeIn } from "../../../record/quorum-version-format.ts";
import { VersionKind } from "../../../record/version.ts";
import type { Layout } from "../layout.ts";
import { BlockCursor } from "../../sstable/block-cursor.ts";
import { BlockPlace, BUCKET_BYTES, restartArray, writeTableKey } from "../../sstable/block-format.ts";
import { DirectBlocks } from "../../sstable/direct-blocks.ts";
import { DirectFiles } from "../../sstable/direct-files.ts";
import { FoundEntry, type Table, tableFor } from "../../sstable/table.ts";
import { UNCACHED } from "../../sstable/table-blocks.ts";
import type { ValueFiles } from "../../value-log/value-files.ts";
import { ValuePointer } from "../../value-log/value-pointer-format.ts";
import type { JobHome } from "./rewrite-job.ts";
import { newProbe, PackedProbes, type PlacedHead, type Probe, type VersionHead } from "./probes.ts";

/** With so many, a table that is three quarters dead is taken for a live one less than once in 10,000 times. */
const PROBES_MAX = 32;
/** A probe stands for one more with each so many bytes of its key, which bounds the memory of a sample. */
const PROBE_KEY_BYTES = 1024;
/** A table's separate values are sampled if they weigh more than this part of it. */
const VALUES_SHARE_MIN = 1 / 2;
/** The blocks that were read stand for all values if they surely point to this part of their fair share. */
const FOUND_SHARE_MIN = 1 / 2;

export type Steps<Value = void> = Generator<void, Value>;

/** The stored bytes of some blocks, and the bytes to which they point. */
interface BlockSums {
  readonly blockBytes: number;
  readonly pointedBytes: number;
}

interface ReadBlock {
  readonly place: BlockPlace;
  readonly storedBytes: number;
}

export class TableSamples {
  readonly #layout: () => Layout;
  readonly #values: ValueFiles;
  readonly #files: DirectFiles;
  readonly #hasQuorumVersions: boolean;
  readonly #probes = new WeakMap<Table, PackedProbes>();
  /** For each table, the last of its versions that reads have reported as skipped. */
  readonly #skipped = new WeakMap<Table, Probe>();
  readonly #found = new FoundEntry();
  readonly #cursor = new BlockCursor();
  readonly #pointer = new ValuePointer();

  constructor({ disk, options }: JobHome, values: ValueFiles, layout: () => Layout) {
    this.#layout = layout;
    this.#values = values;
    this.#files = new DirectFiles(disk);
    this.#hasQuorumVersions = options.hasQuorumVersions === true;
  }

  /** The probes of a table, with their successors in the present layout. */
  *of(table: Table): Steps<readonly Probe[]> {
    if (!this.#probes.has(table)) yield* this.#sample(table);
    const packed = this.#probes.get(table);
    const sampled = packed?.unpack() ?? [];
    const probes = sampled.concat(this.#skipped.get(table) ?? []);
    for (const probe of probes) {
      if (probe.successor?.table === table) continue;
      if (probe.successor?.table.obsolete === true) probe.successor = null;
      const newer = this.#newest(probe, probe.successor ?? headOf(probe, table));
      if (newer === null) continue;
      probe.successor = newer;
      yield;
    }
    packed?.keepSuccessors(sampled);
    return probes;
  }

  isRough(table: Table): boolean {
    return this.#probes.get(table)?.isRough === true;
  }

  /** Samples a table again from all of its blocks, and weighs its pointers by their values. */
  *refine(table: Table): Steps {
    this.#probes.delete(table);
    const marks = new Marks(table, { blockBytes: table.footer.blocksBytes, pointedBytes: table.valueBytes });
    yield* this.#probeMarked(table, marks);
  }

  /** Charges the work of skipping dead keys to the table with the newest version of one of them. */
  noteSkipped(bucket: number, key: Uint8Array, byteCount: number): void {
    const tableKey = new Uint8Array(BUCKET_BYTES + key.length);
    writeTableKey(tableKey, bucket, key);
    const head = this.#newest({ tableKey, keyHash: murmur3(key, 0, key.length, bucket) }, null);
    if (head === null) return;
    const probe = newProbe(tableKey, head);
    probe.skippedBytes = byteCount + (this.#skipped.get(head.table)?.skippedBytes ?? 0);
    this.#skipped.set(head.table, probe);
  }

  /** The key's newest version, if it is newer than `known`. Unlike a look-up, it leaves the table of `known` alone. */
  #newest({ tableKey, keyHash }: Pick<Probe, "tableKey" | "keyHash">, known: PlacedHead | null): PlacedHead | null {
    const found = this.#found;
    let newest: PlacedHead | null = null;
    let stamp = known === null ? ZERO_STAMP : stampOf(known);
    for (const run of this.#layout().runs) {
      const table = tableFor(run, tableKey, tableKey.length);
      if (table === null || table === known?.table || !isAbove(table.footer.maxStamp, stamp)) continue;
      if (caught(() => table.find(tableKey, tableKey.length, keyHash, MAX_STAMP, found)) !== true) continue;
      if (!isAbove(stampOf(found), stamp)) continue;
      stamp = stampOf(found);
      newest = headOf(found, table);
    }
    return newest;
  }

  #sample(table: Table): Steps {
    if (table.valueBytes <= VALUES_SHARE_MIN * table.record.fileBytes)
      return this.#probeMarked(table, new Marks(table, null));
    return table.blockCount <= PROBES_MAX ? this.refine(table) : this.#probeSpread(table);
  }

  /** Reads the blocks that have marks. Only a block's content tells that, if pointers count with their values. */
  *#probeMarked(table: Table, marks: Marks): Steps {
    if (table.stored === null) return;
    const probes: Probe[] = [];
    for (let block = 0; block < table.blockCount; block++) {
      if (!marks.countsValues && marks.skip(storedBytesOf(table, block))) continue;
      if (!this.#visit(table, block, (read) => probes.push(...this.#probeBlock(table, read, marks)))) return;
      yield;
    }
    this.#probes.set(table, new PackedProbes(probes, false));
  }

  /** Reads one block from each of equal parts of the table. These blocks stand for all others. */
  *#probeSpread(table: Table): Steps {
    const random = new Random(table.record.number);
    const firstOf = (part: number): number => Math.floor((part * table.blockCount) / PROBES_MAX);
    const blocks: ReadBlock[] = [];
    const found = { blockBytes: 0, pointedBytes: 0 };
    const pointedByBlock: number[] = [];
    const keep = ({ place, storedBytes }: ReadBlock): void => {
      const copy = new BlockPlace();
      copy.set(place.bytes.slice(place.start, place.end), 0, place.end - place.start);
      blocks.push({ place: copy, storedBytes });
      let pointedBytes = 0;
      for (this.#cursor.first(copy); this.#cursor.valid; this.#cursor.next()) {
        if (this.#cursor.entry.kind !== VersionKind.pointer) continue;
        pointedBytes += this.#pointer.read(this.#cursor.value, 0).commandBytes;
      }
      found.blockBytes += storedBytes;
      found.pointedBytes += pointedBytes;
      pointedByBlock.push(pointedBytes);
    };
    for (let part = 0; part < PROBES_MAX; part++) {
      if (!this.#visit(table, firstOf(part) + random.below(firstOf(part + 1) - firstOf(part)), keep)) return;
      yield;
    }
    const fairBytes = (table.valueBytes * found.blockBytes) / table.footer.blocksBytes;
    const isRough = sureSumOf(pointedByBlock) < fairBytes * FOUND_SHARE_MIN;
    // In a rough sample, the values that its pointers do not explain count as live.
    const shownBytes = table.valueBytes * (isRough ? Math.min(1, found.pointedBytes / fairBytes) : 1);
    const marks = new Marks(table, found, shownBytes);
    // The values of a quorum bucket are read with its probes, and may be gone with the table.
    if (table.obsolete) return;
    const probes = caught(() => blocks.flatMap((read) => [...this.#probeBlock(table, read, marks)]));
    if (!(probes instanceof EnvelopeError)) this.#probes.set(table, new PackedProbes(probes, isRough));
  }

  /** Passes a block to `use`, in memory that the next read reuses. False if the table is gone or cannot be read. */
  #visit(table: Table, block: number, use: (read: ReadBlock) => unknown): boolean {
    const { stored, path } = table;
    if (stored === null || table.obsolete || table.damage !== null) return false;
    const failure = caught(() => {
      const place = new BlockPlace();
      new DirectBlocks(stored, UNCACHED, this.#files).load(block, place, null);
      use({ place, storedBytes: storedBytesOf(table, block) });
    });
    this.#files.close(path);
    return !(failure instanceof EnvelopeError);
  }

  /** All versions of a key share a block. Throws CORRUPTION. */
  *#probeBlock(table: Table, { place, storedBytes }: ReadBlock, marks: Marks): Iterable<Probe> {
    const cursor = this.#cursor;
    const { entry } = cursor;
    const scale = storedBytes / (restartArray(place.bytes, place.end) - place.start);
    let previous: PlacedHead | null = null;
    for (cursor.first(place); cursor.valid; previous = headOf(entry, table), cursor.next()) {
      const pointer = entry.kind === VersionKind.pointer ? this.#pointer.read(cursor.value, 0) : null;
      const outsideBytes = (pointer?.commandBytes ?? 0) * marks.pointedScale;
      const weight = (entry.valueEnd - cursor.entryOffset) * scale + outsideBytes;
      if (marks.skip(weight)) continue;
      const probe = newProbe(cursor.tableKey.slice(0, cursor.keyBytes), entry);
      probe.byteCount = marks.take(weight, Math.ceil(cursor.keyBytes / PROBE_KEY_BYTES));
      probe.valueBytes = (probe.byteCount * (cursor.value.length * scale + outsideBytes)) / weight;
      if (cursor.sharedBytes === cursor.keyBytes) probe.successor = previous;
      if (this.#hasQuorumVersions && isUserBucket(probe.bucket) && probe.bucket !== HINT_BUCKET)
        probe.quorumEndMs = endOfLifeIn(pointer === null ? cursor.value : this.#values.read(pointer));
      yield probe;
    }
  }
}

/** Divides the bytes of a table into equal parts, with a mark at a random place in each. */
class Marks {
  readonly countsValues: boolean;
  /** The weight of a byte to which a pointer leads, beside that of a byte in a block. */
  readonly pointedScale: number;
  readonly #random: Random;
  readonly #partBytes: number;
  /** The bytes on disk for which one mark stands. */
  readonly #markBytes: number;
  #passedBytes = 0;
  #takenCount = 0;
  #next: number;

  /**
   * `passed` are the sums of the blocks that will be passed; null means all blocks, without regard to pointers. The
   * pointers stand for `valueBytes` of the table's values.
   */
  constructor(table: Table, passed: BlockSums | null, valueBytes = table.valueBytes) {
    const { blocksBytes } = table.footer;
    const { blockBytes, pointedBytes } = passed ?? { blockBytes: blocksBytes, pointedBytes: 0 };
    this.countsValues = passed !== null;
    this.pointedScale = pointedBytes === 0 ? 0 : (valueBytes / pointedBytes) * (blockBytes / blocksBytes);
    this.#random = new Random(table.record.number);
    this.#partBytes = (blockBytes + pointedBytes * this.pointedScale) / PROBES_MAX;
    this.#markBytes = (table.record.fileBytes + valueBytes) / PROBES_MAX;
    this.#next = this.#random.fraction() * this.#partBytes;
  }

  /** Passes the next bytes if they have no mark. */
  skip(byteCount: number): boolean {
    if (this.#takenCount < PROBES_MAX && this.#next < this.#passedBytes + byteCount) return false;
    this.#passedBytes += byteCount;
    return true;
  }

  /** Passes the next bytes with their marks, and at least `countMin` marks. Returns the bytes that these stand for. */
  take(byteCount: number, countMin: number): number {
    let count = 0;
    this.#passedBytes += byteCount;
    for (; this.#takenCount < PROBES_MAX && (this.#next < this.#passedBytes || count < countMin); count++)
      this.#next = (++this.#takenCount + this.#random.fraction()) * this.#partBytes;
    return count * this.#markBytes;
  }
}

/**
 * The sum of a sample, less its standard error. A sum that one lucky draw has made counts for nothing. Blocks are
 * drawn, not pointers, and the pointers of one block tend to live and die together. With a wider margin, each start
 * would read most tables whole that have a pointer in every second block.
 */
function sureSumOf(draws: readonly number[]): number {
  const sum = draws.reduce((total, draw) => total + draw, 0);
  const squares = draws.reduce((total, draw) => total + (draw - sum / draws.length) ** 2, 0);
  return sum - Math.sqrt(squares);
}

function headOf({ stampHigh, stampLow, kind, expiryMs }: VersionHead, table: Table): PlacedHead {
  return { stampHigh, stampLow, kind, expiryMs, table };
}

function storedBytesOf({ stored }: Table, block: number): number {
  return stored!.blockOffsets[block + 1]! - stored!.blockOffsets[block]!;
}
