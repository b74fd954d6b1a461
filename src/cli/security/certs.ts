/**
 * `certs`: creates a certificate authority, and certificates for nodes and clients. An existing authority signs the new
 * certificates, so nodes can be added later. Only a renewal replaces files, and it never touches a key.
 *
 *   DIR/ca.pem  ca-key.pem        the authority
 *   DIR/n1.pem  n1-key.pem …      nodes, and clients: the certificate and its key
 */
import type { X509Certificate } from "node:crypto";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { nodeHost } from "../../core/address.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { showCount } from "../../core/text/quantities.ts";
import {
  certificatesIn,
  commonNameOf,
  endMsOf,
  holdsTogether,
  isForBothSides,
} from "../../env/network/certificate-check.ts";
import { typedCommand } from "../own-command.ts";
import { printWarning } from "../surroundings.ts";
import { readPem } from "../target-options.ts";
import { type Authority, type Certificate, createAuthority, openAuthority } from "./certificate-authority.ts";

const DAY_MS = 86_400_000;
const AUTHORITY = "ca";
const AUTHORITY_DAYS = 3_650;
const OWNER_ONLY = 0o600;
const OWNER_ONLY_DIRECTORY = 0o700;

export interface CertsOptions {
  /** The directory for the files. */
  readonly out: string;
  readonly cluster: string;
  readonly nodes: readonly string[];
  /** Host names and addresses of the nodes for clients. */
  readonly hosts: readonly string[];
  /** Common names of client certificates. */
  readonly clients: readonly string[];
  readonly days: number;
}

/** Returns the exit code. Throws CONFIG if a file exists. */
export async function runCerts(options: CertsOptions): Promise<number> {
  await writeCertificates(options);
  process.stdout.write(advice(options));
  return 0;
}

/** Throws CONFIG if a file exists; then nothing has been written. */
export async function writeCertificates(options: CertsOptions): Promise<void> {
  const { out, cluster, nodes, hosts, clients, days } = options;
  mkdirSync(out, { recursive: true, mode: OWNER_ONLY_DIRECTORY });
  const names = [...nodes, ...clients];
  const repeated = names.find((name, i) => name === AUTHORITY || names.indexOf(name) < i);
  if (repeated !== undefined) throw new EnvelopeError("CONFIG", `two certificates would be called ${repeated}`);
  const taken = names.flatMap((name) => Object.values(certificateFiles(out, name))).find((path) => existsSync(path));
  if (taken !== undefined) {
    throw new EnvelopeError("CONFIG", `${taken} is there already, and is not overwritten; --renew renews certificates`);
  }
  const authority = await authorityIn(out, cluster, days);
  for (const node of nodes) {
    const own = nodeHost(node, cluster);
    const request = { commonName: own, hosts: [own, ...hosts], days, fromMs: Date.now() };
    save(out, node, await authority.issue({ ...request, purposes: ["server", "client"] }));
  }
  for (const client of clients) {
    const request = { commonName: client, hosts: [], days, fromMs: Date.now() };
    save(out, client, await authority.issue({ ...request, purposes: ["client"] }));
  }
}

/**
 * Signs the certificates again with their keys and names: those that are named, or else all in the directory. Each file
 * is replaced atomically, so a running node never reads a certificate that is incomplete or does not fit its key.
 * Throws CONFIG before it has changed anything.
 */
export async function runRenewal(given: Partial<CertsOptions> & Pick<CertsOptions, "out" | "days">): Promise<number> {
  const { out, cluster, nodes, hosts, clients, days } = given;
  const authority = await existingAuthority(out, days);
  const names = (nodes ?? clients) === undefined ? issuedNames(out) : [...(nodes ?? []), ...(clients ?? [])];
  if (names.length === 0) throw new EnvelopeError("CONFIG", `there is no certificate to renew in ${out}`);
  const renewed = new Map<string, string>();
  for (const name of names) {
    const path = certificateFiles(out, name).certificate;
    const [old] = certificatesIn(read(path), path);
    if (old.ca) throw new EnvelopeError("CONFIG", `${path} is an authority, which --renew does not renew`);
    const isNode = isForBothSides(old);
    const commonName = isNode && cluster !== undefined ? nodeHost(name, cluster) : commonNameOf(old);
    const others = hosts ?? alternativeNames(old).filter((host) => host !== commonNameOf(old));
    const request = { commonName, hosts: isNode ? [commonName, ...others] : [], days, fromMs: Date.now() };
    const purposes = isNode ? (["server", "client"] as const) : (["client"] as const);
    const publicKey = new Uint8Array(old.publicKey.export({ type: "spki", format: "der" }));
    renewed.set(path, await authority.certify({ ...request, purposes }, publicKey));
  }
  for (const [path, text] of renewed) {
    replace(realpathSync(path), text);
    process.stdout.write(`renewed ${path} for ${showCount(days, "day")}\n`);
  }
  return 0;
}

