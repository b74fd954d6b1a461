/** Runs FT.SEARCH as a query, and shapes its reply as Redis does. Main thread only. */
import { byteString, bytesOfString, text } from "../../../core/bytes/bytes.ts";
import { QUOTE } from "../../../core/bytes/json-text.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import type { IndexDefinition, IndexField } from "../../../indexing/definition.ts";
import { fieldsOfHit, HashDocument, type HitFields, hashFieldOf } from "../../../indexing/hash-document.ts";
import { type Document, documentOf } from "../../../indexing/json-document.ts";
import { ABOVE_ALL, MISSING } from "../../../indexing/value-format.ts";
import { parseQuery, type Segment } from "../../../keys/json/path-query.ts";
import { PathSearch, SearchBudget } from "../../../keys/json/path-search.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import { mapOf, type ReplyValue, writeReply } from "../../../server/command-api/replies.ts";
import { sortedBy } from "../language/filter.ts";
import { LIMIT_MAX } from "../language/query.ts";
import { nearest } from "./nearest.ts";
import { countFound, find } from "./queries.ts";
import { type Knn, parseSearchQuery, typeName, type Where } from "./query-syntax.ts";
import { checkPaths } from "./samples.ts";
import type { Returned, SearchArguments } from "./search-arguments.ts";
import type { Requester } from "./shard-reads.ts";

/** A graph answers only after its build. KNN waits so long for that, while other queries read the keys meanwhile. */
const BUILD_WAIT_MS = 30_000;
const BUILD_POLL_MS = 10;
/** The memory of a hit or a field in the reply, apart from its bytes. */
const ITEM_BYTES = 64;
/** The rows are kept until the reply has been written from them. */
const ROW_COPIES = 2;
/** Other clients get a turn after RETURN has searched through so many bytes. */
const TURN_BYTES = 2 * 1024 * 1024;

interface Hit {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly distance?: number;
}

/** A hit with the fields of its hash, which are decoded once. */
type ReadHit = Hit & { readonly fields: ReadonlyMap<string, Uint8Array> | null };

type Column = readonly [name: string, read: (hit: ReadHit) => Uint8Array | string | undefined];

export class SearchRun {
  /** The size of the reply so far. */
  byteCount = 0;
  readonly #client: ConnectedClient;
  readonly #requester: Requester;
  readonly #index: IndexDefinition;
  readonly #given: SearchArguments;
  readonly #where: Where;
  readonly #knn: Knn | null;
  /** The fields that the query names, apart from vectors, which `nearest` checks. */
  readonly #namedFields: readonly IndexField[];
  /** Null also if the hits are sorted by their distance. */
  readonly #sortField: IndexField | null;
  readonly #columns: readonly Column[];
  readonly #rows: { readonly id: Uint8Array; readonly content: ReplyValue | undefined }[] = [];

