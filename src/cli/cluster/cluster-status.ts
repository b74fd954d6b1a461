/** Combines the /status of running nodes into the state of the cluster. */
import { z } from "zod";
import { authorizationOf, loginFromEnvironment } from "../login.ts";

const POLL_TIMEOUT_MS = 1_000;

const STATUS = z.object({
  node: z.string(),
  shards: z.array(z.object({ shard: z.int(), role: z.string(), term: z.number(), leader: z.string().nullable() })),
});
type Status = z.infer<typeof STATUS>;

interface ShardLeader {
  readonly shard: number;
  /** Null if no node reports that it leads. */
  readonly leader: string | null;
  readonly term: number;
}

export interface FoundLeaders {
  readonly leaders: readonly ShardLeader[];
  /** Whether a node has refused to answer without a login, or with the given one. */
  readonly needsLogin: boolean;
}

/** Null if the node does not answer with a status. */
async function askStatus(httpAddress: string, authority: string | null): Promise<Status | "refused" | null> {
  try {
    const headers = authorizationOf(loginFromEnvironment(process.env));
    const signal = AbortSignal.timeout(POLL_TIMEOUT_MS);
    const response = await (authority === null
      ? fetch(`http://${httpAddress}/status`, { headers, signal })
      : fetch(`https://${httpAddress}/status`, { headers, signal, tls: { ca: authority } }));
    const body = await response.text();
    if (response.status === 401 || response.status === 403) return "refused";
    const parsed = STATUS.safeParse(JSON.parse(body));
    return parsed.success ? parsed.data : null;
  } catch (cause) {
    // The reason (refused, reset, timeout, an incomplete document) does not matter.
    if (cause instanceof Error) return null;
    throw cause;
  }
}

/** For each shard in order, the node that claims to lead it in the highest term. An authority (PEM) means TLS. */
export async function shardLeaders(httpAddresses: readonly string[], authority: string | null): Promise<FoundLeaders> {
  const answers = await Promise.all(httpAddresses.map((address) => askStatus(address, authority)));
  const leaders = new Map<number, ShardLeader>();
  for (const { node, shards } of answers.filter((answer) => answer !== null && answer !== "refused")) {
    for (const { shard, role, term } of shards) {
      const known = leaders.get(shard);
      const leader = role === "leader" ? node : null;
      const isBetter = known === undefined || (leader !== null && (known.leader === null || term > known.term));
      if (isBetter) leaders.set(shard, { shard, leader, term });
    }
  }
  return { leaders: [...leaders.values()].sort((a, b) => a.shard - b.shard), needsLogin: answers.includes("refused") };
}

export function describeLeaders({ leaders, needsLogin }: FoundLeaders): string {
  const each = leaders.map(({ shard, leader, term }) => `shard ${shard} ${leader ?? "none"} (term ${term})`);
  if (each.length > 0) return `leaders: ${each.join(", ")}`;
  if (!needsLogin) return "leaders: no node answers";
  return "leaders: not shown, because the nodes need a login; set ENVELOPEDB_USER and ENVELOPEDB_PASSWORD to a user who may see their status";
}
