/** When changed certificate files are used, when they are refused, and the log messages about them. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Certificate, createAuthority } from "../../../src/cli/security/certificate-authority.ts";
import type { Clock } from "../../../src/env/clock.ts";
import { FileCredentials } from "../../../src/env/network/tls-files.ts";

const DAY_MS = 86_400_000;
const NOW_MS = Date.now();
const authority = await createAuthority("house", 1000, NOW_MS);

function issue(commonName: string, days: number): Promise<Certificate> {
  return authority.issue({ commonName, hosts: [commonName], purposes: ["server"], days, fromMs: NOW_MS });
}

const foreign = await createAuthority("house", 1000, NOW_MS);

/** A certificate for peers. */
function issuePeer(by = authority, fromMs = NOW_MS, days = 100): Promise<Certificate> {
  return by.issue({ commonName: "n1", hosts: ["n1.test"], purposes: ["server", "client"], days, fromMs });
}

const peer = await issuePeer();
const first = await issue("first.test", 100);
const second = await issue("second.test", 100);

let directory = "";
let lines: string[] = [];
let nowMs = NOW_MS;
let timers: (() => void)[] = [];

const log = {
  debug: () => undefined,
  info: (message: string) => void lines.push(`info ${message}`),
  warn: (message: string, fields?: Record<string, unknown>) =>
    void lines.push(`warn ${message} ${JSON.stringify(fields)}`),
  error: (message: string, fields?: Record<string, unknown>) =>
    void lines.push(`error ${message} ${JSON.stringify(fields)}`),
};

const clock: Clock = {
  wallMs: () => nowMs,
  monotonicMs: () => nowMs,
  after: (_, run) => {
    timers.push(run);
    return { cancel: () => undefined };
  },
  soon: (run) => run(),
};

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "edb-tls-files-"));
  lines = [];
  timers = [];
  nowMs = NOW_MS;
  put(first);
  write("ca.pem", authority.certificate);
});

afterEach(() => rmSync(directory, { recursive: true }));

function write(name: string, text: string): void {
  writeFileSync(join(directory, name), text, { mode: 0o600 });
}

function put({ certificate, key }: Certificate): void {
  write("own.pem", certificate);
  write("own-key.pem", key);
}

function open(
  objection: (hosts: readonly string[]) => string | null = () => null,
  isForPeers = false,
): FileCredentials {
  const paths = {
    certificate: join(directory, "own.pem"),
    key: join(directory, "own-key.pem"),
    authority: join(directory, "ca.pem"),
  };
  return new FileCredentials(paths, clock, log, { objection: ({ hosts }) => objection(hosts), isForPeers });
}

function endAfter(days: number): string {
  return `${new Date(NOW_MS + days * DAY_MS).toISOString().slice(0, -5)}.000Z`;
}

/** The time of a look at the files has come. */
async function look(): Promise<void> {
  for (const run of timers.splice(0)) await run();
}

test("what cannot serve is refused at the start, with the setting and the reason", () => {
  expect(() => open((hosts) => `is for ${hosts}`)).toThrow("own.pem is for first.test");
  write("own-key.pem", second.key);
  expect(open).toThrow("is not the key of tlsCertificate");
  write("own-key.pem", "nothing");
  expect(open).toThrow("holds no private key in PEM");
  put(first);
  write("ca.pem", "nothing");
  expect(open).toThrow("holds no certificate in PEM");
  write("own.pem", first.certificate.replace(/M/g, "N"));
  expect(open).toThrow("own.pem holds a certificate that does not parse");
  rmSync(join(directory, "own.pem"));
  expect(open).toThrow("tlsCertificate");
  expect(lines).toEqual([]);
});

test("a changed pair is taken once it is whole; until then the former one stays, and that is said once", async () => {
  const credentials = open();
  let changes = 0;
  credentials.onChange(() => (changes += 1));
  await look();
  expect([changes, lines]).toEqual([0, []]);
  write("own.pem", second.certificate);
  await look();
  await look();
  expect(credentials.current.certificate).toBe(first.certificate);
  expect(lines.filter((line) => line.startsWith("error the new certificate is refused"))).toHaveLength(1);
  write("own-key.pem", second.key);
  await look();
  expect(credentials.current).toEqual({ ...second, authority: authority.certificate });
  await look();
  expect(changes).toBe(1);
  rmSync(join(directory, "own.pem"));
  await look();
  await look();
  expect([changes, lines.filter((line) => line.includes("ENOENT")).length]).toEqual([1, 1]);
});

test("a key that others can read is warned of", () => {
  chmodSync(join(directory, "own-key.pem"), 0o640);
  open();
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain("can be read by others");
});

