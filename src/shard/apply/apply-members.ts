/**
 * The members of the cluster: a part of the catalog, in the system bucket of shard 0.
 *
 *   member/<name>    MemberRecord        one for each member
 *   members          Census              changes so far, the first id never given out, how many are to stay, replicas
 *                                        of a shard
 *   placement        StoredPlacement     the members of each shard
 *   shards           AddedShards         the shards that were added, and since when they are usable
 *   origin           text                the incarnation from which the database's id is derived
 *
 * Every change counts the version up by one, so two lists of the same version are the same. An id is given once. A name
 * may be reused after its member is forgotten, so commands that retire or forget a member contain its id. Every command
 * asks for the room of all its writes first, because it may not stop half-way. Shard thread.
 */
import { equalBytes, text, utf8, viewOf } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { nodeId } from "../../core/ids.ts";
import {
  type Census,
  CENSUS_KEY,
  decodeAdmission,
  decodeCensus,
  decodeDeparture,
  decodeMemberList,
  decodeMemberRecord,
  decodePlacementChange,
  decodeRetirement,
  encodeCensus,
  encodeMemberRecord,
  encodePlacement,
  IF_UNSET,
  isMemberName,
  isReplicationFactor,
  MEMBER_PREFIX,
  type MemberRecord,
  NODE_ID_MAX,
  ORIGIN_KEY,
  PLACEMENT_KEY,
} from "../../record/system/member-format.ts";
import { errorResult, integerResult, OK, type Result } from "../../record/result.ts";
import { noCatalog } from "./apply-catalog.ts";
import type { CommandContext } from "../command-context.ts";
import { type Stamp, stampOf } from "../../core/stamp.ts";
import {
  type AddedShards,
  addedShardsOf,
  decodeAddedShards,
  decodeShardsChange,
  encodeAddedShards,
  loggedCountOf,
  SHARDS_KEY,
  type ShardsChange,
} from "../../record/system/added-shards-format.ts";
import { endArchivePins, roomToEndArchivePins } from "./apply-pins.ts";

const CENSUS = utf8(CENSUS_KEY);
/** A record with the longest of everything, its key, and the census. */
const RECORD_BYTES_MAX = 1024;
const WRITES_MAX = 2;
const SHARDS = utf8(SHARDS_KEY);
const ORIGIN = utf8(ORIGIN_KEY);
const OTHER_MEMBERS = errorResult("CONFLICT", "the members have changed meanwhile");
const OTHER_COUNT = errorResult("INVALID_ARGUMENT", "the change does not continue the shards that are logged");
const NOT_FOUNDED = errorResult("UNAVAILABLE", "the first members are not entered yet; it is safe to retry");

/** Adds all founding members at once, so that later members cannot take their ids. */
export function applyFoundCluster(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const { members, ...counts } = decodeMemberList(context.command.value());
    if (censusOf(context) !== null) return OK;
    if (!context.hasRoom((members.length + 1) * RECORD_BYTES_MAX, members.length + 1)) return null;
    for (const record of members) setRecord(context, record);
    context.setSystem(CENSUS, encodeCensus({ ...counts, version: 1, stayingCount: members.length }));
    return OK;
  });
}

export function applyAdmitMember(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const name = text(context.command.key());
    const { ifId, ...admission } = decodeAdmission(context.command.value());
    const census = censusOf(context);
    if (!isMemberName(name))
      return errorResult("INVALID_ARGUMENT", "a node's name has 1 to 64 letters, digits, '.', '_' or '-'");
    if (census === null) return NOT_FOUNDED;
    const known = recordOf(context, name);
    const { incarnation, peerAddress, rack } = admission;
    if (ifId !== undefined && known?.id !== ifId) return errorResult("NO_MEMBER", `${name} has left the cluster`);
    if (known === null) {
      if (census.nextId > NODE_ID_MAX) return errorResult("OVERFLOW", "every node id has been given out");
      const record: MemberRecord = { id: nodeId(census.nextId), name, ...admission, state: "member" };
      const counts = { nextId: census.nextId + 1, stayingCount: census.stayingCount + 1 };
      return change(context, record, { ...census, ...counts }, integerResult(record.id));
    }
    if (known.incarnation !== "" && known.incarnation !== incarnation) return taken(name);
    const isSame = known.incarnation === incarnation && known.peerAddress === peerAddress && known.rack === rack;
    if (isSame) return integerResult(known.id);
    return change(context, { ...known, incarnation, peerAddress, rack }, census, integerResult(known.id));
  });
}

export function applyRetireMember(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const name = text(context.command.key());
    const { id, forced } = decodeRetirement(context.command.value());
    const known = recordOf(context, name);
    const census = censusOf(context);
    if (census === null || known?.id !== id) return noMember(name);
    const isForced = forced || known.forced === true;
    if (known.state === "leaving" && isForced === (known.forced === true)) return OK;
    const isStaying = known.state === "member";
    if (isStaying && census.stayingCount === 1)
      return errorResult("INVALID_ARGUMENT", `${name} is the last member that is to stay`);
    const { forced: _forced, ...rest } = known;
    const retired: MemberRecord = { ...rest, state: "leaving", ...(isForced ? { forced: true } : {}) };
    return change(context, retired, { ...census, stayingCount: census.stayingCount - (isStaying ? 1 : 0) }, OK);
  });
}

