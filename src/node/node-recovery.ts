/**
 * Turns the node of a stopped data directory into the only member of its own cluster, with all data in the directory.
 * For the permanent loss of a majority. Part of the composition root. Each step can be repeated safely:
 *
 *   1  read every shard, and refuse if the node has no replica of one
 *   2  node.meta: a new branch, so that this node and former members ignore each other
 *   3  the log of every shard: a configuration with only this node. It commits all earlier entries, including some
 *      that no majority had. One of these may be an acknowledged write
 *   4  the catalog: it gets the node's ring and users (ring-recovery.ts), and the other members are removed, so that
 *      their names are free
 *
 * If the catalog turns out to have shards that the node had not opened, these are empty, and the steps run again.
 */
import { Identity } from "../cluster/members/identity.ts";
import { runCatching } from "../core/waiting.ts";
import { layoutForMembers } from "../modules/quorum/node/layouts.ts";
import type { NodeSettings } from "./config.ts";
import { caught, EnvelopeError } from "../core/errors.ts";
import { logIndex, term } from "../core/ids.ts";
import type { Environment } from "../env/environment.ts";
import { type Claim, openCore, underLock } from "./node-core.ts";
import { encodeConfiguration } from "../record/configuration-format.ts";
import { configurationEntry } from "../record/entry-format.ts";
import { CATALOG_COPY_FILE, RING_FILE } from "../record/system/ring-format.ts";
import { restoreCopy, restoreRing } from "./ring-recovery.ts";
import type { KeySettings } from "./directory-keys.ts";
import {
  answered,
  type HeldShard,
  heldShards,
  lockedDirectory,
  type OpenedShard,
  takeDirectory,
  withShards,
} from "./stopped-directory.ts";
import { NodeQuorum } from "../modules/quorum/node.ts";

/**
 * Describes the content of a directory. Changes only what every start changes. Throws DIRECTORY_IN_USE, MISSING_FILE,
 * CORRUPTION, or the reason why a shard cannot open.
 */
export async function lookAtDirectory(
  given: NodeSettings,
  nodeName: string,
  environment: Environment,
): Promise<readonly HeldShard[]> {
  const claim = takeDirectory(given, nodeName, environment);
  try {
    return await withShards(claim, environment, async (shards) => heldShards(shards, claim.identity));
  } finally {
    claim.lock.release();
  }
}

/** Throws as `lookAtDirectory`, and INVALID_ARGUMENT, before any change, if it is another node's or lacks a shard. */
export async function recoverDirectory(
  given: NodeSettings,
  nodeName: string,
  environment: Environment,
): Promise<readonly HeldShard[]> {
  return recoverShards(given, nodeName, environment, Number.POSITIVE_INFINITY);
}

/** No bucket has ever used the shards from `emptyFrom` on, so the node needs no replica of them. */
async function recoverShards(
  given: NodeSettings,
  nodeName: string,
  environment: Environment,
  emptyFrom: number,
): Promise<readonly HeldShard[]> {
  const claim = takeDirectory(given, nodeName, environment);
  const { identity } = claim;
  let isLockKept = false;
  try {
    const held = await withShards(claim, environment, async (shards) => {
      const found = heldShards(shards, identity).slice(0, emptyFrom);
      const missing = found.find(({ objection }) => objection !== null);
      if (missing !== undefined) {
        throw new EnvelopeError(
          "INVALID_ARGUMENT",
          `shard ${missing.shard}: ${missing.objection}; nothing was changed. If no survivor has all shards, see cluster recover --help`,
        );
      }
      prepareCopy(claim, environment);
      identity.branchOff(String(environment.seed));
      for (const opened of shards) await becomeOnlyVoter(opened, identity, environment);
      return found;
    });
    isLockKept = true;
    const isDone = await forgetOthers(claim, environment);
    return isDone ? held : await recoverShards(given, nodeName, environment, claim.settings.shards);
  } finally {
    if (!isLockKept) claim.lock.release();
  }
}

/** Users that the node only expected will never arrive. A copy that is damaged, or has lost its ring, is removed. */
function prepareCopy({ identity, settings }: Claim, { disk }: Environment): void {
  const copy = caught(() => identity.readFile(CATALOG_COPY_FILE));
  if (copy === null) return;
  if (copy instanceof EnvelopeError || !disk.exists(`${settings.data}/${RING_FILE.name}`))
    disk.remove(`${settings.data}/${CATALOG_COPY_FILE.name}`);
  else identity.saveFile(CATALOG_COPY_FILE, { ...copy, expectedVersion: 0 });
}

/**
 * Assigns a copied directory to another cluster. All copies with the same label belong together, separate from the
 * original. Returns the node's name. Throws DIRECTORY_IN_USE, MISSING_FILE, CORRUPTION.
 */
export function forkDirectory(
  directory: string,
  label: string,
  environment: Environment,
  key: KeySettings = {},
): string {
  const lock = lockedDirectory(directory, environment, key);
  try {
    const identity = Identity.open(underLock(lock, environment).disk, directory);
    identity.branchOff(label);
    return identity.nodeName;
  } finally {
    lock.release();
  }
}

/** Adds this configuration to the shard's log, in a new term. */
async function becomeOnlyVoter(opened: OpenedShard, identity: Identity, environment: Environment): Promise<void> {
  const { boot, port } = opened;
  const { nodeId: id, nodeName: name, incarnation } = identity;
  const newTerm = term(Math.max(boot.hardTerm, boot.lastTerm) + 1);
  const index = logIndex(boot.lastIndex + 1);
  const body = encodeConfiguration([{ id, name, incarnation, peerAddress: "", role: "voter" }]);
  port.link.send({ type: "saveHardState", term: newTerm, vote: id });
  port.link.send({
    type: "append",
    entries: [configurationEntry(index, newTerm, body)],
    commitIndex: boot.commitIndex,
    applyThrough: boot.commitIndex,
    wantResults: false,
  });
  await answered(opened, environment, (reply) => reply.type === "persisted" && reply.lastIndex >= index);
}

/**
 * Runs the node without ports until its catalog has no other member. Releases the directory. Returns false if it has
 * only recorded further shards.
 */
async function forgetOthers(claim: Claim, environment: Environment): Promise<boolean> {
  const core = await openCore(claim, environment);
  try {
    const { node } = core;
    const { ring, members, identity } = node;
    await core.until(() => node.hasLeaders);
    if (members.shardCount > identity.openedShardCount) {
      identity.saveAddedShards(members.catalogList);
      return false;
    }
    if (ring.current !== null) {
      await core.until(() => node.hasLeaders && !node.coordinator.partOf(NodeQuorum).local.isStarting);
      await restoreRing(node);
      await restoreCopy(node);
      // No other owner is left to restore what the local shard has lost, so the loss is accepted.
      identity.saveLackingBuckets([]);
    }
    node.startAlone();
    await core.until(() => node.hasLeaders && node.members.version > 0);
    for (const member of node.members.list()) {
      if (member.id !== claim.identity.nodeId) runCatching(node.membership.admin.retire(member, true));
    }
    await core.until(() => members.list().length === 1);
    await core.until(() => ring.current === null || layoutForMembers(ring.current.layout, members.list()) === null);
    return true;
  } finally {
    await core.stop();
  }
}
