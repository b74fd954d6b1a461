/** The indexes of a bucket with the progress of their builds, and a box for queries. */
import { supports } from "../../core/bucket-kinds.ts";
import { labelOf } from "../key-levels.ts";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { showCount, UNKNOWN } from "../../core/text/quantities.ts";
import { showKey } from "../../core/text/shown-bytes.ts";
import { visibleJson, visibleText } from "../../core/text/visible-text.ts";
import { chosenBucket, go, link, type PageProps } from "../address.ts";
import { ApiError, bucketPath, bytesOf, get, listBuckets, may, send } from "../api.ts";
import { countGroups, countMatches, type Entry, explain, find, type Found, type Group } from "../find-api.ts";
import { fieldColumns, type FieldRow } from "../json-fields.ts";
import { POLL_MS } from "../live.ts";
import { BucketChoice } from "../parts/bucket-choice.tsx";
import {
  Button,
  Check,
  Choice,
  DialogButton,
  doubt,
  Field,
  FieldError,
  Form,
  newNameIn,
  textOf,
} from "../parts/forms.tsx";
import { Badge, Bar, BoldName, Card, Failure, Name, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import {
  advisedFields,
  fieldsNamedIn,
  indexedPaths,
  inWordsOfPage,
  RELEVANCE,
  unknownField,
  withStoredTexts,
} from "../query-fields.ts";
import { type Loaded, useLoaded } from "../use-loaded.ts";

/** The first is the default. */
const ROW_COUNTS = ["25", "50", "100", "250"];
const SHOWN_GROUPS_MAX = 20;
const SHOWN_LENGTH_MAX = 300;
/** In rem. A letter takes about half of one. */
const COLUMN_WIDTH_MIN = 4;
const COLUMN_WIDTH_MAX = 20;
/** No index has the empty name. */
const ANY_INDEX = "";
const TONES = { building: "warn", ready: "good", failed: "bad" } as const;

interface IndexField {
  readonly name: string;
  readonly path: string;
  readonly type: string;
  readonly weight?: number;
}

interface Index {
  readonly name: string;
  readonly fields: readonly IndexField[];
  readonly unique: boolean;
  readonly on?: "hash";
  readonly state: keyof typeof TONES;
  readonly keysRead: number;
  readonly shardsReady: number;
  readonly shardCount: number;
  readonly error: string | null;
  readonly warning?: string;
}

interface Query {
  /** The JSON as it was typed, so that long numbers keep their digits. */
  readonly where: string;
  readonly scan: boolean;
  readonly index: string | undefined;
  readonly order: { readonly orderBy: string | undefined; readonly reverse: boolean };
}

export function FindPage({ query }: PageProps): VNode {
  return whenLoaded(useLoaded("buckets", listBuckets), (buckets) => {
    const names = buckets.filter((bucket) => supports(bucket, "indexes")).map(({ name }) => name);
    const bucket = chosenBucket(query, names) ?? names[0] ?? "0";
    return (
      <>
        <div class="toolbar">
          <BucketChoice page="find" bucket={bucket} names={names} />
        </div>
        <BucketFind key={bucket} bucket={bucket} address={query} />
      </>
    );
  });
}

interface QueryProps {
  readonly bucket: string;
  /** The query is in the address, so that Back returns to it. */
  readonly address: PageProps["query"];
}

function BucketFind({ bucket, address }: QueryProps): VNode {
  const loaded = useLoaded(bucket, () => get<{ indexes: Index[] }>(`${bucketPath(bucket)}/indexes`), {
    everyMs: POLL_MS,
  });
  return (
    <>
      <IndexList bucket={bucket} loaded={loaded} />
      <QueryBox bucket={bucket} address={address} indexes={loaded.data?.indexes ?? (loaded.error && [])} />
    </>
  );
}

function indexPath(bucket: string, name: string): string {
  return `${bucketPath(bucket)}/indexes/${encodeURIComponent(name)}`;
}

interface NewIndexProps {
  readonly bucket: string;
  readonly label: string;
  /** The JSON with which the form opens. */
  readonly fields?: string;
  readonly onCreate?: () => void;
}

function NewIndex({ bucket, label, fields = "", onCreate }: NewIndexProps): VNode {
  const create = async (form: FormData): Promise<void> => {
    const given = JSON.parse(jsonIn(form, "fields"));
    const unknown = await unknownField(bucket, indexedPaths(given), []);
    if (unknown !== null) doubt(form, unknown.text);
    await send("PUT", indexPath(bucket, newNameIn(form)), { fields: given, unique: form.has("unique") });
    onCreate?.();
  };
  return (
    <DialogButton label={label} title="New index" action="Create" tone="primary" submit={create}>
      <Field label="Name" name="name" required />
      <Field
        label="Fields"
        name="fields"
        defaultValue={fields}
        placeholder='{"country": "string", "population": "number"}'
        hint='For a search box, use the type "searchable", or {"type": "searchable", "weight": 3}.'
        required
      />
      <Check name="unique" value="Unique" isOn={false} />
    </DialogButton>
  );
}

function IndexList({
  bucket,
  loaded,
}: {
  readonly bucket: string;
  readonly loaded: Loaded<{ indexes: Index[] }>;
}): VNode {
  const mayChange = may("admin", bucket);
  const drop = (name: string): VNode => (
    <DialogButton
      label="Drop"
      title="Drop the index"
      tone="danger"
      submit={() => send("DELETE", indexPath(bucket, name)).then(loaded.reload)}
    >
      <p>
        Queries that need <BoldName text={name} /> will fail. The values stay.
      </p>
    </DialogButton>
  );
  const columns: readonly Column<Index>[] = [
    ["Name", 9, ({ name }) => <BoldName text={name} />],
    ["Fields", 16, ({ fields, unique }) => <Name text={fieldsText(fields) + (unique ? " (unique)" : "")} />, "wrap"],
    ["State", 6, ({ state }) => <Badge tone={TONES[state]}>{state}</Badge>],
    ["Build", 16, progressOf, "wrap"],
    ...(mayChange ? [["Actions", 5, ({ name }: Index) => drop(name), "actions"] as const] : []),
  ];
  return (
    <Card title="Indexes" aside={mayChange && <NewIndex bucket={bucket} label="New index" onCreate={loaded.reload} />}>
      {whenLoaded(loaded, ({ indexes }) => (
        <Table
          label="Indexes"
          columns={columns}
          rows={indexes}
          idOf={({ name }) => name}
          empty="This bucket has no indexes."
        />
      ))}
    </Card>
  );
}

function fieldsText(fields: Index["fields"]): string {
  return fields.map(({ name, type, weight }) => `${name}: ${type}${weight ? ` (weight ${weight})` : ""}`).join(", ");
}

function progressOf({ state, keysRead, shardsReady, shardCount, error, warning }: Index): VNode {
  if (error !== null) return <Name text={error} />;
  return (
    <>
      {showCount(keysRead, "key")} read, {shardsReady} of {showCount(shardCount, "shard")} ready
      {state === "building" && <Bar share={shardsReady / shardCount} />}
      {warning !== undefined && (
        <p>
          <Badge tone="warn">warning</Badge> <Name text={warning} />
        </p>
      )}
    </>
  );
}

/** The text of a field, after a check that it is JSON. An empty field stands for an empty object. */
function jsonIn(form: FormData, name: string, advice = ""): string {
  const text = textOf(form, name).trim() || "{}";
  try {
    JSON.parse(text);
  } catch (cause) {
    throw new FieldError(name, `This is not JSON: ${(cause as Error).message}${advice}`);
  }
  return text;
}

/** `indexes` is undefined while they are loaded. */
function QueryBox({
  bucket,
  address,
  indexes,
}: QueryProps & { readonly indexes: readonly Index[] | undefined }): VNode {
  const { search, where, orderBy, countBy, index, reverse, scan, rows } = address;
  const shown = link("find", { bucket, search, where, orderBy, countBy, index, reverse, scan });
  const [run, setRun] = useState(0);
  // The fields are filled anew for an address that did not come from them. Otherwise they keep the focus.
  const { current: fields } = useRef({ shown, submitted: "", revision: 0 });
  if (shown !== fields.shown)
    Object.assign(fields, { shown, submitted: "", revision: fields.revision + Number(shown !== fields.submitted) });
  const submit = async (form: FormData): Promise<void> => {
    const next = {
      bucket,
      search: textOf(form, "search").trim() || undefined,
      where: jsonIn(form, "where", '\nWrite conditions without is(…), as in {"population": {"gte": 50000}}.'),
      orderBy: textOf(form, "orderBy").trim() || undefined,
      countBy: textOf(form, "countBy").trim() || undefined,
      index: textOf(form, "index") || undefined,
      reverse: form.has("reverse") ? "1" : undefined,
      scan: form.has("scan") ? "1" : undefined,
    };
    if (link("find", { ...next, rows }) === link("find", address)) return setRun(run + 1);
    fields.submitted = link("find", next);
    go("find", { ...next, rows });
  };
  const checks = (
    <>
      <Check name="reverse" value="Descending" isOn={reverse === "1"} />
      <Check name="scan" value="Read all keys if no index fits" isOn={scan === "1"} />
    </>
  );
  return (
    <>
      <Card title="Query">
        <Form key={fields.revision} action="Find" submit={submit} other={checks}>
          <div class="query">
            <Field label="Search" name="search" defaultValue={search ?? ""} placeholder="words in searchable fields" />
            <Field
              label="Where"
              name="where"
              defaultValue={where ?? ""}
              placeholder='{"country": "AT", "population": {"gte": 50000}}'
            />
            <Field label="Order by" name="orderBy" defaultValue={orderBy ?? ""} placeholder="a field, or $relevance" />
            <Choice
              label="Use index"
              name="index"
              value={index ?? ANY_INDEX}
              options={[...new Set([ANY_INDEX, ...(indexes ?? []).map(({ name }) => name), index ?? ANY_INDEX])]}
              emptyText="the one that fits best"
            />
            <Field label="Count by" name="countBy" defaultValue={countBy ?? ""} placeholder="a field" />
          </div>
        </Form>
      </Card>
      {(where ?? search) && indexes && <Results key={`${run} ${shown}`} {...{ bucket, address, indexes }} />}
    </>
  );
}

/** A search is ranked, unless the user has chosen another order. */
function queryIn({ search, where = "{}", orderBy, index, reverse, scan }: QueryProps["address"]): Query {
  return {
    where: search ? `{"$search":${JSON.stringify(search)},"$and":[${where}]}` : where,
    scan: scan === "1",
    index,
    order: { orderBy: orderBy ?? (search ? RELEVANCE : undefined), reverse: reverse === "1" },
  };
}

type ResultsProps = QueryProps & { readonly indexes: readonly Index[] };

/** `warning` names a field that the values seem to lack. A query without an index fails with that text first. */
async function loadPage({ bucket, address, indexes }: ResultsProps): Promise<Found & { warning: string | undefined }> {
  const { where, scan, index, order } = queryIn(address);
  const { rows = ROW_COUNTS[0], after, before } = address;
  const chosen = indexes.filter(({ name }) => name === index);
  const unknownAmong = async (aliasing: readonly Index[], entries: readonly Entry[]) => {
    // Only JSON values are sampled.
    if (chosen[0]?.on === "hash") return null;
    const fields = aliasing.flatMap((one) => one.fields);
    const named = [...fieldsNamedIn(JSON.parse(where)), order.orderBy ?? []].flat();
    const paths = named.map((name) => fields.find((field) => field.name === name)?.path ?? name);
    return await unknownField(bucket, paths, entries);
  };
  const found = await find(bucket, where, { scan, index, ...order, limit: Number(rows), after, before }).catch(
    async (cause) => {
      if (!(cause instanceof ApiError) || cause.status !== 404) throw cause;
      // If another index has the name as an alias, the node's message says so.
      const unknown = await unknownAmong([...chosen, ...indexes], []);
      const advice = await withStoredTexts(bucket, inWordsOfPage(cause.message));
      if (unknown === null) throw new Error(advice);
      throw new Error(unknown.isCertain ? unknown.text : `${unknown.text}\nIf it is right: ${advice}`);
    },
  );
  return { ...found, warning: (await unknownAmong(chosen, found.entries))?.text };
}

function Results(props: ResultsProps): VNode {
  const { bucket, address, indexes } = props;
  const { page: number, after, before, ...first } = address;
  // A query that has lacked an index runs again when one is ready.
  const revision = indexes.filter(({ state }) => state === "ready").length;
  const page = useLoaded(link("find", address), () => loadPage(props), { revision });
  const { cursor = null, previous = null, index } = page.data ?? {};
  // Writes may have added or removed earlier pages.
  const shown = after === undefined && previous === null ? 1 : Math.max(2, Number(number) || 0);
  const used = index === null ? "no index was used" : `index ${index}`;
  const advised = page.error && may("admin", bucket) ? advisedFields(page.error.message) : undefined;
  const turn = (step: number, place: typeof address): void =>
    go("find", { ...first, page: String(shown + step), ...place });
  const rows = first.rows ?? ROW_COUNTS[0]!;
  const total = page.error === undefined && <Total {...{ bucket, address, revision }} />;
  const [isExplained, setExplained] = useState(false);
  const head = useRef<HTMLDivElement>(null);
  const isAnswered = (page.data ?? page.error) !== undefined;
  useLayoutEffect(() => {
    if (isAnswered) head.current?.scrollIntoView({ block: "nearest" });
  }, [isAnswered]);
  const count = page.data?.entries.length ?? 0;
  // A page that is read backwards ends at its first row.
  const isCutShort = count < Number(rows) && (before === undefined ? cursor : previous) !== null;
  return (
    <Card
      title="Results"
      headRef={head}
      aside={
        <>
          {total}
          {page.data && <Name text={`page ${shown} · ${used}`} />}
        </>
      }
    >
      {page.error === undefined && address.countBy && <Groups {...{ bucket, address, revision }} />}
      {whenLoaded(page, ({ entries, warning }) => (
        <>
          {warning !== undefined && <Failure error={new Error(warning)} />}
          <FoundTable bucket={bucket} query={queryIn(address)} entries={entries} />
          <details onToggle={(event) => setExplained(event.currentTarget.open)} open={isExplained}>
            <summary>Plan</summary>
            {isExplained && <Plans {...props} />}
          </details>
        </>
      ))}
      <div class="toolbar end">
        {isCutShort && <span class="muted">Large values limit this page to {showCount(count, "row")}.</span>}
        {advised !== undefined && <NewIndex bucket={bucket} label="Create this index" fields={advised} />}
        <Choice
          label="Rows"
          value={rows}
          options={[...new Set([...ROW_COUNTS, rows])]}
          onChange={(other) => go("find", { ...first, rows: other })}
        />
        <Button disabled={previous === null} onClick={() => turn(-1, { before: previous! })}>
          Previous
        </Button>
        <Button disabled={cursor === null} onClick={() => turn(1, { after: cursor! })}>
          Next
        </Button>
      </div>
    </Card>
  );
}

/** The counts stay while the pages are turned. They are loaded again when `revision` changes. */
type CountsProps = QueryProps & { readonly revision: number };

/** A count may lack an index although the page has one for its order. */
function Total({ bucket, address, revision }: CountsProps): VNode {
  const { where, scan, index } = queryIn(address);
  const { data, error } = useLoaded(where, () => countMatches(bucket, where, { scan, index }), { revision });
  if (error !== undefined) return <span title={inWordsOfPage(error.message)}>not counted ·</span>;
  return <span>{data !== undefined && `${showCount(data, "match", "matches")} ·`}</span>;
}

function Groups({ bucket, address, revision }: CountsProps): VNode {
  const { where, scan, index } = queryIn(address);
  const by = address.countBy!;
  const load = () => countGroups(bucket, where, { scan, index }, { by, top: SHOWN_GROUPS_MAX + 1 });
  const { data, error, reload } = useLoaded(where, load, { revision });
  const columns: readonly Column<Group>[] = [
    [quotedIfBlank(visibleText(cut(by))), 16, ({ json }) => fieldCell(json), "wrap"],
    ["Matches", 5, ({ count }) => count.toLocaleString("en-US"), "number"],
  ];
  return whenLoaded({ data, error: error && new Error(inWordsOfPage(error.message)), reload }, (groups) => (
    <div class="groups">
      <Table
        label="Counts"
        columns={columns}
        rows={groups.slice(0, SHOWN_GROUPS_MAX)}
        empty="No match has a value in this field."
      />
      {groups.length > SHOWN_GROUPS_MAX && <p class="muted">These are the {SHOWN_GROUPS_MAX} most frequent values.</p>}
    </div>
  ));
}

function Plans({ bucket, address, indexes }: ResultsProps): VNode {
  const { where, scan, index, order } = queryIn(address);
  const load = () => explain(bucket, where, { scan, index, ...order });
  return whenLoaded(useLoaded(link("find", address), load, { revision: indexes.length }), ({ plans }) => (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, so the keyboard must reach it
    <pre class="value" tabIndex={0}>
      {plans.split("\n").map(visibleText).join("\n")}
    </pre>
  ));
}

function FoundTable(props: {
  readonly bucket: string;
  readonly query: Query;
  readonly entries: readonly Entry[];
}): VNode {
  const { bucket, query, entries } = props;
  // The page is drawn again every second, and splitting the values is slow.
  return useMemo(() => {
    const paths = [...fieldsNamedIn(JSON.parse(query.where)), query.order.orderBy ?? ""];
    const wanted = paths.map((path) => path.replace(/^\$\./, "").split(/[.[]/)[0]!);
    const { names, rows } = fieldColumns(
      entries.map(({ value = "" }) => value),
      wanted,
    );
    type Row = FieldRow & { readonly entry: Entry };
    const column = (
      title: string,
      textIn: (row: FieldRow) => string | undefined,
      cell: typeof fieldCell,
    ): Column<Row> => {
      const length = Math.max(title.length, ...rows.map((row) => textIn(row)?.length ?? 0));
      const width = Math.min(COLUMN_WIDTH_MAX, COLUMN_WIDTH_MIN + length / 2);
      return [title, width, (row) => cell(textIn(row)), "wrap"];
    };
    const columns: Column<Row>[] = [
      ["Key", 10, ({ entry }) => keyLink(bucket, entry)],
      ...names.map((name) =>
        column(quotedIfBlank(visibleText(cut(name))), ({ fields }) => fields.get(name), fieldCell),
      ),
    ];
    if (rows.some(({ rest }) => rest !== ""))
      columns.push(column(names.length === 0 ? "Value" : "Rest of the value", ({ rest }) => rest, jsonCell));
    const found = rows.map((row, i): Row => ({ ...row, entry: entries[i]! }));
    return <Table label="Results" columns={columns} rows={found} empty="No value matches." />;
  }, [entries]);
}

/** A string has no quotation marks, so other values differ from it by their style. */
function fieldCell(json: string | undefined): VNode {
  if (json === undefined)
    return (
      <span class="muted" title="missing">
        {UNKNOWN}
      </span>
    );
  return json.startsWith('"') ? <Name text={quotedIfBlank(cut(JSON.parse(json)))} /> : jsonCell(json);
}

function jsonCell(json = ""): VNode {
  return <bdi class="field-value json-literal">{visibleJson(cut(json))}</bdi>;
}

function cut(text: string): string {
  return text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}…` : text;
}

function quotedIfBlank(text: string): string {
  return text.trim() === "" ? `“${text}”` : text;
}

function keyLink(bucket: string, entry: Entry): VNode {
  const key = showKey(bytesOf(entry.key, entry.keyBase64));
  return (
    <a class="key-name" href={link("keys", { bucket, key })}>
      <bdi>{labelOf(key)}</bdi>
    </a>
  );
}