export function applyForgetMember(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const { command } = context;
    const name = text(command.key());
    const known = recordOf(context, name);
    const census = censusOf(context);
    const { id, origin } = decodeDeparture(command.value());
    if (census === null || known === null || known.id !== id) return noMember(name);
    if (known.state !== "leaving") return errorResult("INVALID_ARGUMENT", `${name} is not leaving`);
    const isFirstOrigin = origin !== "" && context.systemValue(ORIGIN) === null;
    if (!context.hasRoom(RECORD_BYTES_MAX, WRITES_MAX + Number(isFirstOrigin))) return null;
    if (isFirstOrigin) context.setSystem(ORIGIN, utf8(origin));
    context.setSystem(recordKey(name), null);
    context.setSystem(CENSUS, encodeCensus({ ...census, version: census.version + 1 }));
    return OK;
  });
}

export function applySetReplication(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const { command } = context;
    const isNamed = command.valueEnd - command.valueStart === 4;
    const replicationFactor = isNamed ? viewOf(command.value()).getUint32(0, true) : 0;
    const census = censusOf(context);
    if (!isReplicationFactor(replicationFactor)) {
      return errorResult("INVALID_ARGUMENT", "a shard has from 1 to 9 replicas");
    }
    if (census === null) return NOT_FOUNDED;
    if (census.replicationFactor === replicationFactor) return OK;
    if (census.replicationFactor !== undefined && equalBytes(command.key(), IF_UNSET)) return OK;
    if (!context.hasRoom(RECORD_BYTES_MAX, WRITES_MAX)) return null;
    context.setSystem(CENSUS, encodeCensus({ ...census, version: census.version + 1, replicationFactor }));
    return OK;
  });
}

export function applyPlaceReplicas(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const change = decodePlacementChange(context.command.value());
    const census = censusOf(context);
    if (census?.version !== change.version) return OTHER_MEMBERS;
    const placement = encodePlacement(change);
    if (!context.hasRoom(RECORD_BYTES_MAX + placement.length, WRITES_MAX)) return null;
    context.setSystem(utf8(PLACEMENT_KEY), placement);
    context.setSystem(CENSUS, encodeCensus({ ...census, version: census.version + 1 }));
    return OK;
  });
}

/** The archive would miss the writes in new shards, so its pins end when these become usable. */
export function applyChangeShards(context: CommandContext): Result | null {
  return whereCatalogIs(context, () => {
    const change = decodeShardsChange(context.command.value());
    const census = censusOf(context);
    if (census?.version !== change.version) return OTHER_MEMBERS;
    const stored = context.systemValue(SHARDS);
    const next = changedShards(stored && decodeAddedShards(stored), change, stampOf(context.command));
    if (next === undefined) return OTHER_COUNT;
    const value = encodeAddedShards(next);
    const { byteCount, versionCount } = roomToEndArchivePins(context);
    if (!context.hasRoom(RECORD_BYTES_MAX + value.length + byteCount, WRITES_MAX + versionCount)) return null;
    context.setSystem(SHARDS, value);
    context.setSystem(CENSUS, encodeCensus({ ...census, version: census.version + 1 }));
    if (change.voters.length === 0) endArchivePins(context);
    return OK;
  });
}

/** Undefined if the change does not fit the record. */
function changedShards(
  known: AddedShards | null,
  { count, voters }: ShardsChange,
  now: Stamp,
): AddedShards | undefined {
  if (known !== null && loggedCountOf(known) + voters.length !== count) return undefined;
  const { steps = [], voters: earlier = [] } = known ?? {};
  if (voters.length > 0)
    return addedShardsOf({ voters: [...earlier, ...voters], steps: [...steps, { count, logged: now }] });
  if (steps.every(({ usable }) => usable !== undefined)) return undefined;
  return { voters: earlier, steps: steps.map((step) => ({ ...step, usable: step.usable ?? now })) };
}

/** Every replica refuses an undecodable value in the same way. */
function whereCatalogIs(context: CommandContext, decide: () => Result | null): Result | null {
  if (!context.hasCatalog) return noCatalog();
  try {
    return decide();
  } catch (cause) {
    if (!(cause instanceof EnvelopeError) || cause.code !== "PROTOCOL") throw cause;
    return errorResult("INVALID_ARGUMENT", cause.message);
  }
}

function change(context: CommandContext, record: MemberRecord, census: Census, result: Result): Result | null {
  if (!context.hasRoom(RECORD_BYTES_MAX, WRITES_MAX)) return null;
  setRecord(context, record);
  context.setSystem(CENSUS, encodeCensus({ ...census, version: census.version + 1 }));
  return result;
}

function setRecord(context: CommandContext, record: MemberRecord): void {
  context.setSystem(recordKey(record.name), encodeMemberRecord(record));
}

/** Null: the first members are not entered yet. */
function censusOf(context: CommandContext): Census | null {
  const value = context.systemValue(CENSUS);
  return value === null ? null : decodeCensus(value);
}

function recordOf(context: CommandContext, name: string): MemberRecord | null {
  const value = context.systemValue(recordKey(name));
  return value === null ? null : decodeMemberRecord(value);
}

function recordKey(name: string): Uint8Array {
  return utf8(`${MEMBER_PREFIX}${name}`);
}

function noMember(name: string): Result {
  return errorResult("NO_MEMBER", `there is no member ${name}`);
}

function taken(name: string): Result {
  const advice = "a node whose data directory is lost comes back under a new name";
  return errorResult("MEMBER_EXISTS", `the name ${name} belongs to another data directory; ${advice}`);
}
