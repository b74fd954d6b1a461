/**
 * Reads the backups and segments of a location. Every read checks its checksum, and every error names its file.
 *
 * With a key, every file except the locks is sealed (env/encryption/sealed-format.ts), and the checksums in names are
 * HMACs: equal content still has one name, but a name does not confirm a guess about the content. Each run reads a
 * manifest before it writes or removes files, so a location never gets files of a second key.
 */
import { createHmac } from "node:crypto";
import { zstdDecompressSync } from "node:zlib";
import { decodeRows, type Row } from "../../core/reports/backup-row-format.ts";
import { plainBytes, text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { Shortage } from "../../core/shortage.ts";
import type { Location } from "./locations/location.ts";
import {
  BACKUP,
  BACKUP_NAME,
  type Backup,
  backupName,
  damaged,
  decodeManifest,
  fileName,
  Folder,
  idMs,
  type BackupPart,
  SEGMENT,
  type Segment,
  segmentName,
  sha256Of,
  type Span,
  spanOf,
  stampMs,
  type StoredFile,
} from "./manifest-format.ts";
import { overlapped } from "./overlapped.ts";
import { joinRows, patched } from "./parts.ts";
import { outcomeOf } from "../../env/retries.ts";
import { derived, isSealed, seal, SEAL_BYTES, unseal } from "../../env/encryption/sealed-format.ts";

/** More than a full part followed by the longest key and value. */
const UNPACKED_BYTES_MAX = 128 * 1024 * 1024;
const ZSTD_LEVEL = 3;
const PLAIN_MANIFEST = '{"format":';

export class Repository {
  readonly location: Location;
  readonly #key: Uint8Array | undefined;

  constructor(location: Location, key?: Uint8Array) {
    this.location = location;
    this.#key = key;
  }

  /** Compresses rows. `file` has the length that they have once they are stored. */
  async pack(rows: Uint8Array): Promise<{ readonly file: StoredFile; readonly packed: Uint8Array }> {
    const packed = plainBytes(await Bun.zstdCompress(rows, { level: ZSTD_LEVEL }));
    const bytes = packed.length + (this.#key === undefined ? 0 : SEAL_BYTES);
    return { file: { sha256: this.#checksumOf(packed), bytes }, packed };
  }

  /** The bytes of a file with this content. */
  stored(name: string, content: Uint8Array): Uint8Array {
    return this.#key === undefined ? content : seal(this.#key, name, content);
  }

  write(name: string, content: Uint8Array): Promise<void> {
    return this.location.write(name, this.stored(name, content));
  }

  /**
   * Newest first, by the stamps of the database: the clocks of the machines that took them may have been wrong. A
   * backup with a damaged manifest is placed by the time in its id.
   */
  async backupIds(): Promise<string[]> {
    const dated = overlapped(await this.#listedIds(), async (id) => {
      const backup = await orDamage(this.backup(id));
      if (backup instanceof EnvelopeError) return { id, ms: idMs(id), stamp: "" };
      return { id, ms: stampMs(backup.stamp), stamp: backup.stamp };
    });
    const all = await Array.fromAsync(dated);
    return all.sort((a, b) => b.ms - a.ms || b.stamp.localeCompare(a.stamp)).map(({ id }) => id);
  }

  /** The backup with this id, or without one all, newest first. Throws MISSING_FILE if there is none. */
  async chosenIds(id: string | undefined): Promise<string[]> {
    const ids = id === undefined ? await this.backupIds() : (await this.#listedIds()).filter((one) => one === id);
    if (ids.length > 0) return ids;
    const what = id === undefined ? "complete backup" : `backup ${id}; backup list shows the ids`;
    throw new EnvelopeError("MISSING_FILE", `${this.location.shown} has no ${what}`);
  }

  async backup(id: string): Promise<Backup> {
    const path = this.pathOf(backupName(id));
    const backup = decodeManifest(this.#contentOf(backupName(id), await this.#read(backupName(id))), BACKUP, path);
    if (backup.id !== id) throw damaged(path, "it is the manifest of another backup");
    return backup;
  }

  /** The newest backup that is readable and accepted. */
  async newest(accepts: (backup: Backup) => boolean): Promise<Backup | null> {
    return this.#first(await this.backupIds(), accepts);
  }

  /** An accepted backup, which is the newest one if all clocks were right. It reads fewer manifests than `newest`. */
  async recent(accepts: (backup: Backup) => boolean): Promise<Backup | null> {
    const nowMs = Date.now();
    const ids = (await this.#listedIds()).sort((a, b) => Number(idMs(a) > nowMs) - Number(idMs(b) > nowMs));
    return this.#first(ids, accepts);
  }

  async #listedIds(): Promise<string[]> {
    const files = await this.location.list(Folder.backups);
    return files
      .flatMap(({ name }) => BACKUP_NAME.exec(name)?.[1] ?? [])
      .sort()
      .reverse();
  }

  async #first(ids: readonly string[], accepts: (backup: Backup) => boolean): Promise<Backup | null> {
    for (const id of ids) {
      const backup = await orDamage(this.backup(id));
      if (!(backup instanceof EnvelopeError) && accepts(backup)) return backup;
    }
    return null;
  }

  /** The segments of a database, oldest first. */
  async spans(database: string): Promise<Span[]> {
    const names = (await this.location.list(Folder.log)).map(({ name }) => name).sort();
    return names.flatMap((name) => {
      const span = spanOf(name);
      return span?.database === database && segmentName(span) === name ? [span] : [];
    });
  }

  async segment(span: Span): Promise<Segment> {
    const name = segmentName(span);
    const segment = decodeManifest(this.#contentOf(name, await this.#read(name)), SEGMENT, this.pathOf(name));
    if (segmentName(segment) !== name) throw damaged(this.pathOf(name), "it is the manifest of another segment");
    return segment;
  }

  async partRows({ sha256, base, patch }: BackupPart): Promise<Row[]> {
    if (patch === undefined) return this.rows(base);
    const rows = patched(await this.rows(base), await this.rows(patch));
    if (sha256Of(joinRows(rows)) === sha256) return rows;
    throw damaged(this.pathOf(fileName(patch)), `it does not fit ${fileName(base)}`);
  }

  async rows(file: StoredFile, span?: Span): Promise<Row[]> {
    const path = this.pathOf(fileName(file, span));
    const packed = await this.packed(file, span);
    let bytes: Uint8Array;
    try {
      bytes = plainBytes(zstdDecompressSync(packed, { maxOutputLength: UNPACKED_BYTES_MAX }));
    } catch (cause) {
      throw damaged(path, (cause as Error).message);
    }
    return decodeRows(bytes, path);
  }

  async packed(file: StoredFile, span?: Span): Promise<Uint8Array> {
    const name = fileName(file, span);
    const bytes = await this.#read(name);
    if (bytes.length !== file.bytes) throw damaged(this.pathOf(name), `${bytes.length} bytes instead of ${file.bytes}`);
    const packed = this.#contentOf(name, bytes);
    if (this.#checksumOf(packed) !== file.sha256) throw damaged(this.pathOf(name), "its checksum is wrong");
    return packed;
  }

  pathOf(name: string): string {
    return `${this.location.shown}/${name}`;
  }

  #checksumOf(packed: Uint8Array): string {
    if (this.#key === undefined) return sha256Of(packed);
    return createHmac("sha256", derived(this.#key, "backup names", 32))
      .update(packed)
      .digest("hex");
  }

  /** Throws CONFIG for a missing or wrong key, which `orDamage` does not take for damage. */
  #contentOf(name: string, bytes: Uint8Array): Uint8Array {
    const refusal = (why: string): EnvelopeError => new EnvelopeError("CONFIG", `${this.pathOf(name)} is ${why}`);
    if (this.#key === undefined) {
      if (isSealed(bytes)) throw refusal("encrypted, and no key was given");
      return bytes;
    }
    if (text(bytes.subarray(0, PLAIN_MANIFEST.length)) === PLAIN_MANIFEST)
      throw refusal("not encrypted: give no key, or use a new location for encrypted backups");
    const content = unseal(this.#key, name, bytes);
    if (content === "wrong key") throw refusal("encrypted with another key");
    if (content === "damaged") throw damaged(this.pathOf(name), "its checksum is wrong");
    if (content !== "newer format") return content;
    throw new EnvelopeError("NEWER_FORMAT", `${this.pathOf(name)} has a later format; use the release that wrote it`);
  }

  async #read(name: string): Promise<Uint8Array> {
    const bytes = await this.location.read(name);
    if (bytes === null) throw new EnvelopeError("MISSING_FILE", `${this.pathOf(name)} is missing`);
    return bytes;
  }
}

/** Returns the errors that concern one file, and throws those that concern the location. */
export async function orDamage<Result>(read: Promise<Result>): Promise<Result | EnvelopeError> {
  const outcome = await outcomeOf(read, ["CORRUPTION", "MISSING_FILE", "NEWER_FORMAT", "IO"]);
  if (outcome instanceof Shortage) throw outcome;
  return outcome;
}

/** The segments that continue a backup with this stamp without a gap. */
export function chainFrom(stamp: string, spans: readonly Span[]): Span[] {
  const chain: Span[] = [];
  for (const span of spans) {
    const reached = chain.at(-1)?.to ?? stamp;
    if (span.from <= reached && span.to > reached) chain.push(span);
  }
  return chain;
}