/** The names of the files that begin with a certificate of a node or a client. */
function issuedNames(out: string): string[] {
  const isIssued = (path: string, text = read(path)): boolean =>
    text.startsWith("-----BEGIN CERTIFICATE") && !certificatesIn(text, path)[0].ca;
  const files = readdirSync(out).filter((file) => file.endsWith(".pem") && !file.endsWith("-key.pem"));
  return files
    .filter((file) => isIssued(join(out, file)))
    .map((file) => basename(file, ".pem"))
    .sort();
}

function alternativeNames({ subjectAltName = "" }: X509Certificate): string[] {
  return subjectAltName.split(", ").flatMap((name) => /^(?:DNS|IP Address):(.*)/.exec(name)?.[1] ?? []);
}

/** Keeps the owner and the mode, because the node may run as another user. */
function replace(path: string, text: string): void {
  const { mode, uid, gid } = statSync(path);
  const temporary = `${path}.${process.pid}.tmp`;
  writeFileSync(temporary, text, { mode: OWNER_ONLY, flush: true });
  chownSync(temporary, uid, gid);
  chmodSync(temporary, mode);
  renameSync(temporary, path);
}

/** The flags of a node for its certificate. */
export function certificateFlags(out: string, node: string): string[] {
  const { certificate, key } = certificateFiles(out, node);
  return ["--tls-certificate", certificate, "--tls-key", key, "--tls-authority", authorityFile(out)];
}

export function authorityFile(out: string): string {
  return certificateFiles(out, AUTHORITY).certificate;
}

async function authorityIn(out: string, cluster: string, days: number): Promise<Authority> {
  const { certificate, key } = certificateFiles(out, AUTHORITY);
  if (existsSync(certificate) || existsSync(key)) {
    const authority = await existingAuthority(out, days);
    const [, own = cluster] =
      /authority of (\S+)/.exec(certificatesIn(authority.certificate, certificate)[0].subject) ?? [];
    if (own !== cluster)
      printWarning(`the authority in ${out} was made for the cluster ${own}, whose nodes need --cluster ${own}`);
    return authority;
  }
  // The time tells an authority from its successor in messages.
  const name = `EnvelopeDB authority of ${cluster} ${new Date().toISOString().slice(0, -5)}Z`;
  const authority = await createAuthority(name, AUTHORITY_DAYS, Date.now());
  save(out, AUTHORITY, authority);
  return authority;
}

/** While the authority changes, its file lists two. The one whose key is in the directory signs, for `days`. */
function existingAuthority(out: string, days: number): Promise<Authority> {
  const files = certificateFiles(out, AUTHORITY);
  const listed = certificatesIn(read(files.certificate), files.certificate);
  const key = read(files.key);
  const own = listed.toSorted((a, b) => endMsOf(b) - endMsOf(a)).find((one) => holdsTogether(one, key, files.key));
  if (own === undefined)
    throw new EnvelopeError("CONFIG", `${files.key} is not the key of an authority in ${files.certificate}`);
  if (endMsOf(own) < Date.now() + days * DAY_MS) {
    const advice = "see Changing the authority in docs/guide/security.md";
    printWarning(
      `the authority in ${files.certificate} ends on ${own.validTo}, before the new certificates; ${advice}`,
    );
  }
  return openAuthority({ certificate: own.toString(), key });
}

function read(path: string): string {
  return readPem(path) ?? "";
}

function certificateFiles(out: string, name: string): { certificate: string; key: string } {
  return { certificate: join(out, `${name}.pem`), key: join(out, `${name}-key.pem`) };
}

function save(out: string, name: string, { certificate, key }: Certificate): void {
  const files = certificateFiles(out, name);
  create(files.key, key);
  create(files.certificate, certificate);
}

function create(path: string, text: string): void {
  try {
    writeFileSync(path, text, { flag: "wx", mode: OWNER_ONLY });
  } catch (cause) {
    throw new EnvelopeError("CONFIG", `${path} cannot be created: ${(cause as NodeJS.ErrnoException).code}`);
  }
}

function advice({ out, cluster, nodes, clients }: CertsOptions): string {
  const head = `certificates in ${out}; ${join(out, "ca-key.pem")} signs and renews them: keep it off the nodes\n`;
  if (nodes.length + clients.length === 0) return head;
  const ports = "--tls-client on --tls-peer on --tls-http on";
  const each = nodes.map(
    (node) =>
      `  ${typedCommand(`node --id ${node} --cluster ${cluster} … ${certificateFlags(out, node).join(" ")} ${ports}`)}\n`,
  );
  const ca = authorityFile(out);
  const shown = clients.map((client) => certificateFiles(out, client));
  const [first] = shown;
  const pair = first === undefined ? "" : ` --tls-certificate ${first.certificate} --tls-key ${first.key}`;
  return `${head}
nodes:
${each.join("")}
clients (their certificate is needed with --tls-client required):
  ${typedCommand("cli")} --tls-authority ${ca}${pair}
  redis-cli --tls --cacert ${ca}
`;
}
