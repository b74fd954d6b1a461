/** Helpers for quorum buckets on real nodes. */
import { replyText } from "../../../src/cli/resp/reply.ts";
import type { RespClient } from "../../../src/cli/resp/resp-client.ts";
import type { TestCluster } from "../test-cluster.ts";

export const BUCKET = "carts";

/** The text of the reply, `nil`, or a minus sign and the error. */
export async function said(client: RespClient, line: string): Promise<string> {
  const reply = await client.command(...line.split(" "));
  return reply.kind === "error" ? `-${reply.code} ${reply.message}` : (replyText(reply) ?? "nil");
}

/** A connection to one node that reads and writes the bucket at the level. */
export async function clientAt(cluster: TestCluster, node: number, level: string): Promise<RespClient> {
  const client = await cluster.client([node]);
  for (const line of [`USE ${BUCKET}`, `READ LEVEL ${level}`, `WRITE LEVEL ${level}`]) {
    const answer = await said(client, line);
    if (answer === "OK") continue;
    client.close();
    throw new Error(`${line}: ${answer}`);
  }
  return client;
}

export async function until(holds: () => Promise<boolean>, msMax = 20_000): Promise<void> {
  for (const deadline = performance.now() + msMax; !(await holds()); await Bun.sleep(100))
    if (performance.now() > deadline) throw new Error(`timed out: ${holds}`);
}

/** Cuts all links, so that each node can answer only from its own disk. Returns the answers of each key's owners. */
export async function copiesOf(
  cluster: TestCluster,
  nodes: readonly number[],
  keys: readonly string[],
): Promise<string[][]> {
  for (const link of cluster.links.all()) link.cut();
  const copies = keys.map((): string[] => []);
  for (const node of nodes) {
    await until(async () => (await cluster.status(node))?.members.filter(({ connected }) => connected).length === 1);
    using client = await clientAt(cluster, node, "one");
    for (const [place, key] of keys.entries()) {
      const answer = await said(client, `GET ${key}`);
      if (!answer.startsWith("-NOQUORUM")) copies[place]!.push(answer);
    }
  }
  cluster.links.heal();
  return copies;
}
