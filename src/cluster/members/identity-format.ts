/**
 * `node.meta`: the owner of a data directory and the members of its cluster. The file is created with the directory,
 * and replaced as a whole (a new file, then a rename) when the node has joined, when it first hears a member, and when
 * members change.
 *
 *   offset  bytes
 *        0      4  magic "EVPN"
 *        4      4  format version, u32. Versions 2 to 5 have the same body
 *        8      4  CRC-32 of the body
 *       12      4  body bytes, u32
 *       16         MessagePack map: the fields of NodeIdentity
 *
 * Version 1 can still be read. Its `members` is an array of maps of id, name and incarnation, the initial members, and
 * it has no `nodeId`, `founders` and `heard`. `features`, `isFounded`, `branch`, `pointsPerShard`, `formerAddresses`
 * and `hasSingleDatabases` may be absent in any version. A directory without `isFounded` has taken part in its cluster.
 */
import { decode, encode } from "@msgpack/msgpack";
import { equalBytes, utf8, viewOf } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import {
  anyBoolean,
  anyNumber,
  anyText,
  arrayOf,
  ignoringNil,
  mapOf,
  orElse,
  type Shaped,
  verbatim,
  when,
  whole,
} from "../../record/shapes.ts";
import { memberListMap, memberListOf } from "../../record/system/member-format.ts";
import type { MetaFile } from "../../record/system/ring-format.ts";
import { Feature, isFeatureList } from "../api/features.ts";
import { SHARDS_MAX } from "../../core/ids.ts";

export const IDENTITY_FILE = "node.meta";
const MAGIC = 0x4e505645;
const VERSION = 5;
/**
 * The version until indexes may have entries for missing values. `verify` of 0.11.0 ignores the features and takes such
 * entries for stale ones, so it must at least name the newer format.
 */
const BASE_VERSION = 4;
/** The points per shard of all clusters that were created before the number was stored. */
export const FIRST_POINTS_PER_SHARD = 64;
const HEADER_BYTES = 16;

const featureList = when(isFeatureList);

/** The last announcement of a member. `valueBytesMax` is its setting, and is absent if its build does not send it. */
const ANNOUNCEMENT = mapOf({ id: anyNumber, features: featureList }, { valueBytesMax: whole(1) });
/**
 * Numbers of features (features.ts); every member has announced the `agreed` ones. `valueBytesMax` is the longest value
 * for parts of logs without limits, and is absent until limitsInLog is agreed.
 */
const FEATURES = mapOf({ agreed: featureList, announced: arrayOf(ANNOUNCEMENT) }, { valueBytesMax: whole(1) });
const FORMER_ADDRESS = mapOf({ id: anyNumber, address: anyText });

export const NO_FEATURES: SavedFeatures = { agreed: [], announced: [] };

const IDENTITY = mapOf(
  {
    /** Hex of a hash over the cluster's name and its first members; empty until the node has joined one. */
    clusterId: anyText,
    /** Hex; distinguishes a cluster that was recovered or copied from another one. Usually empty. */
    branch: orElse(anyText, ""),
    /** Ids of the initial members if this node is one of them; otherwise empty. */
    founders: arrayOf(anyNumber),
    /** The newest known list of the catalog. */
    members: memberListOf,
    /** The data directories from which members first connected. They apply to members for which the list has none. */
    heard: verbatim(arrayOf(mapOf({ id: anyNumber, incarnation: anyText }))),
    /** Addresses of members before they moved. */
    formerAddresses: orElse(verbatim(arrayOf(FORMER_ADDRESS)), []),
    nodeName: anyText,
    /** Its id among the members; 0 until it has joined. */
    nodeId: anyNumber,
    /** Hex; chosen at random when the directory was created. */
    incarnation: anyText,
    /** The number of shards at the birth of the database; 0 until the node has joined. */
    shardCount: anyNumber,
    /** Points of each shard on the ring of tokens (core/token-table.ts); fixed when the cluster was created. */
    pointsPerShard: orElse(whole(1), FIRST_POINTS_PER_SHARD),
    /** Whether each numbered database lies in one shard. It is fixed when the cluster is created. */
    hasSingleDatabases: orElse(anyBoolean, false),
    features: orElse(verbatim(FEATURES), NO_FEATURES),
    /** Whether the node may vote, lead and acknowledge (founding.ts). */
    isFounded: orElse(anyBoolean, true),
  },
  {
    /** The name in `clusterId`, for messages only. Absent in a node that has joined, and in old directories. */
    clusterName: anyText,
    /** Ids of the quorum buckets in which the local shard has lost data. Absent until that shard has been created. */
    lackingBuckets: arrayOf(whole(1)),
    /** The number of shards that have a directory here. Absent until the node has made one for an added shard. */
    openedShardCount: whole(2, SHARDS_MAX),
  },
);

