/** The options of all client commands: servers, TLS and credentials. */
import { readFileSync } from "node:fs";
import { type Command, Option } from "commander";
import type { Target, TargetTls } from "../client/target.ts";
import { EnvelopeError } from "../core/errors.ts";
import { targetList } from "./options.ts";
import { homePath } from "./surroundings.ts";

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
    "servers, tried in this order [login: ENVELOPEDB_USER, ENVELOPEDB_PASSWORD or ENVELOPEDB_TOKEN]",
  );
  return command
    .addOption(servers.argParser(targetList).default(targetList(FIRST_ADDRESS), FIRST_ADDRESS))
    .option("--tls", "use TLS 1.3; the other TLS options imply it")
    .option("--tls-authority <file>", "PEM file with the trusted authorities (default: those of the system)")
    .option("--tls-certificate <file>", "PEM file with the client certificate")
    .option("--tls-key <file>", "PEM file with its key");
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
