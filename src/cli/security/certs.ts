/**
 * `certs`: creates a certificate authority for development and tests, and certificates for nodes and clients. Existing
 * files are never overwritten. An existing authority signs the new certificates, so nodes can be added later.
 *
 *   DIR/ca.pem  ca-key.pem        the authority
 *   DIR/n1.pem  n1-key.pem …      nodes, and clients: the certificate and its key
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EnvelopeError } from "../../core/errors.ts";
import { nodeHost } from "../../core/address.ts";
import { type Authority, type Certificate, createAuthority, openAuthority } from "./certificate-authority.ts";
import { typedCommand } from "../own-command.ts";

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
  if (taken !== undefined) throw new EnvelopeError("CONFIG", `${taken} is there already, and is not overwritten`);
  const authority = await authorityIn(out, cluster);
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

/** The flags of a node for its certificate. */
export function certificateFlags(out: string, node: string): string[] {
  const { certificate, key } = certificateFiles(out, node);
  return ["--tls-certificate", certificate, "--tls-key", key, "--tls-authority", authorityFile(out)];
}

export function authorityFile(out: string): string {
  return certificateFiles(out, AUTHORITY).certificate;
}

async function authorityIn(out: string, cluster: string): Promise<Authority> {
  const { certificate, key } = certificateFiles(out, AUTHORITY);
  if (existsSync(certificate) && existsSync(key)) {
    return openAuthority({ certificate: readFileSync(certificate, "utf8"), key: readFileSync(key, "utf8") });
  }
  const authority = await createAuthority(`EnvelopeDB development authority of ${cluster}`, AUTHORITY_DAYS, Date.now());
  save(out, AUTHORITY, authority);
  return authority;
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

function advice({ out, nodes, clients }: CertsOptions): string {
  const ports = "--tls-client on --tls-peer on --tls-http on";
  const each = nodes.map(
    (node) => `  ${typedCommand(`node --id ${node} … ${certificateFlags(out, node).join(" ")} ${ports}`)}\n`,
  );
  const ca = authorityFile(out);
  const shown = clients.map((client) => certificateFiles(out, client));
  const [first] = shown;
  const pair = first === undefined ? "" : ` --tls-certificate ${first.certificate} --tls-key ${first.key}`;
  return `certificates in ${out}; ${join(out, "ca-key.pem")} signs for all of them: keep it elsewhere

nodes:
${each.join("")}
clients (their certificate is needed with --tls-client required):
  ${typedCommand("cli")} --tls-authority ${ca}${pair}
  redis-cli --tls --cacert ${ca}
`;
}
