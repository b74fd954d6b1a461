/**
 * Answers the requests for the trust file, heads, proofs and the contents of ledgers, for every port. A port checks
 * `INTEGRITY_RIGHTS` first, and gives the reply its own shape. Main thread only.
 */
import { isQuorum, whyRefused } from "../../../core/bucket-kinds.ts";
import { type BucketRef, isLiveLedger } from "../../../cluster/api/request.ts";
import type { Coordinator } from "../../../cluster/coordinator.ts";
import { DEFAULT_BATCH } from "../../../core/bucket-settings.ts";
import { EMPTY_BYTES, utf8 } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import type { Waiting } from "../../../core/waiting.ts";
import { NONCE_BYTES } from "../../../proofs/note-format.ts";
import type { IntegrityReply } from "../../../wire/binary-reply-format.ts";
import type { IntegrityRequest, RequestOf } from "../../../wire/binary-request-format.ts";
import { NodeIntegrity } from "../node.ts";

/** The most records or blocks in one reply. */
const LEDGER_PAGE_MAX = 1000;

const NONCE_TEXT = /^[\w+/-]{22}(?:==)?$/;
const INVALID_NONCE = invalidArgument(`a nonce has ${NONCE_BYTES} bytes, written in base64`);

/** A wait has no content, so a port passes it to `ledgerWaits` itself. */
export type IntegrityQuestion = Exclude<IntegrityRequest, { readonly type: "ledgerWait" }>;
type LedgerRequest = RequestOf<"ledgerRecords" | "ledgerBlocks">;

const NO_INTEGRITY = invalidArgument(whyRefused("quorum", "proofs"));

/** Reads either alphabet of base64. Any other text gives a nonce that `answerIntegrity` refuses. */
export function nonceFrom(text: string): Uint8Array {
  return NONCE_TEXT.test(text) ? Uint8Array.fromBase64(text.replaceAll("-", "+").replaceAll("_", "/")) : EMPTY_BYTES;
}

/** The caller must not change the bytes of the request afterwards. The reply owns its bytes. */
export function* answerIntegrity(coordinator: Coordinator, request: IntegrityQuestion): Waiting<IntegrityReply> {
  const integrity = coordinator.partOf(NodeIntegrity);
  if (request.type === "trust") return documentOf(yield* integrity.trust());
  const bucket = coordinator.buckets.ref(request.bucket);
  if (isQuorum(bucket.settings)) throw NO_INTEGRITY;
  if (request.type === "root" || request.type === "prove") {
    if (request.nonce !== null && request.nonce.length !== NONCE_BYTES) throw INVALID_NONCE;
    const challenge = { nonce: request.nonce, since: request.since };
    if (request.type === "root") return documentOf(yield* integrity.head(bucket, challenge));
    return documentOf(yield* integrity.prove(bucket, request.key, challenge));
  }
  if (!isLiveLedger(bucket)) yield* coordinator.buckets.lookUp(bucket.name);
  if (!isLiveLedger(bucket)) throw invalidArgument(`the bucket ${bucket.name} was not created with INTEGRITY ledger`);
  return yield* request.type === "ledgerInfo"
    ? describeLedger(integrity, bucket)
    : readLedger(integrity, bucket, request);
}

function* readLedger(integrity: NodeIntegrity, bucket: BucketRef, request: LedgerRequest): Waiting<IntegrityReply> {
  const page = { from: request.from, count: Math.min(request.limit || LEDGER_PAGE_MAX, LEDGER_PAGE_MAX) };
  if (request.type === "ledgerRecords") {
    const answer = yield* integrity.read(bucket, { kind: request.type, ...page, withValues: true });
    const records = answer.records.map((record) => ({ ...record, value: record.value ?? EMPTY_BYTES }));
    return { type: "records", size: answer.size, records, bucketId: bucket.id };
  }
  const answer = yield* integrity.read(bucket, { kind: request.type, ...page });
  const count = batchOf(bucket);
  const blocks = answer.blocks.map((block) => ({ ...block, first: block.number * count, count }));
  return { type: "blocks", size: answer.size, batch: count, blocks, bucketId: bucket.id };
}

function* describeLedger(integrity: NodeIntegrity, bucket: BucketRef): Waiting<IntegrityReply> {
  const head = yield* integrity.read(bucket, { kind: "ledgerHead", size: null });
  const batch = batchOf(bucket);
  const blocks = Math.floor(head.size / batch);
  const last = yield* integrity.read(bucket, { kind: "ledgerBlocks", from: Math.max(0, blocks - 1), count: 1 });
  const lastBlockHash = blocks === 0 ? null : (last.blocks[0]?.hash ?? null);
  const origins = yield* integrity.origins(bucket);
  return { type: "ledger", records: head.size, blocks, batch, root: head.root, lastBlockHash, origins };
}

function batchOf({ settings }: BucketRef): number {
  return settings.batch || DEFAULT_BATCH;
}

function documentOf(value: object): IntegrityReply {
  return { type: "document", json: utf8(JSON.stringify(value)) };
}