  /** Throws INVALID_ARGUMENT. */
  constructor(client: ConnectedClient, requester: Requester, index: IndexDefinition, given: SearchArguments) {
    this.#client = client;
    this.#index = index;
    this.#given = given;
    const { fields } = index;
    const { sortBy, parameters } = given;
    const textFields =
      given.inFields?.map((name) => this.#field(name, "TEXT")) ?? fields.filter((field) => typeName(field) === "TEXT");
    const { where, knn, named } = parseSearchQuery(given.query, { fields, textFields, parameters });
    const filters = given.filters.map(({ field, range }) => ({ [this.#field(field, "NUMERIC").name]: range }));
    this.#where = filters.length === 0 ? where : { $and: [where, ...filters] };
    this.#knn = knn;
    this.#namedFields = [...named].filter(({ vector }) => vector === undefined);
    this.#sortField = sortBy === null || sortBy === knn?.distanceName ? null : this.#field(sortBy, null);
    const usual = [knn?.distanceName, this.#sortField?.name, index.on === "json" ? "$" : undefined].flatMap((name) =>
      name === undefined ? [] : { source: name, name },
    );
    const returned = given.hasContent ? (given.returned ?? usual) : [];
    this.#columns = returned.map((one) => this.#column(one));
    const keeping = { ...requester, keptBytes: () => ROW_COPIES * this.byteCount };
    this.#requester = index.on === "json" ? keeping : { ...keeping, hashFields: this.#hashFields(returned) };
  }

  *run(): Waiting<ReplyValue> {
    const total = this.#knn === null ? yield* this.#find() : yield* this.#findNearest(this.#knn);
    if (total === 0) yield* checkPaths(this.#requester, this.#index, this.#namedFields);
    const rows = this.#rows;
    const flat = (): ReplyValue => [
      total,
      ...rows.flatMap(({ id, content }) => (content === undefined ? [id] : [id, content])),
    ];
    const results = (): ReplyValue => rows.map(({ id, content }) => ({ id, extra_attributes: content, values: [] }));
    return (to) => {
      to.reserve(this.byteCount);
      writeReply(
        to,
        to.version === 2
          ? flat()
          : { attributes: [], format: "STRING", results: results(), total_results: total, warning: [] },
      );
    };
  }

  /** Returns the number of all matches. */
  *#find(): Waiting<number> {
    const { offset, count, isDescending, hasContent } = this.#given;
    const order = this.#sortField && { orderBy: this.#sortField.name, reverse: isDescending, includeMissing: true };
    const query = { index: this.#index.name, where: this.#where, scan: true };
    let after: string | null = null;
    for (let seen = 0; count > 0 && seen < offset + count; ) {
      const isSkipped = seen < offset;
      const limit = Math.min(LIMIT_MAX, (isSkipped ? offset : offset + count) - seen);
      const options: object = { ...query, ...order, limit, after, keysOnly: isSkipped || !hasContent };
      const page = yield* find(this.#requester, options);
      if (!isSkipped) yield* this.#addAll(page.entries);
      seen += page.entries.length;
      after = page.cursor;
      if (after === null) return seen;
    }
    return (yield* countFound(this.#requester, query)).count;
  }

  *#findNearest(knn: Knn): Waiting<number> {
    if (knn.k === 0) return 0;
    const { offset, count, isDescending } = this.#given;
    const isOnlyDistance =
      this.#requester.hashFields !== "all" && this.#columns.every(([, read]) => read === distanceOf);
    const keysOnly = this.#sortField === null && isOnlyDistance;
    const isNearestFirst = this.#sortField === null && !isDescending;
    // A range is counted without its values, of which a page may need only a few.
    let hits = yield* this.#nearest(knn, keysOnly || knn.radius !== undefined);
    const total = hits.length;
    if (count === 0) return total;
    if (knn.radius !== undefined) {
      if (total === knn.k && !(isNearestFirst && offset + count <= total))
        throw new EnvelopeError(
          "TOO_LARGE",
          `VECTOR_RANGE finds only the nearest ${total} documents; lower the radius`,
        );
      const k = isNearestFirst ? Math.min(total, offset + count) : total;
      if (offset >= total) return total;
      if (!keysOnly) hits = yield* this.#nearest({ ...knn, k }, false);
    }
    const sorted = this.#sortField === null ? hits : sortedHits(hits, this.#sortField, isDescending, this.#index.on);
    yield* this.#addAll((isDescending ? sorted.toReversed() : sorted).slice(offset, offset + count));
    return total;
  }

  *#nearest({ field, vector, k, efSearch, radius }: Knn, keysOnly: boolean): Waiting<readonly Hit[]> {
    const options = { index: this.#index.name, field, vector, k, efSearch, where: this.#where, keysOnly };
    const { clock } = this.#client.port;
    const deadlineMs = clock.monotonicMs() + BUILD_WAIT_MS;
    for (;;) {
      const found = yield* catching(nearest(this.#requester, options, radius));
      if (!(found instanceof EnvelopeError)) return found.hits;
      if (found.code !== "UNAVAILABLE" || clock.monotonicMs() > deadlineMs) throw found;
      yield (resume) => clock.after(BUILD_POLL_MS, resume);
    }
  }

  *#addAll(hits: readonly Hit[]): Waiting {
    let searchedBytes = 0;
    for (const hit of hits) {
      this.#add(hit);
      searchedBytes += hit.value.length * this.#columns.length;
      if (searchedBytes < TURN_BYTES) continue;
      searchedBytes = 0;
      yield (resume) => this.#client.port.clock.after(0, resume);
    }
    const { account } = this.#requester;
    account.keep(ROW_COPIES * this.byteCount - account.keptBytes);
  }

  #add(hit: Hit): void {
    const { outputBytesMax } = this.#client.limits;
    this.byteCount += ITEM_BYTES + hit.key.length;
    const { hashFields = [] } = this.#requester;
    const hasFields = this.#given.hasContent && hashFields.length > 0;
    const whole = { ...hit, fields: hasFields ? fieldsOfHit(hit.value) : null };
    const fields: (readonly [Uint8Array | string, Uint8Array | string])[] = [];
    const add = (name: Uint8Array | string, value: Uint8Array | string | undefined): void => {
      this.byteCount += ITEM_BYTES + name.length + (value?.length ?? 0);
      if (value !== undefined) fields.push([name, value]);
    };
    for (const [name, read] of this.#columns) add(name, this.byteCount > outputBytesMax ? undefined : read(whole));
    if (hashFields === "all") {
      const taken = this.#columns.map(([name]) => hashFieldOf({ path: [name] }));
      for (const [name, value] of whole.fields!) if (!taken.includes(name)) add(bytesOfString(name), value);
    }
    if (this.byteCount > outputBytesMax)
      throw new EnvelopeError(
        "TOO_LARGE",
        `the reply has more than ${outputBytesMax} bytes; ask for less with LIMIT or RETURN`,
      );
    this.#rows.push({ id: hit.key, content: this.#given.hasContent ? mapOf(fields) : undefined });
  }

  /** A name that is neither a field nor a path gives nothing, as in Redis. */
  #column({ source, name }: Returned): Column {
    if (source === this.#knn?.distanceName) return [name, distanceOf];
    if (this.#index.on === "hash") {
      const stored = this.#storedName(source);
      return [name, ({ fields }) => fields?.get(stored)];
    }
    if (source === "$") return [name, ({ value }) => value];
    const field = this.#index.fields.find((one) => one.name === source && !source.startsWith("$"));
    if (field !== undefined) return [name, ({ value }) => shown(documentOf(value)?.firstAt(field.path))];
    if (!source.startsWith("$")) return [name, () => undefined];
    const { segments } = parseQuery(source);
    const budget = new SearchBudget();
    return [name, ({ value }) => shown(firstMatch(value, segments, budget))];
  }

  /** KNN sorts its hits here, so they carry the field of SORTBY. */
  #hashFields(returned: readonly Returned[]): HitFields {
    if (this.#given.hasContent && this.#given.returned === null) return "all";
    const sources = returned.map(({ source }) => source).filter((source) => source !== this.#knn?.distanceName);
    if (this.#sortField !== null) sources.push(this.#sortField.name);
    return [...new Set(sources.map((source) => this.#storedName(source)))];
  }

  /** A name that the index does not have is that of a field of the hash. */
  #storedName(name: string): string {
    return hashFieldOf(this.#index.fields.find((one) => one.name === name) ?? { path: [name] });
  }

  #field(name: string, type: string | null): IndexField {
    const field = this.#index.fields.find((one) => one.name === name && (type === null || typeName(one) === type));
    if (field === undefined)
      throw invalidArgument(`the index has no ${type === null ? "" : `${type} `}field ${quoted(name)}`);
    return field;
  }
}

/** Ascending. Documents without the field are where they come last in the wanted direction. */
function sortedHits(
  hits: readonly Hit[],
  field: IndexField,
  isDescending: boolean,
  on: IndexDefinition["on"],
): readonly Hit[] {
  const order = [{ field, intervals: null, absent: isDescending ? MISSING : ABOVE_ALL }];
  const placed = hits.map((hit) => ({ hit, place: sortedBy(order, isDescending, documentIn(hit, on))! }));
  return placed.sort((a, b) => Number(a.place > b.place) - Number(a.place < b.place)).map(({ hit }) => hit);
}

function documentIn({ value }: Hit, on: IndexDefinition["on"]): Document {
  if (on === "json") return documentOf(value)!;
  const fields = fieldsOfHit(value);
  return new HashDocument({ get: (name) => (fields.has(name) ? byteString(fields.get(name)!) : null) });
}

/** Redis shows twelve digits. */
function distanceOf({ distance }: Hit): string {
  return String(Number(distance!.toPrecision(12)));
}

function firstMatch(json: Uint8Array, segments: readonly Segment[], budget: SearchBudget): Uint8Array | undefined {
  const [place] = new PathSearch(json, budget).find(segments);
  return place && json.subarray(place.start, place.end);
}

/** A string is shown without its quotes. Other parts are copied, so that their documents can be freed. */
function shown(json: Uint8Array | undefined): Uint8Array | string | undefined {
  return json?.[0] === QUOTE ? JSON.parse(text(json)) : json?.slice();
}
