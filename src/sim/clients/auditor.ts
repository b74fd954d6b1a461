/** What the clients of ledgers and states share: they create their buckets, ask for proofs, and compare replicas. */
import { awaitedValue } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { BucketSettings } from "../../core/bucket-settings.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { ReplicaRoots } from "../../core/reports/comparison.ts";
import type { Waiting } from "../../core/waiting.ts";
import { NONCE_BYTES, parseKey, parseKeyList, parseNote } from "../../proofs/note-format.ts";
import type { Head, Proof, Trust, VerifiedHead } from "../../proofs/proof.ts";
import { type ErrorResult, errorResult, isError, OK } from "../../record/result.ts";
import type { Witness } from "../checks/witness.ts";
import { outcomeOfWork } from "../requests.ts";
import { createBucket, type Pace, type Task, type Tasks } from "../tasks.ts";
import { NodeIntegrity } from "../../modules/integrity/node.ts";

/** Transactions write this bucket together with a ledger or a state. No other client of the simulation uses it. */
export const PLAIN_BUCKET = "8";

export class Auditor {
  readonly tasks: Tasks;
  readonly pace: Pace = {
    giveUpMs: 700,
    delayMs: (_, previous) => this.tasks.random.fraction() * (previous.kind === "error" ? 60 : 30),
  };
  readonly #witness: Witness;
  #trust: Trust | null = null;
  #count = 0;

  constructor(tasks: Tasks, witness: Witness) {
    this.tasks = tasks;
    this.#witness = witness;
  }

  /** A number that is higher at every call. It orders events, and makes values and nonces unique. */
  tick(): number {
    return ++this.#count;
  }

  /** Returns the id. Several clients do this at once, so one often finds a ledger that another has not revealed. */
  *create(bucket: string, settings: Partial<BucketSettings>): Task<number> {
    for (;;) {
      yield* createBucket(bucket, settings);
      const id = yield* asked(({ buckets }) =>
        awaitedValue<number>((done) => done(buckets.list().find(({ name }) => name === bucket)?.id ?? 0)),
      );
      if (!isError(id) && id !== 0) return id;
    }
  }

  /** Asks for the proof of a key, or without one for the head. The witness verifies it later. */
  *prove(bucket: string, key: string | null, after?: VerifiedHead): Task<Head | Proof | ErrorResult> {
    const trust = this.#trust ?? (yield* asked((coordinator) => coordinator.partOf(NodeIntegrity).trust()));
    if (isError(trust)) return trust;
    this.#trust ??= trust;
    const nonce = utf8(String(this.tick()).padEnd(NONCE_BYTES));
    const challenge = { nonce, since: after?.size ?? 0 };
    const document = yield* asked<Head | Proof>((coordinator) =>
      key === null
        ? coordinator.partOf(NodeIntegrity).head(coordinator.buckets.ref(bucket), challenge)
        : coordinator.partOf(NodeIntegrity).prove(coordinator.buckets.ref(bucket), utf8(key), challenge),
    );
    const expected = { bucket, nonce: nonce.toBase64(), ...(key !== null && { key }), ...(after && { after }) };
    if (isError(document)) return document;
    // A lost key can break the chain of lists. The operator then hands out a new trust file.
    if (this.tasks.isRetired() && isAfterBreak(document, trust)) this.#trust = null;
    else this.#witness.answers.push({ document, expected, trust });
    return document;
  }

  /**
   * False if too few listed keys are left. A list that was made while a member was unreachable needs all its two keys,
   * also to sign its successor. If one of them is lost then, only an operator can help.
   */
  *maySign(): Task<boolean> {
    const trust = yield* asked((coordinator) => coordinator.partOf(NodeIntegrity).trust());
    if (isError(trust)) return true;
    return trust.keys.filter((key) => !this.tasks.isRetired(parseKey(key).name)).length >= trust.threshold;
  }

  /** Compares the roots of the replicas at one position. False if a remaining replica has none. */
  *compareRoots(bucket: string): Task<boolean> {
    const roots = yield* rootsOf(bucket);
    if (isError(roots)) return false;
    if (new Set(roots.replicas.flatMap(({ root }) => root ?? [])).size > 1)
      this.tasks.violations.push(`the roots of replicas differ: ${JSON.stringify(roots)}`);
    return roots.replicas.every(({ node, root }) => root !== null || this.tasks.isRetired(node));
  }
}

/** Whether no chain of signed lists leads from the trust file to the signers of the head. */
function isAfterBreak({ note, keyLists: [first] }: Head, trust: Trust): boolean {
  if (first !== undefined) return parseKeyList(parseNote(first).text).number > trust.number + 1;
  return parseNote(note).signatures.some(({ name }) => !trust.keys.some((key) => parseKey(key).name === name));
}

export function rootsOf(bucket: string): Task<ReplicaRoots | ErrorResult> {
  return asked((node) => node.comparisons.roots(node.buckets.ref(bucket)));
}

/** Makes a request whose answer is no `Result`. */
export function* asked<Value>(ask: (node: Coordinator) => Waiting<Value>): Task<Value | ErrorResult> {
  let answer: Value | ErrorResult = errorResult("UNAVAILABLE", "the client has given up");
  yield (node, waiter) =>
    outcomeOfWork(ask(node), (outcome) => {
      answer = outcome;
      waiter.resolve(0, isError(outcome) ? outcome : OK);
    });
  return answer;
}
