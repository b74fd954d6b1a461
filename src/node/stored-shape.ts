/** Reads what a data directory has fixed, without locking or changing it, so that its node may be running. */
import { IDENTITY_FILE } from "../cluster/members/identity-format.ts";
import { Identity } from "../cluster/members/identity.ts";
import type { Disk } from "../env/disk.ts";
import { type NodeSettings, settingsForShards } from "./config.ts";

/** Takes the shards and members from the directory, if it has been used. Throws CORRUPTION, NEWER_FORMAT, IO. */
export function withStoredShape(settings: NodeSettings, disk: Disk): NodeSettings {
  if (!disk.exists(`${settings.data}/${IDENTITY_FILE}`)) return settings;
  const { shardCount, members } = Identity.open(disk, settings.data);
  const peers = members.members.map(({ name, peerAddress }) => ({ name, address: peerAddress }));
  return settingsForShards({ ...settings, peers }, shardCount);
}
