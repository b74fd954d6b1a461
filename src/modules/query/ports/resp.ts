/** The commands of Redis's search, on the indexes of the selected bucket. Main thread only. */
import { resultOf } from "../../../cluster/api/request.ts";
import { NO_BYTES, Write } from "../../../cluster/api/write.ts";
import { bytesOfString, utf8 } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { runAll, runCatching, type Waiting } from "../../../core/waiting.ts";
import { type IndexDefinition, type IndexField, showDefinition } from "../../../indexing/definition.ts";
import { indexNamed } from "../language/query.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import { errorAmong, orThrow } from "../../../record/result.ts";
import { Right } from "../../../record/system/access-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { checkRight, type Task } from "../../../server/admin/actor.ts";
import { errorText, LoginActor } from "../../../server/admin/login-actor.ts";
import type { ConnectedClient } from "../../../server/command-api/command-client.ts";
import { ADMIN_RIGHTS, ANY_RIGHT } from "../../../server/command-api/command-rights.ts";
import { type CommandEntry, command } from "../../../server/command-api/command-table.ts";
import { type ReplyMap, type ReplyValue, setOf, status, writeReply } from "../../../server/command-api/replies.ts";
import { SYNTAX } from "../../../server/command-api/texts.ts";
import { checkIndex, createIndex, dropIndex, listIndexes } from "./indexes.ts";
import { find } from "./queries.ts";
import { type Requester, lookUp, performing } from "./shard-reads.ts";
import { typeName } from "./query-syntax.ts";
import { parseCreate, parseSearch } from "./search-arguments.ts";
import { SearchRun } from "./search.ts";

const DELETED_AT_ONCE = 1024;
const READS = { rights: ANY_RIGHT, flags: "readonly", exclusive: true, timedAs: "read" } as const;
const CHANGES = { flags: "write", exclusive: true } as const;

// biome-ignore format: a table
export const SEARCH_COMMANDS: readonly CommandEntry[] = [
  command("ft.create <index> [ON HASH|JSON] [PREFIX <count> <prefix> ...] SCHEMA <path> [AS <name>] <type> ...", -5,
    "Creates an index on fields of hashes or JSON values", create, { ...CHANGES, rights: ADMIN_RIGHTS["index|create"] }),
  command("ft.search <index> <query> [<option> ...]", -3, "Finds hashes or JSON values by an index", search, READS),
  command("ft.info <index>", 2, "The definition of an index, and the number of its documents", info, READS),
  command("ft._list", 1, "The names of the indexes in the bucket", list, READS),
  command("ft.dropindex <index> [DD]", -2, "Drops an index, and with DD its documents", drop,
    { ...CHANGES, rights: ADMIN_RIGHTS["index|drop"],
      loss: { of: ["index", 1], effect: "All documents of the index are deleted.", when: deletesDocuments } }),
];

/** The figures of Redis's own structures. They are 0, and are there because node-redis 4 reads FT.INFO by position. */
// biome-ignore format: a list
const SIZES = [
  "inverted_sz_mb", "vector_index_sz_mb", "total_inverted_index_blocks", "offset_vectors_sz_mb", "doc_table_size_mb",
  "sortable_values_size_mb", "key_table_size_mb", "records_per_doc_avg", "bytes_per_record_avg", "offsets_per_term_avg",
  "offset_bits_per_record_avg",
];

interface Call {
  readonly requester: Requester;
  /** Reads the catalog, because another node may just have changed the index. Throws NO_INDEX. */
  index(name: string): Waiting<IndexDefinition>;
  /** The size of the values in the reply. */
  readBytes: number;
}

/** `texts` replaces the messages of some codes by those of Redis, which programs compare. */
function answer(
  client: ConnectedClient,
  request: RequestArguments,
  texts: Readonly<Record<string, string>>,
  work: (call: Call) => Waiting<ReplyValue>,
): void {
  const { bucketName: bucket } = client;
  const account = client.account.openRequest();
  const requester = {
    actor: new LoginActor(client, bucket),
    bucket,
    account,
    isAbandoned: () => client.isGone,
    spansMoments: true,
  };
  const ref = client.coordinator.buckets.ref(bucket);
  const call: Call = {
    requester,
    *index(name) {
      yield* lookUp(requester, ref);
      return indexNamed(ref.indexes, name);
    },
    readBytes: 0,
  };
  const task: Task = { command: request.word(0), permits: (principal) => principal.sees(bucket), isAct: false };
  const slot = client.defer(true);
  const done = (outcome: ReplyValue | EnvelopeError): void => {
    if (outcome instanceof EnvelopeError)
      client.answer(slot, (to) => to.error(texts[outcome.code] ?? errorText(outcome)));
    else client.answer(slot, (to) => writeReply(to, outcome), call.readBytes);
    account.close();
  };
  runCatching(
    performing(requester, task, () => work(call)),
    done,
  );
}

function create(client: ConnectedClient, request: RequestArguments): void {
  const name = request.text(1);
  const definition = caught(() => parseCreate(request));
  if (definition instanceof EnvelopeError) return client.replyError(errorText(definition));
  answer(client, request, { CONFLICT: "Index already exists" }, function* ({ requester }) {
    yield* createIndex(requester, name, definition, true);
    return status("OK");
  });
}

