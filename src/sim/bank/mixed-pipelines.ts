/**
 * Pipelines in which scripts and plain commands append to a few new journals and read them. No other client uses these
 * journals, so each read must show exactly the earlier writes of its pipeline. The pipelines share their batches, and
 * so their conflicts, with the tellers of the branch.
 *
 * Some pipelines contain commands that must be refused. Only these may get such an error: client-errors.ts and
 * failover-promise.ts judge the errors of all other commands, in this pipeline and in those of other clients.
 */
import { text } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import type { Result } from "../../record/result.ts";
import { VALUE_BYTES_MAX } from "../sim-shard.ts";
import type { Task } from "../tasks.ts";
import type { Books } from "./books.ts";
import { evalOf } from "./script-requests.ts";
import { type PipelinedCommand, pipeline } from "./sim-port.ts";

const JOURNALS = 3;
/** Each write has a second key, because committed-writes.ts does not allow a single put to be logged twice. */
const APPEND = "redis.call('append', ARGV[1], ARGV[2]) redis.call('append', ARGV[1] .. '/copy', ARGV[2])";
const READ = "return redis.call('get', ARGV[1]) or ''";
/** A string in every branch. */
export const STRING_KEY = "mixed/string";

/** They are refused for a whole commit, for one of its operations, or by a script. */
const REFUSED: readonly PipelinedCommand[] = [
  { words: ["add", "mixed/record", "1"], refusal: /no ledger/ },
  { words: ["lpush", STRING_KEY, "element"], refusal: /^WRONGTYPE/ },
  { words: ["incrbyfloat", STRING_KEY, "1"], refusal: /not a valid float/ },
  { words: ["setrange", "mixed/long", String(VALUE_BYTES_MAX), "end"], refusal: /longer than|maximum allowed size/ },
  { ...evalOf("return redis.call('hget', KEYS[1], 'field')", [STRING_KEY], []), refusal: /WRONGTYPE/ },
];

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
  const refusalChance = random.pick([0, 0.3]);
  const commands: PipelinedCommand[] = [];
  const replyPlaces = uses.map((use, place) => {
    if (random.chance(refusalChance)) commands.push(random.pick(REFUSED));
    return commands.push(...commandsFor(use, `${place};`, random)) - 1;
  });
  const answer = yield pipeline(bucket, commands);
  if (answer.kind !== "results") return;
  const results = replyPlaces.map((at) => answer.results[at]!);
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

/** The reply of the last command is that of the use. */
function commandsFor({ journal, isWrite }: Use, entry: string, random: Random): readonly PipelinedCommand[] {
  if (random.chance(0.3))
    return [evalOf(isWrite ? APPEND : READ, random.chance(0.5) ? [journal] : [], [journal, entry])];
  if (!isWrite) return [{ words: random.chance(0.8) ? ["get", journal] : ["mget", `${journal}/copy`, journal] }];
  const appends = [journal, `${journal}/copy`].map((key) => ({ words: ["append", key, entry] }));
  return random.chance(0.5) ? [appends[0]!] : [{ words: ["multi"] }, ...appends, { words: ["exec"] }];
}

/** The last string of the reply. */
function journalIn(result: Result): string {
  const line = result.kind === "bytes" ? text(result.bytes).split("\r\n").at(-2)! : "";
  return line === "$-1" ? "" : line;
}
