/**
 * Clients that add to one ledger in every way, often racing for a key, while another asks for heads and proofs. After
 * the faults it reads all records. Every answer of the run must agree with them:
 *
 *   - no key has two records, and each record is from a write that was not refused
 *   - a write has all its records or none; an acknowledged one has them, under the number that it was told
 *   - every head is the root of a prefix of the records, so it extends all earlier heads
 *   - a head includes every write that was acknowledged before it was asked for
 */
import type { LedgerRecord } from "../../bridge/integrity-read-format.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import type { VerifiedHead } from "../../proofs/proof.ts";
import { readCheckpoint } from "../../proofs/verifier.ts";
import { CommandType, type Once } from "../../record/command-format.ts";
import { encodeRecord, nodeHash, recordHash } from "../../record/ledger/ledger-format.ts";
import { type ErrorResult, isError, type Result } from "../../record/result.ts";
import { ONCE_TRIES, OPEN_SESSION, readAtOnce, type Request, transact, write, writing } from "../requests.ts";
import type { Task } from "../tasks.ts";
import { asked, type Auditor, PLAIN_BUCKET } from "./auditor.ts";
import { NodeIntegrity } from "../../modules/integrity/node.ts";

const LEDGER = "ledger";
const SETTINGS = { integrity: "ledger", batch: 8 } as const;
/** The records of so many keys fill a good part of a memtable, so a freeze often cuts their transaction. */
const LARGE_KEY_COUNT = 40;

interface Addition {
  readonly keys: readonly string[];
  /** Unique. A two-phase commit also writes it as a key of the plain bucket. */
  readonly value: string;
  readonly isTwoPhase: boolean;
  readonly result: Result;
  readonly answeredAt: number;
}

export class LedgerClients {
  readonly #auditor: Auditor;
  readonly #additions: Addition[] = [];
  readonly #heads: { readonly head: VerifiedHead; readonly askedAt: number }[] = [];
  #nextKey = 0;
  #writerCount = 2;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  tasks(): readonly Task[] {
    return [...Array.from({ length: this.#writerCount }, () => this.#write()), this.#audit()];
  }

  *#write(): Task {
    const { tasks } = this.#auditor;
    yield* this.#auditor.create(LEDGER, SETTINGS);
    const opened = yield OPEN_SESSION;
    for (let sequence = 1; !tasks.isClosing; sequence++) {
      const isOnce = opened.kind === "integer" && tasks.random.chance(0.4);
      yield* this.#add(isOnce ? { session: Number(opened.value), sequence } : undefined);
    }
    this.#writerCount -= 1;
  }

  *#add(once: Once | undefined): Task {
    const { random } = this.#auditor.tasks;
    const how = random.weighted<"add" | "put" | "large" | "twoPhase">([
      [0.45, "add"],
      [0.1, "put"],
      [0.1, "large"],
      [0.35, "twoPhase"],
    ]);
    // The latest key may still be on its way.
    const newKey = (): string => `r${++this.#nextKey}`;
    const keys = how === "large" ? Array.from({ length: LARGE_KEY_COUNT - 1 }, newKey) : [];
    keys.push(random.chance(0.3) ? `r${this.#nextKey + random.pick([1, -LARGE_KEY_COUNT, 1])}` : newKey());
    const value = `v${this.#auditor.tick()}`;
    const type = how === "add" ? CommandType.addRecord : CommandType.put;
    const operations = keys.map((key) => writing(type, utf8(key), utf8(value)));
    if (how === "twoPhase") operations.push({ ...writing(type, utf8(value), utf8(value)), bucket: PLAIN_BUCKET });
    const options = { once, isVersioned: false };
    const request: Request =
      operations.length === 1
        ? write(LEDGER, operations[0]!, options)
        : transact(LEDGER, { conditions: [], operations }, options);
    let result = yield request;
    for (let tries = 1; once !== undefined && tries < ONCE_TRIES && isUnknown(result); tries++) result = yield request;
    if (result.kind !== "error") this.#auditor.tasks.work["ledger records"] += keys.length;
    this.#additions.push({ keys, value, isTwoPhase: how === "twoPhase", result, answeredAt: this.#auditor.tick() });
  }

