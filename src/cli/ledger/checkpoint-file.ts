/** Reads the files of `--against` and `--trust`, in any encoding and with any line ends. */
import { createReadStream } from "node:fs";
import { concatBytes, text } from "../../core/bytes/bytes.ts";
import { invalidArgument } from "../../core/errors.ts";
import { ProofError, type Trust, type VerifiedHead } from "../../proofs/proof.ts";
import { readTrust } from "../../proofs/trust-file.ts";
import { readCheckpoint, verifyCheckpoint, verifyHead } from "../../proofs/verifier.ts";
import { homePath } from "../surroundings.ts";
import { utf8Chunks } from "../text-encoding.ts";

/** A proof contains its value in base64. */
const FILE_BYTES_MAX = 64 * 1024 * 1024;

export interface CheckpointFlags {
  readonly against?: string;
  readonly trust?: string;
}

export type Checkpoint = Pick<VerifiedHead, "bucket" | "origin" | "size" | "keyLists"> & {
  readonly root: Uint8Array;
  /** The trust file with which its signatures were checked, if any. */
  readonly trust: Trust | null;
};

/** Null without `--against`. Throws INVALID_ARGUMENT if the file is no checkpoint, or its signatures do not hold. */
export async function checkpointOf({ against, trust }: CheckpointFlags): Promise<Checkpoint | null> {
  if (against === undefined && trust !== undefined) throw invalidArgument("--trust needs --against");
  if (against === undefined) return null;
  const content = await readText(against);
  const keys = trust === undefined ? null : await trustIn(trust);
  try {
    const isJson = content.startsWith("{");
    let head = readCheckpoint(isJson ? JSON.parse(content).note : content);
    if (keys !== null) head = await (isJson ? verifyHead(content, keys) : verifyCheckpoint(content, keys));
    return { ...head, root: Uint8Array.fromBase64(head.root), trust: keys };
  } catch (cause) {
    if (!(cause instanceof ProofError || cause instanceof SyntaxError)) throw cause;
    throw invalidArgument(`${against} is no valid checkpoint of a ledger: ${cause.message}`);
  }
}

async function trustIn(path: string): Promise<Trust> {
  try {
    return readTrust(await readText(path));
  } catch (cause) {
    if (!(cause instanceof ProofError)) throw cause;
    throw invalidArgument(`${path} is no trust file, as "envelopedb trust" prints it: ${cause.message}`);
  }
}

async function readText(path: string): Promise<string> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* path === "-" ? process.stdin : createReadStream(homePath(path), { end: FILE_BYTES_MAX });
  }
  const parts = await Array.fromAsync(utf8Chunks(chunks(), null)).catch((cause: Error) => {
    throw invalidArgument(`cannot read ${path}: ${cause.message}`);
  });
  const content = text(concatBytes(parts));
  return `${content.replaceAll("\r\n", "\n").trim()}\n`;
}
