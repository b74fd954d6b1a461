/**
 * The members of the cluster. The catalog (shard 0) stores a record of each member under `member/<name>` and counts the
 * changes. Nodes send each other the whole list, and each keeps the newest.
 *
 *   record   MessagePack map: id, name, incarnation, peerAddress, rack, state (1 member, 2 leaving), forced
 *   list     MessagePack map: version, nextId, members (records by ascending id), and if they were set
 *            replicationFactor, placement, shards (added-shards-format.ts) and origin
 *   census   12 or 16 bytes, under `members` in the catalog: u32 version, u32 nextId, u32 members that are not leaving,
 *            u32 replicationFactor: absent if it was never set
 *   placement  MessagePack map, under `placement` in the catalog: replicas (for each shard, ids), absent (ids). The
 *            command that changes it adds the version of the list that it expects
 *   origin   text, under `origin` in the catalog
 *
 * An id is never given to another node, not even after its member has left: votes and stamps contain it for ever. Two
 * lists differ only by committed changes, so the one with the higher version is the newer.
 */
import { encode } from "@msgpack/msgpack";
import { isAddress } from "../../core/address.ts";
import { text, utf8, viewOf } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { type NodeId, SHARDS_MAX } from "../../core/ids.ts";
import { decodePack } from "../decode-pack.ts";
import { anyBoolean, arrayOf, mapOf, type Shape, type Shaped, when, whole } from "../shapes.ts";
import { type AddedShards, addedShardsOf } from "./added-shards-format.ts";

export interface MemberRecord {
  /** Its number in votes and stamps, 1–65535. */
  readonly id: NodeId;
  readonly name: string;
  /** Identifies the data directory of the member; empty until it has connected once. */
  readonly incarnation: string;
  /** Address for other members; empty if unknown. */
  readonly peerAddress: string;
  /** Members with the same rack may fail together. Empty: no rack. */
  readonly rack: string;
  /** A leaving member moves its replicas to others, and is removed when it has none. */
  readonly state: "member" | "leaving";
  /** The member leaves at any cost, even if a shard loses its quorum. */
  readonly forced?: boolean;
}

export interface MemberList {
  /** Number of changes to the catalog; 0 for the initial members, before the catalog has them. */
  readonly version: number;
  /** The first unused id. */
  readonly nextId: number;
  readonly members: readonly MemberRecord[];
  /** Replicas of each shard. Absent: not set for the cluster, and each node uses its own setting. */
  readonly replicationFactor?: number;
  /** Absent until the cluster has had more members than a shard has replicas. */
  readonly placement?: StoredPlacement;
  /** Absent until shards have been added. */
  readonly shards?: AddedShards;
  /** The incarnation from which the database's id is derived. Until a member leaves, it is that of the first one. */
  readonly origin?: string;
}

/** The placement from which the next one is derived (cluster/members/placement.ts). Its members may have left. */
export interface StoredPlacement {
  /** For each shard, the members with a replica. */
  readonly replicas: readonly (readonly NodeId[])[];
  /** Members that have been down for so long that they get no replicas. */
  readonly absent: readonly NodeId[];
}

export interface PlacementChange extends StoredPlacement {
  readonly version: number;
}

/** Counters in the catalog. */
export interface Census {
  readonly version: number;
  readonly nextId: number;
  /** Number of members that are not leaving. */
  readonly stayingCount: number;
  /** As in MemberList. */
  readonly replicationFactor?: number;
}

/** The request of a member to join. A known member uses it to change its address or rack. */
export interface Admission {
  /** Empty: reserves the name for the first node that connects under it. */
  readonly incarnation: string;
  readonly peerAddress: string;
  readonly rack: string;
  /** Only changes the member with this id, so that a late request cannot bring back a member that has left. */
  readonly ifId?: number;
}

/** `id` guards against a name that has been given to another member since. `forced` is as in MemberRecord. */
const RETIREMENT = mapOf({ id: whole(), forced: anyBoolean });
export type Retirement = Shaped<typeof RETIREMENT>;

export interface Departure {
  readonly id: number;
  readonly origin: string;
}

