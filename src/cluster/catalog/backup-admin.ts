/** Serves backups, which run in another process: reads their pages and stores their reports. Main thread only. */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { awaited, gather, runAll, type Waiting } from "../../core/waiting.ts";
import { decodeRunList, RUN_LIST_KEY, runKey } from "../../record/system/backup-runs-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, isError, orThrow, type Result } from "../../record/result.ts";
import { awaitedValue } from "../api/request.ts";
import { catalogValue, type SystemAccess } from "./bucket-admin.ts";
import { HAS_KEYS } from "../../core/reports/backup-row-format.ts";

/** The part of the dispatcher that backups use. */
interface Shards extends SystemAccess {
  submitOwn(shard: number, work: { readonly kind: "read"; readonly read: ReadOf<"backup"> }, done: Done): void;
}

/** All methods except `runs` need Feature.backups. */
export class BackupAdmin {
  readonly #shards: Shards;

  constructor(shards: Shards) {
    this.#shards = shards;
  }

  /**
   * Reads a page. The leader first waits for transactions with locks in the bucket, so the page has all or none of each
   * transaction's writes.
   */
  read(shard: number, read: ReadOf<"backup">): Waiting<Uint8Array> {
    return awaitedBytes((done) => this.#shards.submitOwn(shard, { kind: "read", read }, done));
  }

  /** Returns one byte for each shard of each bucket, with the bits HAS_KEYS and HAS_PAGES. */
  *probe(buckets: readonly number[], span: Pick<ReadOf<"backup">, "stamp" | "since">): Waiting<Uint8Array> {
    const { shardCount } = this.#shards;
    const ask = (index: number, answer: Done): void => {
      const bucket = buckets[Math.floor(index / shardCount)]!;
      const read = { type: "backup", bucket, ...span, place: null, bytesMax: 0 } as const;
      this.#shards.submitOwn(index % shardCount, { kind: "read", read }, answer);
    };
    const results = yield* awaited<Result[]>((done) => gather(buckets.length * shardCount, ask, done));
    orThrow(errorAmong(results));
    return Uint8Array.from(results, (one) =>
      one.kind === "integer" ? Number(one.value) : one.kind === "nil" ? 0 : HAS_KEYS,
    );
  }

  /** Stores the report of a run. Returns the bytes that identify the database. */
  report(id: string, run: string): Waiting<Uint8Array> {
    return awaitedBytes((done) =>
      this.#shards.command(CATALOG_SHARD, CommandType.reportBackup, utf8(id), utf8(run), done),
    );
  }

  /** Reads the stored reports, in any order. */
  *runs(): Waiting<string[]> {
    const list = yield* catalogValue(this.#shards, RUN_LIST_KEY);
    const ids = list === null ? [] : decodeRunList(list).ids;
    const runs = yield* runAll(ids.map((id) => catalogValue(this.#shards, runKey(id))));
    return runs.flatMap((run) => (run === null ? [] : text(run)));
  }
}

/** Copies the bytes of a result, because they are valid only during its callback. */
function awaitedBytes(start: (done: Done) => void): Waiting<Uint8Array> {
  return awaitedValue<Uint8Array>((done) =>
    start((result) => done(isError(result) ? result : new Uint8Array(result.kind === "bytes" ? result.bytes : []))),
  );
}
