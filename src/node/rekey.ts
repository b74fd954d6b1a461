/**
 * Changes the encryption of a locked data directory. After a crash at any point, the same request continues the work:
 *
 *   1  keys.meta gets the new master key, the old and the new data key, and a mark if some files are plain. From here
 *      on no node starts
 *   2  each file that does not have the new form yet is copied, synced, and renamed over the old one. The header of a
 *      file tells its form
 *   3  keys.meta keeps only the new data key, or is removed
 *
 * node.meta is encrypted first and decrypted last, so a release without encryption refuses every mixed state.
 */
import { dirname } from "node:path";
import { IDENTITY_FILE } from "../cluster/members/identity-format.ts";
import { equalBytes } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import type { DataKey, Disk } from "../env/disk.ts";
import { isPlainFile, withDataKey } from "../env/encryption/encrypted-disk.ts";
import { KEYRING_FILE, type Keyring, newDataKey } from "../env/encryption/keyring-format.ts";
import { isNodeFile } from "../env/disk/private-files.ts";
import { headerOf, readKeyring, writeKeyring } from "./directory-keys.ts";

const COPY_ENDING = ".rekey";
const PIECE_BYTES = 1024 * 1024;

export interface RekeyRequest {
  /** The present master key, the new one, or both in this order. The last one applies afterwards. */
  readonly masterKeys: readonly Uint8Array[];
  /** `keep` makes a data key only for a plain directory. */
  readonly dataKey: "keep" | "renew" | "remove";
  readonly onProgress: (copiedBytes: number, totalBytes: number) => void;
}

interface Conversion {
  readonly path: string;
  readonly from: Disk;
  readonly byteCount: number;
}

/** Returns the number of converted files. Throws CONFIG for a wrong key, DISKFULL, IO, or as `readKeyring`. */
export function rekeyDirectory(disk: Disk, directory: string, request: RekeyRequest): number {
  const { masterKeys, dataKey, onProgress } = request;
  const found = readKeyring(disk, directory, masterKeys);
  const masterKey = masterKeys.at(-1);
  if (found === null && dataKey === "remove") {
    // A killed run may have removed keys.meta without making that durable.
    disk.syncDirectory(directory);
    return 0;
  }
  if (masterKey === undefined) throw new EnvelopeError("CONFIG", `give the key with which to encrypt ${directory}`);
  const old = found?.keys ?? [];
  const keys = found === null || (dataKey === "renew" && old.length === 1) ? [newDataKey(), ...old] : old;
  const keyring = { keys, hasPlainFiles: (found?.hasPlainFiles ?? true) || dataKey === "remove" };
  const target = dataKey === "remove" ? undefined : keys[0];
  const others = filesIn(disk, directory, (name) => name !== IDENTITY_FILE && isNodeFile(name));
  const identity = `${directory}/${IDENTITY_FILE}`;
  const paths = target === undefined ? [...others, identity] : [identity, ...others];
  const conversions = paths.flatMap((path) => conversionOf(disk, path, keyring, target) ?? []);
  const largestBytes = conversions.reduce((most, { byteCount }) => Math.max(most, byteCount), 0);
  if (largestBytes > disk.freeBytes(directory))
    throw new EnvelopeError("DISKFULL", `rekey needs ${largestBytes} free bytes in ${directory} for the largest file`);

  writeKeyring(disk, directory, keyring, masterKey);
  const totalBytes = conversions.reduce((sum, { byteCount }) => sum + byteCount, 0);
  const to = withDataKey(disk, target);
  let copiedBytes = 0;
  for (const conversion of conversions) {
    for (const byteCount of convert(conversion, to)) {
      copiedBytes += byteCount;
      onProgress(copiedBytes, totalBytes);
    }
  }

  if (target !== undefined) writeKeyring(disk, directory, { keys: [target], hasPlainFiles: false }, masterKey);
  else disk.remove(`${directory}/${KEYRING_FILE}`);
  disk.syncDirectory(directory);
  return conversions.length;
}

/** The files that an encrypted directory encrypts. Removes the copies of an interrupted run. */
function filesIn(disk: Disk, directory: string, isWanted = (_name: string) => true): string[] {
  const names = disk.list(directory);
  for (const name of names) if (name.endsWith(COPY_ENDING)) disk.remove(`${directory}/${name}`);
  // A killed run may have renamed a file without making that durable.
  disk.syncDirectory(directory);
  return names.flatMap((name) => {
    const path = `${directory}/${name}`;
    if (name.endsWith(COPY_ENDING) || isPlainFile(name) || !isWanted(name)) return [];
    return /^[a-z]+-\d+$/.test(name) ? filesIn(disk, path) : [path];
  });
}

/** Null if the file has its new form, or has lost its header: then it stays as damaged as it is. */
function conversionOf(disk: Disk, path: string, keyring: Keyring, target: DataKey | undefined): Conversion | null {
  const header = headerOf(disk, path);
  const key = keyring.keys.find(({ id }) => header !== null && equalBytes(id, header.keyId));
  if (key === target || (key === undefined && !keyring.hasPlainFiles)) return null;
  const from = withDataKey(disk, key);
  const file = from.open(path, "read");
  try {
    return { path, from, byteCount: file.size() };
  } finally {
    file.close();
  }
}

/** Yields the length of each copied piece. */
function* convert({ path, from, byteCount }: Conversion, to: Disk): Generator<number> {
  const piece = new Uint8Array(Math.min(PIECE_BYTES, byteCount));
  using files = new DisposableStack();
  const source = files.adopt(from.open(path, "read"), (file) => file.close());
  const copy = files.adopt(to.open(path + COPY_ENDING, "create"), (file) => file.close());
  for (let position = 0; position < byteCount; position += PIECE_BYTES) {
    const count = source.read(piece, position);
    copy.write(piece.subarray(0, count), position);
    copy.startWriteback?.(position + count);
    yield count;
  }
  copy.sync();
  to.rename(path + COPY_ENDING, path);
  to.syncDirectory(dirname(path));
}
