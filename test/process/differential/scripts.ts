/** Turns commands into one script that calls them and returns their replies. */
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import type { Random } from "../../../src/core/random.ts";
import { COMMANDS_ON_KEYS } from "../../../src/server/commands.ts";
import { isComparedLoosely } from "./comparison.ts";
import { nameOf, type Step, wordAt } from "./step.ts";

/** The replies of scripts are compared exactly. */
const NAMES = new Set(COMMANDS_ON_KEYS.map(({ name }) => name).filter((name) => !isComparedLoosely(name)));
NAMES.delete("move");
/** A call in Lua takes at most 250 arguments. */
const ARGUMENTS_MAX = 100;

/** A script cannot copy to another DB, and the map of LCS IDX has no order in Lua. */
export function isScriptable(step: Step): boolean {
  if (!NAMES.has(nameOf(step)) || step.args.length > ARGUMENTS_MAX) return false;
  return !step.args.some((_, i) => ["db", "idx"].includes(wordAt(step, i)));
}

export function scriptOf(steps: readonly Step[], random: Random): Step {
  const [keys, args]: Uint8Array[][] = [[], []];
  const calls = steps.map((step) => {
    const words = step.args.map((word, i) =>
      i === 1 && random.chance(0.5) ? `KEYS[${keys.push(word)}]` : `ARGV[${args.push(word)}]`,
    );
    return `redis.${random.chance(0.3) ? "call" : "pcall"}(${words.join(", ")})`;
  });
  // With RESP3 these reply with a table of named fields, whose order Lua does not define.
  const readsStreams = steps.some(({ args: [name] }) => /^xread/i.test(Buffer.from(name).toString()));
  const source = `${random.chance(0.2) && !readsStreams ? "redis.setresp(3) " : ""}return {${calls.join(",\n")}}`;
  const head = [random.chance(0.1) ? "EVAL_RO" : "EVAL", source, String(keys.length)];
  return { protocol: steps[0].protocol, form: "multibulk", args: [...head.map(utf8), ...keys, ...args] };
}
