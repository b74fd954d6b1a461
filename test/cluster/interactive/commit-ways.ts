/** Lists the ways in which commits reach the log. */
import { spyOn } from "bun:test";
import { Proposer } from "../../../src/cluster/writes/proposer.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { sectionsOf } from "../../../src/record/sections-format.ts";

/** Lists the commands with sections and the locks that are proposed. */
export function watchCommits() {
  const { write } = Proposer.prototype;
  const ways: string[] = [];
  const spy = spyOn(Proposer.prototype, "write").mockImplementation(function (this: Proposer, ...args) {
    if (sectionsOf(args[0]) !== null) ways.push("sections");
    else if (args[0].type === CommandType.lockPart) ways.push("lock");
    return write.apply(this, args);
  });
  return { ways, [Symbol.dispose]: () => spy.mockRestore() };
}
