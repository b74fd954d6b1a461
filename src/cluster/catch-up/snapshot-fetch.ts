/**
 * Fetches a snapshot from the leader. The follower asks for the description and lets its shard begin an installation,
 * which reports how much of each file an earlier attempt has left. It fetches the missing pieces one by one, as fast as
 * its own disk permits. When everything is there, Raft is asked whether the snapshot is still needed, and the shard
 * installs it. A new offer replaces the former one. Main thread only.
 *
 *   begin ──► describing ──► fetching ──► ending ──► installed
 *                 └──────────────┴───────────┴─────► abandoned: the next offer begins again
 */
import type { InstallFile, ShardBoot } from "../../bridge/shard-protocol.ts";
import { at } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import { RepeatedLine } from "../../core/text/repeated-line.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { type Answer, type Question, whyNot } from "../link/shard-questions.ts";
import { SNAPSHOT_CALL } from "./snapshot-frame-format.ts";
import type { PeerCalls } from "../peers/peer-calls.ts";

/** Bytes of a piece: one frame, small enough not to delay heartbeats. */
const PIECE_BYTES = 128 * 1024;
/** Number of pieces that may wait for the disk before the next one is requested. */
const UNWRITTEN_MAX = 2;
/** An answer that takes longer was lost with a connection; the piece is requested again. */
const ASK_AGAIN_MS = 2_000;
/** Longest silence of the leader. If it still leads, it will make another offer. */
const GIVE_UP_MS = 30_000;

/** The snapshot, and the node that has it. */
export interface FetchedSnapshot {
  readonly from: NodeId;
  readonly id: number;
  readonly index: number;
}

/** The callbacks to the group that needs the snapshot. */
export interface SnapshotFetchPorts {
  /** Asks the shard. */
  ask(question: Question, done: (answer: Answer) => void): void;
  readonly peerCalls: PeerCalls;
  /** The factor for the limits on a peer's answer. */
  readonly timeoutFactor: number;
  /** The leader; NO_NODE while this node hears from none. */
  leader(): NodeId;
  /** Asks whether the complete snapshot may still replace the log. */
  startInstall(): boolean;
  installed(boot: ShardBoot): void;
  abandoned(): void;
}

interface Fetching {
  readonly offer: FetchedSnapshot;
  /** Null until the shard has begun. */
  files: readonly InstallFile[] | null;
  /** The file and offset of the piece that was requested last, or is requested next. */
  file: number;
  offset: number;
  isAsked: boolean;
  unwritten: number;
  isEnding: boolean;
}

export class SnapshotFetch {
  /** The pieces of all snapshots that have arrived. */
  pieceCount = 0;
  readonly #shard: number;
  readonly #ports: SnapshotFetchPorts;
  readonly #log: Logger;
  readonly #beganLine: RepeatedLine;
  readonly #abandonedLine: RepeatedLine;
  #fetching: Fetching | null = null;

  constructor(shard: number, clock: Clock, log: Logger, ports: SnapshotFetchPorts) {
    this.#shard = shard;
    this.#log = log;
    this.#ports = ports;
    // These lines are rate-limited, because with a full disk every heartbeat offers the snapshot again.
    this.#beganLine = new RepeatedLine(clock, log, "info", "fetching a snapshot");
    this.#abandonedLine = new RepeatedLine(clock, log, "warn", "a snapshot was not installed");
  }

  begin(offer: FetchedSnapshot): void {
    this.#beganLine.write({ shard: this.#shard, from: offer.from, index: offer.index });
    this.#fetching = { offer, files: null, file: 0, offset: 0, isAsked: false, unwritten: 0, isEnding: false };
    this.#ask(this.#fetching);
  }

  #ask(fetching: Fetching): void {
    const { offer, files, file, offset } = fetching;
    const byteCount = files === null ? 0 : Math.min(PIECE_BYTES, at(files, file).byteCount - offset);
    const question = { snapshot: offer.id, piece: files === null ? null : { file, offset, byteCount } };
    const { timeoutFactor } = this.#ports;
    const repeatMs = ASK_AGAIN_MS * timeoutFactor;
    // A silent source is waited for only while it leads: a removed replica cannot delete its data during a fetch.
    const isOver = (waitedMs: number): boolean =>
      this.#fetching !== fetching ||
      waitedMs > (this.#ports.leader() === offer.from ? GIVE_UP_MS * timeoutFactor : repeatMs);
    fetching.isAsked = true;
    const asking = { node: offer.from, shard: this.#shard, question, repeatMs, isOver };
    this.#ports.peerCalls.ask(SNAPSHOT_CALL, asking, (given) => {
      if (this.#fetching !== fetching) return;
      fetching.isAsked = false;
      if (given === null) this.#abandon(fetching, "the leader does not answer");
      else if (given.kind === "gone") this.#abandon(fetching, "the leader no longer has it");
      else if (given.kind === "description") this.#describe(fetching, given.description);
      else this.#take(fetching, given.bytes);
    });
  }

  #describe(fetching: Fetching, description: Uint8Array): void {
    this.#ports.ask({ type: "installBegin", description: description.slice() }, (answer) => {
      if (this.#fetching !== fetching) return;
      if (answer.type !== "installBegun") return this.#abandon(fetching, whyNot(answer));
      fetching.files = answer.files;
      fetching.file = -1;
      this.#goOn(fetching);
    });
  }

  #take(fetching: Fetching, bytes: Uint8Array): void {
    this.pieceCount += 1;
    const { file, offset } = fetching;
    if (bytes.length === 0) return this.#abandon(fetching, "the leader's file is shorter than it was said to be");
    fetching.unwritten += 1;
    fetching.offset += bytes.length;
    this.#ports.ask({ type: "installPiece", file, offset, bytes: bytes.slice() }, (answer) => {
      if (this.#fetching !== fetching) return;
      fetching.unwritten -= 1;
      if (answer.type !== "done" || answer.result.kind === "error") this.#abandon(fetching, whyNot(answer));
      else this.#goOn(fetching);
    });
    this.#goOn(fetching);
  }

  /** Requests the next piece, or lets the shard install the complete snapshot. */
  #goOn(fetching: Fetching): void {
    const { files } = fetching;
    if (files === null || fetching.isAsked || fetching.isEnding) return;
    while (fetching.file < 0 || fetching.offset >= at(files, fetching.file).byteCount) {
      if (fetching.file === files.length - 1) {
        if (fetching.unwritten === 0) this.#end(fetching);
        return;
      }
      fetching.file += 1;
      fetching.offset = at(files, fetching.file).heldBytes;
    }
    if (fetching.unwritten < UNWRITTEN_MAX) this.#ask(fetching);
  }

  #end(fetching: Fetching): void {
    fetching.isEnding = true;
    if (!this.#ports.startInstall()) return this.#abandon(fetching, "it is not wanted any more");
    this.#ports.ask({ type: "installEnd" }, (answer) => {
      if (this.#fetching !== fetching) return;
      if (answer.type !== "installed") return this.#abandon(fetching, whyNot(answer));
      this.#fetching = null;
      this.#log.info("a snapshot was installed", { shard: this.#shard, index: fetching.offer.index });
      this.#ports.installed(answer.boot);
    });
  }

  #abandon(fetching: Fetching, why: string): void {
    if (this.#fetching !== fetching) return;
    this.#fetching = null;
    this.#abandonedLine.write({ shard: this.#shard, index: fetching.offer.index, why });
    this.#ports.abandoned();
  }
}
