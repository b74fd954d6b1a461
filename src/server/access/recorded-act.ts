/** An act whose line is in the audit log, until its result is recorded too. Main thread only. */
import type { AuditDetails, AuditEvent } from "../../core/reports/audit-format.ts";
import type { AuditLog } from "./audit-log.ts";

/** Errors quote arguments, and a misplaced argument may be a password. */
const QUOTED = /'.*'/s;

export class RecordedAct {
  readonly #audit: AuditLog | null;
  readonly #event: AuditEvent;
  readonly #sequence: number;
  #isBegun = false;
  #isOver = false;
  #made: AuditDetails = {};

  /** `audit` null: nothing is recorded here. */
  constructor(audit: AuditLog | null, event: AuditEvent, sequence: number) {
    this.#audit = audit;
    this.#event = event;
    this.#sequence = sequence;
  }

  /** Adds what the act has created, such as the id of a token. */
  add(made: AuditDetails): void {
    this.#made = { ...this.#made, ...made };
  }

  /** The act begins. */
  begin(): void {
    this.#isBegun = true;
  }

  /** The client has disconnected. An act that has begun continues. */
  abandon(): void {
    if (!this.#isBegun) this.end("not done, for the client had gone");
  }

  /** Only the first call counts. `error`: why it failed; null if it succeeded. */
  end(error: string | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { details: _, ...event } = this.#event;
    const details = Object.keys(this.#made).length === 0 ? {} : { details: this.#made };
    this.#audit?.note({
      ...event,
      ...details,
      event: "ended",
      outcome: error?.replace(QUOTED, "'…'") ?? "done",
      act: this.#sequence,
    });
  }
}

/** Stands for an act that needs no record of its own. */
export const UNRECORDED = new RecordedAct(
  null,
  { event: "act", user: "", address: "", command: "", bucket: "", outcome: "" },
  0,
);
