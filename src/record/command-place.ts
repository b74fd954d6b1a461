/**
 * Which commands may occur alone in which bucket: key commands in users' buckets, catalog commands and fences in the system
 * bucket, session commands in the session bucket. Members send nothing else. A command in the wrong place is rejected before it
 * reaches a log: every replica would execute it, and again at each start. Any thread.
 */
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../core/ids.ts";
import { CommandType } from "./command-format.ts";

type Place = "keys" | "system" | "sessions" | "nowhere";

const PLACES: Record<keyof typeof CommandType, Place> = {
  put: "keys",
  delete: "keys",
  commit: "nowhere",
  rollback: "nowhere",
  conditionalPut: "keys",
  increment: "keys",
  append: "keys",
  expire: "keys",
  persist: "keys",
  noteExpiry: "keys",
  getDelete: "keys",
  getExpire: "keys",
  fence: "system",
  createBucket: "system",
  dropBucket: "system",
  renewBucket: "system",
  alterBucket: "system",
  fenceDone: "system",
  openSession: "sessions",
  closeSession: "sessions",
  foundCluster: "system",
  admitMember: "system",
  retireMember: "system",
  forgetMember: "system",
  setRange: "keys",
  setBit: "keys",
  incrementFloat: "keys",
  bitField: "keys",
  transaction: "keys",
  rename: "nowhere",
  copy: "nowhere",
  combineBits: "nowhere",
  lockPart: "system",
  stagePart: "system",
  decideCommit: "system",
  finishPart: "system",
  resolveCommit: "system",
  forgetCommit: "system",
  changeAccess: "system",
  removeAccess: "system",
  foundAccess: "system",
  setLimits: "system",
  pinMoment: "system",
  renewPins: "system",
  setBucket: "system",
  changeSettings: "system",
  setReplication: "system",
  reportBackup: "system",
};

const PLACE_OF = new Map<CommandType, Place>(
  (Object.keys(PLACES) as (keyof typeof CommandType)[]).map((name) => [CommandType[name], PLACES[name]]),
);

/** Whether a command of this type may occur alone in that bucket. */
export function isInPlace(type: CommandType, bucket: number): boolean {
  const place = PLACE_OF.get(type);
  if (bucket === SYSTEM_BUCKET) return place === "system";
  return place === (bucket === SESSION_BUCKET ? "sessions" : "keys");
}
