/** What scripts need of their node, and how they wait for it. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { CommandPort } from "../command/command-client.ts";
import type { CommandTable } from "../command/command-table.ts";
import type { ScanCursors } from "../scan/scan-cursors.ts";
import type { ClientPortSettings } from "../port/settings.ts";

export interface ScriptHost {
  readonly coordinator: Coordinator;
  readonly clock: Clock;
  readonly log: Logger;
  readonly commands: CommandTable;
  readonly cursors: ScanCursors;
  readonly maxMemoryBytes: number;
  readonly channels: Pick<CommandPort["channels"], "publish" | "receiverCount">;
  readonly settings: Pick<
    ClientPortSettings,
    "keyBytesMax" | "valueBytesMax" | "outputBytesMax" | "scriptTimeMs" | "scriptStallMs" | "scriptMemoryBytes"
  >;
}

/** Starts something, and calls back when it has ended, possibly during the call. */
export type Wait = (resume: () => void) => void;
/** Work of several turns. Promises would not do, because the simulator runs without the event loop. */
export type Waiting<Outcome = void> = Generator<Wait, Outcome, void>;

/** Waits that end during their call continue in a loop, not by recursion. */
export function drive(work: Waiting): void {
  for (let step = work.next(); step.done !== true; step = work.next()) {
    let isWaiting = true;
    let hasReturned = false;
    step.value(() => {
      isWaiting = false;
      if (hasReturned) drive(work);
    });
    hasReturned = true;
    if (isWaiting) return;
  }
}
