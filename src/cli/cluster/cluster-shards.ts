/** `cluster shards`: plans a growth, asks, orders it and follows it. The work does not depend on this process. */
import { createInterface } from "node:readline";
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { type GrowthPlan, type GrowthProgress, outcomeIn } from "../../core/reports/growth-report.ts";
import { showCount } from "../../core/text/quantities.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { outcomeOf } from "../../env/retries.ts";
import { growthText } from "../../tools/diagnostics/growth-text.ts";
import { ProgressLine } from "../progress.ts";
import { ClusterLink } from "../resp/cluster-link.ts";
import { replyText } from "../resp/reply.ts";
import { exitCodeOf, type StopSignal, stopSignals, whenAborted } from "../stop-signals.ts";
import { answer, askJson, connectForAdmin, growthLines } from "./cluster-admin.ts";
import { planLines } from "./growth-plan.ts";

const FIRST_POLL_MS = 20;
const POLL_MS_MAX = 250;
const ORDER_MS_MAX = 30_000;

export interface GrowthFlags {
  readonly yes: boolean;
  readonly forgetPast: boolean;
}

export async function showShards(targets: readonly Target[]): Promise<number> {
  using client = await connectForAdmin(targets);
  const progress = await askJson<GrowthProgress>(client, "GROWTH", "STATUS");
  const work = growthLines(progress);
  const last = lastFailure(progress);
  const rest = ["No growth or move is under way.", ...(last === null ? [] : [`The last growth ended early: ${last}.`])];
  print([`The database has ${showCount(progress.shardCount, "shard")}.`, ...(work.length > 0 ? work : rest)]);
  return 0;
}

/** Why the last growth has ended early; null if it was completed, or if there was none. */
function lastFailure({ outcomes }: GrowthProgress): string | null {
  return outcomes.findLast(({ bucket }) => bucket === null)?.failure ?? null;
}

/** Throws unless the database can be reached, and the user may add shards. */
export async function shardCountOf(targets: readonly Target[]): Promise<number> {
  using client = await connectForAdmin(targets);
  return (await askJson<GrowthProgress>(client, "GROWTH", "STATUS")).shardCount;
}

export async function cancelShards(targets: readonly Target[]): Promise<number> {
  using client = await connectForAdmin(targets);
  const isCancelled = (await askJson<number>(client, "GROWTH", "CANCEL")) === 1;
  print([isCancelled ? "The growth is cancelled. Added shards and moved buckets stay." : "No growth is under way."]);
  return 0;
}

/** Returns the exit code. Throws the refusal, or the reason why the growth has ended early. */
export async function growShards(targets: readonly Target[], count: number, flags: GrowthFlags): Promise<number> {
  using client = await connectForAdmin(targets);
  const words = [String(count), ...(flags.forgetPast ? ["FORGETPAST"] : [])];
  const before = await askJson<GrowthProgress>(client, "GROWTH", "STATUS");
  const plan = await askJson<GrowthPlan>(client, "GROWTH", "PLAN", ...words);
  const isJoining = before.wantedCount === count;
  print(isJoining ? [`A growth to ${count} shards is under way. This command follows it.`] : planLines(plan));
  const hasWork = plan.shardCount !== count || plan.widened.length > 0;
  // A growth without work is still ordered after one that ended early, so that the status shows it as completed.
  if (!isJoining && !hasWork && lastFailure(before) === null) return 0;
  if (!isJoining && hasWork && !flags.yes && !(await isConfirmed())) {
    print(["Nothing was changed."]);
    return 1;
  }
  const stop = stopSignals();
  const retries = { giveUpAfterMs: ORDER_MS_MAX, signal: stop, onRetry: () => undefined };
  // The link learns the addresses of the other members, so the command outlasts this node.
  using link = await ClusterLink.open(client.targets, retries);
  const order = ["GROWTH", "START", ...words];
  const start = async (): Promise<number> => {
    const reply = await answer(client, order).catch((cause: EnvelopeError) => {
      // An equal order joins the first one.
      if (cause.code === "UNKNOWN_OUTCOME") return link.command(...order);
      throw cause;
    });
    return Number(replyText(reply));
  };
  // The growth comes first among the open tickets. To order it again would revive one that was just cancelled.
  if (await follow(link, isJoining ? before.openTickets[0]! : await start(), stop)) {
    print(["", `Done. The database has ${showCount(count, "shard")}.`]);
    return 0;
  }
  const command = "envelopedb cluster shards";
  print(["", `The growth continues. To follow it: ${command} ${count}. To end it: ${command} --cancel`]);
  return exitCodeOf(stop.reason as StopSignal);
}

/** Waits through every outage. Returns false after a signal. */
async function follow(link: ClusterLink, ticket: number, stop: AbortSignal): Promise<boolean> {
  const line = new ProgressLine("", "", process.stderr);
  const stopped = whenAborted(stop).then(() => null);
  let noted: string | null = null;
  const noteObstacle = (obstacle: string | null): void => {
    if (obstacle !== null && obstacle !== noted) line.note(`Waiting: ${obstacle}`);
    noted = obstacle;
  };
  try {
    for (let pauseMs = FIRST_POLL_MS; !stop.aborted; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      await Bun.sleep(pauseMs);
      const reply = await Promise.race([outcomeOf(link.once(["GROWTH", "STATUS"])), stopped]);
      if (reply === null) break;
      if (reply instanceof EnvelopeError) {
        if (reply.retry === "never") throw reply;
        noteObstacle("no node reports the progress");
        continue;
      }
      const progress = JSON.parse(replyText(reply) ?? "") as GrowthProgress;
      if (isDone(progress, ticket)) return true;
      noteObstacle(progress.obstacle);
      line.describe(growthText(progress) ?? "");
    }
    return false;
  } finally {
    line.endLine();
  }
}

function isDone(progress: GrowthProgress, ticket: number): boolean {
  const outcome = outcomeIn(progress, ticket);
  if (outcome === "open") return false;
  if (outcome === "unknown")
    throw new EnvelopeError(
      "UNKNOWN_OUTCOME",
      "the growth has ended, but its outcome is forgotten; repeat the command",
    );
  if (outcome.failure === null) return true;
  const present = `the database has ${showCount(progress.shardCount, "shard")}`;
  throw new EnvelopeError("CONFLICT", `the growth was not completed: ${outcome.failure}; ${present}`);
}

/** Ctrl-C and the end of the input mean no. */
function isConfirmed(): Promise<boolean> {
  if (process.stdin.isTTY !== true)
    throw new EnvelopeError("CONFIG", "nothing was changed, because there is no terminal to ask; add --yes");
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise((resolve) => {
    lines.once("close", () => resolve(false));
    lines.question("\nBegin? [y/N] ", (typed) => {
      resolve(/^y(es)?$/i.test(typed.trim()));
      lines.close();
    });
  });
}

function print(lines: readonly string[]): void {
  process.stdout.write(`${visibleLines(lines.join("\n"))}\n`);
}
