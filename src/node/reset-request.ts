/**
 * Leaves a password reset in the directory of a stopped node, which applies it after its start (pending-reset.ts).
 * Part of the composition root.
 */
import type { ShardReply } from "../bridge/shard-protocol.ts";
import { AccessCatalog, type AccessContent } from "../cluster/catalog/access-catalog.ts";
import { Identity } from "../cluster/members/identity.ts";
import { invalidArgument } from "../core/errors.ts";
import { OverlayDisk } from "../env/disk/overlay-disk.ts";
import type { Environment } from "../env/environment.ts";
import { realPasswords } from "../env/real-passwords.ts";
import { PASSWORD_RESET_FILE, Right, type UserRecord } from "../record/system/access-format.ts";
import { Principal } from "../server/access/principal.ts";
import { allGrants } from "../server/access/roles.ts";
import { passwordProblem } from "../server/access/user-options.ts";
import type { NodeSettings } from "./config.ts";
import { masterKeyOf } from "./directory-keys.ts";
import { lockWithKey, underLock } from "./node-core.ts";
import { answered, heldShards, type OpenedShard, takeDirectory, withShards } from "./stopped-directory.ts";

const LISTED_NAMES_MAX = 10;

/** Replaces an earlier reset. Throws INVALID_ARGUMENT, DIRECTORY_IN_USE, CONFIG for a wrong key, or as a start does. */
export async function requestReset(
  settings: NodeSettings,
  name: string,
  password: Uint8Array,
  environment: Environment,
): Promise<void> {
  const problem = passwordProblem(password.length);
  if (problem !== null) throw problem;
  const masterKey = masterKeyOf(settings, settings.data);
  const { revision, hash: oldHash } = administrator(await storedUsers(settings, environment, masterKey), name);
  const hash = await realPasswords.hash(password);
  const lock = lockWithKey(settings.data, environment, masterKey);
  try {
    const identity = Identity.open(underLock(lock, environment).disk, settings.data);
    identity.saveFile(PASSWORD_RESET_FILE, { sharedId: identity.sharedId, user: name, revision, oldHash, hash });
  } finally {
    lock.release();
  }
}

/**
 * The users at the end of the log of shard 0, because a stopped node may not know that its last entries are committed.
 * The overlay keeps every change in memory, so the directory stays as it is.
 */
async function storedUsers(settings: NodeSettings, real: Environment, masterKey?: Uint8Array): Promise<AccessContent> {
  const environment = { ...real, disk: new OverlayDisk() };
  const lock = lockWithKey(settings.data, environment, masterKey);
  const claim = takeDirectory({ ...settings, isReadOnly: true }, null, environment, lock);
  const read = async (shards: readonly OpenedShard[]): Promise<AccessContent> => {
    const { objection } = heldShards(shards, claim.identity)[0]!;
    if (objection !== null) throw invalidArgument(`shard 0 holds the users, and ${objection}`);
    const { boot, port, replies } = shards[0]!;
    port.link.send({ type: "commit", commitIndex: boot.lastIndex });
    const isLast = (reply: ShardReply): boolean => reply.type === "applied" && reply.appliedIndex >= boot.lastIndex;
    if (boot.appliedIndex < boot.lastIndex) await answered(shards[0]!, environment, isLast);
    const catalog = new AccessCatalog();
    catalog.learn(boot.system, true);
    for (const reply of replies) if (reply.type === "applied") catalog.learn(reply.system, false);
    return catalog.content;
  };
  try {
    return await withShards(claim, environment, read, 1);
  } finally {
    lock.release();
  }
}

/** Throws unless the user could manage all others after the reset. */
function administrator({ users, roles }: AccessContent, name: string): UserRecord {
  if (users.size === 0) throw invalidArgument("this directory knows no users; initialUser creates the first one");
  const mayManage = (user: UserRecord): boolean =>
    user.enabled && new Principal("", true, allGrants(user, roles), null).mayEverywhere(Right.cluster);
  const user = users.get(name);
  if (user !== undefined && mayManage(user)) return user;
  const problem = user === undefined ? "does not exist" : user.enabled ? "lacks the right cluster" : "is disabled";
  const names = [...users].flatMap(([other, record]) => (mayManage(record) ? [other] : [])).sort();
  const listed = names.slice(0, LISTED_NAMES_MAX).join(", ") || "there is none";
  throw invalidArgument(`the user ${name} ${problem}; set ENVELOPEDB_USER to an administrator: ${listed}`);
}
