/** Reads hashes from every replica of a shard, for a node that compares them. Main thread only. */
import { INTEGRITY_QUERY, type IntegrityAnswer, type IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import { decodeWhole, encodeWhole, record, u32, u64, type ValueOf } from "../../core/bytes/message-fields.ts";
import type { NodeId } from "../../core/ids.ts";
import { awaitedAll, run, type Waiting } from "../../core/waiting.ts";
import { isError } from "../../record/result.ts";
import { readReplica } from "./integrity-reads.ts";
import type { NodeParts } from "../node-parts.ts";
import type { RoutingParts } from "../routing/dispatcher.ts";

/** The parts of a node that comparisons need. */
export type CompareParts = RoutingParts & Pick<NodeParts, "environment" | "times" | "members" | "health" | "questions">;

const TOPIC = "hashes";
/** The argument of the topic. The answer is that of the query, or nil. */
const QUESTION = record({ shard: u32, bucket: u32, minIndex: u64, query: INTEGRITY_QUERY });
type Question<Query> = Omit<ValueOf<typeof QUESTION>, "query"> & { readonly query: Query };

export interface ReplicaAnswer<Answer> {
  readonly node: NodeId;
  readonly isVoter: boolean;
  /** Null: unknown. The replica is unreachable, damaged, rebuilding, or more than a second behind. */
  readonly answer: Answer | null;
}

export class Replicas {
  readonly #node: CompareParts;

  constructor(node: CompareParts) {
    this.#node = node;
    node.questions.serveLater(TOPIC, (argument, answer) => {
      const question = argument instanceof Uint8Array ? decodeWhole(QUESTION, argument) : null;
      if (question === null) answer(null);
      else run(this.own(question), answer);
    });
  }

  nameOf(node: NodeId): string {
    return this.#node.members.nameOf(node) ?? `(${node})`;
  }

  /** Reads the replica of this node. `minIndex` must be committed. */
  *own<Query extends IntegrityQuery>(question: Question<Query>): Waiting<IntegrityAnswer<Query> | null> {
    const group = this.#node.lanes[question.shard]?.group;
    if (group === undefined || !group.isMember || !group.isWhole) return null;
    const answer = yield* readReplica(group, question, question.query);
    return isError(answer) ? null : answer;
  }

  /** Asks the voters and the learners. */
  readAll<Query extends IntegrityQuery>(question: Question<Query>): Waiting<ReplicaAnswer<IntegrityAnswer<Query>>[]> {
    const { health, identity, questions } = this.#node;
    const { voters, learners } = health.configurationOf(question.shard);
    return awaitedAll([...voters, ...learners], (node, done) => {
      const note = (answer: unknown): void =>
        done({ node, isVoter: voters.includes(node), answer: answer as IntegrityAnswer<Query> | null });
      if (node === identity.nodeId) return run(this.own(question), note);
      questions.ask(node, TOPIC, encodeWhole(QUESTION, question), ({ report }) => note(report));
    });
  }
}
