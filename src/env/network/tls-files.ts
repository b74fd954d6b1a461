/**
 * Certificate, key and authority from files. They are read at the start and checked for changes every few seconds, and
 * on `look`. Files that are incomplete, or that would cut this node off from others, are not used. The log and the
 * status give the reason, the previous material stays in use, and the next look checks the files again. Main thread
 * only.
 */
import { createPrivateKey, type X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { EnvelopeError } from "../../core/errors.ts";
import type { Clock, Timer } from "../clock.ts";
import { certificatesIn, hostsOf, isCutOff, isForBothSides, isSignedBy, untimeliness } from "./certificate-check.ts";
import type { CertificateNames, CertificateStatus, Credentials, TlsMaterial } from "../credentials.ts";
import type { Logger } from "../environment.ts";

const LOOK_MS = 5_000;
const DAY_MS = 86_400_000;
/** Warnings begin this long before a certificate expires, once a day. */
const NOTICE_DAYS = 30;
/** A new authority must be in the files this long before a certificate of it is used, so that all nodes have it. */
const HEAD_START_MS = 300_000;
/** Permissions of the group and of all others. */
const OTHERS_MODE = 0o077;

export interface TlsPaths {
  readonly certificate: string;
  readonly key: string;
  /** Null if no certificate is requested from the other side. */
  readonly authority: string | null;
}

/** Requirements of a certificate beyond those of TLS. */
export interface CertificateRules {
  /** Why a certificate with these names does not fit this node; null if it does. */
  objection(names: CertificateNames): string | null;
  /** True for certificates between nodes, which all trust the same authorities. */
  readonly isForPeers: boolean;
}

export class FileCredentials implements Credentials {
  readonly #paths: TlsPaths;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #rules: CertificateRules;
  readonly #runs: (() => void)[] = [];
  #current: TlsMaterial;
  /** Why the present files are not in use, as of the last look; null if they are. */
  #refusal: string | null = null;
  #toldRefusal: string | null = null;
  /** The authorities before the last change, and its monotonic time. */
  #formerAuthority: string | null;
  #authorityMs = Number.NEGATIVE_INFINITY;
  #noticedMs: number;
  #timer: Timer | null = null;

  /**
   * Throws CONFIG for files that are missing, unreadable or do not belong together, and for an objection to the
   * certificate.
   */
  constructor(paths: TlsPaths, clock: Clock, log: Logger, rules: CertificateRules) {
    this.#paths = paths;
    this.#clock = clock;
    this.#log = log;
    this.#rules = rules;
    this.#current = readMaterial(paths);
    this.#formerAuthority = this.#current.authority;
    this.#check(this.#current);
    if (rules.isForPeers && !this.#isTrusted(this.#current, this.#current.authority)) {
      log.error("other nodes will refuse this node's certificate", { why: this.#notSigned() });
    }
    this.#noticedMs = clock.wallMs();
    this.#notice();
    if ((statSync(paths.key).mode & OTHERS_MODE) !== 0) {
      log.warn("the key of this node's certificate can be read by others", { key: paths.key, advice: "chmod 600" });
    }
    this.#lookLater();
  }

  get current(): TlsMaterial {
    return this.#current;
  }

  get status(): CertificateStatus {
    const [own] = certificatesIn(this.#current.certificate ?? "", this.#paths.certificate);
    return { path: this.#paths.certificate, until: new Date(own.validTo).toISOString(), refusal: this.#refusal };
  }

  onChange(run: () => void): void {
    this.#runs.push(run);
  }

  /** Checks the files now. */
  look(): void {
    this.#refusal = this.#renew();
    this.#tell();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Logs why the files are not used, once. */
  #tell(): void {
    if (this.#refusal !== null && this.#refusal !== this.#toldRefusal) {
      this.#log.error("the new certificate is refused; the old one stays in use", { why: this.#refusal });
    }
    this.#toldRefusal = this.#refusal;
  }

  /** Uses changed files. Returns null, or why they are not used. */
  #renew(): string | null {
    try {
      const read = readMaterial(this.#paths);
      if (isSame(read, this.#current)) return null;
      this.#check(read);
      this.#checkRenewal(read);
      if (this.#isKnownToPeers(read)) {
        this.#take(read);
        return null;
      }
      this.#take({ ...this.#current, authority: read.authority });
      const wait = `it is taken ${HEAD_START_MS / 60_000} minutes after that, when all nodes should have it`;
      return `tlsCertificate ${this.#paths.certificate} is of an authority that is new in tlsAuthority; ${wait}`;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      return cause.message;
    }
  }

  #take(material: TlsMaterial): void {
    const former = this.#current;
    if (isSame(material, former)) return;
    if (material.authority !== former.authority) {
      this.#formerAuthority = former.authority;
      this.#authorityMs = this.#clock.monotonicMs();
    }
    this.#current = material;
    for (const run of this.#runs) run();
    const { certificate, authority } = this.#paths;
    if (material.certificate === former.certificate) {
      this.#log.info("new connections use the new authorities", { authority });
      return;
    }
    this.#log.info("new connections use the new certificate", { certificate });
    const hosts = hostsOf(this.#ownOf(material));
    const lost = hostsOf(this.#ownOf(former)).filter((host) => !hosts.includes(host));
    if (lost.length > 0) this.#log.warn("the new certificate lacks names that the former one had", { names: lost });
    this.#notice();
  }

  #lookLater(): void {
    this.#timer = this.#clock.after(LOOK_MS, () => {
      const before = this.#refusal;
      this.#refusal = this.#renew();
      // Certificate and key are replaced one after the other, so an error at the first look may be gone at the next
      // one.
      if (this.#refusal === before) this.#tell();
      if (this.#clock.wallMs() - this.#noticedMs >= DAY_MS) this.#notice();
      this.#lookLater();
    });
  }

  #check(material: TlsMaterial): void {
    const { certificate: path, key: keyPath, authority } = this.#paths;
    const [own] = certificatesIn(material.certificate ?? "", path);
    if (!holdsTogether(own, material.key ?? "", keyPath)) {
      throw new EnvelopeError("CONFIG", `tlsKey ${keyPath} is not the key of tlsCertificate ${path}`);
    }
    if (authority !== null) certificatesIn(material.authority ?? "", authority);
    refuseUnusable(material, path);
    const commonName = /^CN=(.*)$/m.exec(own.subject ?? "")?.[1] ?? "";
    const why = this.#rules.objection({ commonName, hosts: hostsOf(own) });
    if (why !== null) throw new EnvelopeError("CONFIG", `tlsCertificate ${path} ${why}`);
  }

  /** Throws CONFIG for files that would cut this node off from others while the material in use works. */
  #checkRenewal(read: TlsMaterial): void {
    const { certificate: path, authority: authorityPath } = this.#paths;
    if (isCutOff(read.authority ?? "")) {
      throw new EnvelopeError("CONFIG", `tlsAuthority ${authorityPath} ends within a certificate`);
    }
    if (read.certificate !== this.#current.certificate) {
      const own = this.#ownOf(read);
      const why = untimeliness(own, this.#clock.wallMs());
      if (why !== null) throw new EnvelopeError("CONFIG", `tlsCertificate ${path} ${why}`);
      if (this.#rules.isForPeers && !isForBothSides(own) && isForBothSides(this.#ownOf(this.#current))) {
        const lack = "lacks one of the extended key usages server and client, and nodes need both";
        throw new EnvelopeError("CONFIG", `tlsCertificate ${path} ${lack}`);
      }
    }
    if (!this.#isInForce) return;
    if (!this.#isTrusted(read, read.authority)) throw new EnvelopeError("CONFIG", this.#notSigned());
    if (this.#rules.isForPeers && !this.#isTrusted(this.#current, read.authority)) {
      const advice = "keep it there until all nodes have new certificates";
      throw new EnvelopeError("CONFIG", `tlsAuthority ${authorityPath} lacks the authority of the nodes: ${advice}`);
    }
  }

  /**
   * Whether all peers trust the certificate: those that have changed their authorities, and those that have not yet.
   */
  #isKnownToPeers(read: TlsMaterial): boolean {
    if (!this.#rules.isForPeers || !this.#isInForce) return true;
    const isSettled = this.#clock.monotonicMs() - this.#authorityMs >= HEAD_START_MS;
    return this.#isTrusted(read, isSettled ? this.#current.authority : this.#formerAuthority);
  }

  /** Whether peers trust the certificate in use. If they do not, a replacement cannot cut anything off. */
  get #isInForce(): boolean {
    const { authority } = this.#current;
    const isInTime = untimeliness(this.#ownOf(this.#current), this.#clock.wallMs()) === null;
    return isInTime && this.#isTrusted(this.#current, authority);
  }

  /**
   * Whether a peer with these authorities trusts the certificate. Without authorities this is unknown and counts as
   * trusted.
   */
  #isTrusted({ certificate }: TlsMaterial, authority: string | null): boolean {
    if (authority === null || this.#paths.authority === null) return true;
    const nowMs = this.#clock.wallMs();
    const authorities = certificatesIn(authority, this.#paths.authority);
    const valid = authorities.filter((each) => untimeliness(each, nowMs) === null);
    return isSignedBy(certificatesIn(certificate ?? "", this.#paths.certificate), valid);
  }

  #ownOf({ certificate }: TlsMaterial): X509Certificate {
    return certificatesIn(certificate ?? "", this.#paths.certificate)[0];
  }

  #notSigned(): string {
    return `tlsCertificate ${this.#paths.certificate} is not signed by a valid authority in tlsAuthority ${this.#paths.authority}`;
  }

  /** Logs which certificates have expired or will soon. */
  #notice(): void {
    const nowMs = this.#clock.wallMs();
    this.#noticedMs = nowMs;
    const { certificate, authority } = this.#current;
    for (const [texts, path] of [
      [certificate, this.#paths.certificate],
      [authority, this.#paths.authority],
    ] as const) {
      if (texts === null || path === null) continue;
      for (const each of certificatesIn(texts, path)) this.#noticeEnd(each, path, nowMs);
    }
  }

  #noticeEnd({ subject, validTo }: X509Certificate, path: string, nowMs: number): void {
    const leftMs = Date.parse(validTo) - nowMs;
    const fields = { path, subject: subject?.replaceAll("\n", ", "), until: validTo };
    if (leftMs <= 0) this.#log.error("a certificate has expired", fields);
    else if (leftMs < NOTICE_DAYS * DAY_MS) this.#log.warn("a certificate is about to expire", fields);
  }
}

/** Throws CONFIG. */
function readMaterial({ certificate, key, authority }: TlsPaths): TlsMaterial {
  return {
    certificate: readText("tlsCertificate", certificate),
    key: readText("tlsKey", key),
    authority: authority === null ? null : readText("tlsAuthority", authority),
  };
}

function readText(setting: string, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${setting} ${path} cannot be read: ${(cause as NodeJS.ErrnoException).code}`);
  }
}

function isSame(a: TlsMaterial, b: TlsMaterial): boolean {
  return a.certificate === b.certificate && a.key === b.key && a.authority === b.authority;
}

/** Throws CONFIG for material that the TLS library does not accept. */
function refuseUnusable({ certificate, key, authority }: TlsMaterial, path: string): void {
  try {
    createSecureContext({ cert: certificate ?? "", key: key ?? "", ...(authority === null ? {} : { ca: authority }) });
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${path} cannot be used for TLS: ${(cause as Error).message}`);
  }
}

/** Whether the key belongs to the certificate. Throws CONFIG if it is no key. */
function holdsTogether(certificate: X509Certificate, key: string, path: string): boolean {
  try {
    return certificate.checkPrivateKey(createPrivateKey(key));
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `tlsKey ${path} holds no private key in PEM: ${(cause as Error).message}`);
  }
}
