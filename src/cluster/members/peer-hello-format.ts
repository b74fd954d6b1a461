/**
 * The introduction of two nodes: the body of `hello` and `welcome`, a MessagePack map. Each side checks the other against its own
 * identity and the newer of their two lists of members. So a node that was away while all others were replaced accepts the new
 * ones.
 */
import { encode } from "@msgpack/msgpack";
import { isAddress } from "../../core/address.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { decodePack } from "../../record/decode-pack.ts";
import {
  isMemberName,
  type MemberList,
  memberListMap,
  memberListOf,
  NODE_ID_MAX,
} from "../../record/system/member-format.ts";
import { isFeatureList } from "../api/features.ts";
import { FIRST_POINTS_PER_SHARD } from "./identity-format.ts";

export interface PeerHello {
  readonly clusterId: string;
  readonly nodeName: string;
  readonly nodeId: number;
  readonly incarnation: string;
  readonly shardCount: number;
  /** Points of each shard on the ring of tokens. */
  readonly pointsPerShard: number;
  /** The longest computed value for logs without limits. It influences results, so it must be equal on all nodes. */
  readonly valueBytesMax: number;
  /** The same by the sender's settings, from which the limits in logs are derived. Older builds do not send it. */
  readonly wantedValueBytesMax: number | null;
  /** By the sender's settings; applies while the catalog has none. */
  readonly replicationFactor: number;
  /** The sender's address, as it reports it; empty from older builds. */
  readonly peerAddress: string;
  /** Drawn at every start of the process, so that answers to an earlier process are recognized and dropped. */
  readonly session: number;
  /** The newest list that the sender knows. */
  readonly members: MemberList;
  /** Numbers of the features of the sender's build; older builds have none. */
  readonly features: readonly number[];
  /** The agreed ones, as far as the sender knows. */
  readonly agreed: readonly number[];
}

const TEXT_LENGTH_MAX = 128;

export function encodeHello(hello: PeerHello): Uint8Array {
  return encode({ ...hello, members: memberListMap(hello.members) });
}

export function decodeHello(body: Uint8Array): PeerHello {
  const fields = decodeMap(body);
  const members = memberListOf(fields.members);
  const { features = [], agreed = [], peerAddress = "" } = fields;
  const { pointsPerShard = FIRST_POINTS_PER_SHARD, wantedValueBytesMax = null } = fields;
  const whole =
    isShortText(fields.clusterId) &&
    isMemberName(fields.nodeName) &&
    isNodeId(fields.nodeId) &&
    isShortText(fields.incarnation) &&
    typeof fields.shardCount === "number" &&
    typeof pointsPerShard === "number" &&
    (wantedValueBytesMax === null || (Number.isSafeInteger(wantedValueBytesMax) && wantedValueBytesMax > 0)) &&
    typeof fields.valueBytesMax === "number" &&
    typeof fields.replicationFactor === "number" &&
    typeof fields.session === "number" &&
    isFeatureList(features) &&
    isFeatureList(agreed) &&
    (peerAddress === "" || (typeof peerAddress === "string" && isAddress(peerAddress)));
  if (!whole || members === null) throw new EnvelopeError("PROTOCOL", "a peer's hello without its fields");
  const later = { features, agreed, peerAddress, pointsPerShard, wantedValueBytesMax };
  return { ...(fields as PeerHello), members, ...later };
}

function decodeMap(body: Uint8Array): Partial<PeerHello> {
  return (decodePack(body, "a peer's hello") ?? {}) as Partial<PeerHello>;
}

/** Names of unknown senders get into the log, so their length is limited. */
function isShortText(value: unknown): boolean {
  return typeof value === "string" && value.length <= TEXT_LENGTH_MAX;
}

function isNodeId(value: unknown): boolean {
  return Number.isInteger(value) && (value as number) >= 1 && (value as number) <= NODE_ID_MAX;
}
