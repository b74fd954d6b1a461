/**
 * A file of lines that only grows. Writes do not block the calling thread. A file that has grown large is put aside.
 */
export interface AppendFile {
  /** Bytes in it. */
  readonly size: number;
  /**
   * Resolves when the bytes are durable. After a rejection either none of them are in the file, or every later call
   * fails. False: another process has removed, replaced or changed the file since the last call; the bytes are in the
   * present file.
   */
  append(bytes: Uint8Array): Promise<boolean>;
  /** Overwrites the small record beside the file, which always has the same length. Resolves when it is durable. */
  note(bytes: Uint8Array): Promise<void>;
  /** Continues in a new file: `name` becomes `name.1`, that `name.2`. Only `keep` (1 or more) old files stay. */
  rotate(keep: number): Promise<void>;
  /** The last of the lines that `rotate` would remove; null if it would remove none. */
  lastLineToRemove(keep: number): Promise<Uint8Array | null>;
  close(): Promise<void>;
}

/** The content of an append file when it was opened. */
export interface FoundLines {
  /** First line of the oldest file, without its line feed. */
  readonly firstLine: Uint8Array | null;
  /** As many whole lines from the end as fit into some hundred KiB. */
  readonly lastLines: Uint8Array;
  /** The record beside the file. */
  readonly noted: Uint8Array | null;
}

export const NOTHING_FOUND: FoundLines = { firstLine: null, lastLines: new Uint8Array(0), noted: null };
