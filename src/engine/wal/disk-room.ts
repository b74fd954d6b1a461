/**
 * Whether the disk has room for more log. A proposal is accepted only if the next segment exists or fits, and a reserve
 * beyond it is free. The reserve is for work that must continue while clients are refused: votes, flushes, the
 * manifest, and the entries without which a new leader cannot answer reads. A follower accepts all entries until part
 * of the reserve is used. So on disks of equal size the leader refuses first, and everything it has proposed finds
 * room. Free bytes are a system call, so they are read rarely. The shard's thread only.
 */
import type { Disk } from "../../env/disk.ts";

/** Free bytes that clients' writes may not use up, in segments. */
const RESERVE_SEGMENTS = 2;
/** Below this, only a new leader's first entry and possibly uncommitted entries before it are accepted. */
const LEADERSHIP_SEGMENTS = 1.5;
const SPARE_BYTES_MAX = 4 * 1024 * 1024;
/** While there is room, the disk is asked again after this many checks. */
const QUESTIONS_PER_LOOK = 64;

/** Limit of uncommitted bytes over all shards that a node leads, so that they fit into every follower's reserve. */
export function leadershipReserveBytes(segmentBytes: number): number {
  return LEADERSHIP_SEGMENTS * segmentBytes;
}

/** Clients can write while so many bytes are free, even if the next segment does not exist yet. */
export function clientReserveBytes(segmentBytes: number): number {
  return (RESERVE_SEGMENTS + 1) * segmentBytes;
}

/** Bytes that flushes, compactions and snapshots leave free: enough for short segments and votes of many leaders. */
export function logSpareBytes(segmentBytes: number): number {
  return Math.min(SPARE_BYTES_MAX, segmentBytes / 2);
}

export class DiskRoom {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segmentBytes: number;
  #freeBytes = 0;
  #questions = 0;

  constructor(disk: Disk, directory: string, segmentBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
    this.look();
  }

  /** The free space that the last system call reported. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Asks the disk. */
  look(): void {
    this.#freeBytes = this.#disk.freeBytes(this.#directory);
    this.#questions = 0;
  }

  /** Asks the disk every QUESTIONS_PER_LOOK calls, and at each call after a refusal. */
  lookSeldom(hasNext: boolean): void {
    this.#questions += 1;
    if (this.#questions >= QUESTIONS_PER_LOOK || !this.suffices(hasNext)) this.look();
  }

  /** Whether clients may write, as of the last system call. */
  suffices(hasNext: boolean): boolean {
    const reserveBytes = RESERVE_SEGMENTS * this.#segmentBytes;
    return this.#freeBytes >= (hasNext ? reserveBytes : reserveBytes + this.#segmentBytes);
  }

  /**
   * The bytes that each of so many logs may keep for members that catch up, as of the last system call. Together they
   * keep no more than stays free beyond the reserve, which is at most half of what would be free without them.
   */
  keepableBytes(keeperCount: number): number {
    return Math.max(0, this.#freeBytes - clientReserveBytes(this.#segmentBytes)) / keeperCount;
  }

  /** Whether a follower must refuse entries that can wait, as of the last system call. */
  get isTight(): boolean {
    return this.#freeBytes < leadershipReserveBytes(this.#segmentBytes);
  }
}
