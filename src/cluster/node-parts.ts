/** The parts of a node, for the classes that work across them. cluster-node.ts makes them. Main thread only. */
import type { Environment } from "../env/environment.ts";
import type { ClusterSettings, GroupLimits, RaftTimes } from "./api/cluster-settings.ts";
import type { KeyCatalog } from "./catalog/key-catalog.ts";
import type { RoutingParts } from "./routing/dispatcher.ts";
import type { FeatureAgreement } from "./members/feature-agreement.ts";
import type { ForwardServers } from "./routing/forward-servers.ts";
import type { Founding } from "./members/founding.ts";
import type { Heartbeats } from "./peers/heartbeats.ts";
import type { Identity } from "./members/identity.ts";
import type { LeaderCalls } from "./group/leader-calls.ts";
import type { Membership } from "./membership.ts";
import type { NodeQuestions } from "./peers/node-questions.ts";
import type { LogLimits } from "./members/log-limits.ts";
import type { Members } from "./members/members.ts";
import type { PeerCalls } from "./peers/peer-calls.ts";
import type { Exclusion } from "./health/exclusion.ts";
import type { MasterName } from "./health/master-name.ts";
import type { NodeHealth } from "./health/node-health.ts";
import type { PeerTransport } from "./peers/peer-transport.ts";
import type { NodeQuorum } from "./quorum/node-quorum.ts";
import type { QuorumHost } from "./quorum/quorum-host.ts";
import type { Transfers } from "./routing/transfers.ts";
import type { Subsystem, Subsystems } from "./subsystem.ts";
import type { Turns } from "./turns.ts";

export interface NodeParts extends RoutingParts, QuorumHost {
  readonly environment: Environment;
  readonly identity: Identity;
  readonly settings: ClusterSettings;
  readonly groupLimits: GroupLimits;
  readonly times: RaftTimes;
  readonly turns: Turns;
  readonly transport: PeerTransport;
  readonly heartbeats: Heartbeats;
  readonly subsystems: Subsystems;
  /** The parts of the modules, in the order of their list. They are subsystems too. */
  readonly modules: readonly Subsystem[];
  readonly calls: LeaderCalls;
  readonly servers: ForwardServers;
  readonly members: Members;
  readonly membership: Membership;
  readonly questions: NodeQuestions;
  readonly keyCatalog: KeyCatalog;
  readonly peerCalls: PeerCalls;
  readonly founding: Founding;
  readonly features: FeatureAgreement;
  readonly limits: LogLimits;
  readonly health: NodeHealth;
  readonly master: MasterName;
  readonly exclusion: Exclusion;
  readonly transfers: Transfers;
  readonly quorum: NodeQuorum;
}
