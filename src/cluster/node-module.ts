/** A module's entry for the main thread. node/modules.ts lists them. */
import type { NodeCoordinator } from "./node-coordinator.ts";
import type { NodeParts } from "./node-parts.ts";
import type { Subsystem } from "./subsystem.ts";

export interface NodeModule {
  /** Makes the module's part of a node. All parts of the core exist by then, and no event has been delivered. */
  start(node: NodeParts, coordinator: NodeCoordinator): Subsystem;
}