  *#audit(): Task {
    const auditor = this.#auditor;
    const { random } = auditor.tasks;
    yield* auditor.create(LEDGER, SETTINGS);
    while (this.#writerCount > 0) {
      if (random.chance(0.2)) yield* auditor.compareRoots(LEDGER);
      else yield* this.#prove(random.chance(0.5) ? this.#additions.at(-1) : undefined);
    }
    while (!(yield* auditor.compareRoots(LEDGER)));
    while (!(yield* this.#prove(undefined)) && (yield* auditor.maySign()));
    const records = yield* allRecords();
    const fault = isError(records)
      ? records.message
      : ((yield* this.#wrongAddition(records)) ?? this.#wrongHead(records));
    if (fault !== null) auditor.tasks.violations.push(fault);
  }

  /** Asks for the record of an addition, or for the head. False after an error. */
  *#prove(addition: Addition | undefined): Task<boolean> {
    const { violations } = this.#auditor.tasks;
    const askedAt = this.#auditor.tick();
    const key = addition?.keys[0] ?? null;
    const found = yield* this.#auditor.prove(LEDGER, key, this.#heads.at(-1)?.head);
    if (!isError(found)) this.#heads.push({ head: readCheckpoint(found.note), askedAt });
    else if (found.code === "NO_KEY" && addition?.result.kind !== "error")
      violations.push(`the ledger denies the acknowledged record of ${key}`);
    if (!isError(found)) this.#auditor.tasks.work["ledger proofs"] += 1;
    return !isError(found);
  }

  *#wrongAddition(records: readonly LedgerRecord[]): Task<string | null> {
    const byKey = Map.groupBy(records, ({ key }) => text(key));
    for (const [key, { length }] of byKey) if (length > 1) return `the key ${key} has ${length} records`;
    const byValue = Map.groupBy(records, ({ value }) => text(value!));
    for (const { keys, value, isTwoPhase, result, answeredAt } of this.#additions) {
      const own = byValue.get(value) ?? [];
      const what = `${value} of ${keys[0]}, which was answered with ${result.kind === "error" ? result.code : "ok"},`;
      const counts = isUnknown(result) ? [0, keys.length] : [result.kind === "error" ? 0 : keys.length];
      if (!counts.includes(own.length)) return `${what} has ${own.length} of ${keys.length} records`;
      if (result.kind === "integer" && Number(result.value) !== own[0]!.number)
        return `${what} was told the number ${result.value}, and has ${own[0]!.number}`;
      const next = result.kind === "error" ? undefined : this.#heads.find(({ askedAt }) => askedAt > answeredAt);
      if (next !== undefined && next.head.size <= own.at(-1)!.number) return `${what} is missing in the next head`;
      // A write with an unknown outcome may have taken effect after the records were read.
      if (!isTwoPhase || (own.length === 0 && isUnknown(result)) || !this.#auditor.tasks.random.chance(0.2)) continue;
      const other = yield readAtOnce(PLAIN_BUCKET, utf8(value), "linearizable", true);
      if (other.kind === (own.length === 0 ? "version" : "nil")) return `${what} is in only one of its buckets`;
    }
    return null;
  }

  #wrongHead(records: readonly LedgerRecord[]): string | null {
    const known = new Map<string, Uint8Array>();
    const rootOf = (from: number, to: number): Uint8Array =>
      known.getOrInsertComputed(`${from} ${to}`, () => {
        if (to === from + 1)
          return recordHash(encodeRecord({ ...records[from]!, valueHash: sha256(records[from]!.value!) }));
        const middle = from + 2 ** Math.floor(Math.log2(to - from - 1));
        return nodeHash(rootOf(from, middle), rootOf(middle, to));
      });
    const wrong = this.#heads.find(
      ({ head: { size, root } }) => size > records.length || (size > 0 && rootOf(0, size).toBase64() !== root),
    );
    return wrong === undefined ? null : `the head of ${wrong.head.size} records is no prefix of the final ledger`;
  }
}

/** Only the rule of ledgers is taken for a certain refusal. */
function isUnknown(result: Result): boolean {
  return result.kind === "error" && result.code !== "APPEND_ONLY";
}

/** A node with damaged files has been removed by now, so CORRUPTION is final. */
function* allRecords(): Task<readonly LedgerRecord[] | ErrorResult> {
  const records: LedgerRecord[] = [];
  for (;;) {
    const query = { kind: "ledgerRecords", from: records.length, count: 1000, withValues: true } as const;
    const page = yield* asked((coordinator) =>
      coordinator.partOf(NodeIntegrity).read(coordinator.buckets.ref(LEDGER), query),
    );
    if (isError(page) && page.code === "CORRUPTION") return page;
    if (!isError(page) && records.push(...page.records) >= page.size) return records;
  }
}
