/** A record of the input, in any format. */
export interface InputRecord {
  /** Line number of its start, from 1. */
  readonly line: number;
  /** The value to store: JSON text. Empty without a problem for a blank line. */
  readonly bytes: Uint8Array;
  /** With `--keyed`: the name of the member. */
  readonly key?: string;
  /** Why there is no value; null if there is one. */
  readonly problem: string | null;
}

export type InputRecords = AsyncGenerator<readonly InputRecord[]>;

/** A longer record is refused with its line number. */
export const RECORD_BYTES_MAX = 64 * 1024 * 1024;
export const TOO_LONG = `longer than ${RECORD_BYTES_MAX / 1024 / 1024} MiB`;

export const KEYED_ADVICE = "if the file is one object whose members are the records, say --keyed";

/** Finds the records in consecutive chunks. */
export interface Splitter {
  push(chunk: Uint8Array): InputRecord[];
  /** The record that the end of the input completes, if any. */
  end(): InputRecord | null;
}

export async function* splitRecords(chunks: AsyncGenerator<Uint8Array>, splitter: Splitter): InputRecords {
  for await (const chunk of chunks) yield splitter.push(chunk);
  const last = splitter.end();
  if (last !== null) yield [last];
}
