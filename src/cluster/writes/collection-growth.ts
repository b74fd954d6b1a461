/**
 * What a command on collections may add to its bucket or take from it, from the command alone. Pops, removals and trims
 * add nothing, so they work above a quota. Main thread only.
 */
import type { CollectionCommand } from "../../keys/collections/command.ts";
import { decodeCall, rowOfCall } from "../../keys/collections/commands.ts";
import { type ByteRange, type Command, CommandType, MODIFIER_XX } from "../../record/command-format.ts";

/** The fixed part of a head, and an id or a score that the arguments do not contain. */
const EXTRA_BYTES = 64;
/** A sorted set stores each member twice, with a score of eight bytes whose text may have one. */
const BYTES_PER_ARGUMENT_BYTE = 2;
const BYTES_PER_SCORED_ARGUMENT = 8;
/** Each pending entry repeats the names of its group and consumer, so longer names count as data. */
const FREE_NAMES_BYTES_MAX = 256;

/** Negative if the command adds nothing. A command that `storesResult` also adds up to the size of its sources. */
export function collectionGrowth({ type, modifiers, value }: Command): number {
  const byteCount = value.end - value.start;
  const row = rowOf(type, value);
  if (row === undefined) return (modifiers & MODIFIER_XX) === 0 ? byteCount : -1;
  if (row.growth === "moves") return -1;
  if (!row.flags.includes("denyoom") && row.growth === undefined && !hasUnknownSize(type, value)) return -1;
  const scoreBytes = row.growth === "scored" ? BYTES_PER_SCORED_ARGUMENT * (decodeCall(value)?.args.length ?? 0) : 0;
  return EXTRA_BYTES + BYTES_PER_ARGUMENT_BYTE * byteCount + scoreBytes;
}

/** Whether the arguments of a call do not bound what it stores. */
export function hasUnknownSize(type: number, value: ByteRange): boolean {
  const row = rowOf(type, value);
  if (row?.growth === "unknown" || (type === CommandType.combineCollections && row?.target !== undefined)) return true;
  return (consumerIn(type, value)?.length ?? 0) > FREE_NAMES_BYTES_MAX;
}

/** Whether a call announces no growth, although it may create a key. */
export function movesMember(type: number, value: ByteRange): boolean {
  return type === CommandType.combineCollections && rowOfCall(value)?.growth === "moves";
}

/** The names of the group and the consumer to which a call delivers entries; null for other commands. */
export function consumerIn(type: number, value: ByteRange): string | null {
  const call = rowOf(type, value)?.consumer === undefined ? null : decodeCall(value);
  return call === null ? null : call.row.consumer!(call.args).join(" ");
}

/** Undefined unless the command is a call on collections. */
export function rowOf(type: number, value: ByteRange): CollectionCommand | undefined {
  const isCall =
    type === CommandType.growCollection ||
    type === CommandType.changeCollection ||
    type === CommandType.combineCollections;
  return isCall ? rowOfCall(value) : undefined;
}

/** Whether the command computes a whole collection from others, as SUNIONSTORE does. */
export function storesResult({ type, value }: Command): boolean {
  return type === CommandType.combineCollections && rowOfCall(value)?.target !== undefined;
}
