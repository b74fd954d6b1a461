/**
 * Pipelines in which scripts and joined commands append to a few new journals and read them. No other client uses these
 * journals, so each read must show exactly the earlier writes of its pipeline. The pipelines share their batches, and
 * so their conflicts, with the tellers of the branch.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { reading, writing } from "../requests.ts";
import type { Task } from "../tasks.ts";
import type { Books } from "./books.ts";
import { type JoinedCall, pipeline, type ScriptCall } from "./script-requests.ts";

const JOURNALS = 3;
/** Each write has a second key, because committed-writes.ts does not allow a single put to be logged twice. */
const APPEND = "redis.call('append', ARGV[1], ARGV[2]) redis.call('append', ARGV[1] .. '/copy', ARGV[2])";
const READ = "return redis.call('get', ARGV[1]) or ''";

interface Use {
  readonly journal: string;
  readonly isWrite: boolean;
}

/** `name` is unique among all pipelines. */
export function* mixedPipeline(books: Books, random: Random, bucket: string, name: string): Task {
  const uses = Array.from({ length: random.between(3, 10) }, () => ({
    journal: `${name}/${random.below(JOURNALS)}`,
    isWrite: random.chance(0.5),
  }));
  const answer = yield pipeline(uses.map((use, place) => callFor(use, `${place};`, bucket, random)));
  if (answer.kind !== "results") return;
  const { results } = answer;
  const isUnknown = (place: number): boolean => results[place]?.kind === "error";
  for (const [place, { journal, isWrite }] of uses.entries()) {
    if (isWrite || isUnknown(place)) continue;
    const found = journalIn(results[place]!).split(";").slice(0, -1).map(Number);
    const earlier = uses.slice(0, place).flatMap((use, at) => (use.isWrite && use.journal === journal ? [at] : []));
    const known = (places: readonly number[]): string => places.filter((at) => !isUnknown(at)).join();
    if (known(found) !== known(earlier) || new Set(found).size < found.length)
      books.violations.push(`command ${place} of a mixed pipeline finds [${found}] in ${journal}, not [${earlier}]`);
  }
}

function callFor({ journal, isWrite }: Use, entry: string, bucket: string, random: Random): ScriptCall | JoinedCall {
  if (random.chance(0.3)) {
    const keys = random.chance(0.5) ? [journal] : [];
    return { source: isWrite ? APPEND : READ, bucket, keys, args: [journal, entry] };
  }
  const appends = [journal, `${journal}/copy`].map((key) => writing(CommandType.append, utf8(key), utf8(entry)));
  return { bucket, operations: isWrite ? appends : [reading(utf8(journal))] };
}

function journalIn(result: Result): string {
  if (result.kind === "bytes") return text(result.bytes).split("\r\n")[1]!;
  return result.kind === "version" ? text(result.value) : "";
}
