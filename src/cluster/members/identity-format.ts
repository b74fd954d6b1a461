/**
 * `node.meta`: the owner of a data directory and the members of its cluster. The file is created with the directory,
 * and replaced as a whole (a new file, then a rename) when the node has joined, when it first hears a member, and when
 * members change.
 *
 *   offset  bytes
 *        0      4  magic "EVPN"
 *        4      4  format version, u32: 3 once the cluster has agreed on a feature, because its logs may then contain
 *                  what builds of version 2 cannot read; otherwise 2
 *        8      4  CRC-32 of the body
 *       12      4  body bytes, u32
 *       16         MessagePack map: the fields of NodeIdentity
 *
 * Version 1 can still be read. Its `members` is an array of maps of id, name and incarnation, the initial members, and
 * it has no `nodeId`, `founders` and `heard`. `features`, `isFounded`, `branch`, `pointsPerShard` and `formerAddresses`
 * may be absent: older builds ignore them and drop them when they write. A directory without `isFounded` has taken part
 * in its cluster. `hasSingleDatabases` may be absent too. If it is true, the feature `placement` is agreed, so older
 * builds refuse the file.
 */
import { decode, encode } from "@msgpack/msgpack";
import { viewOf } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { type MemberList, memberListMap, memberListOf } from "../../record/system/member-format.ts";
import { isFeatureList } from "../api/features.ts";

const MAGIC = 0x4e505645;
const VERSION = 3;
/** The version that builds without features read and write. */
const PLAIN_VERSION = 2;
/** The number in all clusters that were created before it was stored. */
export const FIRST_POINTS_PER_SHARD = 64;
const HEADER_BYTES = 16;

export interface NodeIdentity {
  /** Hex of a hash over the cluster's name and its first members; empty until the node has joined one. */
  readonly clusterId: string;
  /** Hex; distinguishes a cluster that was recovered or copied from another one. Usually empty. */
  readonly branch: string;
  readonly nodeName: string;
  /** Its id among the members; 0 until it has joined. */
  readonly nodeId: number;
  /** Hex, drawn when the directory was created. */
  readonly incarnation: string;
  /** 0 until it has joined. */
  readonly shardCount: number;
  /** Points of each shard on the ring of tokens (core/token-table.ts); fixed when the cluster was created. */
  readonly pointsPerShard: number;
  /** Whether each numbered database lies in one shard. It is fixed when the cluster is created. */
  readonly hasSingleDatabases: boolean;
  /** Ids of the initial members if this node is one of them; otherwise empty. */
  readonly founders: readonly number[];
  /** The newest known list of the catalog. */
  readonly members: MemberList;
  /** The data directories from which members first connected. They apply to members for which the list has none. */
  readonly heard: readonly HeardMember[];
  /** Addresses of members before they moved. */
  readonly formerAddresses: readonly FormerAddress[];
  readonly features: SavedFeatures;
  /** Whether the node may vote, lead and acknowledge (founding.ts). */
  readonly isFounded: boolean;
}

/** Numbers of features (features.ts). */
export interface SavedFeatures {
  /** Every member has announced them. */
  readonly agreed: readonly number[];
  readonly announced: readonly Announcement[];
  /** The longest value for parts of logs without limits; absent until limitsInLog is agreed. */
  readonly valueBytesMax?: number;
}

/** The last announcement of a member. */
export interface Announcement {
  readonly id: number;
  readonly features: readonly number[];
  /** By its settings; absent if its build does not send it. */
  readonly valueBytesMax?: number;
}

export const NO_FEATURES: SavedFeatures = { agreed: [], announced: [] };

export interface FormerAddress {
  readonly id: number;
  readonly address: string;
}

export interface HeardMember {
  readonly id: number;
  readonly incarnation: string;
}

export function encodeIdentity(identity: NodeIdentity): Uint8Array {
  const body = encode({ ...identity, members: memberListMap(identity.members) });
  const file = new Uint8Array(HEADER_BYTES + body.length);
  const view = viewOf(file);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, identity.features.agreed.length > 0 ? VERSION : PLAIN_VERSION, true);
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
  const identity = identityOf(version === 1 ? asVersion2(fields) : fields);
  if (identity === null) throw corruption(path, HEADER_BYTES, "a node identity without its fields");
  return identity;
}

function identityOf(fields: Record<string, unknown> | null): NodeIdentity | null {
  const { clusterId, nodeName, nodeId, incarnation, shardCount, founders, heard } = fields ?? {};
  const areTexts = typeof clusterId === "string" && typeof nodeName === "string" && typeof incarnation === "string";
  const members = memberListOf(fields?.["members"]);
  if (!areTexts || typeof nodeId !== "number" || typeof shardCount !== "number" || members === null) return null;
  if (!Array.isArray(founders) || !founders.every((id): id is number => typeof id === "number")) return null;
  if (!Array.isArray(heard) || !heard.every(isHeard)) return null;
  const features = fields?.["features"] ?? NO_FEATURES;
  const isFounded = fields?.["isFounded"] ?? true;
  const branch = fields?.["branch"] ?? "";
  if (!areFeatures(features) || typeof isFounded !== "boolean" || typeof branch !== "string") return null;
  const formerAddresses = fields?.["formerAddresses"] ?? [];
  if (!Array.isArray(formerAddresses) || !formerAddresses.every(isFormerAddress)) return null;
  const pointsPerShard = fields?.["pointsPerShard"] ?? FIRST_POINTS_PER_SHARD;
  const hasSingleDatabases = fields?.["hasSingleDatabases"] ?? false;
  if (!isCount(pointsPerShard) || typeof hasSingleDatabases !== "boolean") return null;
  const node = { nodeName, nodeId, incarnation, shardCount, pointsPerShard, hasSingleDatabases, features, isFounded };
  return { clusterId, branch, founders, members, heard, formerAddresses, ...node };
}

function areFeatures(value: unknown): value is SavedFeatures {
  const { agreed, announced, valueBytesMax = 1 } = (value ?? {}) as Partial<SavedFeatures>;
  return isFeatureList(agreed) && Array.isArray(announced) && announced.every(isAnnouncement) && isCount(valueBytesMax);
}

function isAnnouncement(value: unknown): value is Announcement {
  const { id, features, valueBytesMax = 1 } = (value ?? {}) as Partial<Announcement>;
  return typeof id === "number" && isFeatureList(features) && isCount(valueBytesMax);
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1;
}

function isHeard(value: unknown): value is HeardMember {
  const { id, incarnation } = (value ?? {}) as Partial<HeardMember>;
  return typeof id === "number" && typeof incarnation === "string";
}

function isFormerAddress(value: unknown): value is FormerAddress {
  const { id, address } = (value ?? {}) as Partial<FormerAddress>;
  return typeof id === "number" && typeof address === "string";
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
