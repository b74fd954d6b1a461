/** Requests about scripts to all nodes, this one included. Until `join`, this node is the only one. Main thread only. */
import type { NodeQuestions } from "../../cluster/peers/node-questions.ts";

type Topic = `script.${"load" | "source" | "exists" | "flush" | "forget" | "kill"}`;

export class Topics {
  readonly #served = new Map<Topic, (argument: unknown) => unknown>();
  #questions: NodeQuestions | null = null;

  serve(topic: Topic, answer: (argument: unknown) => unknown): void {
    this.#served.set(topic, answer);
  }

  join(questions: NodeQuestions): void {
    this.#questions = questions;
    for (const [topic, answer] of this.#served) questions.serve(topic, answer);
  }

  /** Silent nodes are left out. */
  ask<Answer>(topic: Topic, argument: unknown, done: (answers: readonly Answer[]) => void): void {
    if (this.#questions === null) return done([this.#served.get(topic)!(argument) as Answer]);
    this.#questions.askAll<Answer>(topic, argument, ({ nodes }) =>
      done(nodes.map(({ report }) => report).filter((report) => report !== null)),
    );
  }
}
