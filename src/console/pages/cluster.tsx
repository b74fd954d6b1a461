/** The first page: load, nodes, shards, and the findings of `doctor`. Findings come and go, so they are last. */
import type { VNode } from "preact";
import { showBytes, showCount, showMs, showPercent, showRate, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { diagnose } from "../../overview/diagnosis.ts";
import { sumOf } from "../../overview/latencies.ts";
import { isSilent, type NodeRow } from "../../overview/overview.ts";
import type { ShardRow } from "../../overview/shard-rows.ts";
import { link, type PageProps } from "../address.ts";
import { Chart } from "../parts/chart.tsx";
import { Badge, BoldName, Card, Findings, Name, Tiles } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";

const NODE_COLUMNS: readonly Column<NodeRow>[] = [
  ["Node", 5, ({ name }) => <BoldName text={name} />],
  ["State", 8, ({ state }) => <Badge tone={state === "up" ? "good" : isSilent(state) ? "bad" : "warn"}>{state}</Badge>],
  ["Rack", 6, ({ rack }) => <Name text={rack || UNKNOWN} />],
  ["Address", 9, ({ address }) => <Name text={address ?? UNKNOWN} />],
  ["Leads", 6, ({ leads }) => showCount(leads, "shard"), "number"],
  ["Lag", 7.5, ({ lagEntries }) => showCount(lagEntries, "entry", "entries"), "number"],
  ["Load", 6.5, ({ opsPerSecond }) => showRate(opsPerSecond), "number"],
  ["CPU", 4.5, ({ cpu }) => showPercent(cpu), "number"],
  ["Memory", 5.5, ({ residentBytes }) => showBytes(residentBytes), "number"],
  ["Disk free", 5.5, ({ diskFreeBytes }) => showBytes(diskFreeBytes), "number"],
  ["Uptime", 6, ({ uptimeMs }) => showMs(uptimeMs), "number"],
];

export function ClusterPage({ live: { overview, history, earlier, figures } }: PageProps): VNode {
  const { nodes, shards } = overview;
  const checks = diagnose(earlier, figures);
  const findings = checks.flatMap((check) => check.findings);
  const connectionCount = sumOf(nodes, ({ connections }) => connections ?? 0);
  const versions = new Set(nodes.flatMap(({ version }) => version ?? []));
  return (
    <>
      <Tiles
        tiles={[
          ["Throughput", showRate(overview.opsPerSecond), showCount(connectionCount, "connection")],
          ["Latency, p99", showMs(overview.p99Ms), showRate(overview.errorsPerSecond, "errors")],
          [
            "Nodes",
            `${nodes.filter(({ state }) => !isSilent(state)).length} of ${nodes.length} up`,
            findings.length === 0 ? "all checks pass" : `${showCount(findings.length, "finding")} below`,
          ],
          ["Data", showBytes(sumOf(shards, ({ bytes }) => bytes ?? 0)), `in ${showCount(shards.length, "shard")}`],
        ]}
      />
      <div class="columns">
        <Chart
          title="Throughput"
          history={history}
          series={{ Reads: "readsPerSecond", Writes: "writesPerSecond" }}
          show={showRate}
        />
        <Chart
          title="Latency, p99"
          history={history}
          series={{ Reads: "readP99Ms", Writes: "writeP99Ms" }}
          show={showMs}
        />
      </div>
      <Card title="Nodes" aside={`version ${[...versions].join(", ")}`}>
        <Table label="Nodes" columns={NODE_COLUMNS} rows={nodes} />
      </Card>
      <Card title="Shards">
        <div class="shards">{shards.map(shardLink)}</div>
      </Card>
      <Card title="Checks">
        <div class="row">
          {checks.map(({ check, status }) => (
            <Badge key={check} tone={status === "ok" ? "good" : status === "error" ? "bad" : "warn"}>
              {check.replace("-", " ")}
            </Badge>
          ))}
        </div>
        <Findings findings={findings} />
      </Card>
    </>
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
