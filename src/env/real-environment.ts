/** The environment of a real node. Its caller makes the logger (`pino-log.ts`). */
import { overwriteReused } from "../core/bytes/slab-bytes.ts";
import type { Environment, Logger } from "./environment.ts";
import { RealClock } from "./real-clock.ts";
import { RealDisk } from "./disk/real-disk.ts";
import { RealNetwork } from "./network/real-network.ts";
import { startCollecting } from "./threads/thread-garbage.ts";

export function realEnvironment(log: Logger, plannedBytes?: number): Environment {
  startCollecting(plannedBytes);
  if (process.env["EDB_OVERWRITE_REUSED"] === "1") overwriteReused();
  const clock = new RealClock();
  const seed = crypto.getRandomValues(new Uint32Array(1))[0] ?? 0;
  const secret = (byteCount: number): Uint8Array => crypto.getRandomValues(new Uint8Array(byteCount));
  return { disk: new RealDisk(), network: new RealNetwork(clock), clock, log, seed, secret };
}
