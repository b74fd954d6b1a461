/** The job queues of all buckets with their counts, and the failed jobs of one queue. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { isForQueues } from "../../core/bucket-kinds.ts";
import { globMatches } from "../../core/text/glob.ts";
import { showBytes, showMs, UNKNOWN } from "../../core/text/quantities.ts";
import { showKey, textIn, typedKey } from "../../core/text/shown-bytes.ts";
import { visibleLines, visibleText } from "../../core/text/visible-text.ts";
import { link, type PageProps } from "../address.ts";
import { bucketPath, type Grant, get, listBuckets, type Session, send } from "../api.ts";
import { POLL_MS } from "../live.ts";
import { Button, DialogButton, Search } from "../parts/forms.tsx";
import { Card, Empty, Name, Time, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

/** Each shown bucket is polled, and a browser has only six connections to a node. */
const SHOWN_BUCKETS_MAX = 4;
const BUCKETS_POLL_MS = 5_000;

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

type BytesJson<Name extends string> = Readonly<Partial<Record<Name | `${Name}Base64`, string>>>;
type Queue = BytesJson<"name"> & Readonly<Record<"waiting" | "delayed" | "running" | "failed" | "oldestDueMs", number>>;
type Job = BytesJson<"id" | "error" | "preview"> &
  Readonly<Record<"attempt" | "attempts" | "timeMs" | "valueBytes", number>>;

export function QueuesPage({ query: { bucket, queue }, session }: PageProps): VNode {
  if (bucket === undefined || queue === undefined) return <AllQueues session={session} first={bucket} />;
  const mayChange = may(session, "write", bucket);
  return <FailedJobs key={`${bucket}/${queue}`} bucket={bucket} queue={typedKey(queue)} mayChange={mayChange} />;
}

/** Whether the user has this right on the whole bucket. Each refused request would be a line of the audit log. */
function may({ grants, limits }: Session, right: string, bucket: string): boolean {
  const allows = (grant: Grant): boolean =>
    grant.rights.includes(right) &&
    !(grant.prefix || grant.prefixBase64) &&
    (grant.bucket === bucket || globMatches(utf8(grant.bucket), utf8(bucket)));
  return grants.some(allows) && (limits?.some(allows) ?? true);
}

function AllQueues({ session, first }: { readonly session: Session; readonly first: string | undefined }): VNode {
  const [filter, setFilter] = useState("");
  return whenLoaded(useLoaded("buckets", listBuckets, { everyMs: BUCKETS_POLL_MS }), (buckets) => {
    const names = buckets.flatMap((one) => (isForQueues(one) && may(session, "read", one.name) ? one.name : []));
    if (names.length === 0)
      return (
        <div class="card">
          <Empty>
            There is no queue that you may read. A program creates one by adding its first job, as in{" "}
            <code>await db.queue("mail").add(value)</code>.
          </Empty>
        </div>
      );
    const rank = (name: string): number => Number(name !== (filter || first));
    const found = names.filter((name) => name.includes(filter)).sort((a, b) => rank(a) - rank(b));
    const shown = found.slice(0, SHOWN_BUCKETS_MAX);
    return (
      <>
        {(names.length > SHOWN_BUCKETS_MAX || filter !== "") && (
          <div class="toolbar">
            <Search
              label={`Find a bucket (${shown.length} of ${names.length} shown)`}
              value={filter}
              onChange={setFilter}
            />
          </div>
        )}
        {shown.map((name) => (
          <BucketQueues key={name} bucket={name} />
        ))}
      </>
    );
  });
}

function BucketQueues({ bucket }: { readonly bucket: string }): VNode {
  const { page, pager } = usePages<{ queues: Queue[] }>(`${bucketPath(bucket)}/queues`, {}, POLL_MS);
  const nameOf = (queue: Queue): string => showKey(bytesIn("name", queue));
  const digits = (count: number): string => count.toLocaleString("en-US");
  const failedLink = (queue: Queue): VNode => (
    <a href={link("queues", { bucket, queue: nameOf(queue) })}>Failed jobs</a>
  );
  const columns: readonly Column<Queue>[] = [
    ["Queue", 14, (queue) => <bdi>{nameOf(queue)}</bdi>, "wrap"],
    ["Waiting", 7, ({ waiting }) => digits(waiting), "number"],
    ["Oldest due", 7, ({ waiting, oldestDueMs }) => (waiting === 0 ? UNKNOWN : showMs(oldestDueMs)), "number"],
    ["Delayed", 7, ({ delayed }) => digits(delayed), "number"],
    ["Running", 7, ({ running }) => digits(running), "number"],
    ["Failed", 7, ({ failed }) => digits(failed), "number"],
    ["Actions", 7, (queue) => queue.failed > 0 && failedLink(queue), "actions"],
  ];
  return (
    <Card
      title={
        <>
          Bucket <Name text={bucket} />
        </>
      }
      aside={pager}
    >
      {whenLoaded(page, ({ queues }) => (
        <Table
          label={`Queues of ${visibleText(bucket)}`}
          columns={columns}
          rows={queues}
          idOf={nameOf}
          empty="No queue has a job. A queue appears here when a program adds one."
        />
      ))}
    </Card>
  );
}