export const MEMBER_PREFIX = "member/";
export const CENSUS_KEY = "members";
export const PLACEMENT_KEY = "placement";
export const ORIGIN_KEY = "origin";
/** With this key, the command setReplication does not change a number that the census has already. */
export const IF_UNSET = utf8("if-unset");
export const NODE_ID_MAX = 0xffff;
const MEMBERS_MAX = 1000;
const ID_BYTES = 4;
const CENSUS_BYTES = 12;
/** Length with the replication factor. */
const LONG_CENSUS_BYTES = 16;
const REPLICATION_FACTOR_MAX = 9;
const INCARNATION_LENGTH_MAX = 64;
const ADDRESS_LENGTH_MAX = 260;
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const STATE_NUMBER = { member: 1, leaving: 2 } as const;

const replicationFactor = whole(1, REPLICATION_FACTOR_MAX);
const memberId = whole(1, NODE_ID_MAX) as Shape<NodeId>;
const PLACEMENT_FIELDS = {
  replicas: arrayOf(arrayOf(memberId, REPLICATION_FACTOR_MAX), SHARDS_MAX),
  absent: arrayOf(memberId, MEMBERS_MAX),
};
const PLACEMENT = mapOf(PLACEMENT_FIELDS);
const PLACEMENT_CHANGE = mapOf({ version: whole(), ...PLACEMENT_FIELDS });
const RECORD = mapOf({
  id: memberId,
  name: when(isMemberName),
  incarnation: when(isIncarnation),
  peerAddress: when((value): value is string => value === "" || isPeerAddress(value)),
  rack: when(isRack),
  state: (value) => (value === STATE_NUMBER.member ? "member" : value === STATE_NUMBER.leaving ? "leaving" : undefined),
  forced: anyBoolean,
});
const LIST = mapOf(
  { version: whole(), nextId: whole(), members: arrayOf(memberRecordOf, MEMBERS_MAX) },
  { replicationFactor, placement: PLACEMENT, shards: addedShardsOf, origin: when(isIncarnation) },
);

export function encodeMemberRecord(record: MemberRecord): Uint8Array {
  return encode(recordMap(record));
}

/** Throws PROTOCOL. */
export function decodeMemberRecord(bytes: Uint8Array): MemberRecord {
  return memberRecordOf(decodeMap(bytes)) ?? refuse("a member without its fields");
}

export function encodeMemberList(list: MemberList): Uint8Array {
  return encode(memberListMap(list));
}

/** Throws PROTOCOL. */
export function decodeMemberList(bytes: Uint8Array): MemberList {
  return memberListOf(decodeMap(bytes)) ?? refuse("a list of members that is none");
}

/** The short form has no count of replicas. Replicas compare these bytes, so a census has only one form. */
export function encodeCensus({ version, nextId, stayingCount, replicationFactor = 0 }: Census): Uint8Array {
  const bytes = new Uint8Array(replicationFactor === 0 ? CENSUS_BYTES : LONG_CENSUS_BYTES);
  const view = viewOf(bytes);
  view.setUint32(0, version, true);
  view.setUint32(4, nextId, true);
  view.setUint32(8, stayingCount, true);
  if (replicationFactor > 0) view.setUint32(12, replicationFactor, true);
  return bytes;
}

/** Throws PROTOCOL. */
export function decodeCensus(bytes: Uint8Array): Census {
  if (bytes.length !== CENSUS_BYTES && bytes.length !== LONG_CENSUS_BYTES) refuse("a census of members that is none");
  const view = viewOf(bytes);
  const counts = {
    version: view.getUint32(0, true),
    nextId: view.getUint32(4, true),
    stayingCount: view.getUint32(8, true),
  };
  return bytes.length === CENSUS_BYTES ? counts : { ...counts, replicationFactor: view.getUint32(12, true) };
}

export function encodeAdmission({ incarnation, peerAddress, rack, ifId }: Admission): Uint8Array {
  return encode({ incarnation, peerAddress, rack, ifId }, { ignoreUndefined: true });
}

