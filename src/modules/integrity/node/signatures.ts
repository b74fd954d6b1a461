/** Asks members for their keys and signatures, and answers them. Main thread only. */
import { EMPTY_BYTES, text, utf8 } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { run, type Waiting } from "../../../core/waiting.ts";
import { noteOf } from "../../../proofs/note-format.ts";
import { type ErrorResult, errorResult } from "../../../record/result.ts";
import type { KeyList } from "../../../record/system/key-list-format.ts";
import { NO_SHARD } from "../../../wire/peer-frame-format.ts";
import { SIGN_CALL, type SignAsk } from "./sign-format.ts";
import { checkedLine, isVerifierKey, SigningKey } from "./signing-key.ts";
import type { NodeParts } from "../../../cluster/node-parts.ts";
import type { MemberParts } from "../../../cluster/members/member-admin.ts";

/** The parts of a node that signing uses. */
export type SigningParts = MemberParts &
  Pick<NodeParts, "catalog" | "records" | "lanes" | "peerCalls" | "times" | "time" | "health">;

const KEY_MS_MAX = 1_000;
/** A signer may itself wait a second, for its clock or for the key of another member. */
const SIGNATURE_MS_MAX = 2_500;

/** The text that this node is willing to sign for a question, or why it refuses. */
export type Judge = (ask: Exclude<SignAsk, { kind: "key" }>) => Waiting<string | ErrorResult>;

export interface Wanted {
  readonly ask: SignAsk;
  readonly text: string;
  readonly signers: KeyList["signers"];
  readonly needed: number;
}

export class Signatures {
  readonly #node: SigningParts;
  #key: SigningKey | null = null;
  #lastId = 0;

  constructor(node: SigningParts, judge: Judge) {
    this.#node = node;
    node.peerCalls.serve(SIGN_CALL, ({ id, ask }, _, answer) =>
      run(this.#answer(ask, judge, (given, refusal) => answer({ id, given, refusal }))),
    );
  }

  /** Null if the member does not answer with a key. */
  keyOf(member: NodeId, done: (key: string | null) => void): void {
    this.#ask(member, { kind: "key" }, KEY_MS_MAX * this.#node.times.timeoutFactor, (given) => {
      const key = typeof given === "string" ? "" : text(given);
      done(isVerifierKey(key) ? key : null);
    });
  }

  /** Gives the signed note as soon as enough signatures of the text have come, or an error with every refusal. */
  collect({ ask, text, signers, needed }: Wanted, done: (note: string | ErrorResult) => void): void {
    const lines: string[] = [];
    const refusals: string[] = [];
    let isOver = false;
    const look = (): void => {
      isOver = lines.length >= needed || signers.length - refusals.length < needed;
      if (lines.length >= needed) done(noteOf(text, lines.sort()));
      else if (isOver) {
        const why = refusals.length > 0 ? refusals.join("; ") : `only ${signers.length} have a listed key`;
        done(errorResult("UNAVAILABLE", `${needed} members must sign, and too few did (${why}); it is safe to retry`));
      }
    };
    look();
    for (const { id, key } of isOver ? [] : signers) {
      this.#ask(nodeId(id), ask, SIGNATURE_MS_MAX * this.#node.times.timeoutFactor, (given) => {
        if (isOver) return;
        // One wrong signature would make clients reject the whole note.
        const line = typeof given === "string" ? null : checkedLine(key, text, given);
        const why = typeof given === "string" ? given : "it signed something else, or with another key";
        if (line === null) refusals.push(`${this.#node.members.nameOf(id) ?? `member ${id}`}: ${why}`);
        else lines.push(line);
        look();
      });
    }
  }

  /** `done` gets the bytes, which are valid during the call, or the reason why there are none. */
  #ask(node: NodeId, ask: SignAsk, msMax: number, done: (given: Uint8Array | string) => void): void {
    // An answer to an earlier process may match the id. That is harmless, because every signature is checked.
    const asking = { node, shard: NO_SHARD, question: { id: ++this.#lastId, ask }, isOver: (ms: number) => ms > msMax };
    this.#node.peerCalls.ask(SIGN_CALL, asking, (answer) =>
      done(answer === null ? "it does not answer" : answer.refusal || answer.given),
    );
  }

  *#answer(ask: SignAsk, judge: Judge, answer: (given: Uint8Array, refusal: string) => void): Waiting {
    const key = this.#key ?? caught(() => new SigningKey(this.#node.identity, this.#node.environment));
    if (key instanceof EnvelopeError) return answer(EMPTY_BYTES, key.message);
    this.#key = key;
    if (ask.kind === "key") return answer(utf8(key.verifierKey), "");
    const judged = yield* judge(ask);
    if (typeof judged === "string") answer(key.sign(judged), "");
    else answer(EMPTY_BYTES, judged.message);
  }
}
