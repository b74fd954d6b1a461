/**
 * SWAPDB: one transaction reads all keys of two buckets and writes each to the other. Watches, histories and rights stay with the
 * buckets, and the limits of a transaction apply. Main thread only.
 */
import { NUMBERED_BUCKETS } from "../../../record/system/catalog-format.ts";
import type { InteractiveTransaction, TransactionTerms } from "../../../cluster/interactive/interactive.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import { errorResult, type Result, type ScanEntry } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { AUDITED } from "../../command/command-rights.ts";
import { bucketRights, keyRights } from "../../access/operation-rights.ts";
import type { ConnectedClient } from "../../command/command-client.ts";
import { command, type CommandEntry } from "../../command/command-table.ts";
import { errorOf } from "../../command/error-reply.ts";
import { numberedBucket, whenDone } from "../../admin/bucket-steps.ts";
import { type Done, replyWhenDone } from "../../command/replies.ts";

/** Each key is written in both buckets, and a transaction writes 10,000. */
const KEYS_MAX = 5_000;
const TIMEOUT_MS = 10_000;
const ATTEMPTS_MAX = 8;

// biome-ignore format: a table
export const SWAP_COMMANDS: readonly CommandEntry[] = [
  command("swapdb <number> <number>", 3, "Exchanges the keys of two small databases", swapdb,
    { rights: { kind: "everywhere", rights: bucketRights("emptyBucket") | keyRights("rename") }, audit: AUDITED,
      flags: "write fast @keyspace @dangerous", exclusive: true, docs: "server 4.0.0 O(N)" }),
];

function swapdb(client: ConnectedClient, request: RequestArguments): void {
  const numbers = [request.integer(1), request.integer(2)];
  const invalid = numbers.findIndex((number) => number === null || BigInt.asIntN(32, number) !== number);
  if (invalid >= 0) return client.replyError(`ERR invalid ${invalid === 0 ? "first" : "second"} DB index`);
  if (!numbers.every((number) => NUMBERED_BUCKETS.includes(String(number))))
    return client.replyError("ERR DB index is out of range");
  const { coordinator } = client;
  const done = replyWhenDone(client);
  const refreshed: Done = (error) => {
    const buckets = numbers.map((number) => numberedBucket(coordinator, String(number)).name);
    if (error !== null || buckets[0] === buckets[1]) done(error);
    else new Swap(client, buckets, done).attempt();
  };
  coordinator.buckets.refresh(whenDone(refreshed), 0);
}

class Swap {
  readonly #buckets: readonly string[];
  readonly #done: Done;
  readonly #terms: TransactionTerms;
  readonly #bytesMax: number;
  #transaction: InteractiveTransaction;
  #attemptCount = 0;
  /** `side` is the position of the entry's bucket. */
  #found: (ScanEntry & { readonly side: number })[] = [];

  constructor({ coordinator, login, limits }: ConnectedClient, buckets: readonly string[], done: Done) {
    this.#buckets = buckets;
    this.#done = done;
    this.#bytesMax = limits.valueBytesMax;
    this.#terms = {
      timeoutMs: TIMEOUT_MS,
      owner: login.sessionOwner,
      mayLock: (bucket, key) => login.principal.may(keyRights("lock"), bucket, rangeOf(key)),
    };
    this.#transaction = coordinator.interactive.begin(this.#terms);
  }

  /** A failed call makes all later ones fail, so only reads and the commit look at their results. */
  attempt(): void {
    this.#attemptCount += 1;
    this.#found = [];
    this.#transaction.start(() => this.#read(0, null));
  }

  #read(side: number, after: Uint8Array | null): void {
    const lower = after === null ? null : { key: after, isInclusive: false };
    const query = { prefix: EMPTY_BYTES, lower, upper: null, isReverse: false, keysOnly: false, limit: 0 };
    this.#transaction.range(this.#buckets[side]!, query, (page) => {
      if (page.kind !== "entries") return this.#end(page);
      for (const entry of page.entries) this.#found.push({ ...entry, side });
      const byteCount = this.#found.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      if (this.#found.length > KEYS_MAX || byteCount > this.#bytesMax)
        this.#end(
          errorResult(
            "TOO_LARGE",
            `SWAPDB moves at most ${KEYS_MAX} keys and ${this.#bytesMax} bytes; nothing was done`,
          ),
        );
      else if (page.isCut) this.#read(side, page.entries.at(-1)!.key);
      else if (side === 0) this.#read(1, null);
      else this.#write();
    });
  }

  #write(): void {
    const transaction = this.#transaction;
    for (const [side, bucket] of this.#buckets.entries()) {
      const own = this.#found.filter((entry) => entry.side === side);
      const others = this.#found.filter((entry) => entry.side !== side);
      const operations = [
        ...own.map(({ key }) => writeOf(CommandType.delete, { key, value: EMPTY_BYTES, expiryMs: 0 })),
        ...others.map((entry) => writeOf(CommandType.put, entry)),
      ];
      transaction.execute(bucket, [{ conditions: [], operations }], 0, () => undefined);
    }
    transaction.commit(undefined, (result) => this.#end(result));
  }

  #end(result: Result): void {
    const isContended = result.kind === "error" && (result.code === "CONFLICT" || result.code === "DEADLOCK");
    if (isContended && this.#attemptCount < ATTEMPTS_MAX) {
      this.#transaction = this.#transaction.repeated(this.#terms);
      return this.attempt();
    }
    this.#transaction.rollBack("has ended");
    this.#done(errorOf(result));
  }
}

function writeOf(type: CommandType, { key, value, expiryMs }: ScanEntry): TransactionOperation {
  return { kind: "write", type, modifiers: 0, key, value, expiryMs };
}
