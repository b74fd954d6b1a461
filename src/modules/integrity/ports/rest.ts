/** Routes for buckets with integrity: the trust file, signed heads, proofs, and the records and blocks of ledgers. */
import { z } from "zod";
import { EnvelopeError } from "../../../core/errors.ts";
import type { LedgerReplyBlock, LedgerReplyRecord } from "../../../wire/binary-reply-format.ts";
import type { LedgerPage, LedgerWalk } from "../../../wire/ledger-pages.ts";
import { nonceFrom } from "./integrity-answers.ts";
import type { Caller } from "../../../server/http/calls/caller.ts";
import { documentOf, ledgerOf, pagesOf } from "./http-calls.ts";
import { operate } from "../../../server/http/calls/key-calls.ts";
import {
  badRequest,
  HttpReply,
  jsonReply,
  jsonText,
  LINES_TYPE,
  streamedReply,
} from "../../../server/http/http-reply.ts";
import { TIMEOUT } from "../../../server/http/json-operations.ts";
import { bytesFields, bytesJson, KEY_ENCODING, urlKey } from "../../../server/http/json-values.ts";
import { RAW_BODY, type Route, route } from "../../../server/http/route.ts";

const BUCKET = "/v1/buckets/{bucket}";
const HASH = z.string().describe("SHA-256 in base64.");

const CHALLENGE = {
  nonce: z.string().optional().describe("For a state: 16 random bytes in base64url, which the head then contains."),
  since: z.int().min(0).default(0).describe("For a ledger: the size of an earlier head that this one must extend."),
  ...TIMEOUT,
};
const WALK = {
  from: z.int().min(0).default(0).describe("The first number."),
  limit: z.int().min(1).optional(),
  follow: z.boolean().default(false).describe("Waits for new ones. An empty line keeps a silent stream open."),
  ...TIMEOUT,
};

const TRUST = z
  .object({ version: z.int(), cluster: z.string(), number: z.int(), threshold: z.int(), keys: z.array(z.string()) })
  .meta({ id: "Trust" });
const HEAD = z
  .looseObject({
    version: z.int(),
    integrity: z.enum(["ledger", "state"]),
    bucket: z.string(),
    note: z.string().describe("A C2SP signed note."),
    keyLists: z.array(z.string()),
  })
  .meta({ id: "Head" });
const PROOF = HEAD.extend({
  key: z.string().describe("In base64."),
  value: z.string().nullable().describe("In base64; null if a state lacks the key."),
  path: z.array(HASH.nullable()),
}).meta({ id: "Proof" });
const LEDGER = z
  .object({
    records: z.int(),
    blocks: z.int().describe("The number of complete blocks."),
    batch: z.int(),
    root: HASH,
    lastBlockHash: HASH.nullable(),
    origins: z.array(z.string()).describe("The present origin, then those that a restored ledger had before."),
  })
  .meta({ id: "Ledger" });
const RECORD = z
  .object({ number: z.int(), timeMs: z.int(), ...bytesFields("key"), ...bytesFields("value"), valueHash: HASH })
  .meta({ id: "LedgerRecord" });
const BLOCK = z
  .object({ number: z.int(), first: z.int(), count: z.int(), timeMs: z.int(), previous: HASH, root: HASH, hash: HASH })
  .meta({ id: "LedgerBlock" });

