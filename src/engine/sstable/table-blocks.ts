/** Interface to the blocks of an open table: through a mapping, or by direct reads. */
import type { MapAccess } from "../../env/disk.ts";
import type { BlockPlace } from "./block-format.ts";
import type { BlockCache } from "./block-cache.ts";
import type { DirectFiles } from "./direct-files.ts";
import type { ReadAhead } from "./read-ahead.ts";
import type { BlockChecks } from "../tree-options.ts";
import type { ColdReads } from "../cold-reads.ts";

/** Look-ups that asked a bloom filter, and those that it spared a block. */
export interface FilterCounts {
  checks: number;
  rejections: number;
}

export interface TableReading {
  /** Shared by the tables of a tree. */
  readonly filterCounts?: FilterCounts;
  readonly cold?: ColdReads;
  /** Only `Tree.verifying` changes it. */
  checks: BlockChecks;
  /** Holds blocks that had to be read or unpacked; null disables caching. */
  readonly cache: BlockCache | null;
  /** Null if tables are mapped. */
  readonly direct: DirectFiles | null;
  /**
   * For mapped tables: "through" for a job with its own thread, otherwise "scattered"; scans then advise the kernel.
   */
  readonly access: MapAccess;
}

export const UNCACHED: Readonly<TableReading> = { checks: "always", cache: null, direct: null, access: "scattered" };

export interface TableBlocks {
  readonly isDirect: boolean;
  /**
   * Verifies a block as configured, unpacks it if necessary, and sets `place` to its body. For a look-up (`ahead` is
   * null) the block is cached, and the bytes may be valid only until the next load. A scan caches nothing but provides
   * its read-ahead; its bytes stay valid until it has loaded two more blocks. Throws CORRUPTION; IO or MISSING_FILE if
   * the file cannot be opened.
   */
  load(block: number, place: BlockPlace, ahead: ReadAhead | null): void;
  /** Asks the system to begin reading a block that may not be in memory. Throws like `load`. */
  announce?(block: number): void;
  /** Closes the file and drops its cached blocks. Views into a mapping become invalid. */
  close(): void;
}
