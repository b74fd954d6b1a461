/** The progress of an import: a small JSON file, replaced atomically. Each kind of task has its own fields. */
import type { Destination } from "../load/key-link.ts";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import type { z } from "zod";
import { EnvelopeError } from "../../core/errors.ts";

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
  return saved.bucketId === destination.bucketId ? null : "the bucket has been emptied or made anew since";
}
