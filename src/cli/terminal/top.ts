/**
 * `top`: asks one node for the figures of all, at an interval. A screen on a terminal; otherwise text or JSON lines.
 */
import { outcomeOf } from "../../env/retries.ts";
import type { RespClient } from "../resp/resp-client.ts";
import type { Target } from "../../client/target.ts";
import type { KeyUseReport } from "../../core/reports/key-use-report.ts";
import { overviewOf } from "../../tools/diagnostics/overview.ts";
import type { Figures } from "../../core/reports/shard-rows.ts";
import { askJson } from "../cluster/cluster-admin.ts";
import { connectForReports, isTerminal, printJson, printList } from "./nodes.ts";
import { hotKeyList, loadList, nodeList, shardList } from "./top-lists.ts";
import { keyUseText, reasonLine, summaryLines, TopScreen, type Update } from "./top-screen.ts";

export interface TopOptions {
  readonly interval: number;
  readonly bucket?: string;
  readonly count?: number;
  readonly json: boolean;
}

type NextUpdate = (bucket: string | null) => Promise<Update>;

export async function runTop(
  targets: readonly Target[],
  { interval, bucket, count, json }: TopOptions,
): Promise<number> {
  using client = await connectForReports(targets);
  const next = updatesFrom(client);
  const first = await next(bucket ?? null);
  if (isTerminal() && !json && count === undefined) return await showLive(new TopScreen(first), next, interval * 1000);
  let isOutputOpen = true;
  process.stdout.once("error", () => {
    isOutputOpen = false;
  });
  for (let printed = 0; printed < (count ?? 1) && isOutputOpen; printed++) {
    await Bun.sleep(interval * 1000);
    (json ? printJson : printUpdate)(await next(bucket ?? null));
  }
  return 0;
}

function updatesFrom(client: RespClient): NextUpdate {
  let earlier: Figures | null = null;
  return async (bucket) => {
    const figures = await askJson<Figures>(client, "REPORT", "FIGURES");
    const overview = overviewOf(earlier, figures);
    earlier = figures;
    return bucket === null
      ? overview
      : { ...overview, keyUse: await askJson<KeyUseReport>(client, "BUCKET", "HOTKEYS", bucket) };
  };
}

async function showLive(screen: TopScreen, next: NextUpdate, intervalMs: number): Promise<number> {
  const { showScreen } = await import("./show-screen.ts");
  let isShown = true;
  const follow = async (): Promise<void> => {
    for (await Bun.sleep(intervalMs); isShown; await Bun.sleep(intervalMs)) {
      screen.show(await outcomeOf(next(screen.bucket)));
    }
  };
  await Promise.race([showScreen(screen), follow()]);
  isShown = false;
  return 0;
}

function printUpdate(update: Update): void {
  const print = (line = ""): void => void process.stdout.write(`${line}\n`);
  for (const line of summaryLines(update)) print(line.map(({ text }) => text).join(""));
  for (const { text } of reasonLine(update)) print(text);
  print();
  printList(nodeList(), update.nodes);
  print();
  printList(shardList(), update.shards);
  print();
  if (update.keyUse === undefined) printList(loadList("BUCKET"), update.buckets);
  else {
    print(keyUseText(update.keyUse));
    printList(hotKeyList(), update.keyUse.hottest);
  }
}
