/** The parts of a simulated run that every source of faults works with. */
import type { Misfortunes } from "./misfortunes.ts";
import type { Scheduler } from "../world/scheduler.ts";
import type { Wire } from "../world/sim-network.ts";
import type { SimNode } from "../sim-node.ts";
import type { Trace } from "../world/trace.ts";

export interface Stage {
  readonly scheduler: Scheduler;
  readonly wire: Wire;
  readonly trace: Trace;
  readonly nodes: readonly SimNode[];
  readonly misfortunes: Misfortunes;
  readonly electionMs: number;
}
