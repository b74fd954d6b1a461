/**
 * Reports of nodes about themselves, which others pass on: the body of a `report` frame, a MessagePack array of
 * NodeReport. They serve display and routing, and warn of users that a node has not read yet. A node that is wrongly
 * reported as leader refuses the operations that it gets.
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError } from "../../core/errors.ts";
import { decodePack } from "../../record/decode-pack.ts";
import { NODE_ID_MAX } from "../../record/system/member-format.ts";

/** A shard that a node leads, and the members of its group. */
export interface LedShard {
  readonly shard: number;
  readonly term: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

export interface NodeReport {
  readonly node: number;
  /** Drawn at every start of its process. */
  readonly session: number;
  /** Number of the report. */
  readonly version: number;
  /** Version of its list of members. */
  readonly membersVersion: number;
  readonly leads: readonly LedShard[];
  /** Waiting operations. */
  readonly pending: number;
  readonly debtBytes: number;
  /** Files known to be damaged. */
  readonly quarantined: number;
  readonly isWritable: boolean;
  /** Its address for clients; empty if other machines cannot use it. Absent in reports of older builds. */
  readonly clientAddress?: string;
  /**
   * The port for clients, also if it is open on all interfaces; 0 until it is open. Absent in reports of older builds.
   */
  readonly clientPort?: number;
  /**
   * The first version of the users at which this node requires a login; 0 if it knows of none. Absent in older reports.
   */
  readonly loginFrom?: number;
  /** The cluster's time at the report, and its lead over the node's wall clock (cluster-time.ts). */
  readonly timeMs?: number;
  readonly aheadMs?: number;
  /** The time in the newest stamp of the shards that it leads. Reports of older builds lack all three. */
  readonly stampMs?: number;
  /** Nodes whose wall clock is certainly ahead of this node's: their last report arrived before the time in it. */
  readonly nodesAhead?: readonly number[];
}

/** More members than any configuration may have. */
const REPORTS_MAX = 1000;
const ADDRESS_LENGTH_MAX = 300;

export function encodeReports(reports: readonly NodeReport[]): Uint8Array {
  return encode(reports);
}

/** Throws PROTOCOL. */
export function decodeReports(body: Uint8Array): readonly NodeReport[] {
  const value = decodePack(body, "a list of reports");
  if (!Array.isArray(value) || value.length > REPORTS_MAX || !value.every(isReport)) {
    throw new EnvelopeError("PROTOCOL", "reports without their fields");
  }
  return value;
}

function isReport(value: unknown): value is NodeReport {
  const fields = value as Partial<NodeReport> | null;
  const { node, session, version, membersVersion, leads, pending, debtBytes, quarantined } = fields ?? {};
  if (!Array.isArray(leads) || !leads.every(isLedShard)) return false;
  if (!areIds(fields?.nodesAhead ?? []) || !isCount(fields?.loginFrom ?? 0)) return false;
  const areCounts = [node, session, version, membersVersion, pending, debtBytes, quarantined].every(isCount);
  const areAddresses = isAddress(fields?.clientAddress ?? "") && isCount(fields?.clientPort ?? 0);
  const areTimes =
    isCount(fields?.timeMs ?? 0) && isCount(fields?.stampMs ?? 0) && isCount(Math.abs(fields?.aheadMs ?? 0));
  return areCounts && areAddresses && areTimes && (node ?? 0) <= NODE_ID_MAX && typeof fields?.isWritable === "boolean";
}

function isAddress(value: unknown): boolean {
  return typeof value === "string" && value.length <= ADDRESS_LENGTH_MAX;
}

function isLedShard(value: unknown): value is LedShard {
  const { shard, term, voters, learners } = (value ?? {}) as Partial<LedShard>;
  return isCount(shard) && isCount(term) && areIds(voters) && areIds(learners);
}

function areIds(value: unknown): boolean {
  return Array.isArray(value) && value.every((id) => isCount(id) && id > 0 && id <= NODE_ID_MAX);
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
