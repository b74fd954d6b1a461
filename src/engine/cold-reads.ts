/**
 * Overlaps the reads of data that is not in the page cache. A shard is synchronous, so it would wait for one page after
 * the other, although a disk serves dozens at once. Instead it *announces* what it will read before it waits for any of
 * it, and the kernel reads in parallel.
 *
 * One read may reveal the next: a block has the pointer to a value, or the root of a collection. So an announcement is
 * a generator that yields before it touches what it has announced, and many of them advance in rounds:
 *
 *   key a   block ─┐ value ─┐
 *   key b   block ─┤ page ──┤ page ─┐
 *   key c   block ─┤        │       │
 *                 wait     wait    wait
 *
 * An announcement changes no result and raises no error. It repeats the work of a look-up, so it is made only while
 * the tree is *cold*: the kernel has lately read from a device for this thread. One thread.
 */
import { EnvelopeError } from "../core/errors.ts";
import type { Disk } from "../env/disk.ts";
import { noteProgress } from "../core/progress.ts";

/** It must end before the tables change. Other announcements run at each `yield`, and reuse shared buffers. */
export type Announcement<Value = void> = Generator<void, Value, undefined>;

/** Asking the kernel costs a system call. */
const LOOK_UPS_PER_CHECK = 64;
/** Each page from the device keeps the tree cold for so many look-ups. Rarer misses have nothing to overlap with. */
const LOOK_UPS_PER_PAGE = 64;
const COLD_LOOK_UPS_MAX = 4096;
/** Bytes of one `overlap`. Much more could evict the first of them before they are used. */
const ANNOUNCED_BYTES_MAX = 32 * 1024 * 1024;
/** A key counts as so many bytes even if it needs no read, which bounds the work on a malformed collection. */
const KEY_BYTES = 256;
/** Each waiting announcement takes memory. So many can use up the bytes of an `overlap` with blocks of 4 KiB. */
const BRANCHES_MAX = 8192;

export class ColdReads {
  isCold = false;
  readonly #disk: Pick<Disk, "deviceReads">;
  #deviceReads: number;
  #uncheckedCount = 0;
  #coldLookUpsLeft = 0;
  #bytesLeft = 0;
  #branchesLeft = 0;
  /** The offsets that the present `overlap` has announced, by their file. */
  readonly #announced = new Map<object, Set<number>>();

  constructor(disk: Pick<Disk, "deviceReads">) {
    this.#disk = disk;
    this.#deviceReads = disk.deviceReads?.() ?? 0;
  }

  /** Counts look-ups, or other work of the same cost. */
  note(count: number): void {
    this.#uncheckedCount += count;
    if (this.#uncheckedCount >= LOOK_UPS_PER_CHECK) this.check();
  }

  /** Asks the kernel now, and returns `isCold`. */
  check(): boolean {
    const deviceReads = this.#disk.deviceReads?.() ?? 0;
    const gained = LOOK_UPS_PER_PAGE * Math.max(0, deviceReads - this.#deviceReads);
    const left = Math.max(0, this.#coldLookUpsLeft - this.#uncheckedCount) + gained;
    noteProgress();
    this.#deviceReads = deviceReads;
    this.#uncheckedCount = 0;
    this.#coldLookUpsLeft = Math.min(COLD_LOOK_UPS_MAX, left);
    this.isCold = left > 0;
    return this.isCold;
  }

  /** Runs the work, and returns whether it has made the kernel read from the device. */
  readsDevice(work: () => void): boolean {
    const before = this.#disk.deviceReads?.();
    work();
    return this.#disk.deviceReads?.() !== before;
  }

  /** Runs announcements together. The first round waits for nothing, and each further one for the round before. */
  overlap(announcements: Iterable<Announcement<unknown>>, roundsMax = Number.POSITIVE_INFINITY): void {
    this.#bytesLeft = ANNOUNCED_BYTES_MAX;
    this.#branchesLeft = BRANCHES_MAX;
    const rounds = together(announcements);
    for (let round = 0; round < roundsMax && this.#bytesLeft > 0; round++) if (rounds.next().done) break;
    this.#announced.clear();
  }

  /** Whether the present `overlap` may follow one more key. */
  admitKey(): boolean {
    this.note(1);
    return this.admitBytes(KEY_BYTES);
  }

  /** Whether the present `overlap` may take so many more bytes of memory. */
  admitBytes(byteCount: number): boolean {
    this.#bytesLeft -= byteCount;
    return this.#bytesLeft > 0;
  }

  /** Whether an announcement of the present `overlap` may start one more beside itself. */
  admitBranch(): boolean {
    return this.#branchesLeft-- > 0;
  }

  /** Whether a range is new in this `overlap` and within its limit. The caller then passes it to the disk. */
  admit(file: object, offset: number, byteCount: number): boolean {
    const offsets = this.#announced.getOrInsertComputed(file, () => new Set());
    if (this.#bytesLeft <= 0 || offsets.has(offset)) return false;
    offsets.add(offset);
    this.#bytesLeft -= byteCount;
    return true;
  }
}

/** Advances each announcement by one step in a round. */
export function* together(announcements: Iterable<Announcement<unknown>>): Announcement {
  let running: Announcement<unknown>[] = [];
  for (const announcement of announcements) if (advance(announcement)) running.push(announcement);
  while (running.length > 0) {
    yield;
    running = running.filter(advance);
  }
}

/** False at the end. Damage or an invalid request ends it too, and is reported by the read itself. */
function advance(announcement: Announcement<unknown>): boolean {
  noteProgress();
  try {
    return announcement.next().done !== true;
  } catch (cause) {
    if (cause instanceof EnvelopeError) return false;
    throw cause;
  }
}
