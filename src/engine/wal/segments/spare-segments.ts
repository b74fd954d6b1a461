/**
 * Released segments whose files are reused. Their blocks are allocated already, so no zeros have to be written and no
 * blocks freed and allocated again. A spare has a temporary name and is ignored and removed by the next start.
 *
 * Old bytes are never taken for new ones, because the segment's header is the seed of every checksum in it
 * (group-format.ts). Only segments of the usual length that this object itself made and filled are kept. One that a
 * recovery read or made is deleted. The shard's thread only.
 */
import { isDiskFull } from "../../../core/errors.ts";
import type { Disk } from "../../../env/disk.ts";
import { unfinishedPath } from "../log-files.ts";
import type { Segment } from "./segment.ts";
import { SegmentPreparation } from "./segment-preparation.ts";

/** A flush releases several segments at once, and the log uses as many before the next flush. */
const SPARES_MAX = 8;

export class SpareSegments {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segmentBytes: number;
  readonly #paths: string[] = [];

  constructor(disk: Disk, directory: string, segmentBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
  }

  get count(): number {
    return this.#paths.length;
  }

  /** Takes over the segment's file, which then no longer has its name. False if it is not kept. */
  keep(segment: Segment): boolean {
    const isUsual = segment.header.segmentBytes === this.#segmentBytes;
    if (!segment.isRecyclable || !isUsual || this.#paths.length === SPARES_MAX) return false;
    const path = unfinishedPath(segment.path);
    this.#disk.rename(segment.path, path);
    this.#paths.push(path);
    return true;
  }

  /** A spare that becomes segment `id`, or null. */
  take(id: number): SegmentPreparation | null {
    const path = this.#paths.pop();
    return path === undefined
      ? null
      : SegmentPreparation.recycle(this.#disk, this.#directory, path, id, this.#segmentBytes);
  }

  /** Deletes one spare to free its space. False if there is none. */
  giveBack(): boolean {
    const path = this.#paths.pop();
    if (path === undefined) return false;
    try {
      this.#disk.remove(path);
    } catch (failure) {
      // A full copy-on-write file system may refuse even this. The next start removes the file.
      if (!isDiskFull(failure)) throw failure;
    }
    return true;
  }
}