export type NodeIdentity = Shaped<typeof IDENTITY>;
export type SavedFeatures = Shaped<typeof FEATURES>;
export type Announcement = Shaped<typeof ANNOUNCEMENT>;
export type FormerAddress = Shaped<typeof FORMER_ADDRESS>;

export function encodeIdentity(identity: NodeIdentity): Uint8Array {
  const body = encode({ ...identity, members: memberListMap(identity.members) });
  const file = new Uint8Array(HEADER_BYTES + body.length);
  const view = viewOf(file);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, identity.features.agreed.includes(Feature.missingEntries) ? VERSION : BASE_VERSION, true);
  view.setUint32(8, crc32(body), true);
  view.setUint32(12, body.length, true);
  file.set(body, HEADER_BYTES);
  return file;
}

export function decodeIdentity(file: Uint8Array, path: string): NodeIdentity {
  const view = viewOf(file);
  if (file.length < HEADER_BYTES || view.getUint32(0, true) !== MAGIC) throw corruption(path, 0, "no node identity");
  const version = view.getUint32(4, true);
  if (version > VERSION) {
    throw new EnvelopeError("NEWER_FORMAT", `${path} has format version ${version}; this build reads up to ${VERSION}`);
  }
  const bodyBytes = view.getUint32(12, true);
  const body = file.subarray(HEADER_BYTES);
  if (version === 0 || body.length !== bodyBytes || crc32(body) !== view.getUint32(8, true)) {
    throw corruption(path, HEADER_BYTES, "a damaged node identity");
  }
  const fields = decode(body) as Record<string, unknown> | null;
  const identity = ignoringNil(IDENTITY)(version === 1 ? asVersion2(fields) : fields);
  if (identity === undefined) throw corruption(path, HEADER_BYTES, "a node identity without its fields");
  return identity;
}

/** A copy of the file that claims the newest known version. No checksum covers the version, so damage can raise it. */
export function withKnownVersion(file: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(file);
  viewOf(copy).setUint32(4, VERSION, true);
  return copy;
}

// `signing.key` has the private key with which the node signs heads:
//
//   offset  bytes
//        0      4  magic "EVPK"
//        4      4  format version, u32: 1
//        8      4  CRC-32 of the key
//       12     32  the private key of Ed25519 (RFC 8032)

export const SIGNING_KEY_FILE: MetaFile<Uint8Array> = {
  name: "signing.key",
  magic: "EVPK",
  encode: encodeSigningSecret,
  decode: decodeSigningSecret,
};
export const SIGNING_SECRET_BYTES = 32;
const KEY_START = Uint8Array.of(...utf8(SIGNING_KEY_FILE.magic), 1, 0, 0, 0);
const KEY_HEADER_BYTES = 12;

export function encodeSigningSecret(secret: Uint8Array): Uint8Array {
  const file = Uint8Array.of(...KEY_START, 0, 0, 0, 0, ...secret);
  viewOf(file).setUint32(KEY_START.length, crc32(secret), true);
  return file;
}

export function decodeSigningSecret(file: Uint8Array, path: string): Uint8Array {
  const secret = file.subarray(KEY_HEADER_BYTES);
  if (secret.length === SIGNING_SECRET_BYTES && equalBytes(file, encodeSigningSecret(secret))) return secret;
  throw corruption(path, 0, "a damaged signing key");
}

interface MemberOfVersion1 {
  readonly id: number;
  readonly name: string;
  readonly incarnation: string;
}

function asVersion2(fields: Record<string, unknown> | null): Record<string, unknown> | null {
  if (!Array.isArray(fields?.["members"])) return null;
  const first = fields["members"] as readonly MemberOfVersion1[];
  const rest = { incarnation: "", peerAddress: "", rack: "", state: 1, forced: false };
  const members = first.map(({ id, name }) => ({ id, name, ...rest }));
  const heard = first.filter(({ incarnation }) => incarnation !== "");
  const founders = first.map(({ id }) => id);
  const nodeId = first.find(({ name }) => name === fields["nodeName"])?.id;
  return { ...fields, nodeId, founders, members: { version: 0, nextId: Math.max(0, ...founders) + 1, members }, heard };
}
