/**
 * The lock of a move on its whole bucket: a two-phase commit whose home is shard 0. Writes and other locks wait for it,
 * and plain reads continue. Its decision switches the catalog's entry, and each part fences the old id in the command
 * that drops its lock. If this node fails, commit/recovery.ts ends it either way. Main thread only.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { shardsOf } from "../../core/token-table.ts";
import { catching, type Waiting } from "../../core/waiting.ts";
import { OK, orThrow } from "../../record/result.ts";
import { KEEPS_ARCHIVE, newStream, WaitPolicy } from "../../record/system/commit-format.ts";
import type { Move } from "../../record/system/move-format.ts";
import { Attempt } from "../commit/attempt.ts";
import { newPart, type CommitPart } from "../commit/plan.ts";
import { deliver } from "../commit/steps.ts";
import type { Dispatcher, RoutingParts } from "../routing/dispatcher.ts";

/** The lease also covers the last round, which counts as so many further parts. */
const ROUND_PARTS = 10;
/** On slow disks a lease can end before the decision. Each such loss lengthens the next one, up to this factor. */
const LEASE_FACTOR_MAX = 8;
/** The first try often only learns the epoch of shard 0 (commit/attempt.ts). */
const LOCK_TRIES = 3;

/** `refused`: the lock was not granted. `released`: the bucket is unlocked and has not been switched. */
export type LockEnding = "refused" | "released" | "switched";

interface Work {
  copy(): Waiting<boolean>;
  keepsArchive(): boolean;
}

export class MoveLock {
  readonly #node: RoutingParts;
  readonly #dispatcher: Dispatcher;
  readonly #epochs: number[] = [];
  #leaseFactor = 1;

  constructor(node: RoutingParts, dispatcher: Dispatcher) {
    this.#node = node;
    this.#dispatcher = dispatcher;
  }

  /**
   * Runs `copy` under the lock. The bucket is switched if it returns true, after a whole further round. `keepsArchive`
   * is asked then.
   */
  *during(move: Move, copy: Work["copy"], keepsArchive = (): boolean => false): Waiting<LockEnding> {
    const work = { copy, keepsArchive };
    let ending: LockEnding = "refused";
    for (let tries = 0; ending === "refused" && tries < LOCK_TRIES; tries++) ending = yield* this.#try(move, work);
    if (ending === "switched") this.#leaseFactor = 1;
    return ending;
  }

  *#try({ oldId, round, from }: Move, work: Work): Waiting<LockEnding> {
    const attempt = this.#newAttempt();
    const ranges = [{ bucket: oldId, low: EMPTY_BYTES, high: null, count: 0 }];
    const parts = [...new Set([CATALOG_SHARD, ...shardsOf(from)])].map((shard) => ({
      ...newPart(shard, ranges, WaitPolicy.patient),
      move: { oldId, round: round + 1 },
    }));
    attempt.allowFor(this.#leaseFactor * (parts.length + ROUND_PARTS), 0);
    const outcome = yield* catching(this.#lockAndDecide(attempt, parts, work));
    yield* deliver(this.#dispatcher, attempt.close());
    if (outcome instanceof EnvelopeError) throw outcome;
    return outcome;
  }

  *#lockAndDecide(attempt: Attempt, parts: readonly CommitPart[], work: Work): Waiting<LockEnding> {
    const refusal = yield* attempt.lock(parts);
    if (refusal?.kind === "done") orThrow(refusal.result);
    else if (refusal?.fencedIn !== undefined) orThrow(refusal.cause);
    if (refusal !== null) return "refused";
    if (!(yield* work.copy())) return "released";
    const ending = yield* attempt.decide(OK, work.keepsArchive() ? KEEPS_ARCHIVE : null);
    if (ending.kind === "done") orThrow(ending.result);
    else this.#leaseFactor = Math.min(2 * this.#leaseFactor, LEASE_FACTOR_MAX);
    return ending.kind === "done" ? "switched" : "released";
  }

  #newAttempt(): Attempt {
    const node = this.#node;
    // The lease is long. The term lets every leader end the lock at once when shard 0 has had another election.
    const sequence = node.lanes[CATALOG_SHARD]!.group.term;
    return new Attempt({
      node,
      dispatcher: this.#dispatcher,
      ordering: null,
      id: { stream: newStream(node.identity.nodeId, node.random), sequence },
      isUnlogged: false,
      once: undefined,
      isPatient: true,
      epochs: this.#epochs,
      growths: new Map(),
      allowance: null,
    });
  }
}
