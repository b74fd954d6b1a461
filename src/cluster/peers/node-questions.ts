/**
 * Asks every member the same question, for reports about the whole cluster. Questions and answers are plain values. They need no
 * leader and no majority, and must not change anything durable: a member that is silent is reported as such. Main thread only.
 *
 *   question   MessagePack [id, topic, argument]
 *   answer     MessagePack [id, wall clock in ms, value]; the value is nil if the topic is unknown
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { ClusterReport, MemberReport } from "../../core/reports/node-figures.ts";
import type { Clock } from "../../env/clock.ts";
import { decodePack } from "../../record/decode-pack.ts";
import { FrameType, NO_SHARD } from "../../wire/peer-frame-format.ts";
import { Feature, type Features } from "../api/features.ts";
import type { Members } from "../members/members.ts";
import type { PeerTransport } from "./peer-transport.ts";

const ANSWER_MS_MAX = 1_000;

interface QuestionHost {
  readonly environment: { readonly clock: Clock };
  readonly identity: { readonly nodeId: NodeId; readonly nodeName: string };
  readonly settings: { readonly clusterName: string };
  readonly members: Members;
  readonly features: Features;
  readonly transport: PeerTransport;
}

type Outcome = Omit<MemberReport<unknown>, "name" | "rack" | "state">;

interface OpenQuestion {
  readonly to: NodeId;
  answered(timeMs: number, value: unknown): void;
}

export class NodeQuestions {
  readonly #node: QuestionHost;
  readonly #topics = new Map<string, (argument: unknown) => unknown>();
  readonly #open = new Map<number, OpenQuestion>();
  #lastId: number;

  /** `session` is that of this process, so that an answer to an earlier process matches no question. */
  constructor(node: QuestionHost, session: number) {
    this.#node = node;
    this.#lastId = session;
  }

  /** `answer` must check its argument, and return a plain value other than null. */
  serve(topic: string, answer: (argument: unknown) => unknown): void {
    this.#topics.set(topic, answer);
  }

  /** Calls `done` once, within a second. The answers of members are trusted to have the topic's type. */
  askAll<Report>(topic: string, argument: unknown, done: (report: ClusterReport<Report>) => void): void {
    const { members, identity, settings, environment } = this.#node;
    const asked = members.list();
    const nodes: MemberReport<Report>[] = [];
    const head = { cluster: settings.clusterName, node: identity.nodeName, timeMs: environment.clock.wallMs() };
    // This node's own work comes first, or it would count in the round trips.
    const own = outcomeOf(this.#answerTo(topic, argument), 0, 0);
    let waiting = asked.length;
    for (const [place, { id, name, rack, state }] of asked.entries()) {
      const note = (outcome: Outcome): void => {
        nodes[place] = { name, rack, state, ...outcome } as MemberReport<Report>;
        waiting -= 1;
        if (waiting === 0) done({ ...head, nodes });
      };
      if (id === identity.nodeId) note(own);
      else this.#ask(id, topic, argument, note);
    }
  }

  /** A question of a peer. Throws PROTOCOL. */
  asked(from: NodeId, body: Uint8Array): void {
    const [id, topic, argument] = fieldsOf(body);
    const timeMs = this.#node.environment.clock.wallMs();
    const value = typeof topic === "string" ? this.#answerTo(topic, argument) : null;
    this.#send(from, FrameType.answer, [id, timeMs, value]);
  }

  /** An answer of a peer. Throws PROTOCOL. */
  answered(from: NodeId, body: Uint8Array): void {
    const [id, timeMs, value] = fieldsOf(body);
    const question = this.#open.get(id);
    if (question?.to === from && typeof timeMs === "number") question.answered(timeMs, value);
  }

  #answerTo(topic: string, argument: unknown): unknown {
    return this.#topics.get(topic)?.(argument) ?? null;
  }

  #ask(to: NodeId, topic: string, argument: unknown, done: (outcome: Outcome) => void): void {
    const { transport, features, environment } = this.#node;
    const { clock } = environment;
    if (!transport.connected(to)) return done(failure("unreachable"));
    if (!features.peerHas(to, Feature.questions)) return done(failure("outdated"));
    const id = ++this.#lastId;
    const sentMs = clock.monotonicMs();
    const end = (outcome: Outcome): void => {
      timer.cancel();
      this.#open.delete(id);
      done(outcome);
    };
    const timer = clock.after(ANSWER_MS_MAX, () => end(failure("timeout")));
    const answered = (timeMs: number, value: unknown): void => {
      const roundTripMs = clock.monotonicMs() - sentMs;
      end(outcomeOf(value, roundTripMs, Math.round(timeMs + roundTripMs / 2 - clock.wallMs())));
    };
    this.#open.set(id, { to, answered });
    this.#send(to, FrameType.question, [id, topic, argument]);
  }

  #send(to: NodeId, type: FrameType, fields: readonly unknown[]): void {
    const { transport } = this.#node;
    transport.frame(to, type, NO_SHARD, (writer) => writer.raw(encode(fields)));
    transport.flush();
  }
}

function outcomeOf(report: unknown, roundTripMs: number, clockAheadMs: number): Outcome {
  return { report, problem: report === null ? "outdated" : null, roundTripMs, clockAheadMs };
}

function failure(problem: Outcome["problem"]): Outcome {
  return { report: null, problem, roundTripMs: 0, clockAheadMs: 0 };
}

function fieldsOf(body: Uint8Array): readonly [number, unknown, unknown] {
  const fields = decodePack(body, "a question or answer");
  if (Array.isArray(fields) && fields.length >= 3 && typeof fields[0] === "number") {
    return [fields[0], fields[1], fields[2]];
  }
  throw new EnvelopeError("PROTOCOL", "a question or answer without its three fields");
}
