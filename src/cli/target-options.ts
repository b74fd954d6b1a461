/** The options of all client commands: servers, TLS and credentials. */
import { readFileSync } from "node:fs";
import { type Command, InvalidArgumentError, Option } from "commander";
import type { Target, TargetTls } from "../client/target.ts";
import { EnvelopeError } from "../core/errors.ts";
import { targetList } from "./options.ts";
import { homePath, TARGET_VARIABLES } from "./surroundings.ts";

const FIRST_ADDRESS = "127.0.0.1:9001";

export interface TargetFlags {
  readonly target: readonly Target[];
  readonly tls?: boolean;
  readonly tlsAuthority?: string;
  readonly tlsCertificate?: string;
  readonly tlsKey?: string;
}

export function addTargetOptions(command: Command): Command {
  const servers = new Option(
    "-t, --target <host:port,…>",
    "servers, tried in this order [ENVELOPEDB_TARGET] [login: ENVELOPEDB_USER, ENVELOPEDB_PASSWORD or ENVELOPEDB_TOKEN]",
  );
  return command
    .addOption(servers.argParser(targetList).default(targetList(FIRST_ADDRESS), FIRST_ADDRESS))
    .option("--tls", "use TLS 1.3; the other TLS options imply it [ENVELOPEDB_TARGET_TLS]")
    .option("--no-tls", "ignore the variables for TLS")
    .option(
      "--tls-authority <file>",
      "PEM file with the trusted authorities (default: those of the system) [ENVELOPEDB_TARGET_TLS_AUTHORITY]",
    )
    .option("--tls-certificate <file>", "PEM file with the client certificate [ENVELOPEDB_TARGET_TLS_CERTIFICATE]")
    .option("--tls-key <file>", "PEM file with its key [ENVELOPEDB_TARGET_TLS_KEY]")
    .hook("preAction", (_, acting) => {
      if (acting === command) applyVariables(command);
    });
}

/** Commander's own variables would conflict with `--data`, and would take `off` for true. Throws CONFIG. */
function applyVariables(command: Command): void {
  if (command.getOptionValue("data") !== undefined) return;
  for (const [name, variable] of Object.entries(TARGET_VARIABLES)) {
    const text = process.env[variable];
    if (!text || command.getOptionValueSource(name) === "cli") continue;
    if (name !== "target" && command.getOptionValue("tls") === false) continue;
    try {
      const value = name === "target" ? targetList(text) : name === "tls" ? isOn(text) : text;
      command.setOptionValueWithSource(name, value, "env");
    } catch (cause) {
      if (!(cause instanceof InvalidArgumentError)) throw cause;
      throw new EnvelopeError("CONFIG", `${variable} is invalid. ${cause.message}`);
    }
  }
}

function isOn(text: string): boolean {
  if (!/^(on|true|1|off|false|0)$/i.test(text)) throw new InvalidArgumentError("It must be on or off.");
  return /^(on|true|1)$/i.test(text);
}

/** Throws CONFIG for an unreadable file, and for a certificate without its key. */
export function targetsOf(flags: TargetFlags): readonly Target[] {
  const { target, tls, tlsAuthority, tlsCertificate, tlsKey } = flags;
  if ((tlsCertificate === undefined) !== (tlsKey === undefined)) {
    throw new EnvelopeError("CONFIG", "--tls-certificate and --tls-key are given together or not at all");
  }
  if (tls !== true && tlsAuthority === undefined && tlsKey === undefined) return target;
  const secured: TargetTls = {
    authority: readPem(tlsAuthority),
    certificate: readPem(tlsCertificate),
    key: readPem(tlsKey),
  };
  if (secured.authority && !secured.authority.includes("CERTIFICATE-----"))
    throw new EnvelopeError("CONFIG", `the authority ${tlsAuthority} contains no certificate in PEM`);
  return target.map((each) => ({ ...each, tls: secured }));
}

/** Null without a path. Throws CONFIG. */
export function readPem(path: string | undefined): string | null {
  if (path === undefined) return null;
  try {
    return readFileSync(homePath(path), "utf8");
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${path} cannot be read: ${(cause as NodeJS.ErrnoException).code}`);
  }
}