export const INTEGRITY_ROUTES: readonly Route[] = [
  route("getTrust", "GET /v1/trust", {
    summary: "The trust file: the public keys that sign heads",
    access: "login",
    query: TIMEOUT,
    reply: TRUST,
    handle: ({ caller }) => documentOf(caller, { type: "trust", deadlineMs: 0 }).then(documentReply),
  }),
  route("getRoot", `GET ${BUCKET}/root`, {
    summary: "The signed head of a ledger or a state",
    access: "login",
    query: CHALLENGE,
    reply: HEAD,
    handle: ({ params: { bucket }, query, caller }) =>
      documentOf(caller, { type: "root", bucket, ...challengeOf(query) }).then(documentReply),
  }),
  route("getProof", `GET ${BUCKET}/keys/{key}/proof`, {
    summary: "The value of a key with its proof and the signed head",
    access: "login",
    query: { ...CHALLENGE, keyEncoding: KEY_ENCODING },
    reply: PROOF,
    handle: ({ params: { bucket, key }, query, caller }) => {
      const request = { type: "prove", bucket, key: urlKey(key, query.keyEncoding), ...challengeOf(query) } as const;
      return documentOf(caller, request).then(documentReply);
    },
  }),
  route("add", `POST ${BUCKET}/keys/{key}/add`, {
    summary: "Adds the body to a ledger as the value of a new key",
    access: "login",
    query: { keyEncoding: KEY_ENCODING, ...TIMEOUT },
    body: RAW_BODY,
    status: 201,
    reply: z.object({ number: z.int().describe("The number of the record, from 0.") }),
    handle: async ({ params, query, body, caller }) => {
      const add = { type: "call", name: "add", key: urlKey(params.key, query.keyEncoding), arguments: [body] } as const;
      return jsonReply(201, { number: Number((await operate(caller, params.bucket, add)).number) });
    },
  }),
  route("getLedger", `GET ${BUCKET}/ledger`, {
    summary: "The size, root and origins of a ledger",
    access: "login",
    query: TIMEOUT,
    reply: LEDGER,
    handle: async ({ params, caller }) => {
      const { records, blocks, batch, root, lastBlockHash, origins } = await ledgerOf(caller, params.bucket);
      const hashes = { root: root.toBase64(), lastBlockHash: lastBlockHash?.toBase64() ?? null };
      return { records, blocks, batch, ...hashes, origins: [...origins] };
    },
  }),
  route("listRecords", `GET ${BUCKET}/ledger/records`, {
    summary: "The records of a ledger by number, as JSON lines; an error on the way is the last line",
    access: "login",
    query: WALK,
    replyType: LINES_TYPE,
    reply: RECORD,
    handle: ({ params: { bucket }, query, caller }) => stream(caller, { type: "records", bucket, ...query }),
  }),
  route("listBlocks", `GET ${BUCKET}/ledger/blocks`, {
    summary: "The complete blocks of a ledger, as JSON lines; an error on the way is the last line",
    access: "login",
    query: WALK,
    replyType: LINES_TYPE,
    reply: BLOCK,
    handle: ({ params: { bucket }, query, caller }) => stream(caller, { type: "blocks", bucket, ...query }),
  }),
  route("getBlock", `GET ${BUCKET}/ledger/blocks/{number}`, {
    summary: "One complete block of a ledger",
    access: "login",
    query: TIMEOUT,
    reply: BLOCK,
    handle: async ({ params: { bucket, number }, caller }) => {
      if (!/^\d{1,15}$/.test(number)) throw badRequest("a block has a whole number from 0 on");
      const walk = { type: "blocks", bucket, from: Number(number), limit: 1, follow: false } as const;
      const [block] = (await Array.fromAsync(pagesOf(caller, walk))).flatMap((page) => page.blocks);
      if (block === undefined) throw new EnvelopeError("NO_KEY", `block ${number} is not complete`);
      return blockJson(block);
    },
  }),
];

/** A query turns the plus signs of standard base64 into blanks. */
function challengeOf({ nonce, since }: { readonly nonce?: string | undefined; readonly since: number }) {
  return { deadlineMs: 0, nonce: nonce === undefined ? null : nonceFrom(nonce.replaceAll(" ", "+")), since };
}

function documentReply(json: Uint8Array): HttpReply {
  return new HttpReply(200, { "content-type": "application/json;charset=utf-8" }, json);
}

function stream(
  caller: Caller,
  walk: Omit<LedgerWalk<LedgerPage["type"]>, "limit"> & { readonly limit?: number | undefined },
): Promise<HttpReply> {
  async function* lines(): AsyncGenerator<string> {
    let isFirst = true;
    for await (const page of pagesOf(caller, { ...walk, limit: walk.limit ?? 0 })) {
      const items = page.type === "blocks" ? page.blocks.map(blockJson) : page.records.map(recordJson);
      yield items.map((item) => `${jsonText(item)}\n`).join("") || (isFirst ? "" : "\n");
      isFirst = false;
    }
  }
  return streamedReply(LINES_TYPE, lines(), (error) => `${error}\n`);
}

function recordJson({ number, timeMs, key, value, valueHash }: LedgerReplyRecord): z.infer<typeof RECORD> {
  return { number, timeMs, ...bytesJson("key", key), ...bytesJson("value", value), valueHash: valueHash.toBase64() };
}

function blockJson({ number, first, count, timeMs, previous, root, hash }: LedgerReplyBlock): z.infer<typeof BLOCK> {
  return { number, first, count, timeMs, previous: previous.toBase64(), root: root.toBase64(), hash: hash.toBase64() };
}
