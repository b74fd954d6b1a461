/** The subcommands of `ledger`: their options. */
import type { Command } from "commander";
import { stopSignals } from "../stop-signals.ts";
import { addTargetOptions, type TargetFlags, targetsOf } from "../target-options.ts";
import type { CheckpointFlags } from "./checkpoint-file.ts";

export function addCheckpointOptions(command: Command): Command {
  return command
    .option("--against <checkpoint>", "file with a checkpoint, head or proof that the ledger must still contain")
    .option("--trust <file>", "check the signatures of the checkpoint with this trust file");
}

export function addLedger(parent: Command, finish: (code: number) => void): void {
  const ledger = parent.command("ledger").description("check a ledger, or print its signed checkpoint");
  addTargetOptions(ledger.command("checkpoint"))
    .description("print the signed checkpoint of a ledger, to be kept elsewhere")
    .argument("<bucket>", "name of the ledger")
    .action(async (bucket: string, flags: TargetFlags) => {
      const { printCheckpoint } = await import("./verify-ledger.ts");
      await printCheckpoint(targetsOf(flags), bucket, stopSignals());
    });
  addCheckpointOptions(addTargetOptions(ledger.command("verify")))
    .description("read all records of a ledger, and recompute every hash and link")
    .argument("<bucket>", "name of the ledger")
    .action(async (bucket: string, flags: TargetFlags & CheckpointFlags) => {
      const { runLedgerVerify } = await import("./verify-ledger.ts");
      finish(await runLedgerVerify(targetsOf(flags), bucket, flags, stopSignals()));
    });
}
