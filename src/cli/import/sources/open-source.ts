/** Recognizes a source of keys by its address, or by the files in its directory. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import querystring from "node:querystring";
import { EnvelopeError } from "../../../core/errors.ts";
import { type InputFile, openInput } from "../input-file.ts";
import type { ImportInput } from "../options.ts";
import { EtcdSource } from "./etcd-source.ts";
import { openExportSource } from "./export-source.ts";
import type { KeySource, SourceAddress, SourceOptions } from "./key-source.ts";
import { openLevelDb } from "./leveldb-source.ts";
import { lmdbMagicAt } from "./lmdb-format.ts";
import { LmdbSource } from "./lmdb-source.ts";
import { RedisSource } from "./redis-source.ts";
import { sourceFile } from "./source-file.ts";

const ADDRESS = /^([a-z][a-z0-9]*):\/\//i;
const SCHEMES = new Map([
  ["redis", { open: RedisSource.open, port: 6379, isTls: false }],
  ["rediss", { open: RedisSource.open, port: 6379, isTls: true }],
  ["etcd", { open: EtcdSource.open, port: 2379, isTls: false }],
  ["etcds", { open: EtcdSource.open, port: 2379, isTls: true }],
  ["http", { open: EtcdSource.open, port: 80, isTls: false }],
  ["https", { open: EtcdSource.open, port: 443, isTls: true }],
]);

/** Whether the argument of `import` names a database, whose records have keys already. */
export function isDatabase(source: string): boolean {
  return ADDRESS.test(source) || isLevelDb(source) || isLmdb(source);
}

/** Whether it is a file or a pipe. A missing source or a directory gets the advice of `openSource`. */
export function isFile(source: string): boolean {
  return (
    source === "-" || (!isDatabase(source) && statSync(source, { throwIfNoEntry: false })?.isDirectory() === false)
  );
}

export async function openSource(input: ImportInput, options: SourceOptions, opened?: InputFile): Promise<KeySource> {
  const { file } = input;
  if (isLmdb(file)) return new LmdbSource(file, options);
  if (options.database !== null)
    throw new EnvelopeError("INVALID_ARGUMENT", "--source-database is for LMDB and RDB files only");
  if (isLevelDb(file)) return openLevelDb(file, options);
  if (ADDRESS.test(file)) return openServer(file, options);
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined && file !== "-") {
    const sources =
      "redis://host:port, etcd://host:port, a database's directory, an export, or with --key a file of records";
    throw new EnvelopeError("INVALID_ARGUMENT", `${file.replace(/.*@/, "")} does not exist; a source is ${sources}`);
  }
  if (found?.isDirectory() === true) {
    const what = `${file} is a directory without CURRENT (LevelDB) or data.mdb (LMDB)`;
    throw new EnvelopeError(
      "MISSING_FILE",
      `${what}; Redis and etcd are imported from a running server, by its address`,
    );
  }
  return openExportSource(input, options, opened ?? (await openInput(file)));
}

function isLevelDb(path: string): boolean {
  return existsSync(join(path, "CURRENT"));
}

function isLmdb(path: string): boolean {
  if (existsSync(join(path, "data.mdb"))) return true;
  return existsSync(path) && statSync(path).isFile() && lmdbMagicAt(sourceFile(path).read(0, 32)) !== null;
}

function openServer(text: string, options: SourceOptions): Promise<KeySource> {
  const url = URL.parse(text);
  const scheme = SCHEMES.get(url?.protocol.slice(0, -1) ?? "");
  if (url === null || scheme === undefined || url.hostname === "" || url.search !== "" || url.hash !== "") {
    // The text is not repeated, because it may contain a password.
    const forms = "redis://host:port[/database] or etcd://host:port (with TLS: rediss, etcds)";
    throw new EnvelopeError("INVALID_ARGUMENT", `the address of a source is ${forms}`);
  }
  const host = `${url.hostname}:${url.port || scheme.port}`;
  const path = url.pathname.slice(1);
  const address: SourceAddress = {
    name: `${url.protocol}//${host}${path === "" ? "" : `/${path}`}`,
    host,
    isTls: scheme.isTls,
    path,
    // Unlike decodeURIComponent, this keeps a percent sign that begins no escape.
    user: querystring.unescape(url.username),
    password: querystring.unescape(url.password) || (process.env["ENVELOPEDB_SOURCE_PASSWORD"] ?? ""),
  };
  return scheme.open(address, options);
}
