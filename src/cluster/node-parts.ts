/** The parts of a node, for the classes that work across them. cluster-node.ts makes them. Main thread only. */
import type { ForwardServers } from "./routing/forward-servers.ts";
import type { Membership } from "./membership.ts";
import type { KnownRing } from "./members/known-ring.ts";
import type { GroupsParts, NodeGroups } from "./node-groups.ts";

export interface NodeParts extends GroupsParts {
  readonly servers: ForwardServers;
  readonly membership: Membership;
  readonly ring: KnownRing;
  readonly groups: NodeGroups;
}