function FailedJobs(props: {
  readonly bucket: string;
  readonly queue: Uint8Array;
  readonly mayChange: boolean;
}): VNode {
  const { bucket, queue, mayChange } = props;
  const path = `${bucketPath(bucket)}/failed-jobs`;
  const queueBase64 = btoa(String.fromCharCode(...queue));
  const { page, pager } = usePages<{ jobs: Job[] }>(path, { queueBase64 });
  const idOf = (job: Job): string => showKey(bytesIn("id", job));
  const change =
    (action: string, { id, idBase64 }: Job) =>
    () =>
      send("POST", `${path}/${action}`, { queueBase64, id, idBase64 }).then(page.reload);
  const actions = (job: Job): VNode => (
    <>
      <DialogButton label="Retry" title={`Retry the job ${idOf(job)}?`} submit={change("retry", job)}>
        <p class="muted">It becomes due now, and gets all its attempts again.</p>
      </DialogButton>
      <DialogButton label="Remove" title={`Remove the job ${idOf(job)}?`} tone="danger" submit={change("remove", job)}>
        <p class="muted">Its value is removed too. This cannot be undone.</p>
      </DialogButton>
    </>
  );
  const columns: readonly Column<Job>[] = [
    ["Id", 10, (job) => <bdi>{idOf(job)}</bdi>, "wrap"],
    ["Attempts", 5.5, ({ attempt, attempts }) => `${attempt} of ${attempts}`, "wrap"],
    ["Failed at", 7.5, ({ timeMs }) => <Time ms={timeMs} />, "wrap"],
    ["Error", 13, (job) => <bdi>{shownText(bytesIn("error", job))}</bdi>, "wrap"],
    ["Value", 14, (job) => <Preview job={job} />, "wrap"],
    ...(mayChange ? [["Actions", 11, actions, "actions"] as const] : []),
  ];
  const aside = (
    <>
      <a href={link("queues", { bucket })}>All queues</a>
      {pager}
      <Button onClick={page.reload}>Reload</Button>
    </>
  );
  return (
    <Card
      title={
        <>
          Failed jobs of <bdi>{showKey(queue)}</bdi> in <Name text={bucket} />
        </>
      }
      aside={aside}
    >
      {whenLoaded(page, ({ jobs }) => (
        <Table
          label="Failed jobs"
          columns={columns}
          rows={jobs}
          idOf={idOf}
          empty="There is no failed job on this page."
        />
      ))}
    </Card>
  );
}

function Preview({ job }: { readonly job: Job }): VNode {
  const start = bytesIn("preview", job);
  return (
    <>
      <bdi class="key-name">{shownText(start)}</bdi>
      {start.length < job.valueBytes && `… (${showBytes(job.valueBytes)})`}
    </>
  );
}

/** Unlike a name, this text is never typed again, so its backslashes stay single. */
function shownText(bytes: Uint8Array): string {
  const text = textIn(bytes);
  return text === null ? showKey(bytes) : visibleLines(text);
}

function bytesIn<Name extends string>(name: Name, json: BytesJson<NoInfer<Name>>): Uint8Array {
  const base64 = json[`${name}Base64`];
  return base64 === undefined ? utf8(json[name] ?? "") : Uint8Array.from(atob(base64), (sign) => sign.charCodeAt(0));
}

/** The present page of a route with cursors, and the buttons that turn it. A single page has no buttons. */
function usePages<Page>(path: string, parameters: Readonly<Record<string, string>>, everyMs?: number) {
  // The cursor of each page after the first.
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const cursor = cursors.at(-1);
  const url = `${path}?${new URLSearchParams({ ...parameters, ...(cursor && { cursor }) })}`;
  const page = useLoaded(url, () => get<Page & { cursor: string | null }>(url), everyMs ? { everyMs } : {});
  const next = page.data?.cursor ?? null;
  const pager = (cursors.length > 0 || next !== null) && (
    <>
      <small>page {cursors.length + 1}</small>
      <Button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
        Previous
      </Button>
      <Button disabled={next === null} onClick={() => setCursors([...cursors, next!])}>
        Next
      </Button>
    </>
  );
  return { page, pager };
}
