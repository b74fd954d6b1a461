/** Judges `electionMs` by the distance between the nodes, for the log and for `doctor`. */

/** A candidate needs one round trip for its pre-vote and one for its vote, before the next candidate disturbs it. */
const TRIPS_MIN = 2;
/** The advice leaves room for syncs and jitter, and makes split votes rare. */
const TRIPS_ADVISED = 5;
const ADVICE_STEP_MS = 500;

/** The value to which `electionMs` should be raised; null if it suits this round trip. */
export function advisedElectionMs(electionMs: number, roundTripMs: number): number | null {
  if (TRIPS_MIN * roundTripMs <= electionMs) return null;
  return Math.ceil((TRIPS_ADVISED * roundTripMs) / ADVICE_STEP_MS) * ADVICE_STEP_MS;
}
