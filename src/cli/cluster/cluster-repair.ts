/** `cluster repair`: makes all members sweep their quorum buckets, and follows the sweeps in the members' figures. */
import type { Target } from "../../client/target.ts";
import type { NodeFigures } from "../../core/reports/node-figures.ts";
import type { RepairStart } from "../../core/reports/quorum-report.ts";
import { showCount } from "../../core/text/quantities.ts";
import { visibleJson, visibleLines } from "../../core/text/visible-text.ts";
import { sumOf } from "../../core/reports/latencies.ts";
import { runningSweep } from "../../core/reports/ring-view.ts";
import { type Figures, figuresOf } from "../../core/reports/shard-rows.ts";
import { ProgressLine } from "../progress.ts";
import { askJson, connectForAdmin } from "./cluster-admin.ts";

/** As those of `cluster check`. */
const EXIT_CODES = { complete: 0, incomplete: 4 } as const;
const POLL_MS = 250;
/** A busy member may miss some reports. */
const SILENT_MS_MAX = 10_000;

/** One member's part of the repair. */
class MemberSweep {
  state: "running" | "finished" | "unreachable" | "restarted";
  keys = 0;
  sentKeys = 0;
  share = 0;
  missed: readonly string[] = [];
  readonly name: string;
  readonly #start: RepairStart["members"][number];
  #uptimeMs: number;
  #heardMs = performance.now();

  constructor(start: RepairStart["members"][number], before: NodeFigures | null) {
    this.name = start.name;
    this.state = start.sweep === null ? "unreachable" : "running";
    this.#start = start;
    this.#uptimeMs = before?.uptimeMs ?? 0;
  }

  follow(figures: NodeFigures | null): void {
    if (this.state !== "running") return;
    if (figures?.quorum === undefined) {
      if (performance.now() - this.#heardMs > SILENT_MS_MAX) this.state = "unreachable";
      return;
    }
    const { quorum, uptimeMs } = figures;
    const { begunCount, last } = quorum.sweeps;
    const number = this.#start.sweep!;
    if (uptimeMs < this.#uptimeMs || begunCount < number - 1) {
      this.state = "restarted";
      return;
    }
    [this.#uptimeMs, this.#heardMs] = [uptimeMs, performance.now()];
    this.sentKeys = quorum.counts.sentKeys - this.#start.sentKeys;
    if (last !== null && last.number >= number)
      [this.state, this.keys, this.share, this.missed] = ["finished", last.keyCount, 1, last.missed];
    else if (begunCount >= number) Object.assign(this, runningSweep(quorum));
  }

  get line(): string {
    if (this.state !== "finished")
      return `${this.name}: ${this.state === "restarted" ? "restarted during its sweep" : "does not answer"}`;
    const missed = this.missed.length === 0 ? "" : `, missed ${this.missed.join(", ")}`;
    return `${this.name}: examined ${showCount(this.keys, "key")}, sent ${showCount(this.sentKeys, "version")}${missed}`;
  }
}

export async function repairCluster(targets: readonly Target[], isJson: boolean): Promise<number> {
  using client = await connectForAdmin(targets);
  const before = await askJson<Figures>(client, "REPORT", "FIGURES");
  const start = await askJson<RepairStart>(client, "MEMBER", "REPAIR");
  const sweeps = start.members.map((member) => new MemberSweep(member, figuresOf(before, member.name)));
  const progress = new ProgressLine("repair", "keys", process.stderr);
  const total = (field: "keys" | "sentKeys" | "share"): number => sumOf(sweeps, (sweep) => sweep[field]);
  try {
    while (sweeps.some(({ state }) => state === "running")) {
      await Bun.sleep(POLL_MS);
      const figures = await askJson<Figures>(client, "REPORT", "FIGURES");
      for (const sweep of sweeps) sweep.follow(figuresOf(figures, sweep.name));
      progress.update(
        total("keys"),
        total("share") / sweeps.filter(({ state }) => state !== "unreachable").length || 0,
      );
    }
    progress.finish(total("keys"));
  } finally {
    progress.endLine();
  }
  const missed = [...new Set(sweeps.flatMap((one) => (one.state === "finished" ? one.missed : one.name)))].sort();
  const result = missed.length === 0 ? "complete" : "incomplete";
  const summary = {
    complete: `The repair is complete. It sent ${showCount(total("sentKeys"), "version")}.`,
    incomplete: `The repair is incomplete, because it missed ${missed.join(", ")}. To find out why: envelopedb doctor`,
  }[result];
  const lines =
    sweeps.length === 0 ? ["The cluster has no quorum bucket."] : [...sweeps.map(({ line }) => line), summary];
  const members = sweeps.map(({ name, state, keys, sentKeys, missed }) => ({ name, state, keys, sentKeys, missed }));
  const json = JSON.stringify({ result, keys: total("keys"), sentKeys: total("sentKeys"), missed, members });
  process.stdout.write(`${isJson ? visibleJson(json) : visibleLines(lines.join("\n"))}\n`);
  return EXIT_CODES[result];
}
