/**
 * The open questions of this node to one of its shards. An answer repeats the number of its question. It is `done` with
 * a result, or a more specific reply. Main thread only.
 */
import type { ShardLink, ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { errorResult } from "../../record/result.ts";

/** A reply that answers a question. */
export type Answer = Extract<ShardReply, { readonly requestId: number }>;
type Numbered = Extract<ShardRequest, { readonly requestId: number }>;
type Unnumbered<One> = One extends Numbered ? Omit<One, "requestId"> : never;
/** A request with an answer, without its number. */
export type Question = Unnumbered<Numbered>;

export class ShardQuestions {
  readonly #link: Pick<ShardLink, "send">;
  readonly #wake: () => void;
  readonly #listeners = new Map<number, (answer: Answer) => void>();
  #last = 0;

  /** `wake` requests the turn in which the question is sent. */
  constructor(link: Pick<ShardLink, "send">, wake: () => void) {
    this.#link = link;
    this.#wake = wake;
  }

  get isAnyOpen(): boolean {
    return this.#listeners.size > 0;
  }

  /** `done` is called once, with the answer, or with `failed` if the shard has failed. */
  ask(question: Question, done: (answer: Answer) => void): void {
    const requestId = ++this.#last;
    this.#listeners.set(requestId, done);
    this.tell({ ...question, requestId } as Numbered);
  }

  /** Sends a request without waiting for an answer. */
  tell(request: ShardRequest): void {
    this.#link.send(request);
    this.#wake();
  }

  answered(answer: Answer): void {
    const listener = this.#listeners.get(answer.requestId);
    this.#listeners.delete(answer.requestId);
    listener?.(answer);
  }

  /** Fails all open questions, because the shard has failed. */
  fail(): void {
    const result = errorResult("IO", "the shard has failed");
    for (const requestId of [...this.#listeners.keys()]) this.answered({ type: "done", requestId, result });
  }
}

/** Describes an unexpected answer: the shard's error message, or else the answer's type. */
export function whyNot(answer: Answer): string {
  return answer.type === "done" && answer.result.kind === "error" ? answer.result.message : answer.type;
}
