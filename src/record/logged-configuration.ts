/**
 * A configuration as the log holds it: the body of the entry, which only Raft's driver decodes, and the entry's index.
 * Any thread.
 */
import { EMPTY_BYTES, viewOf } from "../core/bytes/bytes.ts";
import { type LogIndex, logIndex } from "../core/ids.ts";
import { ENTRY_HEADER_BYTES, EntryKind, entryIndex, entryKind } from "./entry-format.ts";

export interface LoggedConfiguration {
  readonly index: LogIndex;
  readonly body: Uint8Array;
}

/** For a log without a configuration: the initial members apply. */
export const NO_CONFIGURATION: LoggedConfiguration = { index: logIndex(0), body: EMPTY_BYTES };

/** The configuration in a verified entry, with a copy of its body; null for entries of other kinds. */
export function loggedConfiguration(entry: Uint8Array): LoggedConfiguration | null {
  if (entryKind(viewOf(entry)) !== EntryKind.configuration) return null;
  return { index: entryIndex(entry), body: entry.slice(ENTRY_HEADER_BYTES) };
}
