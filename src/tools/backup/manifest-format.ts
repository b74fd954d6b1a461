/**
 * The names and manifests in a location. A manifest is written after all files that it names, so it is what makes a
 * backup or a segment exist.
 *
 *   backups/<id>.json                        manifest of a backup
 *   files/<SHA-256>.zst                      rows (core/reports/backup-row-format.ts), shared by all backups
 *   log/<database>-<from>-<to>.json          manifest of a segment: the writes with stamps after `from`, up to `to`
 *   log/<database>-<from>-<to>.<SHA-256>.zst its rows
 *
 * A manifest is one line, {"format":1,"sha256":"…","content":{…}}, with the checksum of the content's text. Stamps are
 * 16 hexadecimal digits, so they compare as text.
 */
import { z } from "zod";
import { equalBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";

/**
 * A manifest has the lowest format that its content allows: 2 with a ledger, and 3 with collections. Readers
 * check it by encoding its content again, so they take any other number for damage.
 */
const FORMAT = 3;
export const Folder = { backups: "backups", files: "files", log: "log", locks: "locks" } as const;
export const BACKUP_NAME = /^backups\/(\d{8}T\d{6}\.\d{3}Z-[0-9a-f]{4})\.json$/;
/** This also matches the file that an interrupted write has left. */
export const SHARED_NAME = /^files\/[0-9a-f]{64}\.zst/;
const LOG_NAME = /^log\/([0-9a-f]{16})-([0-9a-f]{16})-([0-9a-f]{16})\./;

const COUNT = z.int().min(0);
/** Only with a ledger: the names of the cluster in the origins of its checkpoints. */
const CLUSTERS = z.array(z.string()).optional();
const HAS_COLLECTIONS = z.literal(true).optional();
const HEX = z.string().regex(/^[0-9a-f]{16}$/);
const SHA256 = z.string().regex(/^[0-9a-f]{64}$/);
const FILE = z.object({ sha256: SHA256, bytes: COUNT });

/** Consecutive keys of one shard: the rows of `base`, with those of `patch` in their place. */
const PART = z.object({
  /** The checksum of the rows after the patch has been applied. */
  sha256: SHA256,
  /** CRC-32 of the first and the last key, by which the next backup finds the part. */
  ends: z.tuple([COUNT, COUNT]),
  base: FILE,
  patch: FILE.optional(),
});

export const BACKUP = z.object({
  id: z.string(),
  database: HEX,
  stamp: HEX,
  shards: COUNT,
  /** False: only chosen buckets, and no users. */
  isWhole: z.boolean(),
  /** Taken by the start of a schedule, in a period that had its backup already. `--keep` does not count it. */
  isExtra: z.literal(true).optional(),
  /** Settings of buckets, users and roles. */
  catalog: z.array(PART),
  /** `pages` are those of the bucket's collections, whose heads are among its keys. */
  buckets: z.array(
    z.object({
      name: z.string(),
      id: COUNT,
      keys: COUNT,
      bytes: COUNT,
      parts: z.array(PART),
      pages: z.array(PART).optional(),
    }),
  ),
  /**
   * The quorum buckets among them. They were scanned after the moment, and the archived log has none of their writes.
   */
  scanned: z.array(z.string()).optional(),
  hasCollections: HAS_COLLECTIONS,
  clusters: CLUSTERS,
});

export const SEGMENT = z.object({
  database: HEX,
  /** Equal to `to` in the first segment of an archive. */
  from: HEX,
  to: HEX,
  /** The pin of `to`, from which the archive continues. */
  pin: z.string(),
  /**
   * Bucket 0 is the catalog, and pages have the id of their space (core/companions.ts). Within a bucket the versions of
   * a key are neighbours, newest first.
   */
  files: z.array(FILE.extend({ bucket: COUNT })),
  /** The quorum buckets, whose writes the segment lacks. */
  unlogged: z.array(z.string()).optional(),
  hasCollections: HAS_COLLECTIONS,
  clusters: CLUSTERS,
});

export type StoredFile = z.infer<typeof FILE>;
export type BackupPart = z.infer<typeof PART>;
export type Backup = z.infer<typeof BACKUP>;
export type Segment = z.infer<typeof SEGMENT>;
export type Span = Pick<Segment, "database" | "from" | "to">;

export function newBackupId(): string {
  return `${new Date().toISOString().replace(/[-:]/g, "")}-${crypto.randomUUID().slice(0, 4)}`;
}

/** The time in an id, which is that of the machine that took the backup. */
export function idMs(id: string): number {
  return Date.parse(id.replace(/^(....)(..)(.....)(..)(.*Z)-.*/, "$1-$2-$3:$4:$5"));
}

export function backupName(id: string): string {
  return `${Folder.backups}/${id}.json`;
}

export function segmentName({ database, from, to }: Span, extension = "json"): string {
  return `${Folder.log}/${database}-${from}-${to}.${extension}`;
}

/** The name of a file: with a span it belongs to a segment, and without one to a backup. */
export function fileName({ sha256 }: StoredFile, span?: Span): string {
  return span === undefined ? `${Folder.files}/${sha256}.zst` : segmentName(span, `${sha256}.zst`);
}

/** The segment to which a file belongs. */
export function spanOf(name: string): Span | null {
  const [, database, from = "", to = ""] = LOG_NAME.exec(name) ?? [];
  return database === undefined ? null : { database, from, to };
}

export function partsOf({ catalog, buckets }: Backup): readonly BackupPart[] {
  return [...catalog, ...buckets.flatMap(({ parts, pages = [] }) => [...parts, ...pages])];
}

export function filesOf({ base, patch }: BackupPart): readonly StoredFile[] {
  return patch === undefined ? [base] : [base, patch];
}

export function stampMs(stamp: string): number {
  return Number.parseInt(stamp.slice(0, 12), 16);
}

export function stampTime(stamp: string): string {
  return new Date(stampMs(stamp)).toISOString();
}

export function sha256Of(bytes: Uint8Array | string): string {
  return Bun.SHA256.hash(bytes, "hex");
}

export function encodeManifest(content: unknown): Uint8Array {
  const json = JSON.stringify(content);
  const format = "hasCollections" in Object(content) ? 3 : "clusters" in Object(content) ? 2 : 1;
  return utf8(`{"format":${format},"sha256":"${sha256Of(json)}","content":${json}}\n`);
}

/** Throws CORRUPTION or NEWER_FORMAT, which name `path`. */
export function decodeManifest<Content>(bytes: Uint8Array, schema: z.ZodType<Content>, path: string): Content {
  const document = parseIfJson(text(bytes));
  if (document === undefined) throw damaged(path, "it is not JSON");
  const { format, content = null }: { readonly format?: unknown; readonly content?: unknown } = document ?? {};
  if (typeof format === "number" && format > FORMAT) {
    throw new EnvelopeError("NEWER_FORMAT", `${path} has format ${format}; use the release that wrote it`);
  }
  if (!equalBytes(encodeManifest(content), bytes)) throw damaged(path, "its checksum is wrong");
  const parsed = schema.safeParse(content);
  if (parsed.success) return parsed.data;
  throw damaged(path, `its field ${parsed.error.issues[0]?.path.join(".")} is invalid`);
}

export function damaged(path: string, why: string): EnvelopeError {
  return new EnvelopeError("CORRUPTION", `${path} is damaged: ${why}`);
}

export function summaryOf(backup: Backup) {
  const { id, database, stamp, shards, isWhole, buckets, scanned } = backup;
  return {
    ...{ id, database, moment: stampTime(stamp), shards },
    buckets: isWhole ? null : buckets.map(({ name }) => name),
    ...(scanned !== undefined && { scanned }),
    keys: buckets.reduce((sum, { keys }) => sum + keys, 0),
    bytes: buckets.reduce((sum, { bytes }) => sum + bytes, 0),
    fileBytes: partsOf(backup)
      .flatMap(filesOf)
      .reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
