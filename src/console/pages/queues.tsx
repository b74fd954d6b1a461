/** The job queues of all buckets with their counts and schedules, and the jobs of one queue that are in one state. */
import { Fragment, type VNode } from "preact";
import { useState } from "preact/hooks";
import { isForQueues } from "../../core/bucket-kinds.ts";
import { showBytes, showMs, UNKNOWN } from "../../core/text/quantities.ts";
import { showKey, textIn, typedKey } from "../../core/text/shown-bytes.ts";
import { visibleLines, visibleText } from "../../core/text/visible-text.ts";
import { link, type PageProps } from "../address.ts";
import { bucketPath, get, listBuckets, may, send } from "../api.ts";
import { POLL_MS } from "../live.ts";
import { Button, DialogButton, Search } from "../parts/forms.tsx";
import { Card, Empty, Name, Time, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

/** Each shown bucket is polled, and a browser has only six connections to a node. */
const SHOWN_BUCKETS_MAX = 4;
const SLOW_POLL_MS = 5_000;
const FOLDED_LENGTH_MAX = 100;

/** For each state of a job, its title and the meaning of the job's time. */
const STATES = {
  waiting: { title: "Waiting", time: "Due since" },
  delayed: { title: "Delayed", time: "Due at" },
  running: { title: "Running", time: "Lease ends" },
  failed: { title: "Failed", time: "Failed at" },
} as const;
type State = keyof typeof STATES;
const STATE_NAMES = Object.keys(STATES) as readonly State[];

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

type BytesJson<Name extends string> = Readonly<Partial<Record<Name | `${Name}Base64`, string>>>;
type Queue = BytesJson<"name"> & Readonly<Record<State | "oldestDueMs", number>>;
type Previewed = BytesJson<"preview"> & { readonly valueBytes: number };
type Job = BytesJson<"id" | "error"> & Previewed & Readonly<Record<"attempt" | "attempts" | "timeMs", number>>;
type Rule = { readonly everyMs: number } | { readonly cron: string; readonly timeZone: string };
type Schedule = BytesJson<"queue" | "name"> & Previewed & Rule & { readonly nextMs: number };

export function QueuesPage({ query: { bucket, queue, state } }: PageProps): VNode {
  if (bucket === undefined || queue === undefined) return <AllQueues first={bucket} />;
  const shown = STATE_NAMES.find((name) => name === state) ?? "failed";
  const mayChange = shown === "failed" && may("write", bucket);
  const key = `${shown}/${bucket}/${queue}`;
  return <Jobs key={key} bucket={bucket} queue={typedKey(queue)} state={shown} mayChange={mayChange} />;
}

function AllQueues({ first }: { readonly first: string | undefined }): VNode {
  const [filter, setFilter] = useState("");
  return whenLoaded(useLoaded("buckets", listBuckets, { everyMs: SLOW_POLL_MS }), (buckets) => {
    const names = buckets.flatMap((one) => (isForQueues(one) && may("read", one.name) ? one.name : []));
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
          <Fragment key={name}>
            <BucketQueues bucket={name} />
            <BucketSchedules bucket={name} />
          </Fragment>
        ))}
      </>
    );
  });
}

