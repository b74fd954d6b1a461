/** One shard: its replicas, and the path of a write through the rings, log, memtable and tables of one of them. */
import type { VNode } from "preact";
import { useMemo, useRef } from "preact/hooks";
import type { RingFigures, ShardFigures, StorageFigure } from "../../core/reports/node-figures.ts";
import { showBytes, showCount, showMs, showPercent, UNKNOWN } from "../../core/text/quantities.ts";
import { perSecond, quantileMs } from "../../core/reports/latencies.ts";
import { intervalOf, rateIn } from "../../tools/diagnostics/overview.ts";
import { figuresOf, type ReplicaRow } from "../../core/reports/shard-rows.ts";
import { go, link, type PageProps } from "../address.ts";
import { type Live, type Sample, withSample } from "../live.ts";
import { Chart } from "../parts/chart.tsx";
import { Choice } from "../parts/forms.tsx";
import { Badge, Bar, Card, Empty, Facts, Name, NameLink } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";

const LEVELS_MIN = 7;
const BLOCKS_MAX = 48;

const showIndex = (index: number | null): string =>
  index === null ? UNKNOWN : `entry ${index.toLocaleString("en-US")}`;
const showFlow = (bytes: number | null): string => (bytes === null ? UNKNOWN : `${showBytes(bytes)}/s`);

const COLUMNS: readonly Column<ReplicaRow>[] = [
  ["Node", 6, ({ shard, node }) => <NameLink text={node} href={link("shards", { shard: String(shard), node })} />],
  [
    "Role",
    8,
    ({ role }) => <Badge tone={role === "leader" ? "accent" : role === "unknown" ? "bad" : "plain"}>{role}</Badge>,
  ],
  ["Applied", 10, ({ appliedIndex }) => showIndex(appliedIndex), "number"],
  ["Lag", 8, ({ lagEntries }) => showCount(lagEntries, "entry", "entries"), "number"],
  ["Memtable", 6, ({ memtableFill }) => showPercent(memtableFill), "number"],
  ["Size", 6, ({ bytes }) => showBytes(bytes), "number"],
];

export function ShardPage({ live, query: { shard = "0", node: chosen } }: PageProps): VNode {
  const row = live.overview.shards[Number(shard)];
  if (row === undefined) return <Empty>There is no such shard.</Empty>;
  const node = chosen ?? row.leader ?? live.overview.node;
  return (
    <>
      <div class="toolbar">
        <Choice
          label="Shard"
          value={shard}
          options={live.overview.shards.map((one) => String(one.shard))}
          onChange={(other) => go("shards", { shard: other })}
        />
        <Choice
          label="Replica"
          value={node}
          options={row.replicas.map((one) => one.node)}
          onChange={(other) => go("shards", { shard, node: other })}
        />
      </div>
      <Replica key={`${shard} ${node}`} live={live} shard={row.shard} node={node} />
      <Card title="Raft group" aside={`term ${row.term}`}>
        <Table label="Replicas" columns={COLUMNS} rows={row.replicas} />
      </Card>
    </>
  );
}

interface ReplicaProps {
  readonly live: Live;
  readonly shard: number;
  readonly node: string;
}

function valuesOf({ live, shard, node }: ReplicaProps): Sample["values"] {
  const interval = intervalOf(live.earlier, live.figures, node);
  const now = interval?.now.shards[shard];
  if (interval === null || now === undefined) return {};
  const flow = (figure: StorageFigure): number => rateIn(interval, ({ shards }) => shards[shard]?.storage[figure] ?? 0);
  const p99 = (times: "syncTimes" | "commitTimes"): number | null =>
    quantileMs([perSecond(now[times], interval.before.shards[shard]?.[times], 1)], 0.99);
  return {
    log: flow("logBytes"),
    flush: flow("flushBytes"),
    compaction: flow("compactionBytes"),
    sync: p99("syncTimes"),
    commit: p99("commitTimes"),
  };
}

