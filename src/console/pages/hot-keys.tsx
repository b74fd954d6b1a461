/** The hottest keys of a bucket, and how many different keys are in use. The nodes count while this page asks. */
import type { VNode } from "preact";
import { labelOf } from "../key-levels.ts";
import { useRef, useState } from "preact/hooks";
import type { HotKey, KeyUseReport } from "../../core/reports/key-use-report.ts";
import { showCount, showMs, showPercent, showRate } from "../../core/text/quantities.ts";
import { chosenBucket, link, type PageProps } from "../address.ts";
import { bucketPath, get, listBuckets } from "../api.ts";
import { POLL_MS } from "../live.ts";
import { BucketChoice } from "../parts/bucket-choice.tsx";
import { Button } from "../parts/forms.tsx";
import { Bar, Card, Tiles, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

export function HotKeysPage({ live, query }: PageProps): VNode {
  // Chosen once, as soon as rates are known, which takes two reports.
  const busiest = useRef<string | undefined>(undefined);
  const rated = live.overview.buckets.filter(({ opsPerSecond }) => opsPerSecond !== null);
  busiest.current ??= rated.toSorted((a, b) => b.opsPerSecond! - a.opsPerSecond!)[0]?.name;
  return whenLoaded(useLoaded("buckets", listBuckets), (buckets) => {
    const names = buckets.map(({ name }) => name);
    return (
      <KeyUse
        names={names}
        bucket={chosenBucket(query, names) ?? names.find((name) => name === busiest.current) ?? names[0] ?? "0"}
      />
    );
  });
}

function KeyUse({ names, bucket }: { readonly names: readonly string[]; readonly bucket: string }): VNode {
  const [isPaused, setPaused] = useState(false);
  const report = useLoaded(
    bucket,
    () => get<KeyUseReport>(`${bucketPath(bucket)}/hot-keys`),
    isPaused ? {} : { everyMs: POLL_MS },
  );
  return (
    <>
      <div class="toolbar">
        <BucketChoice page="hot-keys" bucket={bucket} names={names} />
        <Button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</Button>
      </div>
      {whenLoaded(report, reportView)}
    </>
  );
}

function reportView({ bucket, windowMs, operations, distinctKeys, hottest, missingNodes }: KeyUseReport): VNode {
  const uses = (key: HotKey | undefined): number => (key === undefined ? 0 : key.reads + key.writes);
  const rate = (count: number): string => showRate((1000 * count) / Math.max(1, windowMs));
  const columns: readonly Column<HotKey>[] = [
    [
      "Key",
      14,
      ({ key, isCut }) => (
        <a class="key-name" href={link("keys", isCut ? { bucket, prefix: key } : { bucket, key })}>
          <bdi>
            {labelOf(key)}
            {isCut && "…"}
          </bdi>
        </a>
      ),
    ],
    ["Share", 5, (key) => showPercent(uses(key) / operations), "number"],
    ["Relative use", 12, (key) => <Bar share={uses(key) / uses(hottest[0])} />],
    ["Reads", 7, ({ reads }) => rate(reads), "number"],
    ["Writes", 7, ({ writes }) => rate(writes), "number"],
  ];
  return (
    <>
      <Tiles
        tiles={[
          ["Distinct keys in use", showCount(distinctKeys, "key"), "an estimate"],
          ["Load", rate(operations), showCount(operations, "operation")],
          ["Hottest key", showPercent(uses(hottest[0]) / operations), "of all operations"],
          [
            "Period",
            showMs(windowMs),
            missingNodes.length === 0 ? "on all nodes" : `without ${missingNodes.join(", ")}`,
          ],
        ]}
      />
      <Card title="Hottest keys" aside="The nodes count only while this page is open.">
        <Table
          label="Hottest keys"
          columns={columns}
          rows={hottest}
          empty="No key of this bucket has been read or written in this period."
        />
      </Card>
    </>
  );
}
