/**
 * Reports to operators since when other members cannot be reached, and which ones are too far away for an election. An
 * isolated node would otherwise show nothing, because its ports are open. Checked once a second. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import { advisedElectionMs } from "../../core/settings/election-distance.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { MemberRecord } from "../../record/system/member-format.ts";

/** Shorter absences are not reported, because a restart takes less. */
const WAIT_MS_MAX = 5_000;
/** The first measurements of a starting node include its own delays. */
const DISTANT_CHECKS_MIN = 5;

interface Silence {
  readonly sinceMs: number;
  readonly sinceWallMs: number;
  isLogged: boolean;
}

export class PeerContact {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #silences = new Map<NodeId, Silence>();
  /** The highest `electionMs` that the log has advised. */
  #advisedMs = 0;
  /** The checks in a row that have found a member too far away. */
  #distantCount = 0;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** `others`: the members without this node. */
  tick(others: readonly MemberRecord[], isConnected: (member: NodeId) => boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const silent = others.filter(({ id }) => !isConnected(id));
    for (const id of this.#silences.keys()) if (!silent.some((member) => member.id === id)) this.#silences.delete(id);
    for (const { id, name, peerAddress } of silent) {
      const silence = this.#silences.get(id);
      if (silence === undefined) {
        this.#silences.set(id, { sinceMs: nowMs, sinceWallMs: this.#clock.wallMs(), isLogged: false });
      } else if (!silence.isLogged && nowMs - silence.sinceMs >= WAIT_MS_MAX) {
        silence.isLogged = true;
        this.#log.warn("a member cannot be reached", { peer: name, address: peerAddress, since: this.since(id) });
      }
    }
  }

  /** Logs the `electionMs` that the farthest member needs, unless that or a higher one has been advised before. */
  checkDistances(members: readonly { name: string; roundTripMs?: number }[], electionMs: number): void {
    const roundTripMs = Math.max(0, ...members.map((member) => member.roundTripMs ?? 0));
    const advisedMs = advisedElectionMs(electionMs, roundTripMs);
    this.#distantCount = advisedMs === null ? 0 : this.#distantCount + 1;
    if (advisedMs === null || advisedMs <= this.#advisedMs || this.#distantCount < DISTANT_CHECKS_MIN) return;
    this.#advisedMs = advisedMs;
    const peer = members.find((member) => member.roundTripMs === roundTripMs)?.name;
    const advice = `set electionMs = ${advisedMs} on every node`;
    this.#log.warn("a member is too far away for electionMs", { peer, roundTripMs, electionMs, advice });
  }

  /** Since when the member is unreachable, in ISO 8601; null if it was connected at the last check. */
  since(member: NodeId): string | null {
    const silence = this.#silences.get(member);
    return silence === undefined ? null : new Date(silence.sinceWallMs).toISOString();
  }
}
