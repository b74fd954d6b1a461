/**
 * The keys that sign heads: one entry of the catalog, under `signing-keys` in the system bucket of shard 0. The command
 * `changeKeyList` has the same form. It is a MessagePack map of the fields below. Any thread.
 */
import { caught, EnvelopeError } from "../../core/errors.ts";
import { decodePack } from "../decode-pack.ts";
import { anyText, arrayOf, mapOf, type Shaped, whole } from "../shapes.ts";

export const KEY_LIST_KEY = "signing-keys";

const KEY_LIST = mapOf({
  /** Counts the lists. A command takes effect only if it has the next number. */
  number: whole(1),
  /** The id that the members shared when the list was made. A recovered or forked cluster has another one. */
  sharedId: anyText,
  /** The first part of every origin. */
  cluster: anyText,
  /** The values of `cluster` before recoveries and forks, the latest first. */
  earlierClusters: arrayOf(anyText),
  threshold: whole(1),
  /** The verifier keys of the members, by ascending id. */
  signers: arrayOf(mapOf({ id: whole(1), key: anyText })),
  /** The latest lists as signed notes, the oldest first. Each is signed by the keys of the one before. */
  signedLists: arrayOf(anyText),
});

export type KeyList = Shaped<typeof KEY_LIST>;

/** Null if the bytes are invalid. */
export function decodeKeyList(bytes: Uint8Array): KeyList | null {
  const list = caught(() => KEY_LIST(decodePack(bytes, "a list of keys")));
  return list instanceof EnvelopeError ? null : (list ?? null);
}
