/**
 * Exceptions inside commands that become error replies, because they would otherwise stop every replica. A command runs
 * on any thread and has no logger, so it notes the exception here. The shard or node that works on this thread then
 * takes the notes, and logs and counts them.
 */

export const DEFECT_MESSAGE = "a command failed unexpectedly";
const LINE_PAUSE_MS = 10_000;

export interface Defects {
  readonly count: number;
  /** The name and the stack trace of the last failed command. */
  readonly command: string;
  readonly why: string;
}

let untaken: Defects | null = null;

export function noteDefect(command: string, cause: Error): void {
  untaken = { count: (untaken?.count ?? 0) + 1, command, why: cause.stack ?? String(cause) };
}

/** The defects of this thread since the last call, or null. */
export function takeDefects(): Defects | null {
  const defects = untaken;
  untaken = null;
  return defects;
}

interface DefectPorts {
  readonly log: { error(message: string, fields: Record<string, unknown>): void };
  readonly clock: { monotonicMs(): number };
}

/** Counts every defect, and logs at most one in ten seconds. */
export class DefectLog {
  count = 0;
  readonly #ports: DefectPorts;
  #nextLineMs = Number.NEGATIVE_INFINITY;

  constructor(ports: DefectPorts) {
    this.#ports = ports;
  }

  /** Returns whether there were new defects. */
  collect(): boolean {
    const defects = takeDefects();
    if (defects === null) return false;
    this.count += defects.count;
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs >= this.#nextLineMs) {
      this.#nextLineMs = nowMs + LINE_PAUSE_MS;
      this.#ports.log.error(DEFECT_MESSAGE, { ...defects, count: this.count });
    }
    return true;
  }
}
