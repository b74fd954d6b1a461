/** The types of leader calls (leader-calls.ts). They are on the wire: never reuse one. Each belongs to a feature. Any thread. */
export const CallType = {
  /** Feature.twoPhaseCommit; see commit/lock-calls.ts. */
  hold: 1,
  release: 2,
  listLocks: 3,
  /** Feature.interactiveTransactions; see interactive/lock-call-format.ts. */
  lockKeys: 5,
  renewKeys: 6,
  unlockKeys: 7,
  listKeyLocks: 8,
  /** Feature.moments; see moments/taker.ts. */
  takeMoment: 10,
} as const;
export type CallType = (typeof CallType)[keyof typeof CallType];
