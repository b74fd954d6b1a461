/** The security subcommands: `certs` creates certificates, `audit` verifies the audit log. */
import type { Command } from "commander";
import { nameList, wholeNumber } from "../options.ts";
import type { CertsOptions } from "./certs.ts";

const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];

export function addCerts(parent: Command, finish: (exitCode: number) => void): void {
  parent
    .command("certs")
    .description("make an authority for development, and certificates for nodes and clients")
    .requiredOption("--out <directory>", "directory for the files; an existing authority in it signs the certificates")
    .option("--cluster <name>", "name of the cluster, as the nodes have it", "envelopedb")
    .option("--nodes <names>", "nodes, by commas", nameList, ["n1", "n2", "n3"])
    .option("--hosts <names>", "host names and addresses of the nodes for clients, by commas", nameList, LOCAL_HOSTS)
    .option("--clients <names>", "common names of client certificates, by commas", nameList, ["client"])
    .option("--days <count>", "how long they are valid", wholeNumber(1, 3_650), 365)
    .action(async (flags: CertsOptions) => {
      const { runCerts } = await import("./certs.ts");
      finish(await runCerts(flags));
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
