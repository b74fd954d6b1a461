/** Buckets and their settings. */
import { isForQueues, kindOf } from "../../core/bucket-kinds.ts";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import {
  BUCKET_SETTINGS,
  type BucketSetting,
  CHANGEABLE_SETTINGS,
  fitsKind,
  isLimit,
} from "../../core/bucket-settings.ts";
import { UNCONFIRMED_RISK } from "../../core/reports/quorum-report.ts";
import { showBytes, showCount } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { link, type PageProps } from "../address.ts";
import {
  ApiError,
  type Bucket,
  bucketPath,
  get,
  isSpareBucket,
  listBuckets,
  may,
  readablePrefixes,
  send,
} from "../api.ts";
import { hasKeys } from "../key-api.ts";
import {
  Button,
  Choice,
  confirmedBy,
  DialogButton,
  Field,
  FieldError,
  lacksUnit,
  newNameIn,
  textOf,
} from "../parts/forms.tsx";
import { Badge, Card, NameLink, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";
import { MoveButton, MovesCard, useGrowth } from "./moves.tsx";

/** The settings of a bucket as REST shows them, by name. */
type Shown = Readonly<Record<string, unknown>>;

const BYTE_UNITS = { GiB: 1024 ** 3, MiB: 1024 ** 2, KiB: 1024 };
/** For input only. The node takes no decimal units, because Redis means binary ones by the same letters. */
const TYPED_BYTE_UNITS = { B: 1, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12, TiB: 1024 ** 4, ...BYTE_UNITS };
const TIME_UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const KINDS: Readonly<Record<string, string>> = {
  raft: "Writes have one order, and need a majority of the replicas.",
  quorum: "Each request chooses how many replicas must answer. There are no transactions or conditions.",
};
const COUNT_TIMEOUT_MS = 600_000;

export function BucketsPage({ live: { figures } }: PageProps): VNode {
  const estimates = figures.nodes.find(({ name }) => name === figures.node)?.report?.keys ?? [];
  const keysOf = (name: string): number | undefined => estimates.find(({ bucket }) => bucket === name)?.keys;
  const [revision, setRevision] = useState(0);
  const reload = (): void => setRevision((count) => count + 1);
  const buckets = useLoaded("buckets", listBuckets, { revision });
  const growth = useGrowth(revision, buckets.reload);
  const used = useLoaded("used", usedSpareBuckets, { revision }).data ?? [];
  const isShown = (name: string): boolean => !isSpareBucket(name) || used.includes(name) || Boolean(keysOf(name));
  const [showsSpare, setShowsSpare] = useState(false);
  const create = (form: FormData): Promise<void> =>
    sendSettings("POST", "buckets", { name: newNameIn(form), ...changesIn(form, BUCKET_SETTINGS, {}) }).then(reload);
  const columns: readonly Column<Bucket>[] = [
    ["Bucket", 7.5, (bucket) => <NameLink text={bucket.name} href={contentLink(bucket)} />],
    ["Kind", 6, (bucket) => <Badge tone={kindOf(bucket) === "plain" ? "plain" : "accent"}>{kindOf(bucket)}</Badge>],
    ["Content", 10, ({ name }) => <Content key={revision} name={name} estimate={keysOf(name)} />, "wrap"],
    ["Settings", 9.25, (bucket) => summary(false, { ...bucket }), "wrap"],
    ["Limits", 6.75, (bucket) => summary(true, { ...bucket }), "wrap"],
    ["Shard", 5, (bucket) => <Place bucket={bucket} shardCount={growth?.shardCount} onChange={reload} />, "wrap"],
    ["Actions", 16.5, (bucket) => <Actions bucket={bucket} onChange={reload} />, "actions"],
  ];
  const aside = (
    <>
      <Button onClick={() => setShowsSpare(!showsSpare)}>{showsSpare ? "Hide" : "Show"} buckets 1 to 15</Button>
      {may("admin", null) && (
        <DialogButton label="New bucket" action="Create" tone="primary" submit={create}>
          <Field label="Name" name="name" required />
          <NewBucketFields />
        </DialogButton>
      )}
    </>
  );
  return (
    <>
      {growth && <MovesCard progress={growth} onChange={reload} />}
      <Card title="All buckets" aside={aside}>
        {whenLoaded(buckets, (all) => (
          <Table
            label="Buckets"
            columns={columns}
            rows={all.filter(({ name }) => showsSpare || isShown(name))}
            idOf={({ name }) => name}
            empty="No buckets."
          />
        ))}
      </Card>
    </>
  );
}

/** The estimates lag behind, so the page also looks for a key in each bucket that the user may read. */
async function usedSpareBuckets(): Promise<readonly string[]> {
  const used: string[] = [];
  for (const { name } of await listBuckets()) {
    const [prefix] = isSpareBucket(name) ? readablePrefixes(name) : [];
    if (prefix !== undefined && (await hasKeys(name, prefix).catch(() => true))) used.push(name);
  }
  return used;
}

function contentLink(bucket: Bucket): string {
  return link(isForQueues(bucket) ? "queues" : "keys", { bucket: bucket.name });
}

/** `shardCount` is undefined for a user who may not move buckets. */
function Place(props: {
  readonly bucket: Bucket;
  readonly shardCount: number | undefined;
  readonly onChange: () => void;
}): VNode {
  const { bucket, shardCount, onChange } = props;
  const { shard, width } = bucket;
  const kind = kindOf(bucket);
  const spread = shardCount === undefined || width >= shardCount ? "all" : width === 1 ? "0" : `0 to ${width - 1}`;
  const canMove = shardCount !== undefined && shardCount > 1 && ["plain", "single", "queues"].includes(kind);
  return (
    <>
      <div>{kind === "quorum" ? "ring" : String(shard ?? spread)}</div>
      {canMove && <MoveButton bucket={bucket} shardCount={shardCount} onChange={onChange} />}
    </>
  );
}

/** The limits that are set, or the other settings. A limit needs no label, because its unit names it. */
function summary(areLimits: boolean, shown: Shown): VNode {
  const texts = BUCKET_SETTINGS.filter((row) => isLimit(row) === areLimits).flatMap(({ name, label, type }) => {
    const value = shown[name] as number | string;
    return name === "consistency" || value === type.show(type.unset)
      ? []
      : `${areLimits ? "" : `${label}: `}${type.display(value)}`;
  });
  return <>{texts.length === 0 ? "none" : texts.map((text) => <div key={text}>{text}</div>)}</>;
}

/** An exact count walks over all keys, so it waits for a click. */
function Content({ name, estimate }: { readonly name: string; readonly estimate: number | undefined }): VNode {
  const [text, setText] = useState<string | null>(null);
  const count = (): void => {
    setText("counting…");
    get<{ keys: number; bytes: number }>(`${bucketPath(name)}?count=true`, { timeoutMs: COUNT_TIMEOUT_MS }).then(
      ({ keys, bytes }) => setText(`${showCount(keys, "key")} · ${showBytes(bytes)}`),
      (cause) => setText(visibleText(cause.message)),
    );
  };
  return (
    <>
      {text === null && estimate !== undefined && `about ${showCount(estimate, "key")} `}
      <span aria-live="polite">{text ?? <Button onClick={count}>Count</Button>}</span>
    </>
  );
}

function Actions({ bucket, onChange }: { readonly bucket: Bucket; readonly onChange: () => void }): VNode {
  const name = visibleText(bucket.name);
  const path = bucketPath(bucket.name);
  const isLedger = bucket.integrity === "ledger";
  const isQuorum = bucket.consistency === "quorum";
  const hint = `${isLedger ? "This is a ledger: its records and proofs" : "All its keys"} are removed. This cannot be undone.${isQuorum ? ` ${UNCONFIRMED_RISK}` : ""}`;
  const removal = (action: string, run: () => Promise<unknown>): VNode | false =>
    may("admin", bucket.name) && (
      <DialogButton
        label={action}
        title={`${action} the bucket ${name}?`}
        {...confirmedBy(name, { hint }, () => run().then(onChange))}
      />
    );
  const rows = settingsOf(bucket.consistency, CHANGEABLE_SETTINGS).filter(({ right }) =>
    may(right, right === "cluster" ? "*" : bucket.name),
  );
  const save = async (form: FormData): Promise<void> => {
    const changes = changesIn(form, rows, { ...bucket });
    if (Object.keys(changes).length > 0) await sendSettings("PATCH", path, changes);
    onChange();
  };
  return (
    <>
      {rows.length > 0 && (
        <DialogButton label="Settings" title={`Settings of ${name}`} action="Save" submit={save}>
          <SettingFields rows={rows} shown={{ ...bucket }} />
        </DialogButton>
      )}
      {!isLedger && removal("Empty", () => send("POST", `${path}/empty`))}
      {name !== "0" &&
        !isSpareBucket(name) &&
        removal("Drop", () =>
          send("DELETE", isLedger ? `${path}?force=true` : isQuorum ? `${path}?confirmed=true` : path),
        )}
    </>
  );
}

/** The content of a setting's field: a number has the largest unit that is exact. */
function typed({ form }: BucketSetting["type"], value: unknown): string {
  if (typeof value !== "number" || value === 0) return String(value || "");
  const units = form === "size" ? BYTE_UNITS : form === "duration" ? TIME_UNITS : {};
  const [unit, size] = Object.entries<number>(units).find((entry) => value % entry[1] === 0) ?? ["", 1];
  return `${value / size}${unit}`;
}

/** The settings that a bucket of this kind accepts. */
function settingsOf(consistency: string, rows: readonly BucketSetting[]): readonly BucketSetting[] {
  const isQuorum = consistency === "quorum";
  // Only a ledger has a batch.
  return rows.filter(
    ({ name, field }) => name !== "consistency" && fitsKind(name === "batch" ? "integrity" : field, isQuorum),
  );
}

function NewBucketFields(): VNode {
  const [kind, setKind] = useState("raft");
  return (
    <>
      <Choice label="Kind" name="consistency" value={kind} options={Object.keys(KINDS)} onChange={setKind} />
      <small>{KINDS[kind]} The kind cannot be changed later.</small>
      <SettingFields rows={settingsOf(kind, BUCKET_SETTINGS)} shown={{}} />
    </>
  );
}

function SettingFields({ rows, shown }: { readonly rows: readonly BucketSetting[]; readonly shown: Shown }): VNode {
  return (
    <div class="pair">
      {rows.map(({ name, label, description, type, isChangeable }) => (
        <Field
          key={name}
          label={label}
          name={name}
          defaultValue={typed(type, shown[name])}
          placeholder={type.unsetText}
          hint={`${description} It is ${type.syntax}.${isChangeable ? "" : name === "placement" ? " Move changes it later." : " It cannot be changed later."}`}
        />
      ))}
    </div>
  );
}

/** The node refuses a combination in the names of REST. That becomes an error of the first setting named. */
async function sendSettings(method: "POST" | "PATCH", path: string, given: Shown): Promise<void> {
  await send(method, path, given).catch((cause) => {
    if (!(cause instanceof ApiError) || cause.status !== 400) throw cause;
    const words = cause.message.replace(/".*"/, "").split(/\W+/);
    const field = words.find((word) => BUCKET_SETTINGS.some(({ name }) => name === word && name in given));
    if (field === undefined) throw cause;
    const text = cause.message
      .replace(new RegExp(`^(the setting )?${field}`), "This setting")
      .replace("a quota of bytes or keys", "a Size limit or a Key limit");
    throw new FieldError(field, text);
  });
}

/** Only the fields that were edited, because limits need another right than the other settings. */
function changesIn(form: FormData, rows: readonly BucketSetting[], before: Shown): Shown {
  const edited = rows.filter(
    ({ name, type }) => form.has(name) && textOf(form, name).trim() !== typed(type, before[name]),
  );
  return Object.fromEntries(edited.map((row) => [row.name, entered(row, textOf(form, row.name).trim())]));
}

/** The value of a setting as REST takes it. Undefined leaves the choice to the node. */
function entered({ name, type, isChangeable }: BucketSetting, text: string): unknown {
  // Some placeholders, such as "none" for a limit, only describe the unset value.
  if (text === "" || (text === type.unsetText && type.parse(text) !== type.unset))
    return isChangeable ? type.show(type.unset) : undefined;
  const value = type.parse(type.form === "size" ? inBytes(text) : text);
  if (value === null || (type.form === "duration" && lacksUnit(text)))
    throw new FieldError(name, `“${text}” is not ${type.syntax}.`);
  return type.show(value);
}

/** Other text than a number with a unit stays as it is. */
function inBytes(size: string): string {
  const [, number, unit] = /^(\d+(?:\.\d+)?) *([a-z]+)$/.exec(size.toLowerCase()) ?? [];
  const [, factor] = Object.entries(TYPED_BYTE_UNITS).find(([known]) => known.toLowerCase() === unit) ?? [];
  // Rounding must not turn a small limit into 0, which is none.
  return factor === undefined ? size : String(Math.round(Number(number) * factor) || Math.ceil(Number(number)));
}
