/** Routes that compare and repair replicas. The functions of server/admin/ check the right. */
import { z } from "zod";
import { checkReplicas, listRoots } from "../../admin/comparisons.ts";
import { repairMembers } from "../../admin/members.ts";
import { accessOf } from "../calls/gate.ts";
import { jsonReply } from "../http-reply.ts";
import { type Route, route } from "../route.ts";

const DIFFERENCE = z.object({
  shard: z.int(),
  bucket: z.string(),
  companion: z.string().nullable().describe("`ledger` if the difference lies in the records and hashes of a ledger."),
  firstKey: z.string(),
  lastKey: z.string(),
  nodes: z.array(z.string()).describe("The minority. Without a majority: all that were compared."),
  state: z.enum(["repairing", "repaired", "noMajority"]),
});

export const COMPARISON_ROUTES: readonly Route[] = [
  route("checkReplicas", "POST /v1/cluster/check", {
    summary: "Compares the next keys of all replicas, and repairs a minority; repeat it until `cursor` is null",
    access: accessOf("member|check"),
    body: z.strictObject({ cursor: z.string().nullable().optional().describe("That of the step before.") }),
    reply: z.object({
      cursor: z.string().nullable(),
      hash: z.string().nullable().describe("After the last step: the hash of the whole database."),
      keys: z.int(),
      bytes: z.int(),
      shardsDone: z.int(),
      shards: z.int(),
      differences: z.array(DIFFERENCE).describe("Those of this step."),
      unknown: z.array(z.object({ shard: z.int(), node: z.string() })).describe("Replicas that were not compared."),
    }),
    handle: async ({ body, caller }) => jsonReply(200, await caller.admin(checkReplicas, body.cursor ?? null)),
  }),
  route("repairQuorumBuckets", "POST /v1/cluster/repair", {
    summary: "Makes every member begin a sweep of its quorum buckets; /v1/cluster/figures shows the progress",
    access: accessOf("member|repair"),
    reply: z.object({
      members: z.array(
        z.object({
          name: z.string(),
          sweep: z
            .int()
            .nullable()
            .describe("It has finished when `quorum.sweeps.last.number` is at least this. Null if it did not answer."),
          sentKeys: z.int().describe("Its `quorum.counts.sentKeys` before the repair."),
        }),
      ),
    }),
    handle: async ({ caller }) => jsonReply(200, await caller.admin(repairMembers)),
  }),
  route("getReplicaRoots", "GET /v1/cluster/roots", {
    summary: "The root of a ledger or state bucket in each replica, at one position",
    access: accessOf("member|roots"),
    query: { bucket: z.string() },
    reply: z.object({
      bucket: z.string(),
      integrity: z.enum(["ledger", "state"]),
      shard: z.int(),
      verdict: z.enum(["equal", "different", "unknown"]),
      replicas: z.array(z.object({ node: z.string(), position: z.int().nullable(), root: z.string().nullable() })),
    }),
    handle: async ({ query, caller }) => jsonReply(200, await caller.admin(listRoots, query.bucket)),
  }),
];
