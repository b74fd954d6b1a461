/** The ring of quorum buckets: the owners of its partitions, moves, hints and sweeps. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { PARTITION_COUNT } from "../../core/levels.ts";
import { showBytes, showCount, showMs, UNKNOWN } from "../../core/text/quantities.ts";
import { sumOf } from "../../core/reports/latencies.ts";
import { quorumFindings } from "../../tools/diagnostics/quorum-findings.ts";
import { HOLDER_TEXTS, type HolderRow, phaseText, type RingView, ringOf } from "../../core/reports/ring-view.ts";
import { link, type PageProps } from "../address.ts";
import { Choice } from "../parts/forms.tsx";
import { Badge, Bar, BoldName, Card, Empty, Findings, Name, NameLink, Tiles } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";

/** The drawing is a square of 200 around the origin. Each replica is one band between these radii. */
const OUTER_RADIUS = 98;
const INNER_RADIUS = 50;
/** The part of a band, and of a partition's angle, that is filled. */
const FILL = 0.88;

const COLUMNS: readonly Column<HolderRow>[] = [
  ["Node", 5, ({ name }) => <BoldName text={name} />],
  ["Role", 8, (row) => <Badge tone={toneOf(row)}>{HOLDER_TEXTS.Role(row)}</Badge>],
  ["Rack", 6, ({ rack }) => <Name text={rack || UNKNOWN} />],
  ["Data", 6, HOLDER_TEXTS.Data],
  ["Hints for it", 12, HOLDER_TEXTS["Hints for it"], "wrap"],
  ["Whole sweep", 9, HOLDER_TEXTS["Whole sweep"]],
  [
    "Progress",
    14,
    (row) => (
      <div>
        {HOLDER_TEXTS.Progress(row)}
        {row.sweep && <Bar share={row.sweep.share} />}
      </div>
    ),
    "wrap",
  ],
];

function toneOf({ isUp, isHost, lacking }: HolderRow): "good" | "warn" | "bad" {
  return !isUp ? "bad" : isHost && lacking.length === 0 ? "good" : "warn";
}

export function RingPage({ live: { figures } }: PageProps): VNode {
  const ring = ringOf(figures);
  if (ring === null) return <Empty>The cluster has no quorum bucket.</Empty>;
  const { holders, phase } = ring;
  const ages = holders.filter(({ isUp }) => isUp).map(({ sweptAgoMs }) => sweptAgoMs ?? Number.POSITIVE_INFINITY);
  const oldestMs = Math.max(0, ...ages);
  const findings = [...quorumFindings(figures, ring)];
  const doneCount = holders.filter(({ isDone }) => isDone).length;
  return (
    <>
      <Tiles
        tiles={[
          [
            "Ring",
            phase,
            phase === "settled"
              ? `on ${showCount(holders.length, "node")}`
              : `${doneCount} of ${holders.length} nodes done`,
          ],
          [
            "Hints",
            showBytes(sumOf(holders, ({ hints }) => hints.bytes)),
            showCount(
              sumOf(holders, ({ hints }) => hints.count),
              "write",
            ),
          ],
          ["Last whole sweep", Number.isFinite(oldestMs) ? showMs(oldestMs) : "none yet", "the oldest one"],
          ["Data", showBytes(sumOf(holders, ({ bytes }) => bytes ?? 0)), "in all replicas"],
        ]}
      />
      <Card title="Nodes" aside={phaseText(ring)}>
        <Table label="Nodes of the ring" columns={COLUMNS} rows={holders} />
      </Card>
      {findings.length > 0 && (
        <Card title="Findings">
          <Findings findings={findings} />
        </Card>
      )}
      <Owners ring={ring} />
    </>
  );
}

/** Buckets with the same number of replicas have the same owners. */
function Owners({ ring: { placements, hosts, holders, buckets } }: { readonly ring: RingView }): VNode {
  const [chosen, setChosen] = useState("");
  const { replicas, owners } = placements.find((one) => String(one.replicas) === chosen) ?? placements[0]!;
  const colorOf = (host: number): string => `oklch(0.68 0.14 ${270 + (360 * host) / hosts.length})`;
  const isDown = (host: number): boolean => holders.some(({ name, isUp }) => name === hosts[host] && !isUp);
  const options = placements.map((one) => String(one.replicas));
  return (
    <Card
      title="Owners"
      aside={
        options.length > 1 && (
          <Choice label="Replicas" value={String(replicas)} options={options} onChange={setChosen} />
        )
      }
    >
      <div class="ring">
        <svg viewBox="-100 -100 200 200" role="img" aria-label={`The owners of the ${PARTITION_COUNT} partitions`}>
          {owners.map((ofPartition, partition) => (
            <g key={partition} transform={`rotate(${(360 * partition) / PARTITION_COUNT})`}>
              <title>{`Partition ${partition}: ${ofPartition.map((host) => hosts[host]).join(", ")}`}</title>
              {ofPartition.map((host, band) => (
                <path
                  key={host}
                  {...arc(band, ofPartition.length)}
                  stroke={colorOf(host)}
                  opacity={isDown(host) ? 0.25 : 1}
                />
              ))}
            </g>
          ))}
          <text y="-3">{PARTITION_COUNT} partitions</text>
          <text y="11">{showCount(owners[0]!.length, "owner")} each</text>
        </svg>
        <div>
          <ul>
            {hosts.map((name, host) => (
              <li key={name}>
                <i style={{ background: colorOf(host), opacity: isDown(host) ? 0.25 : 1 }} />
                <BoldName text={name} />
                <span class="muted">
                  {showCount(owners.filter((ofPartition) => ofPartition.includes(host)).length, "partition")}
                  {isDown(host) && ", down"}
                </span>
              </li>
            ))}
          </ul>
          <p class="row">
            <span class="muted">Buckets with {showCount(replicas, "replica")}:</span>
            {buckets
              .filter((bucket) => bucket.replicas === replicas)
              .map(({ name }) => (
                <NameLink key={name} text={name} href={link("keys", { bucket: name })} />
              ))}
          </p>
        </div>
      </div>
    </Card>
  );
}

/** One band of the partition that begins at the top. */
function arc(band: number, bandCount: number): { d: string; "stroke-width": number } {
  const width = (OUTER_RADIUS - INNER_RADIUS) / bandCount;
  const radius = OUTER_RADIUS - (band + 0.5) * width;
  const angle = (FILL * 2 * Math.PI) / PARTITION_COUNT;
  const end = `${radius * Math.sin(angle)} ${-radius * Math.cos(angle)}`;
  return { d: `M0 ${-radius}A${radius} ${radius} 0 0 1 ${end}`, "stroke-width": FILL * width };
}
