/**
 * Answers the requests for the trust file, heads, proofs and the contents of ledgers, for every port. A port checks
 * `INTEGRITY_RIGHTS` first, and gives the reply its own shape. Main thread only.
 */
import { isQuorum, whyRefused } from "../../core/bucket-kinds.ts";
import { type BucketRef, isLiveLedger, waiterOf } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Outcome } from "../../cluster/integrity/integrity.ts";
import { unreachable } from "../../core/assert.ts";
import { DEFAULT_BATCH } from "../../core/bucket-settings.ts";
import { EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { NONCE_BYTES } from "../../proofs/note-format.ts";
import { errorResult, isError } from "../../record/result.ts";
import { Right } from "../../record/system/access-format.ts";
import type { IntegrityReply } from "../../wire/binary-reply-format.ts";
import type { IntegrityRequest, RequestOf } from "../../wire/binary-request-format.ts";

/** Needed on the whole bucket, because paths and blocks show the hashes of other keys. `trust` needs only a login. */
export const INTEGRITY_RIGHTS: number = Right.read;
/** The most records or blocks in one reply. */
const LEDGER_PAGE_MAX = 1000;

const NONCE_TEXT = /^[\w+/-]{22}(?:==)?$/;
const INVALID_NONCE = errorResult("INVALID_ARGUMENT", `a nonce has ${NONCE_BYTES} bytes, written in base64`);

/** A wait has no content, so a port passes it to `coordinator.ledgerWaits` itself. */
export type IntegrityQuestion = Exclude<IntegrityRequest, { readonly type: "ledgerWait" }>;
type LedgerRequest = RequestOf<"ledgerInfo" | "ledgerRecords" | "ledgerBlocks">;

const NO_INTEGRITY = errorResult("INVALID_ARGUMENT", whyRefused("quorum", "proofs"));

/** Reads either alphabet of base64. Any other text gives a nonce that `answerIntegrity` refuses. */
export function nonceFrom(text: string): Uint8Array {
  return NONCE_TEXT.test(text) ? Uint8Array.fromBase64(text.replaceAll("-", "+").replaceAll("_", "/")) : EMPTY_BYTES;
}

/** The caller must not change the bytes of the request afterwards. The reply owns its bytes. */
export function answerIntegrity(coordinator: Coordinator, request: IntegrityQuestion, done: Outcome<IntegrityReply>) {
  const { integrity, buckets } = coordinator;
  const asDocument = then<object>(done, (value) => done({ type: "document", json: utf8(JSON.stringify(value)) }));
  if (request.type === "trust") return integrity.trust(asDocument);
  const bucket = buckets.ref(request.bucket);
  if (isQuorum(bucket.settings)) return done(NO_INTEGRITY);
  if (request.type === "root" || request.type === "prove") {
    if (request.nonce !== null && request.nonce.length !== NONCE_BYTES) return done(INVALID_NONCE);
    const challenge = { nonce: request.nonce, since: request.since };
    if (request.type === "root") return integrity.head(bucket, challenge, asDocument);
    return integrity.prove(bucket, request.key, challenge, asDocument);
  }
  if (isLiveLedger(bucket)) return readLedger(coordinator, bucket, request, done);
  const lookedUp = then(done, () => {
    if (isLiveLedger(bucket)) readLedger(coordinator, bucket, request, done);
    else done(errorResult("INVALID_ARGUMENT", `the bucket ${bucket.name} was not created with INTEGRITY ledger`));
  });
  buckets.lookUp(bucket.name, waiterOf(lookedUp), 0);
}

function readLedger(
  coordinator: Coordinator,
  bucket: BucketRef,
  request: LedgerRequest,
  done: Outcome<IntegrityReply>,
) {
  const { integrity } = coordinator;
  if (request.type === "ledgerInfo") return describeLedger(coordinator, bucket, done);
  const page = { from: request.from, count: Math.min(request.limit || LEDGER_PAGE_MAX, LEDGER_PAGE_MAX) };
  switch (request.type) {
    case "ledgerRecords":
      return integrity.read(bucket, { kind: request.type, ...page, withValues: true }, (answer) => {
        if (isError(answer)) return done(answer);
        const records = answer.records.map((record) => ({ ...record, value: record.value ?? EMPTY_BYTES }));
        done({ type: "records", size: answer.size, records, bucketId: bucket.id });
      });
    case "ledgerBlocks":
      return integrity.read(bucket, { kind: request.type, ...page }, (answer) => {
        if (isError(answer)) return done(answer);
        const count = batchOf(bucket);
        const blocks = answer.blocks.map((block) => ({ ...block, first: block.number * count, count }));
        done({ type: "blocks", size: answer.size, batch: count, blocks, bucketId: bucket.id });
      });
    default:
      unreachable(request);
  }
}

function describeLedger({ integrity }: Coordinator, bucket: BucketRef, done: Outcome<IntegrityReply>): void {
  integrity.read(bucket, { kind: "ledgerHead", size: null }, (head) => {
    if (isError(head)) return done(head);
    const batch = batchOf(bucket);
    const blocks = Math.floor(head.size / batch);
    const lastBlock = { kind: "ledgerBlocks", from: Math.max(0, blocks - 1), count: 1 } as const;
    integrity.read(bucket, lastBlock, (last) => {
      if (isError(last)) return done(last);
      const lastBlockHash = blocks === 0 ? null : (last.blocks[0]?.hash ?? null);
      const info = { type: "ledger", records: head.size, blocks, batch, root: head.root, lastBlockHash } as const;
      integrity.origins(bucket, (origins) => done(isError(origins) ? origins : { ...info, origins }));
    });
  });
}

function batchOf({ settings }: BucketRef): number {
  return settings.batch || DEFAULT_BATCH;
}

/** Passes an error on to `done`, and a value to `next`. */
function then<Value>(done: Outcome<never>, next: (value: Value) => void): Outcome<Value> {
  return (outcome) => (isError(outcome) ? done(outcome) : next(outcome));
}
