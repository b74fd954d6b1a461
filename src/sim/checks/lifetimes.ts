/**
 * Checks the lifetimes of keys when everything else is at rest: they must be as requested, whichever nodes write and
 * read them, and whatever their clocks show. While the first key lives, the clock of a node is set wrong; while the
 * second one lives, it is set right again. Keys may end early only after a clock was set forward.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import type { SimNode } from "../sim-node.ts";
import { atNode, readAtOnce, type Request, submit, write, writing } from "../requests.ts";

const LIFE_MS = 5000;
/**
 * Clocks run up to 5 % fast or slow. A node corrects its time only after three consistent reports, a second apart: 450
 * ms. The lifetime itself is 250 ms longer or shorter by such a clock. The rest is for repeated requests.
 */
const BOUND_MS = 2000;
/** Within this time every node has learned the cluster's time. */
const SETTLING_MS = 5000;
const WRONG_MS = [10_000, 3_600_000, -10_000, -3_600_000] as const;
/** Streams still break, so a request may stay unanswered. */
const ASKED_MAX = 3;
/** A put may be repeated after these results. */
const AGAIN = ["no answer", "UNAVAILABLE", "UNKNOWN_OUTCOME"];
const ANSWER_MS = 400;

/** Lets virtual time pass until `done`. */
export type Pass = (ms: number, done: () => boolean) => void;

/** The failures; empty if there are none. */
export function judgeLifetimes(nodes: readonly SimNode[], random: Random, pass: Pass): readonly string[] {
  pass(SETTLING_MS, () => false);
  const victim = random.pick(nodes);
  const wrongMs = random.pick(WRONG_MS);
  return [wrongMs, -wrongMs].flatMap((jumpMs) => {
    const [writer, reader] = [random.pick(nodes), random.pick(nodes)];
    const key = utf8(`life-${jumpMs}`);
    const get = readAtOnce("0", key, "linearizable", true);
    const written = asked(writer, pass, put(key));
    victim.jumpClock(jumpMs);
    pass(LIFE_MS - BOUND_MS, () => false);
    const early = asked(reader, pass, get);
    pass(2 * BOUND_MS, () => false);
    const late = asked(reader, pass, get);
    const isInTime = early === "version" || (early === "nil" && jumpMs > 0);
    // The network may lose all answers. Then the key itself proves that a put was executed.
    const isWritten = written === "ok" || (written === "UNKNOWN_OUTCOME" && early === "version");
    if (isWritten && isInTime && late === "nil") return [];
    const clocks = `the clock of ${victim.name} set by ${jumpMs} ms`;
    return [`a key written by ${writer.name} (${written}) was ${early}, then ${late} for ${reader.name}, ${clocks}`];
  });
}

function put(key: Uint8Array): Request {
  return atNode((node) => {
    const bucket = node.buckets.ref("0");
    const expiryMs = node.keysOf(bucket).timeOf(bucket, rangeOf(key)) + LIFE_MS;
    return write("0", writing(CommandType.put, key, key, expiryMs));
  });
}

/** The kind of the answer, or the error's code. */
function asked(node: SimNode, pass: Pass, request: Request): string {
  let answer = "no answer";
  for (let i = 0; i < ASKED_MAX && AGAIN.includes(answer); i++) {
    const { coordinator } = node;
    if (coordinator === null) return "down";
    let isAnswered = false;
    submit(request, coordinator, (result) => {
      isAnswered = true;
      answer = result.kind === "error" ? result.code : result.kind;
    });
    pass(ANSWER_MS, () => isAnswered);
  }
  return answer;
}
