/** The runs of `backup` and `restore` that have reported to this cluster. */
import type { VNode } from "preact";
import type { BackupRun } from "../../core/reports/backup-run.ts";
import { showBytes, showCount, showMs, showPercent, UNKNOWN } from "../../core/text/quantities.ts";
import type { PageProps } from "../address.ts";
import { get } from "../api.ts";
import { POLL_MS } from "../live.ts";
import { Badge, Card, Noted, Tiles, Time, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

const TONES = { running: "accent", done: "good", failed: "bad", lost: "warn" } as const;

const COLUMNS: readonly Column<BackupRun>[] = [
  ["Started", 12, ({ startedMs }) => <Time ms={startedMs} />],
  ["Kind", 5, ({ kind }) => kind],
  [
    "State",
    8.5,
    ({ state, fraction }) => (
      <Badge tone={TONES[state]}>
        {state} {state === "running" && fraction !== null && showPercent(fraction)}
      </Badge>
    ),
  ],
  ["Location", 10, ({ location, error }) => <Noted text={location} note={error} />, "wrap"],
  ["Content", 8, ({ keys }) => showCount(keys, "key"), "number"],
  ["Size", 6, ({ bytes }) => showBytes(bytes), "number"],
  ["Written", 6, ({ storedBytes }) => showBytes(storedBytes), "number"],
  ["Duration", 5.5, ({ startedMs, updatedMs }) => showMs(updatedMs - startedMs), "number"],
];

const TLS_FLAGS = {
  off: "",
  on: " --tls --tls-authority ca.pem",
  required: " --tls --tls-authority ca.pem --tls-certificate client.pem --tls-key client-key.pem",
};

export function BackupsPage({ live: { overview }, session }: PageProps): VNode {
  const target = overview.nodes.find(({ name }) => name === overview.node)?.address;
  const since = (run: BackupRun | undefined): string =>
    run === undefined ? "none" : `${showMs(Math.max(0, overview.timeMs - run.momentMs))} ago`;
  return whenLoaded(
    useLoaded("runs", () => get<{ runs: BackupRun[] }>("backups"), { everyMs: 2 * POLL_MS }),
    ({ runs }) => {
      const last = runs.find(({ kind, state }) => kind === "backup" && state === "done");
      const dueMs = runs.find(({ nextMs }) => nextMs !== null)?.nextMs ?? null;
      const next =
        dueMs === null ? "not planned" : dueMs < overview.timeMs ? "overdue" : `in ${showMs(dueMs - overview.timeMs)}`;
      return (
        <>
          <Tiles
            tiles={[
              ["Last backup", since(last), "moment of its data"],
              ["Its size", showBytes(last?.bytes ?? null), last === undefined ? UNKNOWN : showCount(last.keys, "key")],
              ["Next backup", next, "by its schedule"],
              [
                "Failed or lost",
                showCount(runs.filter(({ state }) => state === "failed" || state === "lost").length, "run"),
                `of the last ${showCount(runs.length, "run")}`,
              ],
            ]}
          />
          <Card
            title="Take a backup"
            aside="Run this on the machine that keeps the backups. The cluster continues to serve."
          >
            <pre class="value">
              envelopedb backup ./backups --every 6h --keep 7 --target {target}
              {TLS_FLAGS[session.clientTls]}
            </pre>
            {session.loginRequired && (
              <p class="muted">Set ENVELOPEDB_USER and ENVELOPEDB_PASSWORD first, or ENVELOPEDB_TOKEN.</p>
            )}
          </Card>
          <Card title="Runs">
            <Table label="Runs" columns={COLUMNS} rows={runs} empty="This cluster has not been backed up yet." />
          </Card>
        </>
      );
    },
  );
}
