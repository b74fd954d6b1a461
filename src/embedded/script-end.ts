/**
 * Stops the databases that a script has left open when it runs out of work, so that the next `open` has little log to
 * replay. Durability does not depend on this, and `process.exit` and uncaught errors do not wait for it.
 *
 * Handlers of `beforeExit` and `exit` may still use a database. So the stop is the last handler of `exit`.
 */
import type { Timer } from "../env/clock.ts";
import { realQueueMicrotask } from "../env/unfaked-timer.ts";
import type { NodeCore } from "../node/node-core.ts";

const GOING_ON_MS = 1;

const cores = new Set<NodeCore>();
let disarming: Timer | undefined;

/** Returns the function to call when the program closes the database itself. */
export function stopAtScriptEnd(core: NodeCore): () => void {
  if (cores.size === 0) process.on("beforeExit", queueStop);
  cores.add(core);
  return () => {
    cores.delete(core);
    if (cores.size === 0) process.off("beforeExit", queueStop).off("exit", stopAll);
  };
}

/** The other handlers of `beforeExit` may add handlers of `exit`, so this waits until they have run. */
function queueStop(): void {
  realQueueMicrotask(() => process.off("exit", stopAll).once("exit", stopAll));
  // This timer fires only if a handler has started new work. Then `beforeExit` comes again.
  const [core] = cores;
  disarming?.cancel();
  disarming = core?.environment.clock.after(GOING_ON_MS, () => process.off("exit", stopAll));
}

function stopAll(): void {
  for (const core of cores) core.stopAtExit();
}
