/**
 * The leader's end of the notices of one shard: asks the shard for what the listening nodes want, and sends them every
 * batch. Nothing is sent again. A listener detects a loss by the numbers of its stream (notice-streams.ts). Main thread
 * only.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Clock } from "../../env/clock.ts";
import { type Interest, isEmptyInterest, joinedInterest } from "../../record/notice-format.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { ChangesFrame } from "./changes-frame-format.ts";

interface Listener {
  readonly node: NodeId;
  readonly stream: number;
  readonly term: number;
  interest: Interest;
  askedRevision: number;
  /** The revision that the shard has confirmed. */
  revision: number;
  ordinal: number;
  silentTicks: number;
}

export class NoticeSource {
  /** The bits of `Want` that any listener has set. */
  wants = 0;
  readonly #group: ShardGroup;
  readonly #clock: Clock;
  readonly #send: (to: NodeId, frame: ChangesFrame) => void;
  readonly #listeners = new Map<NodeId, Listener>();

  constructor(group: ShardGroup, clock: Clock, send: (to: NodeId, frame: ChangesFrame) => void) {
    this.#group = group;
    this.#clock = clock;
    this.#send = send;
    group.onNotices = (batch) => {
      for (const listener of this.#listeners.values()) this.#tell(listener, batch);
    };
  }

  listen(node: NodeId, { stream, isFirst, revision, interest }: Extract<ChangesFrame, { kind: "listen" }>): void {
    const { isLeading, term } = this.#group;
    if (isFirst && isLeading) {
      const counts = { askedRevision: 0, revision: 0, ordinal: 0, silentTicks: 0 };
      this.#listeners.set(node, { node, stream, term, interest, ...counts });
    }
    const listener = this.#listeners.get(node);
    if (listener?.stream !== stream) return this.#send(node, { kind: "closed", stream });
    if (isEmptyInterest(interest)) return this.#close(listener);
    listener.silentTicks = 0;
    if (revision <= listener.askedRevision) return this.#tell(listener, EMPTY_BYTES);
    listener.askedRevision = revision;
    listener.interest = interest;
    this.#askShard(() => {
      listener.revision = revision;
      this.#tell(listener, EMPTY_BYTES);
    });
  }

  tick(silentTicksMax: number): void {
    if (this.#listeners.size === 0) return;
    const { isLeading, term } = this.#group;
    for (const listener of this.#listeners.values()) {
      listener.silentTicks += 1;
      if (!isLeading || listener.term !== term || listener.silentTicks > silentTicksMax) this.#close(listener);
    }
  }

  #close({ node, stream }: Listener): void {
    this.#listeners.delete(node);
    this.#askShard(() => undefined);
    this.#send(node, { kind: "closed", stream });
  }

  #askShard(done: () => void): void {
    const interest = joinedInterest([...this.#listeners.values()].map((listener) => listener.interest));
    this.wants = interest.wants;
    this.#group.hasListeners = this.#listeners.size > 0;
    this.#group.ask({ type: "listen", interest, nowMs: Math.floor(this.#clock.wallMs()) }, done);
  }

  #tell(listener: Listener, batch: Uint8Array): void {
    const { node, stream, revision } = listener;
    this.#send(node, { kind: "notices", stream, ordinal: listener.ordinal++, revision, batch });
  }
}