/** Throws PROTOCOL. */
export function decodeAdmission(bytes: Uint8Array): Admission {
  const { incarnation, peerAddress, rack, ifId } = (decodeMap(bytes) ?? {}) as Record<string, unknown>;
  if (!isIncarnation(incarnation)) return refuse("no incarnation of a data directory");
  if (!isPeerAddress(peerAddress)) return refuse("the address of a member is host:port");
  if (!isRack(rack)) return refuse("a rack is named like a node");
  return { incarnation, peerAddress, rack, ...(typeof ifId === "number" && { ifId }) };
}

export function encodeRetirement({ id, forced }: Retirement): Uint8Array {
  return encode({ id, forced });
}

/** Throws PROTOCOL. */
export function decodeRetirement(bytes: Uint8Array): Retirement {
  return RETIREMENT(decodeMap(bytes)) ?? refuse("a retirement without its fields");
}

/** The value of forgetMember: u32 id, then the origin as text. The catalog keeps the first origin that is not empty. */
export function encodeDeparture({ id, origin }: Departure): Uint8Array {
  const bytes = Uint8Array.of(0, 0, 0, 0, ...utf8(origin));
  viewOf(bytes).setUint32(0, id, true);
  return bytes;
}

/** A value of a wrong length names no member. */
export function decodeDeparture(bytes: Uint8Array): Departure {
  if (bytes.length < ID_BYTES || bytes.length > ID_BYTES + INCARNATION_LENGTH_MAX) return { id: 0, origin: "" };
  return { id: viewOf(bytes).getUint32(0, true), origin: text(bytes.subarray(ID_BYTES)) };
}

export function encodePlacement({ replicas, absent }: StoredPlacement): Uint8Array {
  return encode({ replicas, absent });
}

/** Throws PROTOCOL. */
export function decodePlacement(bytes: Uint8Array): StoredPlacement {
  return PLACEMENT(decodeMap(bytes)) ?? refuse("a placement without its fields");
}

export function encodePlacementChange({ version, replicas, absent }: PlacementChange): Uint8Array {
  return encode({ version, replicas, absent });
}

/** Throws PROTOCOL. */
export function decodePlacementChange(bytes: Uint8Array): PlacementChange {
  return PLACEMENT_CHANGE(decodeMap(bytes)) ?? refuse("a change of the placement without its fields");
}

/** The list as a value inside another map. */
export function memberListMap(given: MemberList): unknown {
  const { version, nextId, members, replicationFactor, placement, shards, origin } = given;
  const list = { version, nextId, members: [...members].sort((a, b) => a.id - b.id).map(recordMap) };
  return {
    ...list,
    ...(replicationFactor && { replicationFactor }),
    ...(placement && { placement }),
    ...(shards && { shards }),
    ...(origin && { origin }),
  };
}

/** The shape of a list: its ids ascend and are below `nextId`, and its names differ. */
export function memberListOf(value: unknown): MemberList | undefined {
  const list = LIST(value);
  if (list === undefined) return undefined;
  const { members, nextId } = list;
  const isAscending = members.every(({ id }, at) => id < (members[at + 1]?.id ?? nextId));
  return isAscending && new Set(members.map(({ name }) => name)).size === members.length ? list : undefined;
}

export function isReplicationFactor(value: unknown): value is number {
  return replicationFactor(value) !== undefined;
}

export function isMemberName(name: unknown): name is string {
  return typeof name === "string" && NAME.test(name);
}

function isIncarnation(value: unknown): value is string {
  return typeof value === "string" && value.length <= INCARNATION_LENGTH_MAX;
}

function isPeerAddress(value: unknown): value is string {
  return typeof value === "string" && value.length <= ADDRESS_LENGTH_MAX && isAddress(value);
}

function isRack(value: unknown): value is string {
  return value === "" || isMemberName(value);
}

function recordMap({ id, name, incarnation, peerAddress, rack, state, forced }: MemberRecord) {
  return { id, name, incarnation, peerAddress, rack, state: STATE_NUMBER[state], forced: forced === true };
}

function memberRecordOf(value: unknown): MemberRecord | undefined {
  const record = RECORD(value);
  if (record === undefined) return undefined;
  const { forced, ...unforced } = record;
  return forced ? record : unforced;
}

function decodeMap(bytes: Uint8Array): unknown {
  return decodePack(bytes, "a message about members");
}

function refuse(what: string): never {
  throw new EnvelopeError("PROTOCOL", what);
}
