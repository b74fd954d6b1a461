/**
 * A branch of the bank with a bucket of its own. That usually lies in one shard, so that its scripts run at the leader.
 * Its tellers use scripts beside plain commands. Most keys are undeclared, and some accounts are used so rarely that
 * they leave the memtables. Some scripts publish a message, so the leader returns them to the node of their client.
 * If the bucket has a history, each posting and each entry of a journal must have a version of its own.
 */
import type { BucketSettings } from "../../core/bucket-settings.ts";
import { text, utf8 } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { readAtOnce, write, writing } from "../requests.ts";
import { createBucket, type Task, type Tasks } from "../tasks.ts";
import { Books } from "./books.ts";
import { mixedPipeline, STRING_KEY } from "./mixed-pipelines.ts";
import { evalOf } from "./script-requests.ts";
import { openPort, type PipelinedCommand, pipeline } from "./sim-port.ts";
import { noteOutcome } from "./teller.ts";

const BUCKET = "branch";
const ACCOUNTS = Array.from({ length: 24 }, (_, i) => `branch/${i}`);
const BUSY_COUNT = 3;
/** With more postings, two busy accounts would exceed what one transaction may write. */
const TRANSFERS_MAX = 600;
/** The journals of mixed pipelines whose versions each teller counts. */
const COUNTED_JOURNALS = 4;
/** Longer than any jump of a clock. */
const HISTORY_MS = 365 * 86_400_000;
/**
 * With the short time, a queue that has scattered is soon shared again. With the long one, a forwarded script stays
 * queued until its node has connected again and asks what has run.
 */
const STALL_MS = { short: 5, long: 100 };

/** Arguments: key and posting of each account, and perhaps a channel. */
const TRANSFER = `
  for i = 1, 3, 2 do
    local posting = ARGV[i + 1]:gsub(';', ':' .. math.random(1e6) .. ';')
    redis.call('set', ARGV[i], (redis.call('get', ARGV[i]) or '') .. posting)
  end
  if ARGV[5] then redis.call('publish', ARGV[5], '') end`;
const READ = `
  local journals = {}
  for i, key in ipairs(ARGV) do journals[i] = redis.call('get', key) or '' end
  return table.concat(journals, '|')`;

const BUCKET_KINDS = {
  plain: { placement: "single" },
  history: { placement: "single", historyMs: HISTORY_MS },
  changes: { placement: "single", changesMs: HISTORY_MS },
  spread: { placement: "spread" },
  spreadWithPast: { placement: "spread", historyMs: HISTORY_MS, changesMs: HISTORY_MS },
} as const satisfies Record<string, Partial<BucketSettings>>;

export type BranchBucket = keyof typeof BUCKET_KINDS;

interface BranchOptions {
  readonly branchTellerCount: number;
  readonly branchBucket: BranchBucket;
  readonly hasLongStalls: boolean;
}

export function openBranch(tasks: Tasks, options: BranchOptions): void {
  const settings: Partial<BucketSettings> = BUCKET_KINDS[options.branchBucket];
  const stallMs = options.hasLongStalls ? STALL_MS.long : STALL_MS.short;
  const { random } = tasks;
  const books = new Books(tasks);
  let mixedCount = 0;
  const mix = (): Task => mixedPipeline(books, random, BUCKET, `mixed/${mixedCount++}`);
  function* work(): Task {
    yield* createBucket(BUCKET, settings);
    while ((yield write(BUCKET, writing(CommandType.append, utf8(STRING_KEY), utf8("text")))).kind === "error");
    while (!tasks.isClosing && books.transferCount < TRANSFERS_MAX)
      yield* random.pick([transfer, transfer, readByScript, readByScript, usePlainly, mix])(books, random);
    while (!(yield* transfer(books, random, true)));
    if (settings.historyMs === undefined) return;
    yield* countVersions(books, ACCOUNTS[random.below(BUSY_COUNT)]!);
    for (let left = COUNTED_JOURNALS; left > 0; left--)
      yield* countVersions(books, `mixed/${random.below(mixedCount + 1)}/0`);
  }
  tasks.start("branch", Array.from({ length: options.branchTellerCount }, work), {
    giveUpMs: 700,
    delayMs: (node) => {
      if (node !== undefined) openPort(node, tasks, stallMs);
      return random.fraction() * 20;
    },
    isDeferred: true,
  });
}

