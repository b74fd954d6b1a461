/**
 * The ledgers of a shard. Every command on a ledger is staged (companion-writes.ts). `judge` then refuses it unless all
 * its versions add keys, and `follow` gives each of them the next record. A two-phase commit was judged under its locks
 * (cluster/commit/job-steps.ts), and is only followed.
 *
 * Records are written ahead of their keys, so the tables may have some of a command that runs again after a crash.
 * They have that command's stamp. So a ledger's size counts only the records of commands that are completely applied,
 * and the command writes the same records again. Shard thread.
 */
import { isLedger } from "../../../core/bucket-kinds.ts";
import { encodeAnswer, type IntegrityQuery } from "../../../bridge/integrity-read-format.ts";
import { HASH_BYTES, sha256 } from "../../../core/bytes/sha256.ts";
import { COMPANIONS } from "../../../core/companions.ts";
import { compareStamps, stampMilliseconds, stampOf } from "../../../core/stamp.ts";
import type { Logger } from "../../../env/environment.ts";
import { APPEND_ONLY, isAddition, NO_LEDGER } from "../../../keys/strings/ledger.ts";
import { CommandType } from "../../../record/command-format.ts";
import { decodeSaved, LEDGER_BOUNDS } from "../../../record/ledger/ledger-format.ts";
import { LedgerAudit } from "../../../record/ledger/ledger-audit.ts";
import { LedgerChain } from "../../../record/ledger/ledger-tree.ts";
import { errorResult, integerResult, type Result } from "../../../record/result.ts";
import { VersionKind } from "../../../record/version.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import type { Companion, CompanionSteps, CompanionWrites } from "../../../shard/companion-writes.ts";
import type { ShardVersion } from "../../../shard/store/open-versions.ts";
import { LedgerReader } from "../../../shard/reads/ledger-reader.ts";
import type { Applied } from "../../../shard/module-parts.ts";

interface OpenLedger {
  readonly reader: LedgerReader;
  readonly chain: LedgerChain;
  /** The size before the last command that was followed, and that command's stamp. */
  sizeBefore: number;
  stampHigh: number;
  stampLow: number;
}

type LedgerQuery = Extract<IntegrityQuery, { kind: `ledger${string}` }>;

const NO_RECORD = errorResult("NO_KEY", "the ledger has no record of this key; its absence cannot be proved");
const VALUE_HASH = new Uint8Array(HASH_BYTES);

export class Ledgers implements Companion {
  readonly kind = COMPANIONS.ledger;
  readonly bounds = LEDGER_BOUNDS;
  readonly buckets = new Set<number>();
  /** The ledgers in which the scrubber has found a fault, until a repair. */
  readonly faulty = new Set<number>();
  readonly #context: CommandContext;
  readonly #writes: CompanionWrites;
  readonly #applied: Applied;
  readonly #open = new Map<number, OpenLedger>();

  constructor(context: CommandContext, writes: CompanionWrites, applied: Applied) {
    this.#context = context;
    this.#writes = writes;
    this.#applied = applied;
    writes.add(this);
    context.store.settings.onChange((bucket, { more }) => {
      if (isLedger(more) && !context.fences.has(bucket)) this.buckets.add(bucket);
    });
    context.fences.onAdded((bucket) => {
      this.buckets.delete(bucket);
      this.faulty.delete(bucket);
      this.forget(bucket);
    });
  }

  /** Returns the result of the present command on a ledger. Its staged versions stay only if that is no error. */
  judge(result: Result): Result {
    const { store, command } = this.#context;
    const staged = store.takeStaged();
    if (staged.length === 0) return result;
    for (const { bucket, keyBytes, keyHash, kind, expiryMs } of staged) {
      const wasPresent = store.find(bucket, keyBytes, 0, keyBytes.length, keyHash);
      if (!isAddition(wasPresent, kind === VersionKind.tombstone, expiryMs)) return APPEND_ONLY;
    }
    const { size } = this.#opened(command.bucket).chain;
    if (command.type === CommandType.restoreRecord && decodeSaved(command.value()).number !== size)
      return errorResult("CONFLICT", `the next record of the ledger is number ${size}`);
    store.stageAgain(staged);
    return command.type === CommandType.addRecord ? integerResult(size) : result;
  }

