/** Reads the arguments of FT.CREATE and FT.SEARCH. Unknown options are refused by name. */
import { invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { boundOf, type Where } from "./query-syntax.ts";

const ARGUMENTS_MAX = 1024;
const ARGUMENT_BYTES_MAX = 256 * 1024;
/** The offset and the count of LIMIT together. */
const RESULTS_MAX = 1_000_000;
/** Each is a search through every returned document. */
const RETURNED_MAX = 64;
const DEFAULT_COUNT = 10;

/** Options that only tune the storage or the ranking of Redis, with the number of their values. */
const IGNORED = {
  index: ignored("score 1, language 1, maxtextfields 0, nooffsets 0, nohl 0, nofields 0, nofreqs 0"),
  field: ignored("weight 1, sortable 0, unf 0, nostem 0, noindex 0, indexempty 0, indexmissing 0, withsuffixtrie 0"),
  vector: ignored("initial_cap 1, block_size 1, epsilon 1, rerank 1"),
  search: ignored("verbatim 0, nostopwords 0, withcount 0, language 1, timeout 1"),
};
const FIELD_TYPES = new Map(Object.entries({ tag: "string", numeric: "number", text: "text", vector: "vector" }));
const VECTOR_COUNTS = new Map(
  Object.entries({ dim: "dimensions", m: "m", ef_construction: "efConstruction", ef_runtime: "efSearch" }),
);

export interface Returned {
  /** A field of the index, a JSONPath or a field of the hash, or the name of the distance. */
  readonly source: string;
  readonly name: string;
}

export interface SearchArguments {
  readonly query: string;
  readonly parameters: Map<string, Uint8Array>;
  /** The ranges of the option FILTER. */
  readonly filters: { readonly field: string; readonly range: Where }[];
  inFields: readonly string[] | null;
  hasContent: boolean;
  /** Null: the whole document. */
  returned: readonly Returned[] | null;
  sortBy: string | null;
  isDescending: boolean;
  offset: number;
  count: number;
}

/** Returns the definition for `createIndex`. Throws INVALID_ARGUMENT. */
export function parseCreate(request: RequestArguments): object {
  const words = new Words(request, 2);
  let on = "hash";
  let prefix: readonly Uint8Array[] = [];
  for (let option = words.word("SCHEMA"); option !== "schema"; option = words.word("SCHEMA")) {
    if (option === "on") on = words.word("HASH or JSON");
    else if (option === "prefix") prefix = words.list("prefixes", () => words.bytes("a prefix"));
    else if (option !== "stopwords") words.ignore(IGNORED.index, "FT.CREATE");
    else if (words.count("the number of stop words") > 0) throw invalidArgument("stop words are not supported");
  }
  if (on !== "json" && on !== "hash") throw invalidArgument("ON is followed by HASH or JSON");
  const fields = [parseField(words, on === "hash")];
  while (words.hasMore) fields.push(parseField(words, on === "hash"));
  return { on, fields, separate: true, ...(prefix.length > 0 && { prefix }) };
}

function parseField(words: Words, isOfHash: boolean): object {
  const path = words.text("the path of a field");
  if (!isOfHash && /^[^"]*\.\./.test(path))
    throw invalidArgument(`${quoted(path)} is no path of an index, which has no step ..`);
  const name = words.takes("as") ? words.text("the name of a field") : path;
  const word = words.word(`the type of ${quoted(name)}`);
  const type = FIELD_TYPES.get(word);
  if (type === undefined)
    throw invalidArgument(
      `${quoted(name)} has the type ${quoted(word.toUpperCase())}; there are TAG, NUMERIC, TEXT and VECTOR`,
    );
  const inDoubleQuotes = path.replace(/\['([^'"\\]*)'\]/g, '["$1"]');
  const field: Record<string, unknown> = {
    name,
    path: isOfHash ? path : inDoubleQuotes,
    type,
    ...(type === "vector" && parseVector(words)),
  };
  if (type === "string") field["caseSensitive"] = false;
  if (type === "string" && isOfHash) field["separator"] = ",";
  for (;;) {
    if (type === "string" && words.takes("separator")) field["separator"] = words.text("the separator");
    else if (type === "string" && words.takes("casesensitive")) field["caseSensitive"] = true;
    else if (words.takes("phonetic") || [...IGNORED.field.keys()].some((one) => words.takes(one)))
      words.ignore(IGNORED.field, "a field");
    else return field;
  }
}

function parseVector(words: Words): object {
  const terms: Record<string, unknown> = { algorithm: words.word("FLAT or HNSW") };
  words.list("arguments of the vector", () => {
    const option = words.word("an option of the vector");
    const counted = VECTOR_COUNTS.get(option);
    if (counted !== undefined) terms[counted] = words.count(option.toUpperCase());
    else if (option === "distance_metric") terms["metric"] = words.word("the metric");
    else if (option !== "type") words.ignore(IGNORED.vector, "a vector");
    else if (words.word("FLOAT32") !== "float32") throw invalidArgument("the only TYPE of vectors is FLOAT32");
  });
  if ("dimensions" in terms && "metric" in terms) return terms;
  throw invalidArgument("a vector needs DIM and DISTANCE_METRIC");
}

/** The result owns its bytes. Throws INVALID_ARGUMENT. */
export function parseSearch(request: RequestArguments): SearchArguments {
  const words = new Words(request, 2);
  const shape = {
    hasContent: true,
    returned: null,
    sortBy: null,
    isDescending: false,
    offset: 0,
    count: DEFAULT_COUNT,
  };
  const search: SearchArguments = {
    query: words.text("the query"),
    parameters: new Map(),
    filters: [],
    inFields: null,
    ...shape,
  };
  while (words.hasMore) {
    const option = words.word("an option");
    if (option === "nocontent") search.hasContent = false;
    else if (option === "infields") search.inFields = words.list("fields", () => words.text("a field"));
    else if (option === "return") search.returned = words.list("fields", () => parseReturned(words));
    else if (option === "filter") search.filters.push(parseFilter(words));
    else if (option === "limit") [search.offset, search.count] = [words.count("the offset"), words.count("the count")];
    else if (option === "params")
      words.list("names and values", () => search.parameters.set(words.text("a name"), words.bytes("a value")));
    else if (option === "sortby") {
      search.sortBy = words.text("the field of SORTBY").replace(/^@/, "");
      search.isDescending = !words.takes("asc") && words.takes("desc");
    } else if (option !== "dialect") words.ignore(IGNORED.search, "FT.SEARCH");
    else if (![1, 2].includes(words.count("the dialect"))) throw invalidArgument("only DIALECT 2 is supported");
  }
  if (search.offset + search.count > RESULTS_MAX) throw invalidArgument(`LIMIT exceeds maximum of ${RESULTS_MAX}`);
  if ((search.returned?.length ?? 0) > RETURNED_MAX)
    throw invalidArgument(`RETURN takes at most ${RETURNED_MAX} fields`);
  search.hasContent &&= search.returned?.length !== 0;
  return search;
}

function parseReturned(words: Words): Returned {
  const source = words.text("a field").replace(/^@/, "");
  return { source, name: words.takes("as") ? words.text("the name after AS") : source };
}

function parseFilter(words: Words): SearchArguments["filters"][number] {
  const field = words.text("the field of FILTER");
  const [low, high] = [boundOf(words.text("the minimum"), "gt"), boundOf(words.text("the maximum"), "lt")];
  if (low === null || high === null) throw invalidArgument("the bounds of FILTER are numbers");
  return { field, range: { ...low, ...high } };
}

/** The arguments of a command, one after another. Each `what` names the expected one in a refusal. */
class Words {
  readonly #request: RequestArguments;
  #at: number;

  constructor(request: RequestArguments, first: number) {
    if (request.count > ARGUMENTS_MAX) throw invalidArgument(`the command has more than ${ARGUMENTS_MAX} arguments`);
    this.#request = request;
    this.#at = first;
  }

  get hasMore(): boolean {
    return this.#at < this.#request.count;
  }

  text(what: string): string {
    return this.#request.text(this.#next(what));
  }

  /** In lower case. */
  word(what: string): string {
    return this.text(what).toLowerCase();
  }

  bytes(what: string): Uint8Array {
    return this.#request.copy(this.#next(what));
  }

  count(what: string): number {
    const digits = this.text(what);
    if (/^\d{1,15}$/.test(digits)) return Number(digits);
    throw invalidArgument(`${what} is a whole number from 0 on, and not ${quoted(digits)}`);
  }

  takes(word: string): boolean {
    const isThere =
      this.hasMore && this.#request.byteCount(this.#at) === word.length && this.#request.word(this.#at) === word;
    if (isThere) this.#at += 1;
    return isThere;
  }

  /** A number of arguments, and the items that they form. */
  list<Item>(what: string, read: () => Item): readonly Item[] {
    const count = this.count(`the number of ${what}`);
    const end = this.#at + count;
    const items: Item[] = [];
    while (this.#at < end && end <= this.#request.count) items.push(read());
    if (this.#at !== end) throw invalidArgument(`${count} does not fit the number of ${what} that follow`);
    return items;
  }

  /** Skips the values of the option that was read last, or refuses it. */
  ignore(options: ReadonlyMap<string, number>, owner: string): void {
    const option = this.#request.text(this.#at - 1);
    const valueCount = options.get(option.toLowerCase());
    if (valueCount === undefined) throw invalidArgument(`the option ${quoted(option)} of ${owner} is not supported`);
    if (valueCount > 0) this.#next(`the value of ${option.toUpperCase()}`);
  }

  #next(what: string): number {
    if (!this.hasMore) throw invalidArgument(`the command ends where ${what} is expected`);
    if (this.#request.byteCount(this.#at) > ARGUMENT_BYTES_MAX)
      throw invalidArgument(`argument ${this.#at} has more than ${ARGUMENT_BYTES_MAX} bytes`);
    return this.#at++;
  }
}

function ignored(options: string): ReadonlyMap<string, number> {
  return new Map(options.split(", ").map((option) => [option.slice(0, -2), Number(option.at(-1))]));
}
