/**
 * Admits nodes that ask this member to join. The catalog decides. The answer is sent when this node knows the list with the new
 * member, because the answer contains it. Main thread only.
 */
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { ErrorCode } from "../../core/errors.ts";
import { nodeId } from "../../core/ids.ts";
import type { FeatureAgreement } from "./feature-agreement.ts";
import { Feature } from "../api/features.ts";
import type { Identity } from "./identity.ts";
import { decodeJoin, encodeJoinAnswer, type JoinAnswer, type JoinRequest, type ReceivedJoin } from "./join-format.ts";
import type { MemberAdmin } from "./member-admin.ts";
import type { Members } from "./members.ts";

/** Nodes that may be about to join at once. */
const JOINS_MAX = 64;

const SHARED = ["valueBytesMax", "electionMs", "replicationFactor"] as const;

/** What has to be the same on every node; where features are agreed, only the time. */
export type SharedSettings = Pick<JoinRequest, (typeof SHARED)[number]>;

/** Admitted; the list that says so has not come yet. */
interface Admitted {
  readonly id: number;
  readonly answer: (answer: JoinAnswer) => void;
  readonly deadlineMs: number;
}

export class JoinServer {
  readonly #identity: Identity;
  readonly #members: Members;
  readonly #features: FeatureAgreement;
  readonly #admin: MemberAdmin;
  readonly #shared: SharedSettings;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #patienceMs: number;
  #admitted: Admitted[] = [];
  #count = 0;

  constructor(
    identity: Identity,
    members: Members,
    features: FeatureAgreement,
    admin: MemberAdmin,
    shared: SharedSettings,
    patienceMs: number,
    clock: Clock,
    log: Logger,
  ) {
    this.#identity = identity;
    this.#members = members;
    this.#features = features;
    this.#admin = admin;
    this.#shared = shared;
    this.#patienceMs = patienceMs;
    this.#clock = clock;
    this.#log = log;
    members.onChange(() => this.look());
  }

  /** Handles a request. `say` is called once, with the answer; `isNamed` tells whose certificate was shown. Throws PROTOCOL. */
  asked(body: Uint8Array, say: (body: Uint8Array) => void, isNamed: (node: string) => boolean): void {
    const request = decodeJoin(body);
    this.#count += 1;
    const answer = (what: JoinAnswer): void => {
      this.#count -= 1;
      const outcome = what.kind === "joined" ? { id: what.membership.nodeId } : { code: what.code, why: what.message };
      this.#log.info(what.kind === "joined" ? "a node has joined" : "a node may not join", {
        name: request.name,
        ...outcome,
      });
      say(encodeJoinAnswer(what));
    };
    const objection = isNamed(request.name)
      ? this.#objection(request)
      : `its certificate is not that of ${request.name}`;
    if (objection !== null) return answer(refusal("CONFIG", objection));
    if (this.#count > JOINS_MAX)
      return answer(refusal("OVERLOADED", "too many nodes join at once; it is safe to retry"));
    const { name, incarnation, peerAddress, rack } = request;
    this.#admin.admit(name, { incarnation, peerAddress, rack }, (result) => {
      if (result.kind === "error") return answer(refusal(result.code, result.message));
      const id = result.kind === "integer" ? Number(result.value) : 0;
      this.#admitted.push({ id, answer, deadlineMs: this.#clock.monotonicMs() + this.#patienceMs });
      this.look();
    });
  }

  /** Answers the admitted nodes that are in the list now. Called regularly, and when the list changes. */
  look(): void {
    const waiting = this.#admitted;
    if (waiting.length === 0) return;
    this.#admitted = [];
    const nowMs = this.#clock.monotonicMs();
    for (const one of waiting) {
      if (this.#members.get(nodeId(one.id)) !== null) one.answer(this.#welcome(one.id));
      else if (nowMs < one.deadlineMs) this.#admitted.push(one);
      else one.answer(refusal("UNAVAILABLE", "the list of members has not come in time; it is safe to retry"));
    }
  }

  #welcome(id: number): JoinAnswer {
    const { sharedId: clusterId, shardCount, pointsPerShard, hasSingleDatabases, features } = this.#identity;
    const { valueBytesMax } = features;
    const membership = {
      clusterId,
      nodeId: id,
      shardCount,
      pointsPerShard,
      hasSingleDatabases,
      members: this.#members.catalogList,
    };
    return { kind: "joined", membership: valueBytesMax === undefined ? membership : { ...membership, valueBytesMax } };
  }

  #objection(request: ReceivedJoin): string | null {
    const differing = SHARED.find((setting) => request[setting] !== this.#shared[setting] && !this.#mayDiffer(setting));
    if (differing !== undefined) {
      return `${differing} is ${this.#shared[differing]} in this cluster, not ${request[differing]}`;
    }
    const longest = Math.min(...this.#features.valueBytesMaxOfMembers.map((of) => of ?? this.#shared.valueBytesMax));
    // The smallest value applies to the whole cluster.
    if (request.valueBytesMax < longest)
      return `valueBytesMax is ${longest} in this cluster, not ${request.valueBytesMax}`;
    return this.#features.objection(request.name, request.features);
  }

  /** Whether the cluster decides about this value, so that settings may differ. */
  #mayDiffer(setting: (typeof SHARED)[number]): boolean {
    if (setting === "electionMs") return false;
    return this.#features.isAgreed(setting === "valueBytesMax" ? Feature.limitsInLog : Feature.replicationChange);
  }
}

function refusal(code: ErrorCode, message: string): JoinAnswer {
  return { kind: "refused", code, message };
}