  *follow(bucket: number, versions: readonly ShardVersion[]): CompanionSteps {
    if (versions.length === 0) return;
    const { command } = this.#context;
    const ledger = this.#opened(bucket);
    ledger.sizeBefore = ledger.chain.size;
    ledger.stampHigh = command.stampHigh;
    ledger.stampLow = command.stampLow;
    for (const { keyBytes: key, valueBytes, stampHigh, stampLow } of versions) {
      const isRestored = command.type === CommandType.restoreRecord;
      const timeMs = isRestored ? decodeSaved(command.value()).timeMs : stampMilliseconds(stampHigh, stampLow);
      for (const entry of ledger.chain.add({ timeMs, valueHash: sha256(valueBytes, VALUE_HASH), key })) {
        while (!this.#writes.writeAhead(ledger.reader.space, entry.key, entry.value, 0)) yield;
      }
    }
  }

  forget(bucket: number): void {
    this.#open.delete(bucket);
  }

  /** A repair has replaced data of the shard. */
  forgetAll(): void {
    this.#open.clear();
    this.faulty.clear();
  }

  /** The number of records of all commands that are completely applied. Throws CORRUPTION. */
  sizeOf(bucket: number): number {
    const { chain, sizeBefore, stampHigh, stampLow } = this.#opened(bucket);
    const isApplied = compareStamps(stampHigh, stampLow, this.#applied.stampHigh, this.#applied.stampLow) <= 0;
    return isApplied ? chain.size : sizeBefore;
  }

  /**
   * Recomputes a ledger in steps, and yields the bytes of each. A fault is logged. It makes the ledger undecided, so
   * that another member repairs it.
   */
  *scrub(bucket: number, log: Logger): Generator<number, void> {
    const reader = new LedgerReader(this.#context.store, bucket);
    const size = reader.sizeAt(stampOf(this.#applied));
    const fault = yield* new LedgerAudit(reader, bucket, reader.batch).run(size);
    if (fault === null) return void this.faulty.delete(bucket);
    this.faulty.add(bucket);
    const { name } = this.#context.store.settings.of(bucket)?.more.ledger ?? {};
    log.error("a ledger does not match its hashes", { bucket: name, why: fault.what });
    this.#writes.distrust(this, bucket, fault.key);
  }

  /** Throws CORRUPTION. */
  answer(bucket: number, query: LedgerQuery): Result {
    if (!this.buckets.has(bucket)) return NO_LEDGER;
    const size = this.sizeOf(bucket);
    const { reader } = this.#opened(bucket);
    if (query.kind === "ledgerRecords")
      return encodeAnswer(reader.records(size, query.from, query.count, query.withValues));
    if (query.kind === "ledgerBlocks") return encodeAnswer(reader.blocks(size, query.from, query.count));
    const { tree } = reader;
    const { index } = this.#applied;
    const asked = query.kind === "ledgerHead" ? (query.size ?? size) : query.since;
    if (asked > size) return errorResult("INVALID_ARGUMENT", `the ledger has ${size} records, not ${asked}`);
    if (query.kind === "ledgerHead") return encodeAnswer({ size: asked, root: tree.hash(0, asked), index });
    const number = query.key === null ? null : (reader.numberOf(query.key) ?? size);
    if (number !== null && number >= size) return NO_RECORD;
    const [record, path] = number === null ? [null, []] : [reader.record(number, true), tree.inclusion(number, size)];
    const consistency = tree.consistency(asked, size);
    return encodeAnswer({ size, root: tree.hash(0, size), index, consistency, record, path });
  }

  #opened(bucket: number): OpenLedger {
    const known = this.#open.get(bucket);
    if (known !== undefined) return known;
    const reader = new LedgerReader(this.#context.store, bucket);
    const size = reader.sizeAt(stampOf(this.#applied));
    const chain = LedgerChain.resume(reader.batch, size, (key) => reader.stored(key));
    const ledger = { reader, chain, sizeBefore: size, stampHigh: 0, stampLow: 0 };
    this.#open.set(bucket, ledger);
    return ledger;
  }
}
