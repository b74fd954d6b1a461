/** The targets of a client: host:port, several separated by commas and tried in this order; with or without TLS. */
import type { Socket } from "node:net";
import { EnvelopeError } from "../core/errors.ts";

/** PEM texts. */
export interface TargetTls {
  /** The trusted authorities; null: those of the runtime. */
  readonly authority: string | null;
  /** This client's certificate, with its key; null: none. */
  readonly certificate: string | null;
  readonly key: string | null;
}

export interface Target {
  readonly host: string;
  readonly port: number;
  /** The address as the user wrote it. */
  readonly address: string;
  /** What the user sees instead of the address of a server inside this process. */
  readonly shown?: string;
  /** Null without TLS. */
  readonly tls: TargetTls | null;
  /** Null without a login. */
  readonly login: Login | null;
}

/** Opens connections to servers inside this process, by address. Such an address is never dialled on the network. */
export const OWN_SERVERS = new Map<string, () => Socket>();

/** The credentials of a client. */
export interface Login {
  /** With the user "token", the password is a token. */
  readonly user: string;
  readonly password: string;
}

/** Targets without TLS. Throws EnvelopeError INVALID_ARGUMENT that quotes the invalid part. */
export function parseTargets(text: string, login: Login | null = null): readonly Target[] {
  return text.split(",").map((part) => parseTarget(part.trim(), login));
}

/** Like `parseTargets`, for one target. */
export function parseTarget(address: string, login: Login | null = null): Target {
  const match = /^(\[[0-9a-fA-F:.]+\]|[^:[\]\s]+):(\d{1,5})$/.exec(address);
  const port = Number(match?.[2] ?? 0);
  if (match === null || port < 1 || port > 65_535) {
    throw new EnvelopeError("INVALID_ARGUMENT", `${JSON.stringify(address)} is not host:port`);
  }
  return { host: (match[1] ?? "").replace(/^\[|\]$/g, ""), port, address, tls: null, login };
}
