/** The first page: the findings of `doctor`, load, nodes and shards. */
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { MEMORY_PARTS, type MemoryPurpose, type NodeFigures } from "../../core/reports/node-figures.ts";
import { showBytes, showCount, showMs, showPercent, showRate, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { diagnose } from "../../tools/diagnostics/diagnosis.ts";
import { noticesIn } from "../../tools/diagnostics/notices.ts";
import { sumOf } from "../../core/reports/latencies.ts";
import { isSilent, type NodeRow } from "../../tools/diagnostics/overview.ts";
import type { ShardRow } from "../../core/reports/shard-rows.ts";
import type { Unusual } from "../../tools/diagnostics/unusual.ts";
import { link, type PageProps } from "../address.ts";
import { historyOf, useDay } from "../day.ts";
import type { Live } from "../live.ts";
import { mergedFindings } from "../merged-findings.ts";
import { Chart } from "../parts/chart.tsx";
import { Badge, BoldName, Card, Findings, Name, Tiles } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";

const CHART_MINUTES = 60;
const JUDGED_MS = 30_000;

const NODE_COLUMNS: readonly Column<NodeRow>[] = [
  ["Node", 10, nodeCell, "wrap"],
  [
    "State",
    8.25,
    ({ state }) => <Badge tone={state === "up" ? "good" : isSilent(state) ? "bad" : "warn"}>{state}</Badge>,
  ],
  ["Leads", 5, ({ leads }) => showCount(leads, "shard"), "number"],
  ["Lag", 5.5, ({ lagEntries }) => showCount(lagEntries, "entry", "entries"), "number"],
  ["Round trip", 5.5, ({ roundTripMs }) => showMs(roundTripMs), "number"],
  ["Load", 6.5, ({ opsPerSecond }) => showRate(opsPerSecond), "number"],
  ["CPU", 4, ({ cpu }) => showPercent(cpu), "number"],
  ["Memory", 5.25, ({ residentBytes }) => showBytes(residentBytes), "number"],
  ["Disk free", 5.5, ({ diskFreeBytes }) => showBytes(diskFreeBytes), "number"],
  ["Uptime", 5.5, ({ uptimeMs }) => showMs(uptimeMs), "number"],
];

function nodeCell({ name, rack, address }: NodeRow): VNode {
  return (
    <>
      <div>
        <BoldName text={name} /> <small>{rack && <Name text={rack} />}</small>
      </div>
      <small>
        <Name text={address ?? UNKNOWN} />
      </small>
    </>
  );
}

type MemoryRow = readonly [title: string, cell: (node: NodeFigures) => string];

const MEMORY_ROWS: readonly MemoryRow[] = [
  ["Planned", ({ memoryUse }) => showBytes(memoryUse.plannedBytes || null)],
  ["In use, without files", ({ memoryUse }) => showBytes(memoryUse.anonymousBytes)],
  ...Object.entries(MEMORY_PARTS).map(
    ([part, title]): MemoryRow => [title, ({ memoryBytes }) => showBytes(memoryBytes[part as MemoryPurpose])],
  ),
  ["Pool for replies", ({ memoryUse }) => showBytes(memoryUse.poolBytes)],
  ["Waiting for the pool", ({ memoryUse }) => showCount(memoryUse.poolWaitingCount, "reader")],
];

export function ClusterPage({ live }: PageProps): VNode {
  const { overview } = live;
  const { nodes, shards } = overview;
  const day = useDay();
  const history = historyOf(day.samples, live.history, CHART_MINUTES);
  const connectionCount = sumOf(nodes, ({ connections }) => connections ?? 0);
  const versions = new Set(nodes.flatMap(({ version }) => version ?? []));
  return (
    <>
      <Checks live={live} unusual={day.unusual} />
      <Tiles
        tiles={[
          ["Throughput", showRate(overview.opsPerSecond), showCount(connectionCount, "connection")],
          ["Latency, p99", showMs(overview.p99Ms), showRate(overview.errorsPerSecond, "errors")],
          [
            "Nodes",
            `${nodes.filter(({ state }) => !isSilent(state)).length} of ${nodes.length} up`,
            `version ${[...versions].join(", ")}`,
          ],
          ["Data", showBytes(sumOf(shards, ({ bytes }) => bytes ?? 0)), `in ${showCount(shards.length, "shard")}`],
        ]}
      />
      <div class="columns">
        <Chart
          title="Throughput"
          minutes={CHART_MINUTES}
          history={history}
          series={{ Reads: "readsPerSecond", Writes: "writesPerSecond" }}
          show={showRate}
        />
        <Chart
          title="Latency, p99"
          minutes={CHART_MINUTES}
          history={history}
          series={{ Reads: "readP99Ms", Writes: "writeP99Ms" }}
          show={showMs}
          isTime
        />
      </div>
      <Card title="Nodes">
        <Table label="Nodes" columns={NODE_COLUMNS} rows={nodes} />
      </Card>
      <Card title="Shards">
        <div class="shards">{shards.map(shardLink)}</div>
      </Card>
      <Card title="Memory">
        <Table label="Memory" columns={memoryColumns(live)} rows={MEMORY_ROWS} />
      </Card>
    </>
  );
}

function memoryColumns({ figures }: Live): readonly Column<MemoryRow>[] {
  return [
    ["Part", 15, ([title]) => title],
    ...figures.nodes.map(
      ({ name, report }): Column<MemoryRow> => [
        visibleText(name),
        6,
        ([, cell]) => (report ? cell(report) : UNKNOWN),
        "number",
      ],
    ),
  ];
}

/** A finding moves the page. So rates are judged over up to a minute, in which one slow second changes little. */
function Checks({ live, unusual }: { readonly live: Live; readonly unusual: readonly Unusual[] }): VNode {
  const { figures } = live;
  const { current: marks } = useRef({ older: null as Live["earlier"], newer: figures });
  if (Math.abs(figures.timeMs - marks.newer.timeMs) > JUDGED_MS)
    Object.assign(marks, { older: marks.newer, newer: figures });
  const checks = diagnose(marks.older ?? marks.newer, figures);
  const findings = checks.flatMap((check) => check.findings).sort((a, b) => a.severity.localeCompare(b.severity));
  const answering = figures.nodes.filter(({ report }) => report !== null).map(({ name }) => name);
  const shown = mergedFindings(
    [...findings, ...noticesIn(marks.older ?? marks.newer, figures), ...unusual],
    answering,
    answering.length === figures.nodes.length ? "each node" : `each of ${answering.join(", ")}`,
  );
  const passed = checks.filter(({ status }) => status === "ok").map(({ check }) => check);
  // Notices and unusual figures belong to no check, so a count of checks would contradict them.
  const summary =
    shown.length === 0 ? `${passed.length} of ${checks.length} checks pass` : showCount(shown.length, "finding");
  const verdict = (
    <span title={`These checks pass: ${passed.join(", ")}`}>
      <Badge tone={shown.length === 0 ? "good" : "plain"}>{summary}</Badge>
    </span>
  );
  return (
    <Card title={shown.length === 0 ? "No findings" : "Findings"} aside={verdict}>
      <Findings findings={shown} />
    </Card>
  );
}

function shardLink({ shard, leader, bytes, replicas }: ShardRow): VNode {
  return (
    <a key={shard} href={link("shards", { shard: String(shard) })}>
      <b>Shard {shard}</b>
      <span class="muted">
        {leader === null ? "no leader" : `led by ${visibleText(leader)}`} · {showBytes(bytes)}
      </span>
      <span class="row">
        {replicas.map(({ node, role }) => (
          <Badge key={node} tone={node === leader ? "accent" : role === "unknown" ? "bad" : "plain"}>
            <Name text={node} />
          </Badge>
        ))}
      </span>
    </a>
  );
}
