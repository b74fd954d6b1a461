/** The required fields of the report of a healthy node that leads nothing. */
// biome-ignore format: a table
export const QUIET_REPORT = {
  membersVersion: 0, leads: [], pending: 0, debtBytes: 0, quarantined: 0, isWritable: true, clientAddress: "",
  clientPort: 0, loginFrom: 0, isHung: false, isOnProbation: false, leaderPriority: 1, usersVersion: 0,
  settingsRevision: 0, timeMs: 0, aheadMs: 0, stampMs: 0, nodesAhead: [],
};
