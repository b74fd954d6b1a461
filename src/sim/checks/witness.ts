/**
 * Keeps the heads and proofs that clients have received. The real verifier checks them after the run, because it is
 * asynchronous. It must accept them all, and reject what a lying node would have made of them.
 */
import { majorityOf } from "../../raft/quorum.ts";
import { noteOf, parseNote, signatureLine } from "../../proofs/note-format.ts";
import { type Expectations, type Head, type Proof, ProofError, type Trust } from "../../proofs/proof.ts";
import { verifyHead, verifyProof } from "../../proofs/verifier.ts";

/** One answer in this many is also offered as a lie. */
const LIE_STEP = 4;

export interface Answer {
  readonly document: Head | Proof;
  readonly expected: Expectations;
  /** The trust file that the client had. */
  readonly trust: Trust;
}

export class Witness {
  readonly answers: Answer[] = [];
  readonly #replicaCount: number;

  /** Every shard has at least `replicaCount` replicas during the whole run. */
  constructor(replicaCount: number) {
    this.#replicaCount = replicaCount;
  }

  /** Returns the violations. */
  async judge(): Promise<string[]> {
    for (const [place, answer] of this.answers.entries()) {
      const { note } = answer.document;
      const reason = await rejection(answer);
      if (reason !== null) return [`the verifier rejects an honest answer: ${reason}\n${note}`];
      if (parseNote(note).signatures.length < majorityOf(this.#replicaCount)) return [`a minority signed\n${note}`];
      for (const [what, lie] of place % LIE_STEP === 0 ? liesAbout(answer, this.answers.slice(0, place)) : [])
        if ((await rejection({ ...answer, ...lie })) === null) return [`the verifier accepts ${what}\n${note}`];
    }
    return [];
  }
}

function* liesAbout({ document, expected }: Answer, earlier: readonly Answer[]): Generator<[string, Partial<Answer>]> {
  // A node collects no more signatures than it needs.
  const { text, signatures } = parseNote(document.note);
  const fewer = signatures.slice(1).map(({ name, signed }) => signatureLine(name, signed));
  if (fewer.length > 0) yield ["a head without a majority", { document: { ...document, note: noteOf(text, fewer) } }];
  // The client has asked for another bucket, and the node has passed the request on to this one.
  yield ["a head of another bucket", { expected: { ...expected, bucket: `not ${document.bucket}` } }];
  // The node repeats an old answer. For a ledger, only a client that has seen more records can notice that.
  const old = earlier.find((one) => one.expected.bucket === expected.bucket && one.expected.key === expected.key);
  if (old === undefined || old.document.note === document.note) return;
  const oldSize = Number(old.document.note.split("\n")[1]);
  if (document.integrity === "state" || oldSize < (expected.after?.size ?? 0))
    yield ["an old head for a new request", { document: old.document, trust: old.trust }];
}

/** Null if the verifier accepts the answer. */
async function rejection({ document, trust, expected }: Answer): Promise<string | null> {
  try {
    await ("key" in document ? verifyProof(document, trust, expected) : verifyHead(document, trust, expected));
    return null;
  } catch (cause) {
    if (cause instanceof ProofError) return cause.message;
    throw cause;
  }
}
