/** What scripts need of their node. */
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import type { CommandPort } from "../command/command-client.ts";
import type { CommandTable } from "../command/command-table.ts";
import type { ScanCursors } from "../command/scan-cursors.ts";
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