test("a key of another owner may be shared with a group, as Kubernetes does, but not with everybody", () => {
  using _ = spyOn(process, "getuid").mockReturnValue(54_321);
  chmodSync(join(directory, "own-key.pem"), 0o440);
  open();
  expect(lines).toEqual([]);
  chmodSync(join(directory, "own-key.pem"), 0o644);
  open();
  expect(lines).toEqual([expect.stringContaining("chmod 640")]);
  // The folder is a mount, as in Compose.
  const { statSync } = fs;
  using __ = spyOn(fs, "statSync").mockImplementation((path) => ({
    ...statSync(path),
    dev: path === directory ? 1 : 2,
  }));
  open();
  expect(lines).toHaveLength(1);
});

test("the end of a certificate is announced for its last thirty days, once a day, and its passing too", async () => {
  open();
  await look();
  nowMs += 69 * DAY_MS;
  await look();
  expect(lines).toEqual([]);
  nowMs += 2 * DAY_MS;
  await look();
  nowMs += 1000;
  await look();
  expect(lines).toHaveLength(1);
  expect(lines[0]).toContain("is about to expire");
  nowMs += 30 * DAY_MS;
  await look();
  expect(lines).toHaveLength(2);
  expect(lines[1]).toContain("error a certificate has expired");
  expect(lines[1]).toContain("CN=first.test");
});

/** The log messages about refused files since the last call. */
function refusals(): string[] {
  return lines.splice(0).filter((line) => line.startsWith("error the new certificate is refused"));
}

/** It has a key of Ed448, which the TLS library does not know. */
const UNREADABLE = `-----BEGIN CERTIFICATE-----
MIIBYjCCAQigAwIBAgIUa2getBxyK95WH+Bc5/RmG5S/T3EwCgYIKoZIzj0EAwIw
DTELMAkGA1UEAwwCY2EwHhcNMjcwMTA4MTExNzM5WhcNMjcwMTEzMTExNzM5WjAN
MQswCQYDVQQDDAJuMTBDMAUGAytlcQM6AGtXOcgYdh4T8GE1oF+LtXHLrxkF/W3Y
SsKk24jd3ajOZUZZRylLEeDUmlVibaM6UxjHFwgBNgSegKNcMFowHQYDVR0OBBYE
FDImKe5Ymx12mFR+LvY3zGk3UrWZMB8GA1UdIwQYMBaAFANVgh40pLgY9+2/iDNU
1jdQTDmqMAkGA1UdEwQCMAAwDQYDVR0RBAYwBIICbjEwCgYIKoZIzj0EAwIDSAAw
RQIhAKhN4QmBGoX311JF3KszjUx5Rwg4O3bFi3EaAObZPH29AiB+5lVYMbjG4lYv
Gs1qJvCpxw4kFNjcXIFSobraZDnhCw==
-----END CERTIFICATE-----
`;

test("an authority with a key of an unknown kind is refused, and the node goes on", async () => {
  const credentials = open();
  write("ca.pem", `${authority.certificate}\n${UNREADABLE}`);
  await credentials.look();
  expect(refusals()).toEqual([expect.stringContaining("ca.pem holds a certificate that does not parse")]);
  expect(credentials.current.authority).toBe(authority.certificate);
});

test.each([false, true])(
  "a certificate that its own authority did not sign is not taken (for peers: %p)",
  async (isForPeers) => {
    put(peer);
    const credentials = open(undefined, isForPeers);
    const stranger = await issuePeer(foreign);
    put(stranger);
    await look();
    await look();
    await look();
    expect(refusals()).toEqual([expect.stringContaining("own.pem is not signed by a valid authority in tlsAuthority")]);
    expect(credentials.current.certificate).toBe(peer.certificate);
    expect(credentials.status).toMatchObject({ refusal: expect.stringContaining("is not signed by") });
    const right = await issuePeer();
    put(right);
    await look();
    expect(credentials.current.certificate).toBe(right.certificate);
    expect(credentials.status).toEqual({
      path: join(directory, "own.pem"),
      until: endAfter(100),
      earliest: { kind: "own", subject: "CN=n1", path: join(directory, "own.pem"), until: endAfter(100) },
      refusal: null,
    });
    expect(refusals()).toEqual([]);
  },
);

test("a certificate that has ended, or cannot be shown when calling others, or is cut off, is not taken", async () => {
  put(peer);
  const credentials = open(undefined, true);
  const ended = await issuePeer(authority, NOW_MS - 10 * DAY_MS, 5);
  for (const [given, why] of [
    [ended, "has expired"],
    [first, "extended key usages"],
    [{ ...peer, certificate: peer.certificate + authority.certificate.slice(0, 300) }, "cannot be used for TLS"],
  ] as const) {
    put(given);
    await credentials.look();
    expect(refusals()).toEqual([expect.stringContaining(why)]);
    expect(credentials.current.certificate).toBe(peer.certificate);
  }
  put(peer);
  write("ca.pem", authority.certificate + foreign.certificate.slice(0, 300));
  await credentials.look();
  expect(refusals()).toEqual([expect.stringContaining("ca.pem ends within a certificate")]);
  expect(credentials.current.authority).toBe(authority.certificate);
});

