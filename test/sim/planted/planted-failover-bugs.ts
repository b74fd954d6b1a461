/** Mistakes in epochs, receipts and their settlement (see `planted-bugs.ts`). */

function bug(seedCount: number, ...changes: readonly [file: string, text: string, replacement: string][]) {
  return {
    changes: changes.map(([file, text, replacement]) => ({ file: `src/${file}.ts`, text, replacement })),
    seedCount,
    weather: "failover",
  } as const;
}

const FORWARDER = "cluster/routing/forwarder";
const SERVER = "cluster/routing/forward-server";
const SETTLEMENT = "cluster/routing/settlement";
const RECEIPTS = "shard/store/receipts";

export const PLANTED_FAILOVER_BUGS = {
  "an epoch continues after a reconnect": bug(
    500,
    [FORWARDER, "if (peer !== this.#epoch.leader) return;", "return;"],
    [SERVER, "lose(): void {\n    this.#close(this.#head?.epoch ?? -1);", "lose(): void {"],
  ),
  "a parked write outlives its epoch": bug(500, [SERVER, "!this.#isOpen(parked.head)", "false"]),
  "a script outlives its epoch": bug(500, [SERVER, "isWaiting: () => this.#isOpen(head)", "isWaiting: () => true"]),
  "the receipts of an epoch are read before its last entries": bug(100, [
    "cluster/group/admission",
    "this.#ownReadOptions(this.#closedAt(proposer.openIndex))",
    "this.#ownReadOptions(0)",
  ]),
  "a write without a receipt never ran, even after a restart or a snapshot": bug(100, [
    RECEIPTS,
    "this.#wholeFromIndex = index + 1;",
    "this.#wholeFromIndex = 1;",
  ]),
  "a write whose receipt was evicted never ran": bug(100, [
    RECEIPTS,
    "this.#wholeFromIndex = Math.max(this.#wholeFromIndex, run.index + 1);",
    "",
  ]),
  "a restarted node gets the receipts of its former process": bug(100, [
    "record/receipt-format",
    "(session ^ ",
    "(0 ^ ",
  ]),
  "a refused write without a receipt runs after its successor": bug(
    500,
    [SERVER, "this.#refusals.notesFor(operation.connection, head.confirmed)", "undefined"],
    [SETTLEMENT, "!isLock(operation) && (blockWrite || isLockedOut(place)) ? NOT_EXECUTED : operation", "operation"],
  ),
  "new work overtakes the work of a settled epoch": bug(100, [
    FORWARDER,
    "[...operations, ...this.#held].sort((a, b) => a.sequence - b.sequence)",
    "[...this.#held, ...operations.toSorted((a, b) => a.sequence - b.sequence)]",
  ]),
  "a read of a settled epoch sees a later write": bug(100, [
    SETTLEMENT,
    'repeatsWrite ? "now" : stateFor(reads, successors[place]!)',
    '"now"',
  ]),
  "a follower's receipt stands for the result of a lock": bug(100, [
    "shard/apply/apply",
    "isComputed ? this.#result : NOT_COMPUTED",
    "this.#result",
  ]),
  "a timeout drops a popped element before its receipt is found": bug(500, [
    "cluster/waits/blocked-call",
    "if (!this.#isRunning) this.#end(result);",
    "this.#end(result);",
  ]),
};
