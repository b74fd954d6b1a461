/** Slow operations and events of all nodes. New entries wait behind a button, so that the list does not jump. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { type ClusterReport, type NodeEvent, type SlowOperation, STAGES } from "../../core/reports/node-figures.ts";
import { showCount, showMs } from "../../core/text/quantities.ts";
import { link } from "../address.ts";
import { get } from "../api.ts";
import { Button, Search } from "../parts/forms.tsx";
import { Badge, Card, Name, Noted, Time, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

const ROWS_MAX = 200;
const EVERY_MS = 3000;
const LEVEL_TONES = { info: "plain", warn: "warn", error: "bad" } as const;

interface Entry {
  readonly id: number;
  readonly timeMs: number;
}

interface JournalProps<Item> {
  readonly path: string;
  readonly columns: readonly Column<Item>[];
  /** The words in which the filter searches. */
  readonly wordsOf: (item: Item) => readonly unknown[];
  readonly empty: ComponentChildren;
}

function Journal<Item extends Entry>({ path, columns, wordsOf, empty }: JournalProps<Item>): VNode {
  type Row = Item & { readonly node: string };
  const loaded = useLoaded(path, () => get<ClusterReport<Item[]>>(path), { everyMs: EVERY_MS });
  const nodes = loaded.data?.nodes ?? [];
  const latest = nodes
    .flatMap(({ name, report }) => (report ?? []).map((item): Row => ({ ...item, node: name })))
    .sort((a, b) => b.timeMs - a.timeMs);
  const [held, setHeld] = useState<readonly Row[]>([]);
  const [filter, setFilter] = useState("");
  if (held.length === 0 && latest.length > 0) setHeld(latest);
  const idOf = ({ node, id, timeMs }: Row): string => `${node} ${id} ${timeMs}`;
  const heldIds = new Set(held.map(idOf));
  const newCount = latest.filter((row) => !heldIds.has(idOf(row))).length;
  const rows = held
    .filter((row) => [row.node, ...wordsOf(row)].join(" ").toLowerCase().includes(filter.toLowerCase()))
    .slice(0, ROWS_MAX);
  const silent = nodes.filter(({ report }) => report === null).map(({ name }) => name);
  const all: readonly Column<Row>[] = [
    ["Time", 12, ({ timeMs }) => <Time ms={timeMs} />],
    ["Node", 4.5, ({ node }) => <Name text={node} />],
    ...columns,
  ];
  return (
    <>
      <div class="toolbar journal">
        <Search label="Filter" value={filter} onChange={setFilter} />
        <Button disabled={newCount === 0} onClick={() => setHeld(latest)}>
          {newCount === 0 ? "No new entries" : `Show ${showCount(newCount, "new entry", "new entries")}`}
        </Button>
      </div>
      <Card title="Newest first" aside={silent.length === 0 ? "of all nodes" : `without ${silent.join(", ")}`}>
        {whenLoaded(loaded, () => (
          <Table
            label="Entries"
            columns={all}
            rows={rows}
            empty={filter === "" ? empty : "No entry matches the filter."}
          />
        ))}
      </Card>
    </>
  );
}

const SLOW_COLUMNS: readonly Column<SlowOperation>[] = [
  ["Operation", 23, operationCell, "wrap"],
  ["Duration", 6, ({ micros }) => <b>{showMs(micros / 1000)}</b>, "number"],
  ["Stages", 15, stagesCell, "wrap"],
];

function operationCell(slow: SlowOperation): VNode {
  const notes = [
    slow.bucket && `bucket ${slow.bucket}`,
    slow.protocol,
    slow.user,
    slow.address,
    slow.count > 1 && `${slow.count} pipelined`,
    slow.forwarded && "forwarded",
    slow.traceId && `trace ${slow.traceId}`,
  ];
  // The path of a route keeps its case.
  const command = [slow.command.replace(/^\S+/, (word) => word.toUpperCase()), ...slow.arguments].join(" ");
  return <Noted class="key-name" text={command} note={notes.filter(Boolean).join(" · ")} />;
}

function stagesCell({ stageMicros }: SlowOperation): VNode {
  return (
    <>
      <div class="bar">
        {STAGES.map((stage, i) => (
          <i key={stage} class={`color-${i}`} style={{ flexGrow: stageMicros[stage] }} />
        ))}
      </div>
      <ul class="legend">
        {STAGES.map(
          (stage, i) =>
            stageMicros[stage] > 0 && (
              <li key={stage}>
                <i class={`color-${i}`} />
                {stage} {showMs(stageMicros[stage] / 1000)}
              </li>
            ),
        )}
      </ul>
    </>
  );
}

export function SlowPage(): VNode {
  const empty = (
    <>
      No operation has been slow. The threshold is among the <a href={link("settings")}>settings</a>.
    </>
  );
  return (
    <Journal
      path="cluster/slow"
      columns={SLOW_COLUMNS}
      wordsOf={(slow) => [slow.command, ...slow.arguments, slow.bucket, slow.user, slow.address, slow.traceId]}
      empty={empty}
    />
  );
}

const fieldsOf = ({ fields }: NodeEvent): string =>
  Object.entries(fields)
    .map((field) => field.join("="))
    .join(" · ");

const EVENT_COLUMNS: readonly Column<NodeEvent>[] = [
  ["Level", 5.5, ({ level }) => <Badge tone={LEVEL_TONES[level]}>{level}</Badge>],
  ["Module", 6, ({ module }) => module],
  ["Event", 33, (event) => <Noted text={event.message} note={fieldsOf(event)} />, "wrap"],
];

export function EventsPage(): VNode {
  return (
    <Journal
      path="cluster/events"
      columns={EVENT_COLUMNS}
      wordsOf={(event) => [event.level, event.module, event.message, fieldsOf(event)]}
      empty="No events yet."
    />
  );
}