function Replica(props: ReplicaProps): VNode {
  const { live, shard, node } = props;
  const history = useRef<readonly Sample[]>([]);
  history.current = useMemo(
    () => withSample(history.current, { timeMs: live.figures.timeMs, values: valuesOf(props) }),
    [live],
  );
  const report = figuresOf(live.figures, node);
  const figures = report?.shards[shard];
  if (figures === undefined)
    return (
      <Empty>
        <Name text={node} /> does not report on this shard.
      </Empty>
    );
  const { storage } = figures;
  return (
    <>
      <div class="stages">
        <Rings rings={report?.threads[figures.thread]?.rings ?? null} />
        <Card title="Log">
          <Facts
            facts={{
              Committed: showIndex(figures.commitIndex),
              Applied: showIndex(figures.appliedIndex),
              "In tables": showIndex(storage.flushedIndex),
              "On disk": `${showBytes(storage.segmentBytes)} in ${showCount(storage.segmentCount, "segment")}`,
            }}
          />
        </Card>
        <Card title="Memtable">
          <Fill title="Fill" bytes={storage.memtableBytes} bytesMax={storage.memtableBytesMax} />
          <Facts
            facts={{
              Holds: showCount(storage.memtableEntries, "version"),
              "Writes stalled": showCount(storage.stallCount, "time"),
            }}
          />
        </Card>
      </div>
      <Levels {...figures} />
      <div class="columns">
        <Chart
          title="Written to disk"
          history={history.current}
          series={{ Log: "log", Flush: "flush", Compaction: "compaction" }}
          show={showFlow}
          isBytes
        />
        <Chart
          title="Log latency, p99"
          history={history.current}
          series={{ Sync: "sync", Commit: "commit" }}
          show={showMs}
          isTime
        />
      </div>
    </>
  );
}

type FillProps = { readonly title: string; readonly bytes: number; readonly bytesMax: number };

function Fill({ title, bytes, bytesMax }: FillProps): VNode {
  return (
    <div>
      <Facts facts={{ [title]: `${showBytes(bytes)} of ${showBytes(bytesMax)}` }} />
      <Bar share={bytes / bytesMax} />
    </div>
  );
}

function Rings({ rings }: { readonly rings: RingFigures | null }): VNode {
  return (
    <Card title="Rings">
      {rings === null && (
        <p class="muted">This shard runs on the main thread. Only shards on worker threads have rings.</p>
      )}
      {rings && <Fill title="Requests" bytes={rings.requestBytes} bytesMax={rings.capacityBytes} />}
      {rings && <Fill title="Replies" bytes={rings.replyBytes} bytesMax={rings.capacityBytes} />}
    </Card>
  );
}

/**
 * One block for each table. A new table drops into its level; a compaction replaces the blocks of the levels that it
 * changes.
 */
function Levels({ levels, storage }: ShardFigures): VNode {
  const rows = Array.from(
    { length: Math.max(LEVELS_MIN, levels.length) },
    (_, level) => levels[level] ?? { tables: 0, bytes: 0 },
  );
  const facts = {
    Flushed: `${showBytes(storage.flushBytes)}, ${showCount(storage.flushCount, "time")}`,
    Compacted: `${showBytes(storage.compactionBytes)}, ${showCount(storage.compactionCount, "time")}`,
    "Compaction debt": showBytes(storage.debtBytes),
    "Dead data, estimated": showBytes(storage.deadBytes ?? null),
    "Write delay": `${showMs(storage.writeDelayMicros / 1000)} per MiB`,
    "A read searches": `up to ${showCount(storage.runCount, "table")}`,
    "Bloom filters skip": showPercent(storage.bloomRejections / storage.bloomChecks),
    "Separate values": showBytes(storage.valueFileBytes),
  };
  return (
    <Card title="Tables" aside="A flush adds a table to level 0. Compaction merges tables downwards.">
      <div class="tree">
        <ol class="levels" aria-label="Levels">
          {rows.map(({ tables, bytes }, level) => (
            <li key={level}>
              <b>L{level}</b>
              <div>
                {Array.from({ length: Math.min(tables, BLOCKS_MAX) }, (_, i) => (
                  <i key={level === 0 ? i : `${bytes} ${i}`} class={level === 0 ? "color-1" : "color-0"} />
                ))}
              </div>
              <span class="muted">
                {tables === 0 ? "empty" : `${showCount(tables, "table")} · ${showBytes(bytes)}`}
              </span>
            </li>
          ))}
        </ol>
        <Facts facts={facts} />
      </div>
    </Card>
  );
}
