/** The nodes that all languages share: a cluster of three, and one node with TLS and users. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { certificateFlags, writeCertificates } from "../../src/cli/security/certs.ts";
import { connect, type Database } from "../../src/client.ts";
import { freePorts } from "../../test/process/free-ports.ts";
import { TestCluster } from "../../test/process/test-cluster.ts";
import type { Variables } from "./runner.ts";

/** A loaded machine must not fail a call that only waits for an election. */
export const PATIENT_MS = 60_000;

export class Stage implements AsyncDisposable {
  cluster!: TestCluster;
  /** The harness's own client. */
  db!: Database;
  readonly variables: Variables = new Map();
  readonly #stops: (() => Promise<void>)[] = [];
  #bucketCount = 0;

  get nodes(): string[] {
    return this.cluster.targets.split(",");
  }

  async newBucket(settings = {}): Promise<string> {
    const name = `bucket-${++this.#bucketCount}`;
    await this.db.buckets.create(name, settings);
    return name;
  }

  /** Leaves only the numbered buckets, and empties "0". */
  async clear(): Promise<void> {
    const names = (await this.db.buckets.list()).map(({ name }) => name).filter((name) => !/^\d+$/.test(name));
    await Promise.all(names.map((name) => this.db.buckets.drop(name, { force: true })));
    await this.db.buckets.empty("0");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const stop of this.#stops.toReversed()) await stop();
  }

  async startCluster(): Promise<void> {
    this.cluster = await TestCluster.start({ nodes: 3, shards: 4, workers: 0 });
    this.#stops.push(() => this.cluster.stop());
    // The members agree on their features shortly after they start.
    for (const node of this.cluster.nodes)
      while (!(await this.cluster.status(node))?.features?.every(({ agreed }) => agreed)) await Bun.sleep(50);
    this.db = await connect({ nodes: this.nodes, timeoutMs: PATIENT_MS });
    this.#stops.push(() => this.db.close());
    this.variables.set("$deadNodes", [`127.0.0.1:${(await freePorts(1))[0]}`]);
    this.variables.set("$nodes", this.nodes.slice(0, 1)).set("$trust", JSON.stringify(await this.db.trust()));
  }

  async startSecure(directory: string): Promise<void> {
    for (const name of ["ca", "foreignCa"]) {
      const out = join(directory, name);
      await writeCertificates({
        out,
        cluster: "envelopedb",
        days: 1,
        hosts: ["127.0.0.1"],
        nodes: ["n1"],
        clients: [],
      });
      this.variables.set(`$${name}`, readFileSync(join(out, "ca.pem"), "utf8"));
    }
    const flags = ["--tls-client", "on", ...certificateFlags(join(directory, "ca"), "n1")];
    const tls = { authority: this.variables.get("$ca") as string, certificate: null, key: null };
    const secure = await TestCluster.start({ nodes: 1, shards: 1, workers: 0, flags, tls });
    this.#stops.push(() => secure.stop());
    const [founder, root] = [await secure.client([0]), ["root", "the-root-password"] as const];
    await founder.command("BUCKET", "CREATE", "orders");
    await founder.command("USER", "ADD", root[0], "PASSWORD", root[1], "ROLES", "admin,cluster");
    founder.close();
    const admin = await secure.client([0]);
    await admin.command("AUTH", ...root);
    await admin.command("USER", "ADD", "ann", "PASSWORD", "correct-horse", "GRANT", "orders", "eu:*", "read,write");
    admin.close();
    const response = await fetch(`http://${secure.httpAddressOf(0)}/v1/tokens`, {
      method: "POST",
      headers: { authorization: `Basic ${btoa(root.join(":"))}`, "content-type": "application/json" },
      body: JSON.stringify({ user: "ann", seconds: 3_600 }),
    });
    this.variables.set("$secureNodes", [secure.targets]).set("$token", (await response.json()).token);
  }
}
