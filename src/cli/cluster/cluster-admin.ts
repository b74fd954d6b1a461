/**
 * `cluster status`, `add`, `remove`, `transfer` and `replicas`: the members of a running cluster, through any of its nodes.
 * The changes return when they have been decided; `status` shows their progress.
 */
import { EnvelopeError, type ErrorCode, isErrorCode } from "../../core/errors.ts";
import { visibleJson } from "../../core/text/visible-text.ts";
import { type Reply, replyText } from "../resp/reply.ts";
import { RespClient } from "../resp/resp-client.ts";
import type { Target } from "../../client/target.ts";
import { textTable } from "../text-table.ts";

const CONNECT_TIMEOUT_MS = 3_000;
const REPLY_TIMEOUT_MS = 60_000;

/** The words of Redis's protocol for errors of such changes (server/command/error-reply.ts). */
const CODES: Readonly<Record<string, ErrorCode>> = {
  ERR: "INVALID_ARGUMENT",
  UNKNOWN: "UNKNOWN_OUTCOME",
  BUSY: "OVERLOADED",
  NOQUORUM: "NO_QUORUM",
  IOERR: "IO",
  NOAUTH: "UNAUTHENTICATED",
  NOPERM: "FORBIDDEN",
  RATELIMIT: "RATE_LIMITED",
};

type Row = ReadonlyMap<string, string>;

interface ClusterView {
  readonly members: readonly Row[];
  readonly shards: readonly Row[];
}

/** Prints members and shards. Returns 0, or 1 if a shard has no leader or a member is not connected. */
export async function clusterStatus(targets: readonly Target[], isJson: boolean): Promise<number> {
  const view = await withClient(targets, async (client) => ({
    members: rowsOf(await answer(client, ["MEMBER", "LIST"])),
    shards: rowsOf(await answer(client, ["MEMBER", "SHARDS"])),
  }));
  process.stdout.write(`${isJson ? visibleJson(JSON.stringify(asObject(view))) : asTables(view)}\n`);
  const isWell = view.members.every((member) => member.get("connected") === "1");
  return isWell && view.shards.every((shard) => (shard.get("leader") ?? "") !== "") ? 0 : 1;
}

function asTables({ members, shards }: ClusterView): string {
  const memberCells = members.map((member) => [
    member.get("name") ?? "",
    member.get("id") ?? "",
    member.get("peer") ?? "",
    member.get("rack") ?? "",
    member.get("state") ?? "",
    connectionWords(member),
    member.get("suspicion") ?? "",
    member.get("leading") ?? "",
  ]);
  const shardCells = shards.map((shard) => [
    shard.get("shard") ?? "",
    shard.get("leader") || "none",
    shard.get("term") ?? "",
    shard.get("voters") ?? "",
    shard.get("learners") ?? "",
  ]);
  const memberTitles = ["member", "id", "peer", "rack", "state", "connected", "suspicion", "leads"];
  const memberTable = textTable([memberTitles, ...memberCells]);
  return `${memberTable}\n\n${textTable([["shard", "leader", "term", "voters", "learners"], ...shardCells])}`;
}

/** Uses the names of /status, and null for missing values. */
function asObject({ members, shards }: ClusterView): object {
  return {
    members: members.map((member) => ({
      name: member.get("name"),
      id: Number(member.get("id")),
      peerAddress: member.get("peer"),
      rack: member.get("rack"),
      state: member.get("state"),
      connected: member.get("connected") === "1",
      unreachableSince: member.get("unreachable_since") || null,
      suspicion: Number(member.get("suspicion")),
      leads: Number(member.get("leading")),
    })),
    shards: shards.map((shard) => ({
      shard: Number(shard.get("shard")),
      leader: shard.get("leader") || null,
      term: Number(shard.get("term")),
      voters: wordList(shard.get("voters")),
      learners: wordList(shard.get("learners")),
    })),
  };
}

function wordList(words = ""): readonly string[] {
  return words === "" ? [] : words.split(" ");
}

function connectionWords(member: Row): string {
  if (member.get("connected") === "1") return "yes";
  const since = member.get("unreachable_since") ?? "";
  return since === "" ? "no" : `no, since ${since}`;
}

/** Sends a change, as arguments of MEMBER, and prints the result. Throws the node's refusal. */
export async function changeCluster(targets: readonly Target[], change: readonly string[]): Promise<number> {
  const reply = await withClient(targets, async (client) => {
    try {
      return await answer(client, ["MEMBER", ...change]);
    } catch (cause) {
      throw cause instanceof EnvelopeError && cause.code === "INVALID_ARGUMENT"
        ? await namedRefusal(client, change, cause)
        : cause;
    }
  });
  process.stdout.write(`${replyText(reply) ?? ""}\n`);
  return 0;
}

/** The protocol has only the word ERR for these refusals, so the list of members shows whether the name is the reason. */
async function namedRefusal(
  client: RespClient,
  [action, ...rest]: readonly string[],
  refusal: EnvelopeError,
): Promise<EnvelopeError> {
  if (action !== "REMOVE" && action !== "TRANSFER") return refusal;
  const name = action === "TRANSFER" ? rest[1] : rest[0];
  const isMember = (await memberNames(client)).includes(name);
  return isMember ? refusal : new EnvelopeError("NO_MEMBER", refusal.message);
}

export async function memberNames(client: RespClient): Promise<readonly (string | undefined)[]> {
  return rowsOf(await answer(client, ["MEMBER", "LIST"])).map((member) => member.get("name"));
}

export async function withClient<T>(
  targets: readonly Target[],
  run: (client: RespClient) => Promise<T>,
  replyTimeoutMs = REPLY_TIMEOUT_MS,
): Promise<T> {
  const client = await RespClient.connect({
    targets,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    replyTimeoutMs,
    protocol: 2,
    bucket: null,
    onPush: () => undefined,
  });
  try {
    return await run(client);
  } finally {
    client.close();
  }
}

export async function answer(client: RespClient, command: readonly string[]): Promise<Reply> {
  const reply = await client.command(...command);
  if (reply.kind !== "error") return reply;
  throw new EnvelopeError(CODES[reply.code] ?? (isErrorCode(reply.code) ? reply.code : "UNAVAILABLE"), reply.message);
}

/** Maps, which RESP2 writes as lists of alternating names and values. A list inside becomes one text. */
function rowsOf(reply: Reply): Row[] {
  if (reply.kind !== "array") return [];
  return reply.items.map((row) => {
    const fields = new Map<string, string>();
    if (row.kind !== "array" && row.kind !== "map") return fields;
    for (let i = 0; i + 1 < row.items.length; i += 2) {
      const [name, value] = [row.items[i], row.items[i + 1]];
      if (name !== undefined && value !== undefined) fields.set(replyText(name) ?? "", wordsOf(value));
    }
    return fields;
  });
}

function wordsOf(reply: Reply): string {
  if (reply.kind === "array") return reply.items.map((item) => replyText(item) ?? "").join(" ");
  return replyText(reply) ?? "";
}
