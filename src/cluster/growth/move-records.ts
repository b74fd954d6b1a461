/**
 * Reads and changes the catalog's record of moves (record/system/move-format.ts). It also reads the other records that
 * concern a move. Main thread only.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { GrowthOutcome } from "../../core/reports/growth-report.ts";
import { shardsOf } from "../../core/token-table.ts";
import { catching, runAll, type Waiting } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import { ARRIVAL, arrivalKey } from "../../record/system/arrival-format.ts";
import { decodeMoves, MOVES, MOVES_KEY, type Move, type Moves } from "../../record/system/move-format.ts";
import { PIN_PREFIX, pinIn } from "../../record/system/pin-format.ts";
import { catalogCommand, catalogKeys, catalogValue, type SystemAccess } from "../catalog/system-access.ts";
import type { Moments } from "../moments/moments.ts";

/** A change is tried so often while others change the record. */
const CHANGE_TRIES = 16;
const OUTCOMES_MAX = 32;
const FAILURE_LENGTH_MAX = 300;

const CONTENDED = new EnvelopeError("UNAVAILABLE", "others keep changing the moves; nothing was done");

export class MoveRecords {
  readonly #system: SystemAccess;
  readonly #moments: Moments;

  constructor(system: SystemAccess, moments: Moments) {
    this.#system = system;
    this.#moments = moments;
  }

  *read(): Waiting<Moves> {
    return decodeMoves(yield* catalogValue(this.#system, MOVES_KEY));
  }

  /** Whether the log is archived. The archive holds pins that keep all later versions. */
  *isArchived(): Waiting<boolean> {
    const keys = (yield* catalogKeys(this.#system, PIN_PREFIX)).map((key) => utf8(key));
    const values = yield* runAll(keys.map((key) => catalogValue(this.#system, key)));
    return keys.some((key, at) => pinIn(key, values[at]!)?.keepsLater === true);
  }

  /** The keys of the first round that the targets have stored. */
  *arrivedKeyCount({ newId, to }: Move): Waiting<number> {
    const values = yield* runAll(shardsOf(to).map((shard) => catalogValue(this.#system, arrivalKey(newId), shard)));
    return values.reduce((sum, value) => sum + (value === null ? 0 : decodeWhole(ARRIVAL, value)!.keyCount), 0);
  }

  /**
   * Stores what `change` makes of the present record, and returns that. `change` may throw, and may be called again.
   * Pins that the record no longer names are released. After a crash they end with their leases.
   */
  *change(change: (moves: Moves) => Moves): Waiting<Moves> {
    for (let tries = 0; tries < CHANGE_TRIES; tries++) {
      const present = yield* this.read();
      const next = change(present);
      if (next === present) return present;
      const stored = yield* catching(this.replace(present, next), "CONFLICT");
      if (!(stored instanceof EnvelopeError)) return stored;
    }
    throw CONTENDED;
  }

  /** Throws CONFLICT if `present` is outdated, or the bucket of a move that begins or switches has been changed. */
  *replace(present: Moves, changed: Moves): Waiting<Moves> {
    const next = { ...changed, version: present.version + 1 };
    const value = encodeWhole(MOVES, next);
    yield* catalogCommand(this.#system, CommandType.changeMoves, MOVES_KEY, value);
    const kept = pinsOf(next.move).map(({ id }) => id);
    for (const pin of pinsOf(present.move)) if (!kept.includes(pin.id)) this.#moments.releaseSoon(pin);
    return next;
  }
}

export function pinsOf(move: Move | null): readonly NonNullable<Move["pin"]>[] {
  return [move?.since ?? [], move?.pin ?? []].flat();
}

/** The record after the order or the goal with this ticket has ended. A switched move of it stays until it is open. */
export function withOutcome(moves: Moves, { ticket, bucket, failure }: GrowthOutcome): Moves {
  const { goal, orders, move, outcomes } = moves;
  return {
    ...moves,
    goal: goal?.ticket === ticket ? null : goal,
    orders: orders.filter((order) => order.ticket !== ticket),
    move: move?.ticket === ticket && !move.isSwitched ? null : move,
    outcomes: [...outcomes, { ticket, bucket, failure: shortened(failure) }].slice(-OUTCOMES_MAX),
  };
}

/** The record after the present move has ended for good. A growth continues with its next bucket. */
export function afterMove(moves: Moves, { ticket, bucket }: Move, failure: string | null): Moves {
  const { goal, orders } = moves;
  const rest = { ...moves, move: null };
  if (orders.some((order) => order.ticket === ticket)) return withOutcome(rest, { ticket, bucket, failure });
  if (goal?.ticket !== ticket) return rest;
  const own = failure && shortened(`'${bucket}' was not widened: ${failure}`);
  return { ...rest, goal: { ...goal, passed: bucket, failure: goal.failure ?? own } };
}

function shortened(failure: string | null): string | null {
  return failure?.slice(0, FAILURE_LENGTH_MAX).toWellFormed() ?? null;
}
