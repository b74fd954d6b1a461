/**
 * Counts the commands that clients put into the logs of this process. The length of a log does not tell that, because a
 * node writes on its own: it stores the number of replicas two seconds after its founding, finishes transactions after
 * their answers, and collects pages.
 */
import { spyOn } from "bun:test";
import { Proposer } from "../../src/cluster/writes/proposer.ts";
import { CommandType, SystemCommand } from "../../src/record/command-format.ts";

/** The lock of a transaction over shards is a system command that a client causes. */
const OWN_TYPES = new Set<number>([...Object.values(SystemCommand), CommandType.noteExpiry]);
OWN_TYPES.delete(CommandType.lockPart);

export function countProposals(): { readonly count: number } & Disposable {
  const { write } = Proposer.prototype;
  const counter = { count: 0, [Symbol.dispose]: () => spy.mockRestore() };
  const spy = spyOn(Proposer.prototype, "write").mockImplementation(function (this: Proposer, ...args) {
    if (!OWN_TYPES.has(args[0].type)) counter.count += 1;
    return write.apply(this, args);
  });
  return counter;
}
