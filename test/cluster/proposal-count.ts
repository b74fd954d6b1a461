/**
 * Counts the commands that clients put into the logs of this process, and the entries that hold them. The length of a
 * log does not tell that, because a node writes on its own: it stores the number of replicas two seconds after its
 * founding, finishes transactions after their answers, and collects pages.
 */
import { spyOn } from "bun:test";
import { Proposer } from "../../src/cluster/writes/proposer.ts";
import { CommandType, SystemCommand } from "../../src/record/command-format.ts";

/** The lock of a transaction over shards is a system command that a client causes. */
const OWN_TYPES = new Set<number>([...Object.values(SystemCommand), CommandType.noteExpiry]);
OWN_TYPES.delete(CommandType.lockPart);

export function countProposals(): { readonly count: number; readonly entryCount: number } & Disposable {
  const { write } = Proposer.prototype;
  const lastIndexes = new Map<Proposer, number>();
  const counter = { count: 0, entryCount: 0, [Symbol.dispose]: () => spy.mockRestore() };
  const spy = spyOn(Proposer.prototype, "write").mockImplementation(function (this: Proposer, ...args) {
    const index = write.apply(this, args);
    if (OWN_TYPES.has(args[0].type)) return index;
    counter.count += 1;
    if (lastIndexes.get(this) !== index) counter.entryCount += 1;
    lastIndexes.set(this, index);
    return index;
  });
  return counter;
}
