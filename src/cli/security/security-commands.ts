/** The options of the security subcommands: `certs`, `audit`, `keygen`, `rekey` and `reset-password`. */
import { type Command, Option } from "commander";
import type { KeySettings } from "../../node/directory-keys.ts";
import { nameList, wholeNumber } from "../options.ts";
import type { CertsOptions } from "./certs.ts";
import type { RekeyFlags } from "./encryption.ts";
import { addKeyOptions } from "./key-options.ts";
import { homePath } from "../surroundings.ts";

const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];

export function addCerts(parent: Command, finish: (exitCode: number) => void): void {
  parent
    .command("certs")
    .description("make an authority and certificates for nodes and clients, or renew them")
    .requiredOption("--out <directory>", "directory for the files; an existing authority in it signs the certificates")
    .option("--cluster <name>", "name of the cluster, as the nodes have it", "envelopedb")
    .option("--nodes <names>", "nodes, by commas", nameList, ["n1", "n2", "n3"])
    .option("--hosts <names>", "host names and addresses of the nodes for clients, by commas", nameList, LOCAL_HOSTS)
    .option("--clients <names>", "common names of client certificates, by commas", nameList, ["client"])
    .option("--days <count>", "how long they are valid", wholeNumber(1, 3_650), 365)
    .option("--renew", "renew the named certificates, or all; they keep their keys, and the names that are not given")
    .action(async (flags: CertsOptions & { renew?: true }, command: Command) => {
      const { runCerts, runRenewal } = await import("./certs.ts");
      const given = Object.entries(flags).filter(([name]) => command.getOptionValueSource(name) === "cli");
      const { out, days } = flags;
      finish(await (flags.renew ? runRenewal({ ...Object.fromEntries(given), out, days }) : runCerts(flags)));
    });
}

export function addEncryption(parent: Command, finish: (exitCode: number) => void): void {
  parent
    .command("keygen")
    .description("print a new key for encrypting a data directory or backups")
    .action(async () => finish((await import("./encryption.ts")).runKeygen()));
  const decrypt = new Option("--decrypt", "turn encryption off");
  addKeyOptions(parent.command("rekey"))
    .description("encrypt or decrypt the data directory of a stopped node, or change its keys; can be run again")
    .argument("<directory>", "data directory of the node")
    .option("--new-key-file <file>", "file with the master key from now on", (path) => homePath(path))
    .option("--new-key-command <command>", "shell command that prints that key")
    .option("--new-data-key", "rewrite all files with a new data key")
    .addOption(decrypt.conflicts(["newKeyFile", "newKeyCommand", "newDataKey"]))
    .action(async (directory: string, flags: RekeyFlags) => {
      const { runRekey } = await import("./encryption.ts");
      finish(runRekey(directory, flags));
    });
}

export function addResetPassword(parent: Command): void {
  addKeyOptions(parent.command("reset-password"))
    .description("give the administrator ENVELOPEDB_USER the password ENVELOPEDB_PASSWORD when a stopped node starts")
    .argument("<directory>", "data directory of the node")
    .action(async (directory: string, flags: KeySettings) => {
      const { runResetPassword } = await import("./reset-password.ts");
      await runResetPassword(directory, flags);
    });
}

export function addAudit(parent: Command, finish: (exitCode: number) => void): void {
  parent
    .command("audit")
    .description("the audit log of a node")
    .command("verify")
    .description("verify the chain of an audit log through its files; changes nothing")
    .argument("<directory>", "data directory of the node")
    .option("--expect <sequence:hash>", "an earlier end of the log that must be in it")
    .action(async (directory: string, { expect }: { expect?: string }) => {
      const { runAuditVerify } = await import("./audit.ts");
      finish(runAuditVerify(directory, expect));
    });
}
