/** The parts of a node, for the classes that work across them. cluster-node.ts makes them. Main thread only. */
import type { NodeId } from "../core/ids.ts";
import type { Environment } from "../env/environment.ts";
import type { ClusterSettings } from "./cluster-settings.ts";
import type { RoutingParts } from "./dispatcher.ts";
import type { FeatureAgreement } from "./feature-agreement.ts";
import type { ForwardServers } from "./forward-servers.ts";
import type { Founding } from "./founding.ts";
import type { Heartbeats } from "./heartbeats.ts";
import type { Identity } from "./identity.ts";
import type { LeaderCalls } from "./leader-calls.ts";
import type { Membership } from "./membership.ts";
import type { NodeQuestions } from "./node-questions.ts";
import type { LogLimits } from "./log-limits.ts";
import type { Members } from "./members.ts";
import type { LeaderRounds } from "./moments/leader-rounds.ts";
import type { NodeHealth } from "./node-health.ts";
import type { PeerTransport } from "./peer-transport.ts";
import type { RaftTimes } from "./raft-times.ts";
import type { Transfers } from "./transfers.ts";
import type { Turns } from "./turns.ts";

export interface NodeParts extends RoutingParts {
  readonly environment: Environment;
  readonly identity: Identity;
  readonly settings: ClusterSettings;
  readonly times: RaftTimes;
  readonly turns: Turns;
  readonly transport: PeerTransport;
  readonly heartbeats: Heartbeats;
  readonly changes: { received(from: NodeId, shard: number, body: Uint8Array): void; tick(nowMs: number): void };
  readonly calls: LeaderCalls;
  readonly servers: ForwardServers;
  readonly members: Members;
  readonly membership: Membership;
  readonly questions: NodeQuestions;
  readonly momentRounds: LeaderRounds;
  readonly founding: Founding;
  readonly features: FeatureAgreement;
  readonly limits: LogLimits;
  readonly health: NodeHealth;
  readonly transfers: Transfers;
}
