/** Buckets and their settings. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { parseByteSize } from "../../core/text/byte-size.ts";
import { showBytes, showCount, showMs, showRate } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { link } from "../address.ts";
import { type Bucket, bucketPath, get, isSpareBucket, listBuckets, send } from "../api.ts";
import { Button, DialogButton, Field, millisecondsOf, numberOf, textOf } from "../parts/forms.tsx";
import { Card, Name, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

type Settings = Omit<Bucket, "name" | "durability">;

const UNSET: Settings = { quotaBytes: 0, quotaKeys: 0, rate: 0, history: 0, changes: 0 };
const BYTE_UNITS = { GiB: 1024 ** 3, MiB: 1024 ** 2, KiB: 1024 };
const TIME_UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const COUNT_TIMEOUT_MS = 600_000;

export function BucketsPage(): VNode {
  const [revision, setRevision] = useState(0);
  const reload = (): void => setRevision((count) => count + 1);
  const buckets = useLoaded("buckets", listBuckets, { revision });
  const [showsSpare, setShowsSpare] = useState(false);
  const create = (form: FormData): Promise<void> =>
    send("POST", "buckets", {
      name: textOf(form, "name"),
      durability: textOf(form, "durability") || undefined,
      ...changesIn(form, UNSET),
    }).then(reload);
  const columns: readonly Column<Bucket>[] = [
    [
      "Bucket",
      9,
      ({ name }) => (
        <a href={link("keys", { bucket: name })}>
          <Name text={name} />
        </a>
      ),
    ],
    ["Content", 13, ({ name }) => <Content key={revision} name={name} />, "wrap"],
    ["Durability", 7, ({ durability }) => durability],
    ["Limits", 12, limitsOf, "wrap"],
    ["History", 5, ({ history }) => (history > 0 ? showMs(history) : "off")],
    ["Changes", 5.5, ({ changes }) => (changes > 0 ? showMs(changes) : "off")],
    ["Actions", 15, (bucket) => <Actions bucket={bucket} onChange={reload} />, "actions"],
  ];
  const aside = (
    <>
      <Button onClick={() => setShowsSpare(!showsSpare)}>{showsSpare ? "Hide" : "Show"} buckets 1 to 15</Button>
      <DialogButton label="New bucket" title="New bucket" action="Create" tone="primary" submit={create}>
        <Field label="Name" name="name" required />
        <Field
          label="Durability"
          name="durability"
          placeholder="as the node has it"
          hint="sync, os or interval:100. It cannot be changed later."
        />
        <SettingFields {...UNSET} />
      </DialogButton>
    </>
  );
  return (
    <Card title="All buckets" aside={aside}>
      {whenLoaded(buckets, (all) => (
        <Table
          label="Buckets"
          columns={columns}
          rows={all.filter(({ name }) => showsSpare || !isSpareBucket(name))}
          idOf={({ name }) => name}
          empty="No buckets."
        />
      ))}
    </Card>
  );
}

function limitsOf({ quotaBytes, quotaKeys, rate }: Bucket): string {
  return (
    [quotaBytes && showBytes(quotaBytes), quotaKeys && showCount(quotaKeys, "key"), rate && showRate(rate)]
      .filter(Boolean)
      .join(" · ") || "none"
  );
}

/** Counting walks over all keys, so it waits for a click. */
function Content({ name }: { readonly name: string }): VNode {
  const [text, setText] = useState<string | null>(null);
  const count = (): void => {
    setText("counting…");
    get<{ keys: number; bytes: number }>(`${bucketPath(name)}?count=true`, { timeoutMs: COUNT_TIMEOUT_MS }).then(
      ({ keys, bytes }) => setText(`${showCount(keys, "key")} · ${showBytes(bytes)}`),
      (cause) => setText(visibleText(cause.message)),
    );
  };
  return <span aria-live="polite">{text ?? <Button onClick={count}>Count</Button>}</span>;
}

function Actions({ bucket, onChange }: { readonly bucket: Bucket; readonly onChange: () => void }): VNode {
  const name = visibleText(bucket.name);
  const path = bucketPath(bucket.name);
  const removal = (action: string, run: () => Promise<unknown>): VNode => {
    const submit = async (form: FormData): Promise<void> => {
      if (textOf(form, "name") !== name) throw new Error("This is not the name of the bucket.");
      await run().then(onChange);
    };
    return (
      <DialogButton
        label={action}
        title={`${action} the bucket ${name}?`}
        action={action}
        tone="danger"
        submit={submit}
      >
        <Field
          label="Name of the bucket"
          name="name"
          hint="All its keys are removed. This cannot be undone."
          required
        />
      </DialogButton>
    );
  };
  return (
    <>
      <DialogButton
        label="Settings"
        title={`Settings of ${name}`}
        action="Save"
        submit={(form) => send("PATCH", path, changesIn(form, bucket)).then(onChange)}
      >
        <SettingFields {...bucket} />
      </DialogButton>
      {removal("Empty", () => send("POST", `${path}/empty`))}
      {name !== "0" && !isSpareBucket(name) && removal("Drop", () => send("DELETE", path))}
    </>
  );
}

/** In the largest unit that is exact. */
function typed(value: number, units: Readonly<Record<string, number>> = {}): string {
  const [unit, size] = Object.entries(units).find((entry) => value % entry[1] === 0) ?? ["", 1];
  return value > 0 ? `${value / size}${unit}` : "";
}

function SettingFields({ quotaBytes, quotaKeys, rate, history, changes }: Settings): VNode {
  return (
    <div class="pair">
      <Field
        label="History"
        name="history"
        defaultValue={typed(history, TIME_UNITS)}
        placeholder="off"
        hint="How long versions are kept, like 1h"
      />
      <Field
        label="Changes"
        name="changes"
        defaultValue={typed(changes, TIME_UNITS)}
        placeholder="off"
        hint="How long watchers can resume"
      />
      <Field
        label="Size limit"
        name="quotaBytes"
        defaultValue={typed(quotaBytes, BYTE_UNITS)}
        placeholder="none"
        hint="In bytes, or like 100MiB"
      />
      <Field
        label="Key limit"
        name="quotaKeys"
        defaultValue={typed(quotaKeys)}
        placeholder="none"
        hint="Number of keys"
      />
      <Field
        label="Rate limit"
        name="rate"
        defaultValue={typed(rate)}
        placeholder="none"
        hint="In ops/s, for clients without a login"
      />
    </div>
  );
}

/** Only what differs, because limits need another right than the rest. */
function changesIn(form: FormData, before: Settings): Partial<Settings> {
  const after: Settings = {
    quotaBytes: numberOf(form, "quotaBytes", parseByteSize, "a size like 4096 or 100MiB"),
    quotaKeys: numberOf(form, "quotaKeys"),
    rate: numberOf(form, "rate"),
    history: millisecondsOf(form, "history"),
    changes: millisecondsOf(form, "changes"),
  };
  return Object.fromEntries(Object.entries(after).filter(([name, value]) => value !== before[name as keyof Settings]));
}
