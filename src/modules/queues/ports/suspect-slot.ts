/**
 * Jobs that run in one process lose their leases together if one of them kills or blocks it. After two losses in a
 * row they are all *suspects* (transitions.ts), and a connection gets only one suspect at a time, over all its queues.
 * So only the job that causes the losses uses up its attempts. Other jobs pass the suspects.
 *
 * The node keeps this state, so it holds for the workers of every release. A new connection begins with a free slot.
 * The client extends the rule to all its connections (client/queues/held-suspect.ts). Main thread only.
 */
import { catching, type Waiting } from "../../../core/waiting.ts";

interface Places {
  placeOf(id: string): Waiting<string | null>;
}

interface Suspect {
  readonly of: Places;
  readonly id: string;
  /** The beginning of its place, as long as this connection holds it. */
  readonly takePrefix: string;
  /** False while the take is under way. */
  isTaken: boolean;
}

export class SuspectSlot {
  #suspect: Suspect | null = null;

  get isFilled(): boolean {
    return this.#suspect !== null;
  }

  /** False if the slot is filled. */
  fill(of: Places, id: string, takePrefix: string): boolean {
    if (this.#suspect !== null) return false;
    this.#suspect = { of, id, takePrefix, isTaken: false };
    return true;
  }

  /** A take has ended, with or without its jobs. */
  taken(takePrefix: string): void {
    if (this.#suspect?.takePrefix === takePrefix) this.#suspect.isTaken = true;
  }

  /** The worker reports the end of a run. */
  ended(id: string, place: string): void {
    if (this.#suspect?.id === id && place.startsWith(this.#suspect.takePrefix)) this.#suspect = null;
  }

  /** A job also ends without a report: by a transaction, by its removal, or with its lease. */
  *check(): Waiting {
    const suspect = this.#suspect;
    if (suspect?.isTaken !== true) return;
    const place = yield* catching(suspect.of.placeOf(suspect.id));
    // The bucket of another queue may have been dropped, which must not fail this take.
    const isHeld = typeof place === "string" && place.startsWith(suspect.takePrefix);
    if (!isHeld && this.#suspect === suspect) this.#suspect = null;
  }
}
