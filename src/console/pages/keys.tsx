/** The key browser: the keys of a bucket as a tree, beside the chosen key. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { isForQueues } from "../../core/bucket-kinds.ts";
import { showKey, typedKey } from "../../core/text/shown-bytes.ts";
import { chosenBucket, go, link, type PageProps } from "../address.ts";
import { type Bucket, listBuckets, may, readablePrefixes } from "../api.ts";
import { changeKey, hasKeys } from "../key-api.ts";
import { BucketChoice } from "../parts/bucket-choice.tsx";
import { Button, DialogButton, Field, Search, textOf } from "../parts/forms.tsx";
import { Empty, whenLoaded } from "../parts/layout.tsx";
import { editedValue, ValueFields } from "../parts/value.tsx";
import { useLoaded } from "../use-loaded.ts";
import { KeyDetails } from "./key-details.tsx";
import { KeyTree } from "./key-tree.tsx";

const TYPING_MS = 150;
/** The limits of the search for a bucket with keys. A shard without a leader must not delay the page. */
const PROBES_MAX = 64;
const PROBE_MS_MAX = 2_000;
const NO_VALUE = new Uint8Array(0);

export function KeysPage(props: PageProps): VNode {
  const loaded = useLoaded("buckets", async () => {
    const buckets = await listBuckets();
    const names = buckets.map(({ name }) => name);
    const late = new Promise<undefined>((resolve) => setTimeout(resolve, PROBE_MS_MAX));
    // The keys of jobs are not meant to be read by people.
    const ofData = buckets.flatMap((bucket) => (isForQueues(bucket) ? [] : bucket.name));
    const first = chosenBucket(props.query, names) ?? (await Promise.race([firstWithKeys(ofData), late]));
    return { buckets, first: first ?? names[0] ?? "0" };
  });
  return whenLoaded(loaded, (found) => <Browser {...props} {...found} />);
}

async function firstWithKeys(names: readonly string[]): Promise<string | undefined> {
  // Each refusal would be a line of the audit log.
  const places = names.flatMap((name) => readablePrefixes(name).map((prefix) => ({ name, prefix })));
  for (const { name, prefix } of places.slice(0, PROBES_MAX))
    if (await hasKeys(name, prefix).catch(() => false)) return name;
  return undefined;
}

function Browser({ live, query, buckets, first }: PageProps & { first: string; buckets: readonly Bucket[] }): VNode {
  const names = buckets.map(({ name }) => name);
  const bucket = chosenBucket(query, names) ?? first;
  // A user whose grants have prefixes may not list the whole bucket.
  const prefixes = readablePrefixes(bucket).map((bytes) => showKey(bytes));
  const { prefix = prefixes[0] ?? "" } = query;
  // A link from elsewhere may have characters that need escapes.
  const chosen = query.key && showKey(typedKey(query.key));
  const [typed, setTyped] = useTyped(prefix, (text) =>
    location.replace(link("keys", { bucket, prefix: text, key: chosen })),
  );
  const [revision, setRevision] = useState(0);
  const onChange = (): void => setRevision((count) => count + 1);
  const isQuorum = buckets.some(({ name, consistency }) => name === bucket && consistency === "quorum");
  const create = async (form: FormData): Promise<void> => {
    await changeKey({ bucket, name: textOf(form, "key"), isQuorum }, null, editedValue(form));
    go("keys", { bucket, prefix, key: textOf(form, "key") });
    onChange();
  };
  const common = { bucket, revision, nowMs: live.overview.timeMs };
  const hasHistory = buckets.some(({ name, history }) => name === bucket && history > 0);
  return (
    <>
      <div class="toolbar">
        <BucketChoice page="keys" bucket={bucket} names={names} />
        <Search label="Key prefix" value={typed} onChange={setTyped} />
        <Button onClick={onChange}>Reload</Button>
        {may("write", bucket, null) && (
          <DialogButton label="New key" action="Create" tone="primary" submit={create}>
            <Field label="Key" name="key" defaultValue={prefix} required />
            <ValueFields bytes={NO_VALUE} />
          </DialogButton>
        )}
      </div>
      {buckets.some((one) => one.name === bucket && isForQueues(one)) && (
        <p class="finding notice">
          These keys hold jobs. Changing one by hand can lose its job.
          <a href={link("queues", { bucket })}>Show the queues</a>
        </p>
      )}
      {prefixes.some((one) => one !== "") && <ReadablePrefixes bucket={bucket} prefixes={prefixes} />}
      <div class="browser">
        <KeyTree key={`${bucket}/${prefix}`} {...common} prefix={prefix} chosen={chosen} />
        <div class="stack">
          {chosen === undefined ? (
            <div class="card">
              <Empty>Choose a key to see its value, expiry and history.</Empty>
            </div>
          ) : (
            <KeyDetails
              key={`${bucket}/${chosen}`}
              {...common}
              name={chosen}
              isQuorum={isQuorum}
              hasHistory={hasHistory}
              integrity={buckets.find(({ name }) => name === bucket)?.integrity ?? "none"}
              onChange={onChange}
              onDelete={() => go("keys", { bucket, prefix })}
            />
          )}
        </div>
      </div>
    </>
  );
}

function ReadablePrefixes({ bucket, prefixes }: { readonly bucket: string; readonly prefixes: string[] }): VNode {
  return (
    <p class="row muted">
      You may read the keys that begin with
      {prefixes.map((prefix) => (
        <a key={prefix} class="key-name" href={link("keys", { bucket, prefix })}>
          <bdi>{prefix}</bdi>
        </a>
      ))}
    </p>
  );
}

/**
 * The text of a field that is sent after a pause. The echo of what was sent must not undo what has been typed since.
 */
function useTyped(value: string, send: (text: string) => void): readonly [string, (text: string) => void] {
  const [typed, setTyped] = useState(value);
  const { current: latest } = useRef({ value, send });
  latest.send = send;
  useEffect(() => {
    if (value !== latest.value) setTyped(value);
    latest.value = value;
  }, [value]);
  useEffect(() => {
    const timer = setTimeout(() => {
      if (typed !== latest.value) latest.send(typed);
      latest.value = typed;
    }, TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return [typed, setTyped];
}
