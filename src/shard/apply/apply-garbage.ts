/**
 * Deletes the pages that the leader has found unreachable (reads/garbage-walk.ts). It reads nothing, so damage cannot
 * make replicas differ. The deletions are ordinary versions: snapshots and histories still read the pages. Shard
 * thread.
 */
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { isPageSpace } from "../../core/companions.ts";
import { DROPPED_PAGES } from "../../record/collections/garbage-format.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import type { CommandContext } from "../command-context.ts";

const INVALID = errorResult("INVALID_ARGUMENT", "this is no list of pages");

export function applyDropPages(context: CommandContext): Result | null {
  const value = context.command.value();
  const pages = decodeWhole(DROPPED_PAGES, value);
  if (pages === null || !pages.every(({ space }) => isPageSpace(space))) return INVALID;
  if (!context.hasRoom(value.length, pages.length)) return null;
  for (const { space, key } of pages) context.set(space, key, null, 0);
  return OK;
}