test("a certificate that is not valid yet is taken when it is", async () => {
  const credentials = open();
  const early = await issuePeer();
  nowMs -= DAY_MS;
  put(early);
  await credentials.look();
  expect(refusals()).toEqual([expect.stringContaining("is not valid before")]);
  nowMs += DAY_MS;
  await look();
  expect(credentials.current.certificate).toBe(early.certificate);
});

test("files that are half written at a look are no error", async () => {
  const credentials = open();
  write("own.pem", second.certificate);
  await look();
  write("own-key.pem", second.key);
  await look();
  expect(credentials.current.certificate).toBe(second.certificate);
  expect(refusals()).toEqual([]);
});

test("a new authority comes before the certificates that it signs, and the old one goes after them", async () => {
  put(peer);
  const credentials = open(undefined, true);
  const next = await issuePeer(foreign);
  const both = authority.certificate + foreign.certificate;
  put(next);
  write("ca.pem", foreign.certificate);
  await credentials.look();
  expect(refusals()).toEqual([expect.stringContaining("lacks the authority of the nodes")]);
  expect(credentials.current).toEqual({ ...peer, authority: authority.certificate });

  write("ca.pem", both);
  await credentials.look();
  expect(lines.splice(0)).toEqual([
    "info new connections use the new authorities",
    "info the new certificate waits until all nodes should have its authority",
  ]);
  expect(credentials.status.refusal).toContain("is of an authority that is new in tlsAuthority");
  expect(credentials.current).toEqual({ ...peer, authority: both });
  nowMs += 299_000;
  await look();
  expect(credentials.current.certificate).toBe(peer.certificate);
  nowMs += 1_000;
  await look();
  expect(credentials.current).toEqual({ ...next, authority: both });

  write("ca.pem", foreign.certificate);
  await credentials.look();
  expect(credentials.current).toEqual({ ...next, authority: foreign.certificate });
  expect(refusals()).toEqual([]);
});

test("when the certificate in use has ended, a new one of a new authority is taken at once", async () => {
  put(await issuePeer(authority, NOW_MS - 10 * DAY_MS, 5));
  const credentials = open(undefined, true);
  const next = await issuePeer(foreign);
  put(next);
  write("ca.pem", foreign.certificate);
  await credentials.look();
  expect(credentials.current).toEqual({ ...next, authority: foreign.certificate });
});

test("a node that starts with a certificate that others will refuse says so, and takes a better one", async () => {
  put(await issuePeer(foreign));
  const credentials = open(undefined, true);
  await look();
  expect(lines.splice(0)).toEqual([expect.stringContaining("other nodes will refuse this node's certificate")]);
  put(peer);
  await look();
  expect(credentials.current.certificate).toBe(peer.certificate);
});

test("names that a new certificate lacks are said", async () => {
  open();
  put(second);
  await look();
  expect(lines.at(-1)).toContain('lacks names that the former one had {"names":["first.test"]}');
});

test("a certificate that arrives after its authority is used at once, and no problem is logged", async () => {
  put(peer);
  const credentials = open(undefined, true);
  const next = await issuePeer(foreign);
  write("ca.pem", authority.certificate + foreign.certificate);
  await look();
  put(next);
  await look();
  expect(credentials.current.certificate).toBe(next.certificate);
  expect(lines.filter((line) => !line.startsWith("info"))).toEqual([]);
});

test("a certificate that is found together with its authority waits only until all peers trust that", async () => {
  put(peer);
  const credentials = open(undefined, true);
  const next = await issuePeer(foreign);
  const before = credentials.authorityIds;
  write("ca.pem", authority.certificate + foreign.certificate);
  put(next);
  for (const other of [null, before]) {
    credentials.peers = () => [credentials.authorityIds, other];
    await look();
    expect(credentials.current.certificate).toBe(peer.certificate);
  }
  credentials.peers = () => [credentials.authorityIds, credentials.authorityIds];
  await look();
  expect(credentials.current.certificate).toBe(next.certificate);
});

test("an authority counts while the last certificate of a client is of it", async () => {
  const ofClients = await createAuthority("clients", 10, NOW_MS);
  write("ca.pem", ofClients.certificate + authority.certificate);
  put(peer);
  const credentials = open(undefined, true);
  const admit = async (by) => credentials.noteClient(new X509Certificate((await issuePeer(by)).certificate));
  await admit(ofClients);
  expect(credentials.status.earliest).toMatchObject({ kind: "authority", subject: "CN=clients" });
  nowMs += DAY_MS;
  await look();
  expect(lines.at(-1)).toMatch(/^warn a certificate is about to expire.*CN=clients/);
  await admit(authority);
  expect(credentials.status.earliest.kind).toBe("own");
  // The issuer of this one stands for an intermediate certificate that only the client has.
  await admit(foreign);
  expect(credentials.status.earliest.subject).toBe("CN=clients");
});

