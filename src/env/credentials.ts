/**
 * Certificate, key and trusted authorities for TLS, as PEM texts. A server keeps them in a `Credentials`, whose
 * material may be replaced while connections are open: new connections use the new material, old ones continue.
 */
import type { NeededCertificate } from "../core/reports/node-figures.ts";

export interface TlsMaterial {
  /** The own certificate, followed by the intermediate ones up to the authority; null if there is none to present. */
  readonly certificate: string | null;
  readonly key: string | null;
  /** The trusted authorities; null: those of the runtime. */
  readonly authority: string | null;
}

/** The names in a certificate. */
export interface CertificateNames {
  readonly commonName: string;
  readonly hosts: readonly string[];
}

/** Authorities by the hashes of their keys: the one that has signed a node's certificate, and those that it trusts. */
export interface AuthorityIds {
  readonly needed: string;
  readonly trusted: readonly string[];
}

/** The state of a node's certificate, as /status reports it. */
export interface CertificateStatus {
  readonly path: string;
  /** When the certificate in use expires, as an ISO time. */
  readonly until: string;
  /** The first to expire among that certificate, its chain, and the authorities of peers and clients. */
  readonly earliest: NeededCertificate;
  /** Why the material in the files is not in use; null if it is. */
  readonly refusal: string | null;
}

export interface Credentials {
  readonly current: TlsMaterial;
  /** `run` is called after each change. */
  onChange(run: () => void): void;
}

export function fixedCredentials(material: TlsMaterial): Credentials {
  return { current: material, onChange: () => undefined };
}