function search(client: ConnectedClient, request: RequestArguments): void {
  const name = request.text(1);
  const given = caught(() => parseSearch(request));
  if (given instanceof EnvelopeError) return client.replyError(errorText(given));
  client.share.willRead();
  answer(client, request, { NO_INDEX: `No such index ${name.slice(0, 128)}` }, function* (call) {
    const running = new SearchRun(client, call.requester, yield* call.index(name), given);
    const reply = yield* running.run();
    call.readBytes = running.byteCount;
    client.share.hasRead(running.byteCount);
    return reply;
  });
}

function list(client: ConnectedClient, request: RequestArguments): void {
  answer(client, request, {}, function* ({ requester }) {
    return setOf((yield* listIndexes(requester, { hasWarnings: false })).map(({ name }) => name));
  });
}

function deletesDocuments(request: RequestArguments): boolean {
  return request.count === 3 && request.word(2) === "dd";
}

/** The documents go first, so that the command can be repeated after a failure. */
function drop(client: ConnectedClient, request: RequestArguments): void {
  const name = request.text(1);
  const deletes = deletesDocuments(request);
  // redis-py 4 and 5 send an empty argument in place of DD.
  if (request.count > 3 || (request.count === 3 && !deletes && request.byteCount(2) > 0))
    return client.replyError(SYNTAX);
  answer(client, request, { NO_INDEX: "Unknown Index name" }, function* ({ requester, index }) {
    if (deletes) yield* deleteDocuments(client, requester, yield* index(name));
    yield* dropIndex(requester, name);
    return status("OK");
  });
}

function* deleteDocuments(client: ConnectedClient, requester: Requester, { name, prefixes }: IndexDefinition): Waiting {
  const permits: Task["permits"] = (principal) =>
    prefixes.every((prefix) =>
      principal.may(Right.admin | Right.read | Right.write, requester.bucket, rangeOf(bytesOfString(prefix))),
    );
  let after: string | null = null;
  do {
    const options: object = { index: name, scan: true, keysOnly: true, limit: DELETED_AT_ONCE, after };
    const { entries, cursor } = yield* find(requester, options);
    checkRight(requester.actor, { command: "ft.dropindex", permits, isAct: false });
    const removals = entries.map(({ key }) =>
      resultOf((waiter, tag) =>
        client.writeFor(new Write().set(CommandType.delete, rangeOf(key), NO_BYTES), waiter, tag),
      ),
    );
    orThrow(errorAmong(yield* runAll(removals)));
    after = cursor;
  } while (after !== null);
}

function info(client: ConnectedClient, request: RequestArguments): void {
  const name = request.text(1);
  answer(client, request, { NO_INDEX: "Unknown index name" }, function* ({ requester, index }) {
    const definition = yield* index(name);
    const { on, prefixes, fields } = definition;
    const shown = showDefinition(definition).fields;
    const { keys, documents, notIndexed } = yield* checkIndex(requester, name, "count");
    const { state, keysRead = 0 } =
      (yield* listIndexes(requester, { hasWarnings: false })).find((one) => one.name === name) ?? {};
    return {
      index_name: name,
      index_options: [],
      index_definition: { key_type: on.toUpperCase(), prefixes: prefixes.map(bytesOfString), default_score: double(1) },
      attributes: fields.map((field, at) => attributeOf(field, shown[at]!.path)),
      num_docs: documents,
      max_doc_id: documents,
      num_terms: 0,
      num_records: 0,
      ...Object.fromEntries(SIZES.map((size) => [size, double(0)])),
      hash_indexing_failures: notIndexed,
      indexing: Number(state === "building"),
      percent_indexed: double(state === "ready" ? 1 : Math.min(0.99, keysRead / (keys + 1))),
      gc_stats: {},
      cursor_stats: {},
      stopwords_list: [],
    };
  });
}

/** RESP2 has the flags of a field after its pairs, and RESP3 in a list of their own. */
function attributeOf(field: IndexField, identifier: string): ReplyValue {
  const { name, type, folds, separator = "", vector } = field;
  const pairs: ReplyMap = {
    identifier,
    attribute: name,
    type: typeName(field),
    ...(type === "string" && { SEPARATOR: separator }),
    ...(vector && { algorithm: vector.algorithm.toUpperCase(), data_type: "FLOAT32", dim: vector.dimensions }),
    ...(vector && { distance_metric: vector.metric.toUpperCase() }),
    ...(vector?.algorithm === "hnsw" && { M: vector.m, ef_construction: vector.efConstruction }),
  };
  const flags = type === "string" && !folds ? ["CASESENSITIVE"] : [];
  return (to) =>
    writeReply(
      to,
      to.version === 2 ? [...(Object.entries(pairs).flat() as ReplyValue[]), ...flags] : { ...pairs, flags },
    );
}

function double(value: number): ReplyValue {
  return (to) => (to.version === 2 ? to.bulkText(String(value)) : to.encoded(utf8(`,${value}\r\n`)));
}
