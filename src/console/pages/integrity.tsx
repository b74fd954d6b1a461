/** A bucket with integrity: the roots of its replicas and, for a ledger, the chain of blocks with their records. */
import { isLedger, supports } from "../../core/bucket-kinds.ts";
import { labelOf } from "../key-levels.ts";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ReplicaRoots } from "../../core/reports/comparison.ts";
import { showCount, UNKNOWN } from "../../core/text/quantities.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { chosenBucket, link, type PageProps } from "../address.ts";
import { bucketPath, bytesOf, get, getLines, listBuckets } from "../api.ts";
import { BucketChoice } from "../parts/bucket-choice.tsx";
import { Button } from "../parts/forms.tsx";
import { Badge, BoldName, Card, Empty, Facts, Hash, Name, Time, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

const REFRESH_MS = 5_000;
const PAGE_BLOCKS = 4;
const PAGE_RECORDS = 20;
const SHOWN_VALUE_BYTES = 120;
const VERDICT_TONES = { equal: "good", different: "bad", unknown: "warn" } as const;

interface Ledger {
  readonly records: number;
  readonly blocks: number;
  readonly batch: number;
  readonly root: string;
  readonly lastBlockHash: string | null;
  readonly origins: readonly string[];
}

type Block = Readonly<Record<"number" | "timeMs", number> & Record<"previous" | "root" | "hash", string>>;

interface LedgerRecord extends Partial<Record<"key" | "keyBase64" | "value" | "valueBase64", string>> {
  readonly number: number;
  readonly timeMs: number;
  readonly valueHash: string;
}

interface Subject {
  readonly bucket: string;
  readonly revision: number;
}

export function IntegrityPage({ query }: PageProps): VNode {
  const [revision, setRevision] = useState(0);
  return whenLoaded(useLoaded("buckets", listBuckets, { revision }), (all) => {
    const buckets = all.filter((bucket) => supports(bucket, "proofs"));
    const names = buckets.map(({ name }) => name);
    const chosen = buckets.find(({ name }) => name === (chosenBucket(query, names) ?? names[0]));
    if (chosen === undefined) {
      return (
        <Empty>
          {query.bucket === undefined ? "No bucket that you can see is a" : "This bucket is no"} ledger or state. An
          administrator creates one under <a href={link("buckets")}>Buckets</a>, with the setting Integrity.
        </Empty>
      );
    }
    const subject = { bucket: chosen.name, revision };
    return (
      <>
        <div class="toolbar">
          <BucketChoice page="integrity" bucket={chosen.name} names={names} />
          <Button onClick={() => setRevision(revision + 1)}>Reload</Button>
        </div>
        <Replicas {...subject} />
        {isLedger(chosen) && <LedgerView key={chosen.name} {...subject} />}
      </>
    );
  });
}

function Replicas({ bucket, revision }: Subject): VNode {
  const load = (): Promise<ReplicaRoots> => get(`cluster/roots?${new URLSearchParams({ bucket })}`);
  const roots = useLoaded(bucket, load, { revision, everyMs: REFRESH_MS });
  const { verdict, integrity } = roots.data ?? {};
  const columns: readonly Column<ReplicaRoots["replicas"][number]>[] = [
    ["Node", 6, ({ node }) => <BoldName text={node} />],
    [integrity === "ledger" ? "Records" : "Log position", 6, ({ position }) => String(position ?? UNKNOWN)],
    ["Root", 26, ({ root }) => (root === null ? "unreachable, damaged or rebuilding" : <Hash text={root} />)],
  ];
  return (
    <Card title="Roots of the replicas" aside={verdict && <Badge tone={VERDICT_TONES[verdict]}>{verdict}</Badge>}>
      {whenLoaded(roots, ({ replicas }) => (
        <Table label="Roots" columns={columns} rows={replicas} />
      ))}
    </Card>
  );
}

function LedgerView({ bucket, revision }: Subject): VNode {
  const loaded = useLoaded("ledger", () => get<Ledger>(`${bucketPath(bucket)}/ledger`), { revision });
  // Null follows the end of the ledger.
  const [picked, pick] = useState<number | null>(null);
  return whenLoaded(loaded, (ledger) => {
    const { records, batch, root, origins } = ledger;
    const last = Math.max(0, Math.ceil(records / batch) - 1);
    const block = Math.min(picked ?? last, last);
    const named = origins.map((text, i) => [
      i === 0 ? "Origin" : `Earlier origin ${i}`,
      <Name key={text} text={text} />,
    ]);
    return (
      <>
        <Card
          title="Ledger"
          aside={`${showCount(records, "record")} · ${showCount(ledger.blocks, "complete block")} · batch ${batch}`}
        >
          <Facts facts={{ Root: <Hash text={root} />, ...Object.fromEntries(named) }} />
          <Chain bucket={bucket} ledger={ledger} last={last} block={block} pick={pick} />
        </Card>
        <Records
          key={block}
          bucket={bucket}
          block={block}
          first={block * batch}
          end={Math.min(records, (block + 1) * batch)}
        />
      </>
    );
  });
}

interface ChainProps {
  readonly bucket: string;
  readonly ledger: Ledger;
  readonly last: number;
  readonly block: number;
  readonly pick: (block: number) => void;
}

/** The page of the chain that has the chosen block. Pages are counted from the end, so the newest one is full. */
function Chain({ bucket, ledger, last, block, pick }: ChainProps): VNode {
  const end = last + 1 - PAGE_BLOCKS * Math.floor((last - block) / PAGE_BLOCKS);
  const from = Math.max(0, end - PAGE_BLOCKS);
  const load = (): Promise<Block[]> => getLines(`${bucketPath(bucket)}/ledger/blocks?from=${from}&limit=${end - from}`);
  const blocks = useLoaded(`${from} ${end} ${ledger.blocks}`, load);
  const card = (number: number, complete: Block | undefined): VNode => (
    <li key={number} class={complete ? "" : "open"}>
      <button type="button" aria-pressed={number === block} onClick={() => pick(number)}>
        Block {number}
      </button>
      <Facts
        facts={
          complete
            ? {
                Time: <Time ms={complete.timeMs} />,
                Previous: <Hash text={complete.previous} />,
                Root: <Hash text={complete.root} />,
                Hash: <Hash text={complete.hash} />,
              }
            : {
                Open: `${ledger.records - number * ledger.batch} of ${showCount(ledger.batch, "record")}`,
                ...(ledger.lastBlockHash !== null && { Previous: <Hash text={ledger.lastBlockHash} /> }),
              }
        }
      />
    </li>
  );
  return (
    <>
      {whenLoaded(blocks, (complete) => (
        <ol class="chain" aria-label="Blocks">
          {Array.from({ length: end - from }, (_, i) => card(from + i, complete[i]))}
        </ol>
      ))}
      <div class="row end">
        <Button disabled={from === 0} onClick={() => pick(0)}>
          First
        </Button>
        <Button disabled={from === 0} onClick={() => pick(from - 1)}>
          Older
        </Button>
        <Button disabled={end > last} onClick={() => pick(end)}>
          Newer
        </Button>
        <Button disabled={end > last} onClick={() => pick(last)}>
          Latest
        </Button>
      </div>
    </>
  );
}

type RecordsProps = Readonly<Record<"block" | "first" | "end", number>> & { readonly bucket: string };

function Records({ bucket, block, first, end }: RecordsProps): VNode {
  const [from, setFrom] = useState(first);
  const limit = Math.min(PAGE_RECORDS, end - from);
  const path = `${bucketPath(bucket)}/ledger/records?from=${from}&limit=${limit}`;
  const records = useLoaded(path, async () => (limit > 0 ? (await getLines<LedgerRecord>(path)).map(shownRecord) : []));
  const columns: readonly Column<ReturnType<typeof shownRecord>>[] = [
    ["Number", 5, ({ number }) => String(number)],
    ["Time", 11, ({ timeMs }) => <Time ms={timeMs} />],
    [
      "Key",
      12,
      ({ key }) => (
        <a href={link("keys", { bucket, key })}>
          <bdi class="key-name">{labelOf(key)}</bdi>
        </a>
      ),
    ],
    ["Value", 20, ({ value }) => <bdi class="key-name">{value}</bdi>],
    ["Hash of the value", 10, ({ valueHash }) => <Hash text={valueHash} />],
  ];
  const aside = (
    <>
      <Button disabled={from === first} onClick={() => setFrom(from - PAGE_RECORDS)}>
        Previous
      </Button>
      <Button disabled={from + limit >= end} onClick={() => setFrom(from + PAGE_RECORDS)}>
        Next
      </Button>
    </>
  );
  return (
    <Card title={`Records of block ${block}`} aside={aside}>
      {whenLoaded(records, (rows) => (
        <Table label="Records" columns={columns} rows={rows} empty="This ledger has no records yet." />
      ))}
    </Card>
  );
}

function shownRecord({ number, timeMs, valueHash, key, keyBase64, value, valueBase64 }: LedgerRecord) {
  const bytes = bytesOf(value, valueBase64);
  const beginning = `${showKey(bytes.subarray(0, SHOWN_VALUE_BYTES))}${bytes.length > SHOWN_VALUE_BYTES ? "…" : ""}`;
  return { number, timeMs, valueHash, key: showKey(bytesOf(key, keyBase64)), value: beginning };
}