function someAccount(random: Random, busyChance = 0.97): number {
  return random.below(random.chance(busyChance) ? BUSY_COUNT : ACCOUNTS.length);
}

function call(source: string, args: readonly string[]): PipelinedCommand {
  return evalOf(source, [], args);
}

/** Null if the script has failed. */
function journalsIn(reply: Result | undefined): string[] | null {
  return reply?.kind === "bytes" ? text(reply.bytes).split("\r\n")[1]!.split("|") : null;
}

/** Pipelines transfers, and perhaps an audit, which must show them. True if the audit has succeeded. */
function* transfer(books: Books, random: Random, isAudited = random.chance(0.3)): Task<boolean> {
  const ids: number[] = [];
  const calls = Array.from({ length: random.between(1, 3) }, () => {
    const from = someAccount(random);
    const to = (from + 1) % BUSY_COUNT;
    const id = books.begin([from, to]);
    ids.push(id);
    const args = [ACCOUNTS[from]!, `${id}:-1;`, ACCOUNTS[to]!, `${id}:1;`];
    return call(TRANSFER, random.chance(0.02) ? [...args, "news"] : args);
  });
  const askedAt = books.now();
  const answer = yield pipeline(BUCKET, isAudited ? [...calls, call(READ, ACCOUNTS)] : calls);
  if (answer.kind !== "results") return false;
  for (const [i, id] of ids.entries()) noteOutcome({ books }, id, answer.results[i]!);
  const journals = journalsIn(answer.results[ids.length]);
  if (journals === null) return false;
  books.checkTotal(journals, askedAt, "a script of the branch");
  books.work.scripts += 1;
  if (ids.some((id, i) => answer.results[i]!.kind !== "error" && !`;${journals.join("")}`.includes(`;${id}:`)))
    books.violations.push("a script of the branch does not see the one before it in its pipeline");
  return true;
}

/** A script that reads one key commits nothing. */
function* readByScript(books: Books, random: Random): Task {
  const account = someAccount(random, 0.6);
  const askedAt = books.now();
  const answer = yield pipeline(BUCKET, [call(READ, [ACCOUNTS[account]!])]);
  const journals = journalsIn(answer.kind === "results" ? answer.results[0] : undefined);
  if (journals === null) return;
  books.checkAccount(account, journals[0]!, askedAt);
  books.work.scripts += 1;
}

function* countVersions(books: Books, key: string): Task {
  const result = yield (node, waiter) =>
    node.moments.versions({ name: BUCKET }, utf8(key), { before: null, entriesMax: 1000 }, waiter, 0);
  const counts = result.kind === "entries" ? result.entries.map(({ value }) => text(value).split(";").length - 1) : [];
  if (counts.some((count, i) => i > 0 && count + 1 !== counts[i - 1]))
    books.violations.push(`${key} lacks versions: the others have ${counts} postings`);
}

function* usePlainly(books: Books, random: Random): Task {
  const account = someAccount(random);
  const key = utf8(ACCOUNTS[account]!);
  const askedAt = books.now();
  if (random.chance(0.5)) {
    const id = books.begin([account]);
    return noteOutcome({ books }, id, yield write(BUCKET, writing(CommandType.append, key, utf8(`${id}:0;`))));
  }
  const found = yield readAtOnce(BUCKET, key, "linearizable", false);
  if (found.kind !== "error") books.checkAccount(account, found.kind === "version" ? text(found.value) : "", askedAt);
}
