/** Charts of the whole cluster and of each node for up to a day, and the load by command and bucket. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { showBytes, showMs, showPercent, showRate } from "../../core/text/quantities.ts";
import type { NamedLoad } from "../../tools/diagnostics/overview.ts";
import type { PageProps } from "../address.ts";
import { historyOf, useDay } from "../day.ts";
import { Chart } from "../parts/chart.tsx";
import { Choice } from "../parts/forms.tsx";
import { Card, Name } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";

const COLUMNS: readonly Column<NamedLoad>[] = [
  ["Name", 9, ({ name }) => <Name text={name} />],
  ["Load", 7, ({ opsPerSecond }) => showRate(opsPerSecond), "number"],
  ["Latency, p99", 7, ({ p99Ms }) => showMs(p99Ms), "number"],
];

const PERIOD_MINUTES: Readonly<Record<string, number>> = {
  "1 minute": 1,
  "5 minutes": 5,
  "1 hour": 60,
  "6 hours": 360,
  "24 hours": 1440,
};

export function ChartsPage({ live: { overview, history } }: PageProps): VNode {
  const [period, setPeriod] = useState("1 hour");
  const minutes = PERIOD_MINUTES[period]!;
  const common = { history: historyOf(useDay().samples, history, minutes), minutes };
  const byNode = (figure: string): Record<string, string> =>
    Object.fromEntries(overview.nodes.map(({ name }) => [name, `${figure} ${name}`]));
  return (
    <>
      <div class="toolbar">
        <Choice label="Period" value={period} options={Object.keys(PERIOD_MINUTES)} onChange={setPeriod} />
      </div>
      <div class="columns">
        <Chart
          {...common}
          title="Throughput"
          series={{ Reads: "readsPerSecond", Writes: "writesPerSecond", Errors: "errorsPerSecond" }}
          show={showRate}
        />
        <Chart {...common} title="Throughput by node" series={byNode("load")} show={showRate} />
        <Chart {...common} title="Read latency" series={{ p50: "readP50Ms", p99: "readP99Ms" }} show={showMs} isTime />
        <Chart
          {...common}
          title="Write latency"
          series={{ p50: "writeP50Ms", p99: "writeP99Ms" }}
          show={showMs}
          isTime
        />
        <Chart {...common} title="CPU, in percent of one core" series={byNode("cpu")} show={showPercent} />
        <Chart {...common} title="Memory" series={byNode("memory")} show={showBytes} isBytes />
        <Card title="By command">
          <Table label="Commands" columns={COLUMNS} rows={overview.commands} empty="No reads or writes yet." />
        </Card>
        <Card title="By bucket">
          <Table label="Buckets" columns={COLUMNS} rows={overview.buckets} empty="No reads or writes yet." />
        </Card>
      </div>
    </>
  );
}
