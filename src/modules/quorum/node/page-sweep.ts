/**
 * Sweeps one page of this node's keys. It sends each other owner a digest of the versions that this owner should have.
 * If the owner's digest differs, the owner answers with its hashes, and gets the versions that it lacks. A node only
 * sends: it gets what it lacks from the sweeps of the others.
 *
 * What all owners have confirmed is then finished: a key that this node does not own any more is deleted, and a
 * tombstone gets its purge time. Main thread only.
 */
import { decodeWhole, encodeWhole } from "../../../core/bytes/message-fields.ts";
import type { NodeId } from "../../../core/ids.ts";
import { stampMs } from "../../../core/stamp.ts";
import { awaitedAll, run, type Waiting } from "../../../core/waiting.ts";
import { CommandType } from "../../../record/command-format.ts";
import { isLiveAt, purgeTimeIn, stampIn, withPurgeTime } from "../../../record/quorum-version-format.ts";
import { type Done, isError, type Result, type ScanEntry } from "../../../record/result.ts";
import { waiterOf } from "../../../cluster/api/request.ts";
import { ownedResult } from "../../../cluster/commit/read-results.ts";
import type { HintParts } from "./hints.ts";
import { PURGE_DELAY_MS, SKEW_MS_MAX } from "./quorum-host.ts";
import type { Replica } from "./replica.ts";
import { type Ask, AskKind, COMPARISON, HASHES, digestOf, versionHash } from "./replica-frame-format.ts";
import type { Ring, RingBucket } from "../../../cluster/members/token-ring.ts";

export type SweepParts = Omit<HintParts, "needsSweep"> & { readonly replica: Replica };

interface SweptKey extends ScanEntry {
  readonly hash: number;
  readonly owners: readonly NodeId[];
  /** The owners that have this version or a newer one, and whether one of them has a newer one. */
  confirmedCount: number;
  isOutdated: boolean;
}

export class PageSweep {
  /** The nodes that have failed to do their part. They are not asked again. */
  readonly missed: Set<NodeId>;
  readonly #parts: SweepParts;
  readonly #ring: Ring;
  readonly #bucket: RingBucket;
  readonly #madeMs: number;
  readonly #seed: number;

  /** Make it before the page is read, because the versions count as made at that time. */
  constructor(parts: SweepParts, ring: Ring, bucket: RingBucket, missed: Iterable<NodeId>) {
    this.missed = new Set(missed);
    this.#parts = parts;
    this.#ring = ring;
    this.#bucket = bucket;
    this.#madeMs = parts.node.environment.clock.wallMs();
    this.#seed = parts.node.random.u32();
  }

  *run(entries: readonly ScanEntry[]): Waiting {
    const { identity, ring } = this.#parts.node;
    const keys = entries.map((entry): SweptKey => {
      const owners = this.#bucket.ownersOf(entry.key);
      const confirmedCount = owners.includes(identity.nodeId) ? 1 : 0;
      return { ...entry, hash: versionHash(entry, this.#seed), owners, confirmedCount, isOutdated: false };
    });
    const peers = this.#ring.layout.hosts.map(({ id }) => id).filter((id) => id !== identity.nodeId);
    yield* awaitedAll(peers, (peer, done) => run(this.#exchange(peer, keys), done));
    const { phase } = this.#ring.layout;
    // A later layout may have made this node an owner again.
    if (phase === "moving" || ring.current !== this.#ring) return;
    const confirmed = keys.filter(({ owners, confirmedCount }) => confirmedCount === owners.length);
    yield* this.#clean(confirmed.filter(({ owners }) => !owners.includes(identity.nodeId)));
    if (phase === "settled") yield* this.#purge(confirmed);
  }

  *#exchange(peer: NodeId, all: readonly SweptKey[]): Waiting {
    const keys = all.filter(({ owners }) => owners.includes(peer));
    if (keys.length === 0 || this.missed.has(peer)) return;
    const comparison = { last: keys.at(-1)!.key, seed: this.#seed, digest: digestOf(keys.map(({ hash }) => hash)) };
    const question = this.#ask(AskKind.compare, keys[0]!.key, encodeWhole(COMPARISON, comparison));
    const [answer] = yield* this.#askAll([[peer, question]]);
    if (isError(answer)) return;
    const present = answer?.kind === "bytes" ? new Set(decodeWhole(HASHES, answer.bytes)) : null;
    const lacking = keys.filter(({ hash }) => present?.has(hash) === false);
    for (const key of keys) if (present?.has(key.hash) !== false) key.confirmedCount += 1;
    const results = yield* this.#askAll(lacking.map(({ key, value }) => [peer, this.#ask(AskKind.fill, key, value)]));
    for (const [place, key] of lacking.entries()) {
      if (!isError(results[place])) key.confirmedCount += 1;
      key.isOutdated ||= results[place]!.kind === "bytes";
    }
    this.#parts.counts.sentKeys += lacking.length;
  }

  *#clean(keys: readonly SweptKey[]): Waiting {
    const { node, local, counts } = this.#parts;
    const results = yield* local.writeAll(
      keys.map(({ key }) => ({ type: CommandType.delete, bucket: this.#bucket.id, key })),
    );
    if (results.some(isError)) this.missed.add(node.identity.nodeId);
    if (keys.length > 0) this.#parts.replica.marks.raise();
    counts.cleanedKeys += keys.length;
  }

  /** The first owner of a key does this. A value counts as expired when no clock can show an earlier time. */
  *#purge(confirmed: readonly SweptKey[]): Waiting {
    const { node, counts } = this.#parts;
    const due = confirmed.filter(
      ({ owners, value, isOutdated }) =>
        owners[0] === node.identity.nodeId &&
        !isOutdated &&
        !isLiveAt(this.#madeMs - 2 * SKEW_MS_MAX, value) &&
        purgeTimeIn(value) === 0,
    );
    counts.purgedKeys += due.length;
    yield* this.#askAll(
      due.flatMap(({ key, value, owners }) => {
        // Once an owner has forgotten the tombstone, every new write must have a later stamp.
        const purgeMs = Math.max(this.#madeMs, stampMs(stampIn(value))) + PURGE_DELAY_MS;
        const ask = this.#ask(AskKind.fill, key, withPurgeTime(value, purgeMs));
        return owners.map((owner) => [owner, ask] as const);
      }),
    );
  }

  #askAll(asks: readonly (readonly [NodeId, Ask])[]): Waiting<readonly Result[]> {
    return awaitedAll(asks, ([node, ask], answer: Done) => {
      const answered = waiterOf((result) => {
        if (isError(result)) this.missed.add(node);
        answer(ownedResult(result));
      });
      this.#parts.links.ask(node, ask, answered, 0);
    });
  }

  #ask(kind: AskKind, key: Uint8Array, body: Uint8Array): Ask {
    return { kind, epoch: this.#ring.epoch, bucket: this.#bucket.id, madeMs: this.#madeMs, key, body };
  }
}
