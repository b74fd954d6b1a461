/** The resolved options of `import`. */
import type { Target } from "../../client/target.ts";

export const FORMATS = ["jsonl", "json", "csv"] as const;
export type InputFormat = (typeof FORMATS)[number];
export const QUOTES = ["csv", "none"] as const;
export type Quotes = (typeof QUOTES)[number];

/** How the input is read. Null: detected. */
export interface ImportInput {
  /** A path, or "-" for standard input. */
  readonly file: string;
  readonly format: InputFormat | null;
  readonly encoding: string | null;
  /** The character between the cells of a table. */
  readonly separator: string | null;
  /** The names of the columns of a table that has no header. */
  readonly columns?: readonly string[];
  /** The texts of cells that stand for null. */
  readonly null?: readonly string[];
  /** The input is one JSON object, and each member is a record under its name. */
  readonly keyed?: boolean;
  /** See cell-types.ts; null: text. */
  readonly types: string | null;
  readonly decimalComma: boolean;
  readonly thousands: boolean;
  /** Null: as in CSV, but marks that seem to be stray are reported (table-records.ts). */
  readonly quotes: Quotes | null;
  /** Skip no row below the header (extra-rows.ts). */
  readonly allRows: boolean;
}

export interface ImportOptions extends ImportInput {
  /** Null: the server's default bucket. */
  readonly bucket: string | null;
  readonly targets: readonly Target[];
  /** Limit of unacknowledged records. Without it, the limit follows the link (load/rounds.ts). */
  readonly pipeline?: number;
  readonly resume: boolean;
  /** A key that repeats in the input is no failure. */
  readonly lastWins: boolean;
  /** Null: next to the input. Standard input has none unless it is set. */
  readonly checkpoint: string | null;
  /** The caller removes the checkpoint, when further imports have ended too. */
  readonly keepsCheckpoint?: boolean;
  /** In milliseconds. */
  readonly giveUpAfter: number;
  /** Read all records back afterwards, from every target. */
  readonly verify: boolean;
  /** Only read back, without importing. */
  readonly verifyOnly: boolean;
}
