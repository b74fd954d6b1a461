/**
 * The end of a node's ports. A command that has begun gets its reply, so a command without a reply has not run, and its
 * client may send it to another node.
 *
 *   close ──▶ the received commands run ──▶ finish ──▶ those that have begun end ──▶ giveUp ──▶ linger
 *
 * A drain ends as soon as all replies have left. The node still leads its shards meanwhile, so no command of its own
 * clients meets a change of leader that the stop has caused. Main thread only.
 */
import type { Clock } from "../../env/clock.ts";

/** For so long a stopping node begins commands that it had received, so that it rarely cuts a pipeline in two. */
const BEGIN_MS_MAX = 1_000;
export const DRAIN_MS_MAX = 4_000;
/**
 * The time that clients have after the drain to close their side. A socket that gets input after its process has ended
 * is reset, and a reset can discard replies that the client has not read. Idle connections of a pool use all of the
 * time, so it is shorter for a single node, whose clients wait for its next start.
 */
const LINGER_MS_MAX = { member: 2_500, alone: 500 };
const POLL_MS = 2;

export interface DrainingPort {
  /** Ignores further input, and ends what would wait without end. Each connection half-closes after its last reply. */
  close(): void;
  /** Begins no further command. */
  finish?(): void;
  /** Answers the commands that have no result: their outcome is unknown. */
  giveUp(): void;
  /** After `close`: whether every reply has been handed to its socket. */
  readonly isDrained: boolean;
  /** After `close`: whether a client has yet to close its side. */
  readonly hasSockets: boolean;
}

export class Drain {
  readonly #clock: Clock;
  readonly #hasFailed: () => boolean;
  #ports: readonly DrainingPort[] = [];
  #answeredMs = 0;

  /** A node that has failed answers nothing more, so the drain does not wait for it. `clock` must outlive the node. */
  constructor(clock: Clock, hasFailed: () => boolean) {
    this.#clock = clock;
    this.#hasFailed = hasFailed;
  }

  /** Closes the ports. Resolves when all commands have their replies. */
  async answer(ports: readonly DrainingPort[]): Promise<void> {
    this.#ports = ports;
    const beganMs = this.#clock.monotonicMs();
    const isDrained = (): boolean => this.#ports.every((port) => port.isDrained);
    for (const port of this.#ports) port.close();
    await this.#until(isDrained, beganMs + BEGIN_MS_MAX);
    for (const port of this.#ports) port.finish?.();
    await this.#until(isDrained, beganMs + DRAIN_MS_MAX);
    for (const port of this.#ports) if (!port.isDrained) port.giveUp();
    this.#answeredMs = this.#clock.monotonicMs();
  }

  /** Resolves when the process may end. */
  linger(role: keyof typeof LINGER_MS_MAX): Promise<void> {
    return this.#until(() => !this.#ports.some((port) => port.hasSockets), this.#answeredMs + LINGER_MS_MAX[role]);
  }

  async #until(condition: () => boolean, deadlineMs: number): Promise<void> {
    while (!condition() && !this.#hasFailed() && this.#clock.monotonicMs() < deadlineMs)
      await new Promise<void>((resolve) => this.#clock.after(POLL_MS, resolve));
  }
}
