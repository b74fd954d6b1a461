/** The interface between `import` and a source of keys: another database, or an export. */
import type { TargetTls } from "../../../client/target.ts";
import type { KeyEntry } from "../../export/key-entry.ts";

/** A batch from a database's files ends when it reaches one of these. */
export const BATCH_KEYS = 1_000;
export const BATCH_BYTES = 4 * 1024 * 1024;
/** No node accepts a longer value. */
export const VALUE_BYTES_MAX = 48 * 1024 * 1024;

export interface KeyBatch {
  /** Entries before the position of a resumed import. They are only needed to notice repeated keys. */
  readonly stored?: readonly KeyEntry[];
  readonly entries: readonly KeyEntry[];
  /** One message for each key or record that cannot be imported. */
  readonly problems: readonly string[];
  /** `batches` continues from here with the next batch. */
  readonly position: string;
}

export interface KeySource {
  /** The name in messages and in the checkpoint. It contains no password. */
  readonly name: string;
  /** The texts of its libraries of functions (libraries.ts), or why it does not tell them. */
  readonly libraries?: readonly string[] | string;
  /** Why a position of an earlier run is no longer valid; null if it is. */
  whyStale(position: string): Promise<string | null>;
  /** Null: from the start. It may yield keys outside the prefix. */
  batches(position: string | null): AsyncGenerator<KeyBatch>;
  /** The part that has been read when so many keys have; null if it is unknown. */
  fraction(keyCount: number): number | null;
  /** See `OpenInput.isLog`. */
  isLog?(): boolean;
  close(): void | Promise<void>;
}

export interface SourceOptions {
  /** Only keys that begin with this are needed. */
  readonly prefix: Uint8Array;
  /** The certificates for an address with TLS. */
  readonly tls: TargetTls;
  /** A named database of LMDB; null: the main one. */
  readonly database: string | null;
  readonly note: (text: string) => void;
}

/** A server to import from. */
export interface SourceAddress {
  /** The address without user and password. */
  readonly name: string;
  /** host:port */
  readonly host: string;
  readonly isTls: boolean;
  /** Without the leading slash. */
  readonly path: string;
  /** Both are empty if they are not given. */
  readonly user: string;
  readonly password: string;
}

export const LOGIN_ADVICE = "give the login as user:password@host, or the password in ENVELOPEDB_SOURCE_PASSWORD";

/** The reason to skip a value of this length without reading it; null if it is short enough. */
export function whyTooLong(byteCount: number): string | null {
  return byteCount > VALUE_BYTES_MAX ? `its ${byteCount} bytes are more than a value can have` : null;
}
