import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:http2";
import { type Certificate, createAuthority } from "../../src/cli/security/certificate-authority.ts";
import { RealClock } from "../../src/env/real-clock.ts";
import { TlsNetwork } from "../../src/env/network/tls-network.ts";
import { fakeAccess } from "../server/fake-access.ts";
import type { NodeStatus } from "../../src/server/http/http-node.ts";
import { startHttp } from "../server/started-http.ts";
import { longTest } from "../scale.ts";

const STATUS: NodeStatus = {
  node: "n1",
  cluster: "c",
  version: "0",
  addresses: { client: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3" },
  shards: [
    {
      shard: 0,
      role: "leader",
      term: 2,
      leader: "n1",
      readable: true,
      writable: true,
      disk: "well",
      voters: ["n1"],
      learners: [],
      commitIndex: 3,
      appliedIndex: 3,
      quarantined: 0,
    },
  ],
  members: [],
  figures: { connections: 1 },
  features: [],
};
const withShards = (changes: Partial<NodeStatus["shards"][number]>): NodeStatus => ({
  ...STATUS,
  shards: STATUS.shards.map((shard) => ({ ...shard, ...changes })),
});

test("tells the status as it is now, and health by whether reads are answered, whatever becomes of writes", async () => {
  let status = STATUS;
  const port = startHttp(fakeAccess().access, () => status);
  try {
    const base = `http://${port.address}`;
    expect(await (await fetch(`${base}/status`)).json()).toEqual(STATUS);
    const healthy = await fetch(`${base}/health`);
    expect(healthy.status).toBe(200);
    expect(await healthy.json()).toEqual({ status: "ok", node: "n1", shardsWithoutLeader: [], writable: true });
    status = withShards({ writable: false, disk: "full" });
    const full = await fetch(`${base}/health`);
    expect(full.status).toBe(200);
    expect(await full.json()).toEqual({ status: "ok", node: "n1", shardsWithoutLeader: [], writable: false });
    // It may name a leader that finds no majority for its first entry, and answers nothing.
    for (const leader of [null, "n1"]) {
      status = withShards({ leader, readable: false, writable: false });
      const ill = await fetch(`${base}/health`);
      expect(ill.status).toBe(503);
      const shardsWithoutLeader = [0];
      expect(await ill.json()).toEqual({ status: "unavailable", node: "n1", shardsWithoutLeader, writable: false });
    }
    expect((await fetch(`${base}/other`)).status).toBe(404);
    expect((await fetch(`${base}/status`, { method: "POST", body: "x" })).status).toBe(405);
  } finally {
    port.stop();
  }
});

test("a taken port is refused by its number", async () => {
  const port = startHttp(fakeAccess().access, () => STATUS);
  try {
    const number = Number(port.address.split(":").at(-1));
    expect(() => startHttp(fakeAccess().access, () => STATUS, { port: number })).toThrow(String(number));
  } finally {
    port.stop();
  }
});

longTest(
  "under TLS callers show a certificate where one is required, and meet the new one of the server after a change",
  async () => {
    const authority = await createAuthority("house", 1, Date.now());
    const foreign = await createAuthority("another house", 1, Date.now());
    const issue = (by: typeof authority, purpose: "server" | "client"): Promise<Certificate> =>
      by.issue({ commonName: "x", hosts: ["127.0.0.1"], purposes: [purpose], days: 1, fromMs: Date.now() });
    let own = await issue(authority, "server");
    let changed: () => void = () => undefined;
    const credentials = {
      get current() {
        return { ...own, authority: authority.certificate };
      },
      onChange: (run: () => void) => {
        changed = run;
      },
    };
    const network = new TlsNetwork(new RealClock(), {
      credentials,
      callers: "required",
      checksHost: false,
      objection: () => null,
      handshakesMax: 8,
      protocols: ["h2", "http/1.1"],
      refused: () => undefined,
    });
    const port = startHttp(fakeAccess().access, () => STATUS, { network });
    const ask = async (by: typeof authority, shown: Certificate | null): Promise<number> => {
      const pair = shown === null ? {} : { cert: shown.certificate, key: shown.key };
      const response = await fetch(`https://${port.address}/health`, {
        keepalive: false,
        tls: { ca: by.certificate, ...pair },
      });
      return response.status;
    };
    const caller = await issue(authority, "client");
    try {
      expect(await ask(authority, caller)).toBe(200);
      await expect(ask(authority, null)).rejects.toThrow();
      await expect(ask(authority, await issue(foreign, "client"))).rejects.toThrow();
      await expect(fetch(`http://${port.address}/health`)).rejects.toThrow();
      own = await issue(foreign, "server");
      changed();
      expect(await ask(foreign, caller)).toBe(200);
      const session = connect(`https://${port.address}`, {
        ca: foreign.certificate,
        cert: caller.certificate,
        key: caller.key,
      });
      await once(session, "connect");
      expect(session.alpnProtocol).toBe("h2");
      session.destroy();
      await expect(ask(authority, caller)).rejects.toThrow();
    } finally {
      port.stop();
    }
  },
);

test("where there are users the status takes a login, and health does not", async () => {
  const fake = fakeAccess({ mayBeOpen: false });
  fake.enter("ann", ["reader"]);
  const port = startHttp(fake.access, () => STATUS);
  const basic = (pair: string): string => `Basic ${Buffer.from(pair).toString("base64")}`;
  try {
    const answers: [string, number][] = [
      [basic("ann:ann-secret"), 200],
      [basic("ann:wrong"), 401],
      [basic("nobody:ann-secret"), 401],
      [basic("ann"), 401],
      ["Basic ???", 401],
      ["Bearer a.b.c", 401],
      ["", 401],
    ];
    for (const [authorization, status] of answers) {
      const response = await fetch(`http://${port.address}/status`, { headers: { authorization } });
      expect([authorization, response.status]).toEqual([authorization, status]);
      if (status === 401) expect(response.headers.get("www-authenticate")).toContain("Basic");
    }
    expect((await fetch(`http://${port.address}/health`)).status).toBe(200);
  } finally {
    port.stop();
  }
});
