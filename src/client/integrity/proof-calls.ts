/**
 * Fetches heads and proofs, and verifies them.
 *
 * Every accepted head of a bucket must extend the ones before. Two answers to concurrent reads both extend the head
 * that was known when they were sent, but could contradict each other. So only one read at a time may advance the head.
 * Any other is accepted if it has a head that is accepted already, and is otherwise sent again.
 */
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";
import { NONCE_BYTES, parseHeadText, parseNote, toBase64 } from "../../proofs/note-format.ts";
import { type Head, type Proof, ProofError, type Trust, type VerifiedHead } from "../../proofs/proof.ts";
import { verifyHead, verifyProof } from "../../proofs/verifier.ts";
import type { CallOptions, GetOptions, VerifyOptions } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import type { KeyCalls } from "../key-calls.ts";
import { checkOptions, plainOptions } from "../known-options.ts";
import type { CallDeadline } from "../transport/call-deadline.ts";
import { deadlineError } from "../transport/retry-policy.ts";
import { plainCall, type RetryingCaller } from "../transport/retrying-caller.ts";
import { lastListNumber, savedKeyLists } from "./trust.ts";

/** A read that has lost this often waits until it can advance the head itself. */
const LOSSES_MAX = 2;

interface Verified {
  readonly document: Head | Proof;
  readonly head: VerifiedHead;
  /** Null for a head, and for an absent key. */
  readonly value: Uint8Array | null;
}

export function wantsVerification({ verify = false, read }: GetOptions): boolean {
  if (verify && typeof read === "object") throw new InvalidArgumentError("a stale read cannot be verified");
  return verify;
}

export async function fetchTrust(caller: RetryingCaller, options: CallOptions): Promise<Trust> {
  return parsed((await caller.perform(plainCall("read", { type: "trust" }), options, ["document"])).json);
}

/** The proof of `key`, or the head if it is null. */
export async function documentOf(
  calls: KeyCalls,
  key: Uint8Array | null,
  options: VerifyOptions,
): Promise<Head | Proof> {
  checkOptions("prove", options);
  if (wantsVerification(options)) return (await fetchVerified(calls, key, options)).document;
  return fetchDocument(calls, key, options, { nonce: null, since: 0 });
}

async function fetchDocument(
  calls: KeyCalls,
  key: Uint8Array | null,
  options: CallOptions,
  challenge: { readonly nonce: Uint8Array | null; readonly since: number },
): Promise<Head | Proof> {
  const common = { bucket: calls.bucket, ...challenge };
  const request = key === null ? ({ type: "root", ...common } as const) : ({ type: "prove", key, ...common } as const);
  try {
    return parsed((await calls.readIntegrity(request, options, "document")).json);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    if (cause.code === "NO_KEY")
      throw new ProofError("the node says that the ledger lacks this key, and nothing can prove that", { cause });
    if (cause.code !== "INVALID_ARGUMENT" || challenge.since === 0) throw cause;
    throw new ProofError(`the ledger had ${challenge.since} records, but the node says: ${cause.message}`, { cause });
  }
}

/** `takesNewOrigin`: the head may have another origin than the last one. */
export function fetchVerified(
  calls: KeyCalls,
  key: Uint8Array | null,
  options: CallOptions,
  takesNewOrigin = false,
): Promise<Verified> {
  return calls.whole(plainOptions(options), (options) => verifyInTurn(calls, key, options, takesNewOrigin));
}

async function verifyInTurn(
  calls: KeyCalls,
  key: Uint8Array | null,
  options: CallOptions,
  takesNewOrigin: boolean,
): Promise<Verified> {
  calls.requirePresent();
  const { caller, bucket } = calls;
  const { heads, advancing } = caller.settings.trust;
  const deadline = caller.deadline(options);
  try {
    for (let losses = takesNewOrigin ? LOSSES_MAX : 0; ; losses++) {
      while (losses >= LOSSES_MAX && advancing.has(bucket)) await endOf(advancing.get(bucket), deadline);
      const after = heads.get(bucket);
      const asked = attempt(calls, key, () => ({ ...options, timeoutMs: deadline.remainingMs }), after, takesNewOrigin);
      if (!advancing.has(bucket)) return await advance(calls, asked);
      const verified = await asked;
      if (isSame(verified.head, after) || isSame(verified.head, heads.get(bucket))) return verified;
      await endOf(advancing.get(bucket), deadline);
      if (isSame(verified.head, heads.get(bucket))) return verified;
    }
  } finally {
    deadline.release();
  }
}

async function advance({ caller, bucket }: KeyCalls, asked: Promise<Verified>): Promise<Verified> {
  const { heads, advancing } = caller.settings.trust;
  let end = (): void => undefined;
  advancing.set(bucket, new Promise((resolve) => (end = resolve)));
  try {
    const verified = await asked;
    heads.set(bucket, verified.head);
    return verified;
  } finally {
    advancing.delete(bucket);
    end();
  }
}

async function attempt(
  calls: KeyCalls,
  key: Uint8Array | null,
  options: () => CallOptions,
  last: VerifiedHead | undefined,
  takesNewOrigin: boolean,
): Promise<Verified> {
  const state = calls.caller.settings.trust;
  if (state.keys === null)
    throw new InvalidArgumentError("a verified read needs connect({ trust }), with the output of `envelopedb trust`");
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const challenge = { nonce, since: last?.size ?? 0 };
  let document = await fetchDocument(calls, key, options(), challenge);
  if (state.keys === "own") state.keys = await fetchTrust(calls.caller, options());
  state.keyLists ??= savedKeyLists(state.heads.values(), state.keys);
  // An honest node may have begun its answer just before the keys changed.
  if (lastListNumber(document.keyLists) < lastListNumber(state.keyLists))
    document = await fetchDocument(calls, key, options(), challenge);
  const origin = takesNewOrigin ? parseHeadText(parseNote(document.note).text).head.origin : null;
  const after = last && origin !== null ? { ...last, origin, timeMs: 0 } : last;
  const expected = { bucket: calls.bucket, nonce: toBase64(nonce), keyLists: state.keyLists, ...(after && { after }) };
  const { head, value } =
    key === null
      ? { head: await verifyHead(document, state.keys, expected), value: null }
      : await verifyProof(document as Proof, state.keys, { ...expected, key });
  if (lastListNumber(head.keyLists) > lastListNumber(state.keyLists)) state.keyLists = head.keyLists!;
  return { document, head, value };
}

/** The nonce shows that the head of a state is new, so only its origin must agree. Throws for a fork. */
function isSame(head: VerifiedHead, accepted: VerifiedHead | undefined): boolean {
  if (head.origin !== accepted?.origin || head.integrity !== accepted.integrity) return false;
  if (head.integrity === "state") return true;
  if (head.size === accepted.size && head.root !== accepted.root)
    throw new ProofError(`the ledger has two different signed heads of ${head.size} records`);
  return head.size === accepted.size;
}

async function endOf(advancing: Promise<void> | undefined, deadline: CallDeadline): Promise<void> {
  if (advancing !== undefined) await deadline.race(advancing);
  if (deadline.over !== null) throw deadlineError(deadline, false, null);
}

function parsed<Document>(json: Uint8Array): Document {
  const document = parseIfJson(text(json));
  if (typeof document === "object" && document !== null) return document as Document;
  throw new ProofError("the node's answer is cut, or is no JSON document");
}
