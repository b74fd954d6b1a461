/**
 * Keeps the writes that an owner has missed, and delivers them when it is back. Hints only make a repair quicker: they
 * count for no level, and a sweep does their work if they are lost, dropped or too old. They are stored as keys of the
 * local shard. Main thread only.
 *
 *   key     u16 the owner, u32 the bucket, the user's key
 *   value   u64 the time at which the write was made, the version
 */
import { assert } from "../../../core/assert.ts";
import { decodeWhole, encodeWhole, nodeField, record, rest, u32, u64 } from "../../../core/bytes/message-fields.ts";
import { OS_DECIDES } from "../../../core/durability.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { QuorumLimits } from "../../../core/levels.ts";
import type { QuorumCounts } from "../../../core/reports/quorum-report.ts";
import { awaitedAll, run, type Waiting } from "../../../core/waiting.ts";
import { CommandType, KEY_BYTES_LIMIT } from "../../../record/command-format.ts";
import { type Done, isError, NIL, type Result, type ScanEntry } from "../../../record/result.ts";
import { waiterOf } from "../../../cluster/api/request.ts";
import { LocalBucket, type LocalShard } from "./local-shard.ts";
import { isTimely, MESSAGE_AGE_MS_MAX, type QuorumHost, pause, paceMs } from "./quorum-host.ts";
import { type Ask, AskKind, SWEEP_PAGE } from "./replica-frame-format.ts";
import type { ReplicaLinks } from "./replica-links.ts";

const KEY = record({ node: nodeField, bucket: u32, key: rest });
const VALUE = record({ madeMs: u64, version: rest });
const RETRY_MS = 1_000;

export interface HintParts {
  readonly node: QuorumHost;
  readonly local: LocalShard;
  readonly links: ReplicaLinks;
  readonly counts: QuorumCounts;
  readonly limits: QuorumLimits;
  /** An owner lacks a write, and no hint will bring it. */
  needsSweep(): void;
}

/** The hints for one owner. The sizes may be too high, because overwritten and expired hints are not subtracted. */
interface Account {
  count: number;
  bytes: number;
  /** The time at which the newest one expires. */
  expiryMs: number;
  isDelivering: boolean;
}

export class Hints {
  readonly accounts = new Map<NodeId, Account>();
  readonly #parts: HintParts;
  #byteCount = 0;
  #stored: "uncounted" | "counting" | "counted" = "uncounted";

  constructor(parts: HintParts) {
    this.#parts = parts;
  }

  add(node: NodeId, { bucket, key, body, madeMs }: Ask): void {
    const { local, limits, counts } = this.#parts;
    const hint = {
      key: encodeWhole(KEY, { node, bucket, key }, key.length + 8),
      value: encodeWhole(VALUE, { madeMs, version: body }, body.length + 8),
      expiryMs: madeMs + MESSAGE_AGE_MS_MAX,
    };
    if (this.#byteCount + hint.key.length + hint.value.length > limits.hintBytes) return this.#dropped();
    if (hint.key.length > KEY_BYTES_LIMIT) return this.#dropped();
    counts.hintsStored += 1;
    this.#note(node, hint);
    local.write({ type: CommandType.put, bucket: LocalBucket.hints, durability: OS_DECIDES, ...hint }, this.#stores, 0);
  }

  tick(): void {
    const { node, local, links } = this.#parts;
    if (this.#stored === "uncounted" && !local.isStarting) run(this.#count());
    if (this.#stored !== "counted") return;
    for (const [owner, account] of this.accounts) {
      if (account.isDelivering) continue;
      if (account.expiryMs <= node.environment.clock.wallMs()) this.#subtract(owner, account);
      else if (links.canAsk(owner) || node.members.get(owner) === null) run(this.#deliver(owner, account));
    }
  }

  readonly #stores = waiterOf((result) => isError(result) && this.#dropped());

  #dropped(): void {
    this.#parts.counts.hintsDropped += 1;
    this.#parts.needsSweep();
  }

  #note(node: NodeId, { key, value, expiryMs }: ScanEntry): void {
    const account = this.accounts.getOrInsertComputed(node, () => ({
      count: 0,
      bytes: 0,
      expiryMs,
      isDelivering: false,
    }));
    account.count += 1;
    account.bytes += key.length + value.length;
    account.expiryMs = Math.max(account.expiryMs, expiryMs);
    this.#byteCount += key.length + value.length;
  }

  #subtract(node: NodeId, { count, bytes }: Pick<Account, "count" | "bytes">): void {
    const account = this.accounts.get(node)!;
    assert(count <= account.count && bytes <= account.bytes, "only counted hints are subtracted");
    account.count -= count;
    account.bytes -= bytes;
    this.#byteCount -= bytes;
    if (account.count === 0) this.accounts.delete(node);
  }

  /** Finds the hints of an earlier process. */
  *#count(): Waiting {
    this.#stored = "counting";
    for (let after: Uint8Array | null = null, isCut = true; isCut; ) {
      const page: Result = yield* this.#parts.local.page({ bucket: LocalBucket.hints, ...SWEEP_PAGE }, after);
      if (page.kind !== "entries") break;
      for (const hint of page.entries) this.#note(decodeWhole(KEY, hint.key)!.node, hint);
      after = page.entries.at(-1)?.key ?? null;
      isCut = page.isCut;
    }
    this.#stored = "counted";
  }

  *#deliver(owner: NodeId, account: Account): Waiting {
    const { node, local, limits } = this.#parts;
    const scan = { bucket: LocalBucket.hints, prefix: encodeWhole(nodeField, owner), ...SWEEP_PAGE };
    const before = { ...account };
    account.isDelivering = true;
    for (let after: Uint8Array | null = null; ; ) {
      const page: Result = yield* local.page(scan, after);
      if (page.kind !== "entries") break;
      const results = yield* awaitedAll(page.entries, (hint, answer: Done) => this.#send(owner, hint, answer));
      const sent = page.entries.filter((_, place) => !isError(results[place]));
      const removals = yield* local.writeAll(
        sent.map(({ key }) => ({ type: CommandType.delete, bucket: LocalBucket.hints, key, durability: OS_DECIDES })),
      );
      if (sent.length < results.length || removals.some(isError)) break;
      if (!page.isCut) {
        account.isDelivering = false;
        return this.#subtract(owner, before);
      }
      after = page.entries.at(-1)!.key;
      yield* pause(node, paceMs(page.entries, limits.moveBytesPerSecond));
    }
    yield* pause(node, RETRY_MS);
    account.isDelivering = false;
  }

  /**
   * A hint is dropped if its node does not own the key any more, because a former owner would never delete it. It is
   * also dropped if it was made by a clock that was ahead, because it would become valid after the purge of a later
   * tombstone.
   */
  #send(owner: NodeId, hint: ScanEntry, done: Done): void {
    const { node, links, counts } = this.#parts;
    const { bucket: id, key } = decodeWhole(KEY, hint.key)!;
    const { madeMs, version } = decodeWhole(VALUE, hint.value)!;
    const bucket = node.ring.current?.buckets.get(id);
    if (bucket?.ownersOf(key).includes(owner) !== true || !isTimely(madeMs, node.environment.clock.wallMs())) {
      this.#dropped();
      return done(NIL);
    }
    const answered = waiterOf((result) => {
      if (!isError(result)) counts.hintsDelivered += 1;
      done(result);
    });
    links.ask(
      owner,
      { kind: AskKind.fill, epoch: node.ring.epoch, bucket: id, madeMs, key, body: version },
      answered,
      0,
    );
  }
}
