/**
 * What a command on collections may add to its bucket, from the command alone. As in Redis, only the commands with the
 * flag `denyoom` are refused above a quota, so pops and trims always work. Main thread only.
 */
import { rowOfCall } from "../../keys/collections/commands.ts";
import { type Command, CommandType, MODIFIER_XX } from "../../record/command-format.ts";

/** The fixed part of a head, and an id or a score that the arguments do not contain. */
const EXTRA_BYTES = 64;
/** A sorted set stores each member twice, with a score that may be longer than its text. */
const BYTES_PER_ARGUMENT_BYTE = 2;

/** Negative if the command adds nothing. A command that `storesResult` also adds up to the size of its sources. */
export function collectionGrowth({ type, modifiers, value }: Command): number {
  const byteCount = value.end - value.start;
  if (type === CommandType.changeCollection) return -1;
  if (type === CommandType.patch || type === CommandType.restoreCollection)
    return (modifiers & MODIFIER_XX) === 0 ? byteCount : -1;
  const grows = type === CommandType.growCollection || rowOfCall(value)?.flags.includes("denyoom") === true;
  return grows ? EXTRA_BYTES + BYTES_PER_ARGUMENT_BYTE * byteCount : -1;
}

/** Whether the command computes a whole collection from others, as SUNIONSTORE does. */
export function storesResult({ type, value }: Command): boolean {
  return type === CommandType.combineCollections && rowOfCall(value)?.target !== undefined;
}
