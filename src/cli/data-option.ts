/** The option `--data`, with which a tool opens a data directory itself instead of connecting to a server. */
import { type Command, Option } from "commander";
import type { KeySettings } from "../node/directory-keys.ts";
import { addKeyOptions } from "./security/key-options.ts";
import type { TargetFlags } from "./target-options.ts";

export interface DataFlags extends TargetFlags, KeySettings {
  readonly data?: string;
}

/** A tool that runs for ever would keep the application out of its directory, so schedules are refused too. */
const CONFLICTS = ["target", "tls", "tlsAuthority", "tlsCertificate", "tlsKey", "every", "schedule"];

/** The option has no variable, because ENVELOPEDB_DATA is often set for a node that the tool should connect to. */
export function addDataOptions(command: Command): Command {
  const data = new Option("--data <directory>", "open this data directory, which no process uses, instead of a server");
  return addKeyOptions(command.addOption(data.conflicts(CONFLICTS)));
}

/** Runs a tool. With `--data` its target is that directory, which is closed afterwards. */
export async function withData<Flags extends DataFlags, Result>(
  flags: Flags,
  run: (flags: Flags) => Promise<Result>,
  { mayCreate }: { readonly mayCreate: boolean } = { mayCreate: false },
): Promise<Result> {
  if (flags.data === undefined) return run(flags);
  const { withOpenDirectory } = await import("./open-directory.ts");
  return withOpenDirectory(flags.data, flags, mayCreate, (target) => run({ ...flags, target: [target] }));
}
