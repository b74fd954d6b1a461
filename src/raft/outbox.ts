/**
 * Collects the content of the next Ready. Messages that depend on a term or vote that is not yet on disk wait in
 * `held`. Only pre-votes do not wait, because they promise nothing.
 */
import type { LogIndex, NodeId } from "../core/ids.ts";
import type { HardState } from "./hard-state.ts";
import type { RaftMessage } from "./messages.ts";
import type { EntryRead, ReadState, SnapshotOffer } from "./ready.ts";

interface Gathered {
  readonly messages: RaftMessage[];
  readonly readStates: ReadState[];
  readonly readFailures: number[];
  readonly snapshotsWanted: NodeId[];
  reads: EntryRead[];
  install: SnapshotOffer | null;
}

function newGathered(): Gathered {
  return { messages: [], readStates: [], readFailures: [], snapshotsWanted: [], reads: [], install: null };
}

export const NOTHING_GATHERED = newGathered();

export class Outbox {
  readonly #hardState: HardState;
  #gathered: Gathered | null = null;
  #held: RaftMessage[] = [];
  #readOutstanding = false;

  constructor(hardState: HardState) {
    this.#hardState = hardState;
  }

  send(message: RaftMessage): void {
    const isPromise = message.type !== "preVote" && message.type !== "preVoteReply";
    if (isPromise && !this.#hardState.isSaved) this.#held.push(message);
    else this.#open().messages.push(message);
  }

  /** The hard state is on disk, so waiting messages may be sent. Those of an older term are dropped. */
  releaseHeld(): void {
    for (const message of this.#held) if (message.term === this.#hardState.term) this.#open().messages.push(message);
    this.#held = [];
  }

  confirmRead(context: number, index: LogIndex): void {
    this.#open().readStates.push({ context, index });
  }

  failRead(context: number): void {
    this.#open().readFailures.push(context);
  }

  /** Requests old entries. False while an earlier request is open. */
  askEntries(from: LogIndex, bytesMax: number): boolean {
    if (this.#readOutstanding) return false;
    this.#readOutstanding = true;
    this.#open().reads = [{ from, bytesMax }];
    return true;
  }

  entriesArrived(): void {
    this.#readOutstanding = false;
  }

  wantSnapshot(member: NodeId): void {
    this.#open().snapshotsWanted.push(member);
  }

  install(offer: SnapshotOffer): void {
    this.#open().install = offer;
  }

  /** Whether there is an offer that the driver has not received yet. */
  get hasInstall(): boolean {
    return this.#gathered !== null && this.#gathered.install !== null;
  }

  /** Everything gathered since the last call; NOTHING_GATHERED if there is nothing. */
  take(): Gathered {
    const gathered = this.#gathered ?? NOTHING_GATHERED;
    this.#gathered = null;
    return gathered;
  }

  #open(): Gathered {
    this.#gathered ??= newGathered();
    return this.#gathered;
  }
}
