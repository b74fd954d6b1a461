/**
 * The interface between the importer (import.ts) and its input, and the file in which the progress is kept. An input
 * provides keys, the place to continue from, and the words of the reports. There are two kinds: a file of records
 * (records-task.ts), and a source whose entries have keys (sources/keys-task.ts).
 */
import type { KeyEntry } from "../export/key-entry.ts";
import type { Destination, KeyLink } from "../load/key-link.ts";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import type { z } from "zod";
import { EnvelopeError } from "../../core/errors.ts";

/** The reason why an entry was not stored, or differs from the stored one. A record has a line, a source only a key. */
export interface Problem {
  readonly line?: number | undefined;
  readonly key?: Uint8Array;
  readonly reason: string;
}

/** The next thing in the input: an entry, a problem, or neither. */
export interface Step<Position> {
  readonly entry?: KeyEntry;
  /** The entry was stored before the checkpoint. It is only needed to notice repeated keys. */
  readonly isStored?: boolean;
  readonly line?: number;
  readonly problem?: string;
  /** An import can continue from here when this step and all before it are done. */
  readonly position?: Position;
}

export interface Tally {
  doneCount: number;
  failedCount: number;
  /** The first problems, in the words of the report. */
  readonly problems: string[];
}

export interface Checkpoint<Position> extends Tally {
  /** Old checkpoints have none. */
  readonly destination: Destination | null;
  readonly position: Position;
}

/** The result of reading the input back from one target. */
export interface Comparison {
  /** Entries that were looked up, and those of them that were as in the input. */
  readCount: number;
  rightCount: number;
  /** Keys that are wrong by their last entry, how many of them are missing, and the first of them. */
  wrongCount: number;
  missingCount: number;
  readonly wrong: Problem[];
  /** The problems of the input itself. */
  readonly unread: Tally;
}

export interface RunFigures {
  /** Null if the import was stopped. */
  readonly seconds: number | null;
  readonly retryCount: number;
}

export interface ImportTask<Position> {
  /** The name of the counted things. */
  readonly unit: string;
  /** Unlike a database, a file may be a pipe, and may have several entries with one key. */
  readonly isFile: boolean;
  /** Opens the input for one pass. Throws if it cannot be read. */
  open(note: (text: string) => void): Promise<OpenInput<Position>>;
}

export interface OpenInput<Position> {
  /** The default path of the checkpoint, without its extension. */
  readonly checkpointStem: string;
  /** Whether the import ends when a checkpoint that the user asked for cannot be written. */
  readonly needsCheckpoint: boolean;
  /** Null if there is no such file. Throws if it belongs to another import. */
  readCheckpoint(path: string): Checkpoint<Position> | null;
  /** The checkpoint as its file has it. */
  fileOf(checkpoint: Checkpoint<Position>): object;
  /**
   * Tells the user whether the import continues from the checkpoint, and returns that. `whyElsewhere` is set if the
   * destination may lack the earlier entries.
   */
  resumes(checkpoint: Checkpoint<Position>, whyElsewhere: string | null): Promise<boolean>;
  steps(from: Position | null): AsyncGenerator<readonly Step<Position>[]>;
  /** Stores what the input has besides entries, or compares it. Returns the lines for the report. */
  storeRest?(link: KeyLink): Promise<string[]>;
  compareRest?(link: KeyLink): Promise<string[]>;
  /** The part that has been read when so many entries have; null if it is unknown. */
  fraction(count: number): number | null;
  describe(problem: Problem): string;
  /** The first line of the report. */
  summary(tally: Tally, position: Position | null, run: RunFigures): string;
  /** Whether an error during the import ends with the report and exit code 1. Otherwise the error is passed on. */
  readonly reportsStop: boolean;
  readonly emptyWarning: string;
  /** Whether the input has turned out to be a log of commands, in which a key is meant to be overwritten. */
  isLog?(): boolean;
  /** The lines of the report on a comparison. */
  compared(comparison: Comparison): string[];
  close(): void | Promise<void>;
}

/** The input does not match the checkpoint, so the same command cannot continue the import. */
export class OtherInput extends EnvelopeError {}

const PROBLEMS_SHOWN = 20;

/** The first problems of so many, and the number of the rest. */
export function problemLines(problems: readonly string[], count: number): string[] {
  const shown = problems.slice(0, PROBLEMS_SHOWN);
  return count > shown.length ? [...shown, `and ${count - shown.length} more`] : shown;
}

// The progress of an import: a small JSON file, replaced atomically. Each kind of task has its own fields.

/** Null if the file does not exist. Throws CORRUPTION if it is no checkpoint. */
export function readCheckpoint<Fields>(path: string, schema: z.ZodType<Fields>): Fields | null {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw new EnvelopeError("IO", `${path} cannot be read: ${(cause as Error).message}`);
  }
  let document: unknown = null;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw new EnvelopeError("CORRUPTION", `${path} is not a checkpoint of an import: ${(cause as Error).message}`);
  }
  const parsed = schema.safeParse(document);
  if (parsed.success) return parsed.data;
  const where = parsed.error.issues[0]?.path.join(".") ?? "";
  throw new EnvelopeError("CORRUPTION", `${path} is not a checkpoint of an import (field ${where})`);
}

/** Throws IO when the file cannot be written. */
export function writeCheckpoint(path: string, checkpoint: object): void {
  const next = `${path}.next`;
  try {
    writeFileSync(next, `${JSON.stringify(checkpoint)}\n`);
    renameSync(next, path);
  } catch (cause) {
    throw new EnvelopeError("IO", `checkpoint ${path} cannot be written: ${(cause as Error).message}`);
  }
}

/** Why the destination may lack the entries of a checkpoint; null if nothing suggests that. */
export function whyElsewhere(saved: Destination | null, destination: Destination): string | null {
  if (saved === null) return null;
  if (saved.database !== destination.database)
    return "it belongs to another database, or to one that was made anew since";
  return saved.bucketId === destination.bucketId
    ? null
    : "the bucket has been emptied or made anew since, or moved to other shards";
}
