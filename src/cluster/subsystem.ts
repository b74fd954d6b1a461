/** Runs the subsystems of a node (subsystem-list.ts): their ticks, frames, events and figures. Main thread only. */
import { assert } from "../core/assert.ts";
import type { NodeId } from "../core/ids.ts";
import type { Frame, FrameType } from "../wire/peer-frame-format.ts";
import type { ShardGroup } from "./group/shard-group.ts";

export interface Tick {
  /** The first tick of a process has the number 1. */
  readonly number: number;
  /** The time of the monotonic clock when the tick began. */
  readonly nowMs: number;
  /** True at one tick of every such interval. */
  isDue(intervalMs: number): boolean;
}

/** `session` identifies the sender's process. Throws PROTOCOL if the frame does not parse. */
export type FrameHandler = (from: NodeId, frame: Frame, session: number) => void;
export type Frames = Readonly<Partial<Record<FrameType, FrameHandler>>>;
type Figures = Readonly<Record<string, number>>;

/** A part of a node that works without being asked. It has only the members that it needs. */
export interface Subsystem {
  tick?(tick: Tick): void;
  readonly frames?: Frames;
  /** Passes the frames that it has gathered to the transport. Called in every turn and after every tick. */
  flush?(): void;
  connected?(peer: NodeId): void;
  lost?(peer: NodeId): void;
  /** The node has opened a shard after its start. */
  addShard?(group: ShardGroup): void;
  /** The numbers that it adds to INFO, the status and the metrics. */
  figures?(): Figures;
}

export class Subsystems {
  readonly #list: readonly Subsystem[];
  readonly #flushing: readonly Subsystem[];
  readonly #tickMs: number;
  readonly #handlers: FrameHandler[] = [];
  #tickCount = 0;

  constructor(list: readonly Subsystem[], tickMs: number) {
    this.#list = list;
    this.#flushing = list.filter((subsystem) => subsystem.flush !== undefined);
    this.#tickMs = tickMs;
    for (const [type, handler] of list.flatMap(({ frames = {} }) => Object.entries(frames))) {
      assert(this.#handlers[Number(type)] === undefined, "a type of frame has one handler");
      this.#handlers[Number(type)] = handler;
    }
  }

  tick(nowMs: number): void {
    const number = ++this.#tickCount;
    const isDue = (intervalMs: number): boolean => number % Math.max(1, Math.round(intervalMs / this.#tickMs)) === 0;
    const tick = { number, nowMs, isDue };
    for (const subsystem of this.#list) subsystem.tick?.(tick);
  }

  flush(): void {
    for (const subsystem of this.#flushing) subsystem.flush!();
  }

  connected(peer: NodeId): void {
    for (const subsystem of this.#list) subsystem.connected?.(peer);
  }

  lost(peer: NodeId): void {
    for (const subsystem of this.#list) subsystem.lost?.(peer);
  }

  addShard(group: ShardGroup): void {
    for (const subsystem of this.#list) subsystem.addShard?.(group);
  }

  /** The frames of the handshake have no handler. */
  handlerOf(type: FrameType): FrameHandler | undefined {
    return this.#handlers[type];
  }

  figures(): Figures {
    return Object.assign({}, ...this.#list.map((subsystem) => subsystem.figures?.()));
  }
}