test("an authority counts while this node or a peer has a certificate of it, and not while it is only listed", async () => {
  const old = await createAuthority("old", 10, NOW_MS);
  write("ca.pem", old.certificate + authority.certificate);
  put(await issuePeer(old));
  const lagging = open(undefined, true);
  const ofOld = { kind: "authority", subject: "CN=old", path: join(directory, "ca.pem"), until: endAfter(10) };
  expect(lagging.status).toMatchObject({ until: endAfter(100), earliest: ofOld });
  expect(lines.splice(0)).toEqual([expect.stringMatching(/^warn a certificate is about to expire.*CN=old/)]);

  put(peer);
  const credentials = open(undefined, true);
  credentials.peers = () => [lagging.authorityIds];
  expect(credentials.status.earliest).toEqual(ofOld);
  await lagging.look();
  nowMs += 11 * DAY_MS;
  await look();
  expect(credentials.status.earliest).toMatchObject({ kind: "own", until: endAfter(100) });
  expect(lines.filter((line) => !line.startsWith("info"))).toEqual([]);
});

/** Lets openssl write NAME.pem. Without an issuer the certificate is self-signed. */
function openssl(name: string, days: number, issuer?: string, key = name, extension = ""): string {
  const run = (line: string): void => {
    const { exitCode, stderr } = Bun.spawnSync(["openssl", ...line.split(" ")], { cwd: directory });
    expect(exitCode, String(stderr)).toBe(0);
  };
  if (key === name) run(`ecparam -name prime256v1 -genkey -noout -out ${name}-key.pem`);
  write("extensions", `basicConstraints=critical,CA:${name === "own" ? "FALSE" : "TRUE"}\n${extension}\n`);
  run(`req -new -key ${key}-key.pem -subj /O=shop/CN=${key} -out request`);
  const signer = issuer === undefined ? `-signkey ${key}-key.pem` : `-CA ${issuer}.pem -CAkey ${issuer}-key.pem`;
  run(`x509 -req -in request ${signer} -set_serial ${days} -days ${days} -extfile extensions -out ${name}.pem`);
  return readFileSync(join(directory, `${name}.pem`), "utf8");
}

test.skipIf(Bun.which("openssl") === null).each([
  [90, 50, 20, "own", "own"],
  [90, 20, 50, "intermediate", "middle"],
  [20, 90, 50, "authority", "root"],
])("in a chain of openssl with %d, %d and %d days, the %s certificate ends first", (...row) => {
  const [rootDays, middleDays, ownDays, kind, name] = row;
  const root = openssl("root", rootDays);
  const middle = openssl("middle", middleDays, "root");
  const own = openssl("own", ownDays, "middle");
  const replaced = openssl("replaced", 1);
  const earliest = (certificate: string, authorities: string) => {
    write("own.pem", certificate);
    write("ca.pem", authorities);
    return open().status.earliest;
  };
  const subject = `O=shop, CN=${name}`;
  expect(earliest(own + middle, replaced + root)).toMatchObject({ kind, subject });
  expect(earliest(own + middle + root, root + replaced)).toMatchObject({ kind, subject });
  expect(earliest(own, root + middle)).toMatchObject({ subject });
  // An authority that was extended with the same key replaces the former one, but only in tlsAuthority.
  const extended = openssl("extended", 900, undefined, "root");
  expect(earliest(own + middle, root + extended).subject).not.toContain("root");
  expect(earliest(own + middle + extended, root)).toMatchObject({ kind, subject });
});

test.skipIf(Bun.which("openssl") === null).each([false, true])(
  "authorities that fail a handshake are not taken: one without its root, one that forbids the name (for peers: %p)",
  async (isForPeers) => {
    const root = openssl("root", 90);
    const middle = openssl("middle", 90, "root");
    const own = openssl("own", 90, "middle", "own", "subjectAltName=DNS:n1.test");
    const permitting = (name: string) =>
      openssl("limited", 80, undefined, "root", `nameConstraints=permitted;DNS:${name}`);
    write("own.pem", own + middle);
    write("ca.pem", root);
    const credentials = open(undefined, isForPeers);
    for (const authorities of [middle, permitting("example.com")]) {
      write("ca.pem", authorities);
      await credentials.look();
      expect(credentials.status.refusal).toContain("a handshake failed");
      expect(credentials.current.authority).toBe(root);
    }
    for (const authorities of [middle + root, permitting("test")]) {
      write("ca.pem", authorities);
      await credentials.look();
      expect([credentials.status.refusal, credentials.current.authority]).toEqual([null, authorities]);
    }
  },
);