function BucketQueues({ bucket }: { readonly bucket: string }): VNode {
  const { page, pager } = usePages<{ queues: Queue[] }>(`${bucketPath(bucket)}/queues`, {}, POLL_MS);
  const nameOf = (queue: Queue): string => showKey(bytesIn("name", queue));
  const countColumn = (state: State): Column<Queue> => {
    const cell = (queue: Queue): VNode | string => {
      const digits = queue[state].toLocaleString("en-US");
      if (queue[state] === 0) return digits;
      return (
        <a href={link("queues", { bucket, queue: nameOf(queue), state })} aria-label={`${digits} ${state}`}>
          {digits}
        </a>
      );
    };
    return [STATES[state].title, 7, cell, "number"];
  };
  const failedLink = (queue: Queue): VNode => (
    <a href={link("queues", { bucket, queue: nameOf(queue) })}>Failed jobs</a>
  );
  const columns: readonly Column<Queue>[] = [
    ["Queue", 14, (queue) => <bdi>{nameOf(queue)}</bdi>, "wrap"],
    countColumn("waiting"),
    ["Oldest due", 7, ({ waiting, oldestDueMs }) => (waiting === 0 ? UNKNOWN : showMs(oldestDueMs)), "number"],
    countColumn("delayed"),
    countColumn("running"),
    countColumn("failed"),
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

/** A bucket without schedules shows nothing. */
function BucketSchedules({ bucket }: { readonly bucket: string }): VNode | null {
  const { page, pager } = usePages<{ schedules: Schedule[] }>(`${bucketPath(bucket)}/schedules`, {}, SLOW_POLL_MS);
  if (!pager && page.error === undefined && !page.data?.schedules.length) return null;
  const columns: readonly Column<Schedule>[] = [
    ["Queue", 10, (schedule) => <bdi>{showKey(bytesIn("queue", schedule))}</bdi>, "wrap"],
    ["Name", 10, (schedule) => <bdi>{showKey(bytesIn("name", schedule))}</bdi>, "wrap"],
    ["Rule", 13, (schedule) => <bdi>{ruleText(schedule)}</bdi>, "wrap"],
    ["Next time", 11, ({ nextMs }) => <Time ms={nextMs} />, "wrap"],
    ["Value", 14, (schedule) => <Preview of={schedule} />, "wrap"],
  ];
  const title = (
    <>
      Schedules in <Name text={bucket} />
    </>
  );
  return (
    <Card title={title} aside={pager}>
      {whenLoaded(page, ({ schedules }) => (
        <Table
          label={`Schedules of ${visibleText(bucket)}`}
          columns={columns}
          rows={schedules}
          empty="There is no schedule on this page."
        />
      ))}
    </Card>
  );
}

function ruleText(rule: Rule): string {
  return "everyMs" in rule ? `every ${showMs(rule.everyMs)}` : visibleText(`${rule.cron} (${rule.timeZone})`);
}

interface JobsProps {
  readonly bucket: string;
  readonly queue: Uint8Array;
  readonly state: State;
  readonly mayChange: boolean;
}

function Jobs({ bucket, queue, state, mayChange }: JobsProps): VNode {
  const { title, time } = STATES[state];
  const queueBase64 = btoa(String.fromCharCode(...queue));
  const { page, pager } = usePages<{ jobs: Job[] }>(`${bucketPath(bucket)}/jobs`, { queueBase64, state });
  const idOf = (job: Job): string => showKey(bytesIn("id", job));
  const change =
    (action: string, { id, idBase64 }: Job) =>
    () =>
      send("POST", `${bucketPath(bucket)}/failed-jobs/${action}`, { queueBase64, id, idBase64 }).then(page.reload);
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
  const error = (job: Job): VNode => <Folded text={shownText(bytesIn("error", job))} />;
  const columns: readonly Column<Job>[] = [
    ["Id", 10, (job) => <bdi>{idOf(job)}</bdi>, "wrap"],
    ["Attempts", 5.5, ({ attempt, attempts }) => (attempts === 0 ? attempt : `${attempt} of ${attempts}`), "wrap"],
    [time, 7.5, ({ timeMs }) => <Time ms={timeMs} />, "wrap"],
    ...(state === "running" ? [] : [["Error", 13, error, "wrap"] as const]),
    ["Value", 14, (job) => <Preview of={job} />, "wrap"],
    ...(mayChange ? [["Actions", 11, actions, "actions"] as const] : []),
  ];
  const aside = (
    <>
      <a href={link("queues", { bucket })}>All queues</a>
      {STATE_NAMES.filter((other) => other !== state).map((other) => (
        <a key={other} href={link("queues", { bucket, queue: showKey(queue), state: other })}>
          {STATES[other].title}
        </a>
      ))}
      {pager}
      <Button onClick={page.reload}>Reload</Button>
    </>
  );
  return (
    <Card
      title={
        <>
          {title} jobs of <bdi>{showKey(queue)}</bdi> in <Name text={bucket} />
        </>
      }
      aside={aside}
    >
      {whenLoaded(page, ({ jobs }) => (
        <Table
          label={`${title} jobs`}
          columns={columns}
          rows={jobs}
          idOf={idOf}
          empty={`There is no ${state} job on this page.`}
        />
      ))}
    </Card>
  );
}

/** A long text shows its beginning until it is opened. */
function Folded({ text }: { readonly text: string }): VNode {
  const letters = [...text];
  if (letters.length <= FOLDED_LENGTH_MAX) return <bdi>{text}</bdi>;
  return (
    <details>
      <summary>
        <bdi>{letters.slice(0, FOLDED_LENGTH_MAX).join("")}…</bdi>
      </summary>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
      <pre class="value" tabIndex={0}>
        {text}
      </pre>
    </details>
  );
}

function Preview({ of }: { readonly of: Previewed }): VNode {
  const start = bytesIn("preview", of);
  return (
    <>
      <bdi class="key-name">{shownText(start)}</bdi>
      {start.length < of.valueBytes && `… (${showBytes(of.valueBytes)})`}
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
