/**
 * How a node becomes a member: the bodies of `join` and `joined`, each a MessagePack map. The request contains the node's identity
 * and the settings that must be equal on all nodes. The answer contains everything that the node stores in its own directory, or
 * the reason of a refusal.
 *
 *   join     name, incarnation, peerAddress, rack, valueBytesMax, electionMs, replicationFactor, features: those of the
 *            sender's build; absent in requests of older builds
 *   joined   clusterId, nodeId, shardCount, members: the newest list, including the new member, pointsPerShard,
 *            hasSingleDatabases (false if absent), and
 *            valueBytesMax, once the cluster has agreed that logs contain it: the value for their older parts
 *            or code, message: refused
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError, type ErrorCode, isErrorCode } from "../../core/errors.ts";
import { decodePack } from "../../record/decode-pack.ts";
import { type MemberList, memberListMap, memberListOf, NODE_ID_MAX } from "../../record/system/member-format.ts";
import { isFeatureList, OWN_FEATURES } from "../api/features.ts";
import { FIRST_POINTS_PER_SHARD } from "./identity-format.ts";

export interface JoinRequest {
  readonly name: string;
  readonly incarnation: string;
  readonly peerAddress: string;
  readonly rack: string;
  /** By its settings. */
  readonly valueBytesMax: number;
  /** Leases are valid only if no voter uses a shorter one. */
  readonly electionMs: number;
  /** By its settings; applies while the catalog has none. */
  readonly replicationFactor: number;
}

export interface ReceivedJoin extends JoinRequest {
  /** Numbers of the features that the sender's build knows. */
  readonly features: readonly number[];
}

export interface Membership {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly shardCount: number;
  readonly pointsPerShard: number;
  readonly hasSingleDatabases: boolean;
  readonly members: MemberList;
  /** The longest value for parts of logs without limits; absent: that of the settings, which is equal on all nodes. */
  readonly valueBytesMax?: number;
}

export type JoinAnswer =
  | { readonly kind: "joined"; readonly membership: Membership }
  | { readonly kind: "refused"; readonly code: ErrorCode; readonly message: string };

const SHARDS_MAX = 0xffff;
const U32_MAX = 0xffff_ffff;
const TEXT_LENGTH_MAX = 300;

export function encodeJoin(request: JoinRequest): Uint8Array {
  return encode({ ...request, features: OWN_FEATURES });
}

/** Throws PROTOCOL. The catalog checks the values. */
export function decodeJoin(body: Uint8Array): ReceivedJoin {
  const fields = decodeMap(body) as Partial<ReceivedJoin>;
  const { features = [] } = fields;
  const { name, incarnation, peerAddress, rack, valueBytesMax, electionMs, replicationFactor } = fields;
  const areTexts = [name, incarnation, peerAddress, rack].every(isShortText);
  const areNumbers = [valueBytesMax, electionMs, replicationFactor].every((field) => typeof field === "number");
  if (!areTexts || !areNumbers || incarnation === "" || !isFeatureList(features)) {
    throw new EnvelopeError("PROTOCOL", "a request to join without its fields");
  }
  return { ...(fields as JoinRequest), features };
}

export function encodeJoinAnswer(answer: JoinAnswer): Uint8Array {
  if (answer.kind === "refused") return encode({ code: answer.code, message: answer.message });
  const { members, ...rest } = answer.membership;
  return encode({ ...rest, members: memberListMap(members) });
}

/** Throws PROTOCOL. */
export function decodeJoinAnswer(body: Uint8Array): JoinAnswer {
  const { code, message, clusterId, nodeId, shardCount, members: list, ...later } = decodeMap(body);
  const { pointsPerShard = FIRST_POINTS_PER_SHARD, valueBytesMax } = later;
  const hasSingleDatabases = later["hasSingleDatabases"] === true;
  if (typeof code === "string" && typeof message === "string") {
    return { kind: "refused", code: isErrorCode(code) ? code : "PROTOCOL", message };
  }
  const members = memberListOf(list);
  const isWhole = typeof clusterId === "string" && isNumber(nodeId, NODE_ID_MAX) && isNumber(shardCount, SHARDS_MAX);
  const isLaterWhole =
    isNumber(pointsPerShard, U32_MAX) && (valueBytesMax === undefined || isNumber(valueBytesMax, U32_MAX));
  if (!isWhole || !isLaterWhole || members === null)
    throw new EnvelopeError("PROTOCOL", "an answer to a join without its fields");
  const membership = { clusterId, nodeId, shardCount, pointsPerShard, hasSingleDatabases, members };
  return { kind: "joined", membership: valueBytesMax === undefined ? membership : { ...membership, valueBytesMax } };
}

/** Names of unknown senders get into the log, so their length is limited. */
function isShortText(value: unknown): boolean {
  return typeof value === "string" && value.length <= TEXT_LENGTH_MAX;
}

function isNumber(value: unknown, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max;
}

function decodeMap(body: Uint8Array): Record<string, unknown> {
  return (decodePack(body, "a message about joining") ?? {}) as Record<string, unknown>;
}
