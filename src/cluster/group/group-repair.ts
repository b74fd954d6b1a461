/**
 * Repairs between the members of one group: the ranges that this node has lost and fetches (range-fetch.ts), and those that it
 * provides to others. For the latter it only passes questions to its shard, and the answers back. Main thread only.
 */
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ShardLink } from "../../bridge/shard-protocol.ts";
import type { GroupContext, GroupEvents } from "./group-events.ts";
import { RangeFetch } from "../catch-up/range-fetch.ts";
import type { RepairAsk, RepairGiven } from "../catch-up/repair-frame-format.ts";
import { type Answer, type ShardQuestions, whyNot } from "../link/shard-questions.ts";

export class GroupRepair {
  readonly #events: GroupEvents;
  readonly #questions: ShardQuestions;
  readonly #link: ShardLink;
  readonly #fetch: RangeFetch;

  /** `handTo`: this node leads and should hand over to that one, if it is a voter. */
  constructor(
    raft: Raft,
    { options: { shard, id }, clock, log, events }: GroupContext,
    questions: ShardQuestions,
    link: ShardLink,
    handTo: (node: NodeId) => void,
  ) {
    this.#events = events;
    this.#questions = questions;
    this.#link = link;
    this.#fetch = new RangeFetch(shard, clock, log, {
      ask: (question, done) => questions.ask(question, done),
      tell: (request) => {
        link.send(request);
        events.wake();
      },
      peerCalls: events.peerCalls,
      others: () => othersOf(raft, id),
      isLeading: () => raft.role === "leader",
      handTo,
    });
  }

  tick(isDamaged: boolean): void {
    this.#fetch.tick(isDamaged);
  }

  asked(ask: RepairAsk, give: (given: RepairGiven) => void): void {
    const { number } = ask;
    const pass = (answer: Answer): void => {
      if (answer.type === "rangeOpened") give({ ...answer, kind: "opened", number });
      else if (answer.type === "rangePiece") give({ kind: "piece", number, bytes: answer.bytes });
      else give({ kind: "refused", number, why: whyNot(answer) });
    };
    switch (ask.kind) {
      case "open": {
        const ranges = ask.ranges.map((one) => ({ smallest: one.smallest.slice(), largest: one.largest.slice() }));
        return this.#questions.ask({ type: "rangeOpen", minIndex: ask.minIndex, ranges }, pass);
      }
      case "read":
        return this.#questions.ask({ type: "rangeRead", id: ask.id, ordinal: ask.ordinal }, pass);
      case "close":
        this.#link.send({ type: "rangeClose", id: ask.id });
        return this.#events.wake();
    }
  }
}

/** The other members, the leader first. */
function othersOf(raft: Raft, self: NodeId): readonly NodeId[] {
  const { voters, learners } = raft.configuration;
  const { leader } = raft;
  const others = [...voters, ...learners].filter((member) => member !== self && member !== leader);
  return leader === NO_NODE || leader === self ? others : [leader, ...others];
}
