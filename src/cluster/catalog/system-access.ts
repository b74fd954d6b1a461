/** Reads and commands on the system buckets of the shards. That of shard 0 is the catalog. Main thread only. */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { CommandType } from "../../record/command-format.ts";
import { type Done, errorResult, isError, type Result } from "../../record/result.ts";
import { awaitedValue, type ReadPlace } from "../api/request.ts";

const NO_PAGE = errorResult("PROTOCOL", "the catalog has answered a listing with something else");

/** Linearizable access to the system buckets of the shards, wherever their leaders are. */
export interface SystemAccess {
  /** The number of shards that this node reaches. It covers every bucket that has been created by now. */
  readonly shardCount: number;
  /** Executes a command on the system bucket of a shard. */
  command(shard: number, type: CommandType, key: Uint8Array, value: Uint8Array, done: Done): void;
  /** Reads a key of the system bucket of a shard. */
  get(shard: number, key: Uint8Array, done: Done, place?: ReadPlace): void;
  /** Reads a page of the system bucket's keys. */
  page(shard: number, after: Uint8Array | null, pattern: Uint8Array, done: Done): void;
  /** Calls `again` soon for a request that has met a bucket in its switch so often. False if its time is up. */
  awaitSwitch(tries: number, again: () => void): boolean;
}

/** Returns a copy of a value in the catalog, or in the system bucket of another shard; null if the key is absent. */
export function catalogValue(
  access: SystemAccess,
  key: Uint8Array,
  shard: number = CATALOG_SHARD,
  place?: ReadPlace,
): Waiting<Uint8Array | null> {
  return awaitedValue<Uint8Array | null>((done) => {
    const take: Done = (result) => {
      if (result.kind === "version") done(new Uint8Array(result.value));
      else done(isError(result) ? result : null);
    };
    access.get(shard, key, take, place);
  });
}

/** Executes a command in the catalog, or in the system bucket of another shard. The result must have no bytes. */
export function catalogCommand(
  access: Pick<SystemAccess, "command">,
  type: CommandType,
  key: Uint8Array,
  value: Uint8Array,
  shard: number = CATALOG_SHARD,
): Waiting<Result> {
  return awaitedValue((done) => access.command(shard, type, key, value, done));
}

/** Lists the keys of the catalog that begin with a prefix. */
export function* catalogKeys(access: SystemAccess, prefix: string): Waiting<readonly string[]> {
  const keys: string[] = [];
  let after: Uint8Array | null = null;
  do {
    const page: CatalogPage = yield* catalogPage(access, prefix, after);
    keys.push(...page.keys);
    after = page.next;
  } while (after !== null);
  return keys;
}

interface CatalogPage {
  readonly keys: readonly string[];
  /** Null at the end. */
  readonly next: Uint8Array | null;
}

/** Reads the keys of the catalog that begin with a prefix, from behind a key on. */
export function catalogPage(access: SystemAccess, prefix: string, after: Uint8Array | null): Waiting<CatalogPage> {
  return awaitedValue((done) =>
    access.page(CATALOG_SHARD, after, utf8(`${prefix}*`), (result) => {
      if (result.kind === "page")
        done({ keys: result.keys.map((key) => text(key)), next: result.next?.slice() ?? null });
      else done(isError(result) ? result : NO_PAGE);
    }),
  );
}
