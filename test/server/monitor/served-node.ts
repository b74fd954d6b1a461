/** A node in this process with its ports open, and a reader of its metrics. */
import type { ClusterReport, Reports } from "../../../src/core/reports/node-figures.ts";
import { open } from "../../../src/embedded.ts";
import type { DatabaseOptions, ServeOptions } from "../../../src/embedded/options.ts";

export type ServedNode = Awaited<ReturnType<typeof serveNode>>;

export async function serveNode(options: Partial<DatabaseOptions> = {}, serving: Partial<ServeOptions> = {}) {
  const database = await open({ path: ":memory:", logLevel: "silent", ...options });
  const { client, http } = await database.serve({ client: "127.0.0.1:0", http: "127.0.0.1:0", ...serving });
  const redis = new Bun.RedisClient(`redis://${client}`);
  const say = (name: string, ...words: string[]) => redis.send(name, words);
  const request = (path: string, init?: RequestInit) => fetch(`http://${http}${path}`, init);
  return {
    database,
    client,
    say,
    request,
    metrics: async (init?: RequestInit) => (await request("/metrics", init)).text(),
    async report<Name extends keyof Reports>(name: Name): Promise<Reports[Name]> {
      return (JSON.parse(await say("REPORT", name)) as ClusterReport<Reports[Name]>).nodes[0]!.report!;
    },
    async [Symbol.asyncDispose]() {
      redis.close();
      await database.close();
    },
  };
}

/** The sum of the samples of a metric that have these labels. */
export function total(metrics: string, name: string, labels: Record<string, string> = {}): number {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}=${JSON.stringify(value)}`);
  return (metrics.match(new RegExp(`^envelopedb_${name}[{ ].*`, "gm")) ?? [])
    .filter((line) => pairs.every((pair) => line.includes(pair)))
    .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
}

/** The timeout of the test ends a wait in vain. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) await Bun.sleep(10);
}
