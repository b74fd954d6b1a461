/**
 * Provides snapshots of a shard to members that are too far behind for its log. A snapshot is made on demand, shared by
 * all members that fetch it, and dropped when none has asked for a piece for a while. Followers fetch a limited number
 * of bytes at a time, as fast as they can. So a slow one costs the leader only its unsent pieces, and the disk space of
 * files that have been compacted meanwhile. Main thread only.
 */
import type { LogIndex, NodeId, Term } from "../../core/ids.ts";
import { RepeatedLine } from "../../core/text/repeated-line.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { type Answer, type Question, whyNot } from "../link/shard-questions.ts";
import type { SnapshotAsk, SnapshotGiven } from "./snapshot-frame-format.ts";

/** A snapshot is dropped after this time without a question. */
const IDLE_MS_MAX = 60_000;

export interface OfferedSnapshot {
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
  /** The encoded configuration at that index; empty for the initial one. */
  readonly configuration: Uint8Array;
}

/** The callbacks to the group whose snapshots these are. */
export interface SnapshotSourcePorts {
  ask(question: Question, done: (answer: Answer) => void): void;
  /** As `ask`, for a piece of up to `bytesMax` that goes to a member. It waits for memory first. */
  askPiece(to: NodeId, bytesMax: number, question: Question, done: (answer: Answer) => void): void;
  drop(id: number): void;
  /** Offers the snapshot to a follower, through Raft. */
  offer(to: NodeId, snapshot: OfferedSnapshot): void;
  /** There is no snapshot for this follower now. */
  failed(to: NodeId): void;
}

interface Made extends OfferedSnapshot {
  readonly description: Uint8Array;
}

export class SnapshotSource {
  readonly #shard: number;
  readonly #ports: SnapshotSourcePorts;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #failedLine: RepeatedLine;
  readonly #waiting = new Set<NodeId>();
  #made: Made | null = null;
  #isMaking = false;
  #usedMs = 0;

  constructor(shard: number, clock: Clock, log: Logger, ports: SnapshotSourcePorts) {
    this.#shard = shard;
    this.#clock = clock;
    this.#log = log;
    this.#ports = ports;
    // This line is rate-limited, because the follower asks again with each heartbeat reply.
    this.#failedLine = new RepeatedLine(clock, log, "warn", "no snapshot could be made");
  }

  /** A follower needs a snapshot that begins no earlier than `from`, where the log begins. */
  wanted(to: NodeId, from: LogIndex): void {
    if (this.#made !== null && this.#made.index + 1 >= from) return this.#ports.offer(to, this.#made);
    this.#waiting.add(to);
    this.#make();
  }

  asked(from: NodeId, { snapshot, piece }: SnapshotAsk, give: (given: SnapshotGiven) => void): void {
    const gone = (): void => {
      give({ kind: "gone", snapshot });
      // The follower must get another offer, because it asks for this snapshot as long as it is offered.
      this.#ports.failed(from);
    };
    const made = this.#made;
    if (made === null || made.id !== snapshot) return gone();
    this.#usedMs = this.#clock.monotonicMs();
    if (piece === null) return give({ kind: "description", snapshot, description: made.description });
    const { file, offset, byteCount } = piece;
    this.#ports.askPiece(from, byteCount, { type: "snapshotRead", id: snapshot, file, offset, byteCount }, (answer) => {
      if (answer.type === "snapshotPiece") return give({ kind: "piece", snapshot, file, offset, bytes: answer.bytes });
      // After a read error the follower needs a new snapshot, if one can be made.
      if (this.#made?.id === snapshot) this.#drop();
      gone();
    });
  }

  tick(): void {
    if (this.#made !== null && this.#clock.monotonicMs() - this.#usedMs > IDLE_MS_MAX) this.#drop();
  }

  #make(): void {
    if (this.#isMaking) return;
    this.#drop();
    this.#isMaking = true;
    this.#ports.ask({ type: "snapshot" }, (answer) => {
      this.#isMaking = false;
      const waiting = [...this.#waiting];
      this.#waiting.clear();
      if (answer.type === "snapshotMade") this.#offer(answer, waiting);
      else {
        this.#failedLine.write({ shard: this.#shard, why: whyNot(answer) });
        for (const to of waiting) this.#ports.failed(to);
      }
    });
  }

  #offer(made: Made, waiting: readonly NodeId[]): void {
    this.#made = made;
    this.#usedMs = this.#clock.monotonicMs();
    this.#log.info("a snapshot is there to be fetched", { shard: this.#shard, index: made.index, by: waiting });
    for (const to of waiting) this.#ports.offer(to, made);
  }

  #drop(): void {
    if (this.#made !== null) this.#ports.drop(this.#made.id);
    this.#made = null;
  }
}
