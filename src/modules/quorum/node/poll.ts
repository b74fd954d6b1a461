/**
 * One request to the owners of some keys, until enough of them have answered for its level. A write goes to all owners.
 * A read goes to as few as the level needs, and to further ones when one of those fails or is slow. Main thread only.
 */
import { assert } from "../../../core/assert.ts";
import type { NodeId } from "../../../core/ids.ts";
import { type ErrorResult, errorResult, type Result } from "../../../record/result.ts";
import type { Waiter } from "../../../cluster/api/request.ts";
import { type ReplicaLinks, SILENT, UNREACHABLE } from "./replica-links.ts";
import { type Ask, AskKind } from "./replica-frame-format.ts";
import type { OwnerSet, Quorum } from "../../../cluster/members/token-ring.ts";

/** The state of an owner in a poll. The order matters: `#shortSet` counts the owners from some state on. */
const State = { failed: 0, unasked: 1, asked: 2, answered: 3 } as const;

const SHARED_CODES: readonly string[] = ["DISKFULL", "TOO_LARGE", "OVERLOADED", "CORRUPTION"];

/** An owner has another epoch of the ring, so the request must be made again. */
export const STALE = errorResult("UNAVAILABLE", "the ring has changed during the request; it is safe to retry");

export interface Refusal extends ErrorResult {
  /** It is a write at ONE, and this node has no working connection to any owner. */
  readonly isCutOff?: boolean;
}

export interface PollContext {
  readonly links: ReplicaLinks;
  readonly ring: { readonly epoch: number };
  nameOf(node: NodeId): string;
  /** Calls `widen` of a read that is not over soon. */
  watch(poll: Poll): void;
}

export abstract class Poll implements Waiter {
  /** The outcome is decided. Writes may still wait for further owners. */
  isOver = false;
  /** Whether an owner may have executed the request. */
  mayBeStored = false;
  protected readonly context: PollContext;
  protected readonly quorum: Quorum;
  protected readonly ask: Ask;
  readonly #states: number[];
  /** By place. */
  #failures: ErrorResult[] | null = null;
  #openCount = 0;
  #isAsking = false;
  #isSettled = false;

  constructor(context: PollContext, quorum: Quorum, ask: Ask) {
    this.context = context;
    this.quorum = quorum;
    this.ask = ask;
    this.#states = new Array<number>(quorum.nodes.length).fill(State.unasked);
  }

  /** An owner has answered. The result is valid during the call. `isLast`: the poll ends with this answer. */
  protected abstract answered(result: Result, isLast: boolean, place: number): void;
  /** Called once, with null if the level was reached. */
  protected abstract ended(failure: ErrorResult | null): void;
  /** Called once after `ended`, when no owner is awaited any more. */
  protected settled(_missed: readonly NodeId[]): void {}

