/** Checks of a certificate that need no connection: completeness, chain, validity period and usages. */
import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { EnvelopeError } from "../../core/errors.ts";

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const PEM_BEGIN = "-----BEGIN CERTIFICATE-----";
const KEY_ID_LENGTH = 16;
/** Extended key usages (RFC 5280, 4.2.1.12). */
const SERVER_USAGE = "1.3.6.1.5.5.7.3.1";
const CLIENT_USAGE = "1.3.6.1.5.5.7.3.2";

/** The certificates in a PEM text, at least one. Throws CONFIG. */
export function certificatesIn(text: string, path: string): readonly [X509Certificate, ...X509Certificate[]] {
  const [first, ...others] = text.match(PEM_CERTIFICATE) ?? [];
  if (first === undefined) throw new EnvelopeError("CONFIG", `${path} holds no certificate in PEM`);
  try {
    return [parsed(first), ...others.map(parsed)];
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${path} holds a certificate that does not parse: ${(cause as Error).message}`);
  }
}

/** The key is decoded only when it is used, which throws for a kind that the TLS library does not know. */
function parsed(pem: string): X509Certificate {
  const certificate = new X509Certificate(pem);
  keyIdOf(certificate);
  return certificate;
}

/** Whether the text ends within a certificate: the file is still being written. */
export function isCutOff(text: string): boolean {
  return text.split(PEM_BEGIN).length - 1 !== (text.match(PEM_CERTIFICATE) ?? []).length;
}

/**
 * The certificates that the first of `own` needs to be trusted, from itself up to its root. An authority may have been
 * extended or cross-signed, so there can be several paths. This is the one that reaches an authority and lasts longest.
 */
export function chainOf(own: readonly X509Certificate[], authorities: readonly X509Certificate[]): X509Certificate[] {
  const paths = own.slice(0, 1).flatMap((first) => pathsFrom(first, [...own.slice(1), ...authorities]));
  const trusted = paths.filter((path) => authorities.includes(path.at(-1)!));
  const endOf = (path: readonly X509Certificate[]): number => Math.min(...path.map(endMsOf));
  return (trusted.length > 0 ? trusted : paths).sort((a, b) => endOf(b) - endOf(a))[0] ?? [];
}

function pathsFrom(certificate: X509Certificate, others: readonly X509Certificate[]): X509Certificate[][] {
  const issuers = hasSigned(certificate, certificate) ? [] : others.filter((one) => hasSigned(one, certificate));
  if (issuers.length === 0) return [[certificate]];
  const above = (issuer: X509Certificate): X509Certificate[][] =>
    pathsFrom(issuer, others.toSpliced(others.indexOf(issuer), 1));
  return issuers.flatMap(above).map((path) => [certificate, ...path]);
}

export function endMsOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** Identifies an authority by its key, which stays when its certificate is extended. */
export function keyIdOf({ publicKey }: X509Certificate): string {
  const key = publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(key).digest("hex").slice(0, KEY_ID_LENGTH);
}

function hasSigned(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Why a certificate is not valid at this time; null if it is. */
export function untimeliness({ validFrom, validTo }: X509Certificate, nowMs: number): string | null {
  if (nowMs > Date.parse(validTo)) return `has expired: it ended on ${validTo}`;
  return nowMs < Date.parse(validFrom) ? `is not valid before ${validFrom}` : null;
}

/** Whether a node can use the certificate both as a server and as a client. */
export function isForBothSides({ keyUsage }: X509Certificate): boolean {
  return keyUsage === undefined || [SERVER_USAGE, CLIENT_USAGE].every((usage) => keyUsage.includes(usage));
}

export function hostsOf({ subjectAltName }: Pick<X509Certificate, "subjectAltName">): readonly string[] {
  const names = (subjectAltName ?? "").split(", ").filter((name) => name.startsWith("DNS:"));
  return names.map((name) => name.slice("DNS:".length));
}

export function commonNameOf({ subject }: X509Certificate): string {
  return /^CN=(.*)$/m.exec(subject ?? "")?.[1] ?? "";
}

/** Whether the key belongs to the certificate. Throws CONFIG if it is no key; `source` says where it comes from. */
export function holdsTogether(certificate: X509Certificate, key: string, source: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key));
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${source} holds no private key in PEM: ${(cause as Error).message}`);
  }
}
