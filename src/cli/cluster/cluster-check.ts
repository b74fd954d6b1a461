/** `cluster check`: has all keys of all replicas compared, and prints the findings and the hash of the database. */
import { keyLabel, typedKey } from "../../core/text/shown-bytes.ts";
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { CheckStep, Difference } from "../../core/reports/comparison.ts";
import { showBytes, showCount } from "../../core/text/quantities.ts";
import { visibleJson, visibleLines } from "../../core/text/visible-text.ts";
import { ProgressLine } from "../progress.ts";
import { replyText } from "../resp/reply.ts";
import type { RespClient } from "../resp/resp-client.ts";
import { answer, connectForAdmin } from "./cluster-admin.ts";

/** Other failures end with 1, and a wrong command line with 2. */
const EXIT_CODES = { equal: 0, different: 3, incomplete: 4 } as const;
/** A step can be repeated, so the check outlasts an election. */
const ATTEMPTS_MAX = 5;
const RETRY_MS = 1_000;

const OUTCOMES: Readonly<Record<Difference["state"], string>> = {
  repaired: "repaired from the majority",
  repairing: "the repair from the majority has not ended yet",
  noMajority: "there is no majority, so nothing was changed",
};

export async function checkCluster(targets: readonly Target[], isJson: boolean): Promise<number> {
  using client = await connectForAdmin(targets);
  const progress = new ProgressLine("check", "keys", process.stderr);
  const differences: Difference[] = [];
  const unknown: CheckStep["unknown"][number][] = [];
  let step: CheckStep | null = null;
  do {
    step = await nextStep(client, step?.cursor ?? null, progress);
    differences.push(...step.differences);
    unknown.push(...step.unknown);
    progress.update(step.keys, step.shards > 1 ? step.shardsDone / step.shards : null);
  } while (step.cursor !== null);
  const { hash, keys, bytes, shards, skipped } = step;
  progress.finish(keys);
  const result = differences.length > 0 ? "different" : unknown.length > 0 ? "incomplete" : "equal";
  const summary = {
    equal: "no replica differs",
    different: showCount(differences.length, "difference"),
    incomplete: "some replicas were not compared",
  }[result];
  const lines = [
    ...differences.map(differenceLine),
    ...unknown.map(
      ({ shard, node }) => `shard ${shard}: ${node} was not compared: it is unreachable, damaged or behind`,
    ),
    ...(skipped ?? []).map((name) => `the quorum bucket ${name} is not compared or hashed; cluster repair sweeps it`),
    `${showCount(keys, "key")} (${showBytes(bytes)}) in ${showCount(shards, "shard")}: ${summary}`,
    `hash: ${hash ?? "none, because some keys have no majority"}`,
  ];
  const json = JSON.stringify({ result, hash, keys, bytes, shards, differences, unknown, skipped });
  process.stdout.write(`${isJson ? visibleJson(json) : visibleLines(lines.join("\n"))}\n`);
  return EXIT_CODES[result];
}

async function nextStep(client: RespClient, cursor: string | null, progress: ProgressLine): Promise<CheckStep> {
  for (let attempt = 1; ; attempt++) {
    try {
      const reply = await answer(client, ["MEMBER", "CHECK", ...(cursor === null ? [] : [cursor])]);
      return JSON.parse(replyText(reply) ?? "") as CheckStep;
    } catch (cause) {
      const isPassing =
        cause instanceof EnvelopeError && ["UNAVAILABLE", "UNKNOWN_OUTCOME", "OVERLOADED"].includes(cause.code);
      if (!isPassing || attempt === ATTEMPTS_MAX) {
        progress.endLine();
        throw cause;
      }
      progress.noteRetry(cause.message);
      await Bun.sleep(RETRY_MS);
    }
  }
}

function differenceLine({ shard, bucket, companion, firstKey, lastKey, nodes, state }: Difference): string {
  const space = companion === null ? `bucket ${bucket}` : `${companion} of bucket ${bucket}`;
  const [first, last] = [firstKey, lastKey].map((key) => keyLabel(typedKey(key)));
  const keys = firstKey === lastKey ? `the key ${first}` : `keys from ${first} to ${last}`;
  return `shard ${shard}, ${space}: ${nodes.join(", ")} differed in ${keys}; ${OUTCOMES[state]}`;
}