  /** Asks no owner if too few are reachable, so such a write is known to have stored nothing. */
  begin(): void {
    const { nodes } = this.quorum;
    for (let place = 0; place < nodes.length; place++)
      if (!this.context.links.canAsk(nodes[place]!)) this.#fail(place, UNREACHABLE);
    if (this.#failures !== null && this.#shortSet(State.unasked) !== null)
      return this.#end(this.#refusal(State.unasked));
    this.#askOwners(this.ask.kind === AskKind.merge);
    if (!this.isOver && this.ask.kind !== AskKind.merge) this.context.watch(this);
  }

  /** Asks all remaining owners. False if there are none. */
  widen(): boolean {
    if (this.isOver || !this.#states.includes(State.unasked)) return false;
    this.#askOwners(true);
    return true;
  }

  resolve(place: number, result: Result): void {
    assert(this.#states[place] === State.asked, "an owner answers once, and only if it was asked");
    this.#openCount -= 1;
    if (result.kind === "error") {
      this.#fail(place, result);
      if (result.code === "FENCED" && this.context.ring.epoch !== this.ask.epoch) this.#end(STALE);
      else if (!this.isOver && !this.#isAsking) return this.#askOwners(false);
    } else {
      this.#states[place] = State.answered;
      this.mayBeStored = true;
      const isLast = !this.isOver && this.#shortSet(State.answered) === null;
      if (!this.isOver) this.answered(result, isLast, place);
      if (isLast) this.#end(null);
    }
    this.#settle();
  }

  get isAwaitingAny(): boolean {
    return this.#openCount > 0;
  }

  protected isAwaiting(place: number): boolean {
    return this.#states[place] === State.asked;
  }

  #askOwners(asksAll: boolean): void {
    this.#isAsking = true;
    for (let place = this.#nextPlace(asksAll); place >= 0; place = this.#nextPlace(asksAll)) {
      this.#states[place] = State.asked;
      this.#openCount += 1;
      this.context.links.ask(this.quorum.nodes[place]!, this.ask, this, place);
    }
    this.#isAsking = false;
    this.#settle();
  }

  /** The owner to ask next, or −1. A slow owner is chosen only if there is no other. */
  #nextPlace(asksAll: boolean): number {
    if (asksAll) return this.#states.indexOf(State.unasked);
    let slowPlace = -1;
    for (const place of this.isOver ? [] : (this.#shortSet(State.asked)?.places ?? [])) {
      if (this.#states[place] !== State.unasked) continue;
      if (!this.context.links.isSlow(this.quorum.nodes[place]!)) return place;
      if (slowPlace < 0) slowPlace = place;
    }
    return slowPlace;
  }

  /** The first set with too few owners in this state or a later one. */
  #shortSet(state: number): OwnerSet | null {
    for (const set of this.quorum.sets) if (this.#count(set, state) < set.neededCount) return set;
    return null;
  }

  #count({ places }: OwnerSet, state: number): number {
    let count = 0;
    for (const place of places) if (this.#states[place]! >= state) count++;
    return count;
  }

  #fail(place: number, failure: ErrorResult): void {
    this.#states[place] = State.failed;
    this.#failures ??= [];
    this.#failures[place] = failure;
    this.mayBeStored ||= failure.code === "UNKNOWN_OUTCOME";
  }

  #end(failure: ErrorResult | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.ended(failure);
  }

  /** A poll fails only after its last answer, so that the refusal says how many there were. */
  #settle(): void {
    if (this.#openCount > 0 || this.#isAsking || this.#isSettled) return;
    this.#isSettled = true;
    if (!this.isOver) this.#end(this.#refusal(State.answered));
    if (this.#failures !== null && this.#states.includes(State.answered))
      this.settled(this.quorum.nodes.filter((_, place) => this.#states[place] === State.failed));
  }

  #refusal(state: number): Refusal {
    const { nodes, level } = this.quorum;
    assert(this.#shortSet(state) !== null, "a poll fails only if too few owners are left for its level");
    const set = this.#shortSet(State.unasked) ?? this.#shortSet(state)!;
    const failures = set.places.flatMap((place) => {
      const failure = this.#failures?.[place];
      return failure === undefined
        ? []
        : [{ code: failure.code, text: `${this.context.nameOf(nodes[place]!)}: ${failure.message}` }];
    });
    const count = `${this.#count(set, state)} of ${set.places.length} replicas ${state === State.answered ? "answered" : "can answer"}`;
    const message = `${count}, and ${level.toUpperCase()} needs ${set.neededCount} (${failures.map(({ text }) => text).join("; ")})`;
    // A reason that all owners share is more useful than the missing quorum.
    const { code } = failures[0]!;
    const isShared =
      SHARED_CODES.includes(code) && failures.filter((one) => one.code === code).length === set.places.length;
    const isCutOff =
      this.ask.kind === AskKind.merge &&
      level === "one" &&
      set.places.every((place) => [UNREACHABLE, SILENT].includes(this.#failures![place]!));
    return { ...errorResult(isShared ? code : "NO_QUORUM", message), isCutOff };
  }
}
