/**
 * The screen of `top`: a summary, and one of four lists. A node or a shard opens into its replicas, a bucket into its
 * hottest keys.
 */
import type { KeyUseReport } from "../../core/reports/key-use-report.ts";
import { showCount, showMs, showRate } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { isSilent, type Overview } from "../../tools/diagnostics/overview.ts";
import type { Line, Screen, Size } from "./screen.ts";
import { hotKeyList, loadList, nodeList, replicaList, shardList } from "./top-lists.ts";

const TABS = ["nodes", "shards", "buckets", "commands"] as const;
const HEALTH_COLORS = { healthy: "green", degraded: "yellow", unavailable: "red" } as const;
const SPARKS = "▁▂▃▄▅▆▇█";
const HISTORY_MAX = 60;

export interface Update extends Overview {
  readonly keyUse?: KeyUseReport;
}

export function summaryLines(view: Overview): readonly Line[] {
  const upCount = view.nodes.filter(({ state }) => !isSilent(state)).length;
  const nodes = `${upCount} of ${showCount(view.nodes.length, "node")} up`;
  return [
    [
      { text: `EnvelopeDB ${visibleText(view.cluster)} `, bold: true },
      { text: `● ${view.health}`, color: HEALTH_COLORS[view.health] },
      { text: `  ${nodes} · ${showCount(view.shards.length, "shard")} · ${showRate(view.errorsPerSecond, "errors")}` },
    ],
    loadLine("reads ", view.readsPerSecond, view.readP50Ms, view.readP99Ms),
    loadLine("writes", view.writesPerSecond, view.writeP50Ms, view.writeP99Ms),
  ];
}

/** Empty for a healthy cluster. */
export function reasonLine({ health, reasons }: Overview): Line {
  return reasons.length === 0
    ? []
    : [{ text: visibleText(`${health}: ${reasons.join("; ")}`), color: HEALTH_COLORS[health] }];
}

function loadLine(title: string, rate: number | null, p50Ms: number | null, p99Ms: number | null): Line {
  const latencies = `p50 ${showMs(p50Ms).padStart(7)}  p99 ${showMs(p99Ms).padStart(7)}`;
  return [{ text: `${title} ${showRate(rate).padStart(11)}  ${latencies}` }];
}

export function keyUseText({ distinctKeys, operations, windowMs, missingNodes }: KeyUseReport): string {
  const missing = missingNodes.length === 0 ? "" : `, without ${missingNodes.join(", ")}`;
  return `about ${showCount(distinctKeys, "distinct key")} in ${showCount(operations, "operation")} of the last ${showMs(windowMs)}${missing}`;
}

export class TopScreen implements Screen {
  readonly isTyping = false;
  readonly help = "q quit  1-4 or tab view  ↑↓ move  ⏎ open  ← back  s sort  r reverse  p pause";
  readonly #lists = {
    nodes: nodeList(),
    shards: shardList(),
    buckets: loadList("BUCKET"),
    commands: loadList("COMMAND"),
  };
  readonly #replicas = replicaList();
  readonly #hotKeys = hotKeyList();
  readonly #history: (readonly [reads: number, writes: number])[] = [];
  #update: Update;
  #tab: (typeof TABS)[number];
  /** Name of the row that was opened. */
  #opened: string | null;
  #isPaused = false;
  #failure: string | null = null;
  #redraw = (): void => undefined;

  constructor(first: Update) {
    this.#update = first;
    this.#opened = first.keyUse?.bucket ?? null;
    this.#tab = this.#opened === null ? "nodes" : "buckets";
  }

  /** The bucket whose hottest keys the next update should have. */
  get bucket(): string | null {
    return this.#tab === "buckets" ? this.#opened : null;
  }

  start(redraw: () => void): void {
    this.#redraw = redraw;
  }

  show(update: Update | Error): void {
    if (this.#isPaused) return;
    if (update instanceof Error) this.#failure = visibleText(update.message);
    else {
      this.#failure = null;
      this.#update = update;
      if (this.#history.push([update.readsPerSecond ?? 0, update.writesPerSecond ?? 0]) > HISTORY_MAX)
        this.#history.shift();
    }
    this.#redraw();
  }

  lines({ columns, rows }: Size): readonly Line[] {
    const [title = [], ...loads] = summaryLines(this.#update);
    const head: Line[] = [
      this.#failure === null ? title : [{ text: `No update, trying again: ${this.#failure}`, color: "red" }],
      ...loads.map((line, i) => this.#withSparks(line, i, columns)),
      reasonLine(this.#update),
      [
        ...TABS.map((tab, i) => ({ text: ` ${i + 1} ${tab} `, inverse: tab === this.#tab })),
        { text: this.#isPaused ? "  paused" : "", color: "yellow" },
      ],
      [{ text: this.#caption, bold: true }],
    ];
    return [...head, ...this.#filledList().lines({ columns, rows: rows - head.length })];
  }

  press(key: string): void {
    const list = this.#filledList();
    const tab = TABS[key === "tab" ? (TABS.indexOf(this.#tab) + 1) % TABS.length : Number(key) - 1];
    if (tab !== undefined) [this.#tab, this.#opened] = [tab, null];
    else if (key === "p") this.#isPaused = !this.#isPaused;
    else if (["left", "escape", "backspace", "h"].includes(key)) this.#opened = null;
    else if (["enter", "right", "l"].includes(key) && this.#tab !== "commands") {
      const row = this.#lists[this.#tab].selected;
      if (row !== undefined) this.#opened ??= "name" in row ? row.name : String(row.shard);
    } else list.press(key);
  }

  get #keyUse(): KeyUseReport | undefined {
    return this.#update.keyUse?.bucket === this.bucket ? this.#update.keyUse : undefined;
  }

  get #caption(): string {
    if (this.#opened === null) return "";
    const name = visibleText(this.#opened);
    if (this.#tab === "buckets")
      return `${name}: ${this.#keyUse === undefined ? "counting…" : keyUseText(this.#keyUse)}`;
    return this.#tab === "nodes" ? `Replicas on ${name}` : `Replicas of shard ${name}`;
  }

  #filledList(): Pick<Screen, "lines" | "press"> {
    if (this.#opened === null) return Object.assign(this.#lists[this.#tab], { rows: this.#update[this.#tab] });
    if (this.#tab === "buckets") return Object.assign(this.#hotKeys, { rows: this.#keyUse?.hottest ?? [] });
    const replicas = this.#update.shards.flatMap((shard) => shard.replicas);
    this.#replicas.rows = replicas.filter(
      ({ node, shard }) => (this.#tab === "nodes" ? node : String(shard)) === this.#opened,
    );
    return this.#replicas;
  }

  #withSparks(line: Line, series: number, columns: number): Line {
    const freeCells = columns - (line[0]?.text.length ?? 0) - 2;
    const rates = this.#history.slice(-Math.max(1, freeCells)).map((sample) => sample[series] ?? 0);
    const most = Math.max(1, ...rates);
    const sparks = rates.map((rate) => SPARKS[Math.round((rate / most) * (SPARKS.length - 1))]);
    return [...line, { text: `  ${sparks.join("")}`, color: "cyan" }];
  }
}
