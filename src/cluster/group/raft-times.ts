/**
 * Raft's times in ticks of its own clock, and the length of a lease on the leader's clock.
 *
 * A voter that has heard the leader waits for `electionTicks` ticks before it helps to replace it. The first tick may come at
 * once and none comes early, so it waits for at least electionTicks − 1 intervals of its own clock. The leader counts from before
 * it sent the heartbeat, on its monotonic clock, and uses only a part of that time. So if the rates of the two clocks differ by
 * less than a quarter, the lease ends before the voter's promise. The leader's clock continues while its machine is suspended
 * (env/boot-time.ts). A voter's ticks stop during a suspension, so it only keeps its promise for longer.
 */
export interface RaftTimes {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  readonly leaseMs: number;
}

/** Ticks per heartbeat: the resolution of Raft's clock. */
const TICKS_PER_HEARTBEAT = 3;
/** The used part of the voter's minimum wait. The rest allows for clocks with different rates. */
const LEASE_SHARE = 0.8;

/** `electionMs`: the least election timeout. */
export function raftTimes(heartbeatMs: number, electionMs: number): RaftTimes {
  const tickMs = heartbeatMs / TICKS_PER_HEARTBEAT;
  const electionTicks = Math.max(TICKS_PER_HEARTBEAT + 1, Math.round(electionMs / tickMs));
  const leaseMs = (electionTicks - 1) * tickMs * LEASE_SHARE;
  return { tickMs, heartbeatTicks: TICKS_PER_HEARTBEAT, electionTicks, leaseMs };
}
