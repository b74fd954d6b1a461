/**
 * The progress of an import: a small JSON file, replaced atomically. `lines` is the number of lines from the start of the input
 * that all have a final answer, and `crc` the CRC-32 of exactly these lines. So a resumed import can verify that it continues the
 * same input (which may have grown at its end).
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { z } from "zod";
import { EnvelopeError } from "../../core/errors.ts";

const SCHEMA = z.object({
  format: z.literal("envelopedb-import/1"),
  bucket: z.string().nullable(),
  key: z.string(),
  /** The destination of the records (destination.ts); absent in old checkpoints. */
  database: z.string().nullable().optional(),
  bucketId: z.int().nullable().optional(),
  lines: z.int().min(0),
  crc: z.int().min(0),
  acknowledged: z.int().min(0),
  skipped: z.int().min(0),
  failedCount: z.int().min(0),
  /** Line numbers and reasons of the first failures. */
  failed: z.array(z.object({ line: z.int(), reason: z.string() })),
});

export type Checkpoint = z.infer<typeof SCHEMA>;

/** Null if the file does not exist. Throws CORRUPTION if it is no checkpoint. */
export function readCheckpoint(path: string): Checkpoint | null {
  return readCheckpointAs(path, SCHEMA);
}

/** The same for a checkpoint with other fields. */
export function readCheckpointAs<Fields>(path: string, schema: z.ZodType<Fields>): Fields | null {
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
export function writeCheckpoint(path: string, checkpoint: { readonly format: string }): void {
  const next = `${path}.next`;
  try {
    writeFileSync(next, `${JSON.stringify(checkpoint)}\n`);
    renameSync(next, path);
  } catch (cause) {
    throw new EnvelopeError("IO", `checkpoint ${path} cannot be written: ${(cause as Error).message}`);
  }
}

export function removeCheckpoint(path: string): void {
  rmSync(path, { force: true });
}
