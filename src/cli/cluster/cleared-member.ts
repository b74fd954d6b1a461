/**
 * Handles `node <port> --clear` while the other members have kept their data. They refuse a member with an empty
 * directory, because it has forgotten its votes and writes. So the member follows the procedure for a wiped disk: it is
 * removed from the cluster and joins again.
 */
import { parseTargets, type Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { flagName, type NodeSettings } from "../../node/config.ts";
import type { RunningNode } from "../../node/start-node.ts";
import { replyText } from "../resp/reply.ts";
import { checkInterrupt, outcomeOf } from "../../env/retries.ts";
import { answer, memberNames, connectForAdmin } from "./cluster-admin.ts";
import { type NodePlace, prepareDirectory } from "./cluster-layout.ts";
import { shardLeaders } from "./cluster-status.ts";
import { loginFromEnvironment } from "../login.ts";
import type { GivenSettings } from "../node-settings.ts";
import { ownProcess } from "../own-command.ts";

const LOGIN_CODES: readonly string[] = ["UNAUTHENTICATED", "BAD_CREDENTIALS", "FORBIDDEN"];
const READY_MS_MAX = 2_000;
const POLL_MS = 250;
/** In a new cluster the others may elect a leader a moment before this member has heard from all of them. */
const POLLS_LEFT_OUT = 4;
const REMOVAL_POLLS_MAX = 120;

/** Throws CONFIG if the others are running and would refuse to remove this member, so that its data is kept. */
export async function checkMayRejoin(others: readonly NodePlace[]): Promise<void> {
  if (!(await Promise.all(others.map(isReady))).includes(true)) return;
  // This command needs the same right as a removal.
  const ask = async (): Promise<unknown> => {
    using client = await connectForAdmin(targetsOf(others));
    return await answer(client, ["CONFIG", "GET", "shards"]);
  };
  const outcome = await outcomeOf(ask());
  if (!(outcome instanceof EnvelopeError) || !LOGIN_CODES.includes(outcome.code)) return;
  const advice = "set ENVELOPEDB_USER and ENVELOPEDB_PASSWORD to a user with the right cluster";
  throw new EnvelopeError(
    "CONFIG",
    `nothing was cleared, because the others would not take this member back: ${advice}`,
  );
}

/** Unlike the status, readiness needs no login. A member that does not answer is not ready. */
function isReady({ http }: NodePlace): Promise<boolean> {
  return fetch(`http://${http}/health/ready`, { signal: AbortSignal.timeout(READY_MS_MAX) }).then(
    ({ ok }) => ok,
    () => false,
  );
}

function targetsOf(others: readonly NodePlace[]): readonly Target[] {
  return parseTargets(others.map(({ client }) => client).join(), loginFromEnvironment(process.env));
}

/** Resolves with true if the others work as a cluster without this node, and with false once it is a member. */
export async function isLeftOut(node: RunningNode, others: readonly NodePlace[], stop: AbortSignal): Promise<boolean> {
  const addresses = others.map(({ http }) => http);
  for (let count = 0; node.status().problem !== undefined && !stop.aborted; await Bun.sleep(POLL_MS)) {
    if (count === POLLS_LEFT_OUT) return true;
    count = (await shardLeaders(addresses, null)).leaders.some(({ leader }) => leader !== null) ? count + 1 : 0;
  }
  return false;
}

/**
 * Replaces this process by one that joins under the name of the stopped node. That also closes the connections whose
 * requests were waiting for a leader. Throws if the cluster does not remove the member.
 */
export async function joinAgain(
  { id, peer, data }: NodeSettings,
  given: GivenSettings,
  others: readonly NodePlace[],
  stop: AbortSignal,
): Promise<never> {
  using client = await connectForAdmin(targetsOf(others));
  // A plain removal waits until the member has handed over its keys of quorum buckets, which it has lost.
  const hasLocalShard = /^local:/m.test(replyText(await answer(client, ["INFO", "shards"])) ?? "");
  if ((await memberNames(client)).includes(id))
    await answer(client, ["MEMBER", "REMOVE", id, ...(hasLocalShard ? ["FORCE"] : [])]);
  for (let count = 0; (await memberNames(client)).includes(id); count++) {
    if (count === REMOVAL_POLLS_MAX) throw new EnvelopeError("UNAVAILABLE", `the cluster has not removed ${id} yet`);
    await Bun.sleep(POLL_MS);
  }
  // A database with users admits no other name without a certificate.
  await answer(client, ["MEMBER", "ADD", id, peer]);
  const seed = others.find((other) => other.client === client.target?.address) ?? others[0]!;
  // `execve` does not return, so nothing is disposed.
  client.close();
  checkInterrupt(stop);
  prepareDirectory(data, true);
  const flags = { ...given.flags, config: given.configFile, peers: `${id}=${peer}`, join: seed.peer };
  const args = Object.entries(flags).flatMap(([name, value]) => (value === null ? [] : `${flagName(name)}=${value}`));
  return process.execve!(process.execPath, ownProcess(["node", ...args]), process.env);
}
