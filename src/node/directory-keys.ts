/**
 * Finds the data key of a data directory. A missing or wrong master key is CONFIG, and damage never is. Only
 * `createDataKey` and `writeKeyring` change anything. Part of the composition root; main thread.
 */
import { IDENTITY_FILE } from "../cluster/members/identity-format.ts";
import { equalBytes } from "../core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../core/errors.ts";
import type { DataKey, Disk } from "../env/disk.ts";
import { type FileHeader, readFileHeader } from "../env/encryption/encrypted-file-format.ts";
import {
  decodeKeyring,
  encodeKeyring,
  KEYRING_FILE,
  type Keyring,
  newDataKey,
} from "../env/encryption/keyring-format.ts";
import { loadKey } from "../env/encryption/master-key.ts";
import { replaceFile } from "../engine/wal/replace-file.ts";

/** The settings that say where the master key comes from. */
export interface KeySettings {
  readonly encryptionKeyFile?: string | undefined;
  readonly encryptionKeyCommand?: string | undefined;
}

/** Undefined if the settings name no key. Throws CONFIG. */
export function masterKeyOf(settings: KeySettings, directory: string): Uint8Array | undefined {
  const { encryptionKeyFile: file, encryptionKeyCommand: command } = settings;
  return loadKey({ file, command, directory, checkedBy: `${directory}/${KEYRING_FILE}` });
}

/** Undefined if the directory is plain or new. Throws CONFIG, CORRUPTION, MISSING_FILE, FOREIGN_DIRECTORY, IO. */
export function findDataKey(disk: Disk, directory: string, masterKey: Uint8Array | undefined): DataKey | undefined {
  const keyring = readKeyring(disk, directory, masterKey === undefined ? [] : [masterKey]);
  if (keyring === null) {
    if (masterKey === undefined || !holdsData(disk, directory)) return undefined;
    throw new EnvelopeError("CONFIG", `${directory} is not encrypted: convert it with rekey, or give no key`);
  }
  if (keyring.hasPlainFiles || keyring.keys.length > 1)
    throw new EnvelopeError("CONFIG", `rekey has not finished with ${directory}: run it again`);
  return keyring.keys[0];
}

/** Like `findDataKey`, but a new directory becomes an encrypted one if there is a master key. It must be locked. */
export function createDataKey(disk: Disk, directory: string, masterKey: Uint8Array | undefined): DataKey | undefined {
  const found = findDataKey(disk, directory, masterKey);
  if (found !== undefined || masterKey === undefined) return found;
  const key = newDataKey();
  writeKeyring(disk, directory, { keys: [key], hasPlainFiles: false }, masterKey);
  return key;
}

/** Opens the keys with any of the master keys. Null if the directory has none. Throws as `findDataKey`. */
export function readKeyring(disk: Disk, directory: string, masterKeys: readonly Uint8Array[]): Keyring | null {
  const path = `${directory}/${KEYRING_FILE}`;
  const identityPath = `${directory}/${IDENTITY_FILE}`;
  const header = disk.exists(identityPath) ? headerOf(disk, identityPath) : null;
  if (!disk.exists(path)) {
    if (header === null) return null;
    throw new EnvelopeError("MISSING_FILE", `${path} is missing, and the encrypted files cannot be read without it`);
  }
  if (masterKeys.length === 0)
    throw new EnvelopeError("CONFIG", `${directory} is encrypted, and no encryption key was given`);
  const file = disk.readWhole(path);
  const keyring = masterKeys.map((key) => decodeKeyring(file, key)).find((outcome) => outcome !== "wrong key");
  if (keyring === undefined) throw new EnvelopeError("CONFIG", `${directory} is encrypted with another key`);
  if (keyring === "damaged") throw corruption(path, 0, "both copies of the data key are damaged");
  if (keyring === "newer format") throw new EnvelopeError("NEWER_FORMAT", `${path} was written by a later release`);
  if (header === null || keyring.keys.some(({ id }) => equalBytes(id, header.keyId))) return keyring;
  throw new EnvelopeError("FOREIGN_DIRECTORY", `${path} belongs to another data directory`);
}

export function writeKeyring(disk: Disk, directory: string, keyring: Keyring, masterKey: Uint8Array): void {
  replaceFile(disk, directory, `${directory}/${KEYRING_FILE}`, encodeKeyring(keyring, masterKey));
}

/** The header of an encrypted file on the disk that stores it; null for any other file. */
export function headerOf(disk: Disk, path: string): FileHeader | null {
  const file = disk.open(path, "read");
  try {
    return readFileHeader(file);
  } finally {
    file.close();
  }
}

/** Whether a node or `open` has created a database in the directory. */
export function hasIdentity(disk: Disk, directory: string): boolean {
  return disk.exists(`${directory}/${IDENTITY_FILE}`);
}

function holdsData(disk: Disk, directory: string): boolean {
  const isData = (name: string): boolean => name === IDENTITY_FILE || /^(shard|local)-/.test(name);
  return disk.exists(directory) && disk.list(directory).some(isData);
}

/** The end of a command's message, if it has failed because it has no key for an encrypted directory; else empty. */
export function keyAdvice({ code }: EnvelopeError, disk: Disk, directory: string, settings: KeySettings): string {
  const hasKey = settings.encryptionKeyFile !== undefined || settings.encryptionKeyCommand !== undefined;
  const isMissing = code === "CONFIG" && !hasKey && disk.exists(`${directory}/${KEYRING_FILE}`);
  return isMissing ? "; give --encryption-key-file or --encryption-key-command" : "";
}
