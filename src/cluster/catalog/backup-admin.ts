/** Serves backups, which run in another process: reads their pages and stores their reports. Main thread only. */
import type { BackupRead } from "../../bridge/backup-read-format.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { gather } from "../../core/waiting.ts";
import { decodeRunList, RUN_LIST_KEY, runKey } from "../../record/system/backup-runs-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, type Result } from "../../record/result.ts";
import type { SystemAccess } from "./bucket-admin.ts";
import { HAS_KEYS } from "../../core/reports/backup-row-format.ts";

/** The part of the dispatcher that backups use. */
interface Shards extends SystemAccess {
  submitOwn(shard: number, work: { readonly kind: "read"; readonly read: BackupRead }, done: Done): void;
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
  read(shard: number, read: BackupRead, done: Done): void {
    this.#shards.submitOwn(shard, { kind: "read", read }, done);
  }

  /** Result: bytes, one for each shard of each bucket, with the bits HAS_KEYS and HAS_PAGES. */
  probe(buckets: readonly number[], span: Pick<BackupRead, "stamp" | "since">, done: Done): void {
    const { shardCount } = this.#shards;
    const read = (index: number, answer: Done): void => {
      const bucket = buckets[Math.floor(index / shardCount)]!;
      this.read(index % shardCount, { type: "backup", bucket, ...span, place: null, bytesMax: 0 }, answer);
    };
    gather(buckets.length * shardCount, read, (results) =>
      done(
        errorAmong(results) ?? {
          kind: "bytes",
          bytes: Uint8Array.from(results, (one) =>
            one.kind === "integer" ? Number(one.value) : one.kind === "nil" ? 0 : HAS_KEYS,
          ),
        },
      ),
    );
  }

  /** Stores the report of a run. Result: bytes, which identify the database. */
  report(id: string, run: string, done: Done): void {
    this.#shards.command(CATALOG_SHARD, CommandType.reportBackup, utf8(id), utf8(run), done);
  }

  /** Reads the stored reports, in any order, or gives an error. */
  runs(done: (runs: string[] | Result) => void): void {
    this.#shards.get(CATALOG_SHARD, RUN_LIST_KEY, (list) => {
      if (list.kind !== "version") return done(list.kind === "error" ? list : []);
      const { ids } = decodeRunList(list.value);
      const runs: string[] = [];
      const read = (place: number, answer: Done): void =>
        this.#shards.get(CATALOG_SHARD, runKey(ids[place]!), (result) => {
          if (result.kind === "version") runs.push(text(result.value));
          answer(result);
        });
      gather(ids.length, read, (results) => done(errorAmong(results) ?? runs));
    });
  }
}
