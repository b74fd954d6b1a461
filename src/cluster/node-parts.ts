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
import type { Transfers } from "./routing/transfers.ts";
import type { Subsystems } from "./subsystem.ts";
import type { Turns } from "./turns.ts";
import type { KnownRing } from "./members/known-ring.ts";
import type { AccessCatalog } from "./catalog/access-catalog.ts";
import type { SettingsCatalog } from "./catalog/settings-catalog.ts";
import type { MemoryPool } from "../core/memory-pool.ts";
import type { ShardGroup } from "./group/shard-group.ts";
import type { EnvelopeError } from "../core/errors.ts";

export interface NodeParts extends RoutingParts {
  readonly environment: Environment;
  readonly identity: Identity;
  readonly settings: ClusterSettings;
  readonly groupLimits: GroupLimits;
  readonly times: RaftTimes;
  readonly turns: Turns;
  readonly transport: PeerTransport;
  readonly heartbeats: Heartbeats;
  readonly subsystems: Subsystems;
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
  readonly ring: KnownRing;
  readonly accessCatalog: AccessCatalog;
  readonly settingsCatalog: SettingsCatalog;
  readonly memory: MemoryPool;
  readonly commonValueBytesMax: number;
  /** Identifies this process to its peers. */
  readonly session: number;
  /** The shard that is not replicated; null until it is opened. */
  readonly localGroup: ShardGroup | null;
  /** `onAccepting` is called when the group begins to accept operations. */
  openLocalGroup(onAccepting: () => void): ShardGroup;
  localGroupFailed(cause: EnvelopeError): void;
}
