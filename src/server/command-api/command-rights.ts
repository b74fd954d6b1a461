/**
 * Checks the rights in a RESP command's row before the command runs, and names the command for the audit log.
 * Main thread only.
 */
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { unreachable } from "../../core/assert.ts";
import type { AuditDetails } from "../../core/reports/audit-format.ts";
import { globPrefix } from "../../core/text/glob.ts";
import { Right } from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { ArgumentRange } from "../port/argument-range.ts";
import { type Audit, HARMLESS_NAME } from "../access/act-details.ts";
import {
  type CommandInfo,
  type Need,
  scriptKeys,
  type SubcommandInfo,
  type CommandKeys,
  keysIn,
  lastKeyOf,
} from "./command-info.ts";
import {
  type BucketOperationName,
  bucketRights,
  type KeyOperationName,
  keyRights,
  maySubscribe,
} from "../access/operation-rights.ts";
import type { Principal } from "../access/principal.ts";
import { bucketName, selectedName } from "../access/bucket-name.ts";

export const NO_LOGIN: Need = { kind: "nothing" };
export const LOGIN: Need = { kind: "login" };
export const ANY_RIGHT: Need = { kind: "some" };
export const READ_KEYS: Need = { kind: "keys", rights: Right.read };
export const OWN_USER: Need = { kind: "self", at: 2 };
export const CLUSTER: Need = { kind: "everywhere", rights: Right.cluster };

/** Recorded by its name and its target alone. */
export const AUDITED: Audit = {};

export function onKeys(operation: KeyOperationName, tellsValue = false): Need {
  return { kind: "keys", rights: keyRights(operation, tellsValue) };
}

export function onBucket(operation: BucketOperationName): Need {
  return { kind: "bucket", rights: bucketRights(operation) };
}

function onNamedBucket(operation: BucketOperationName): Need {
  return { kind: "named", rights: bucketRights(operation), at: 2 };
}

const SEES_BUCKET: Need = { kind: "seen", at: 2 };

/**
 * The right of each administrative operation, by its name in the audit log. The operation checks it for all ports
 * (admin/actor.ts), and a RESP subcommand of the same name gets it for its row.
 */
export const ADMIN_RIGHTS = {
  "acl|deluser": CLUSTER,
  "acl|setuser": CLUSTER,
  "backup|pin": CLUSTER,
  "backup|runs": CLUSTER,
  "backup|users": CLUSTER,
  "bucket|alter": onNamedBucket("configureBucket"),
  "bucket|create": onNamedBucket("createBucket"),
  "bucket|describe": SEES_BUCKET,
  "bucket|drop": onNamedBucket("dropBucket"),
  "bucket|hotkeys": onNamedBucket("scan"),
  "bucket|info": onNamedBucket("countKeys"),
  "bucket|move": CLUSTER,
  // Limits are set by other users than those whom they affect.
  "bucket|quota": CLUSTER,
  "bucket|schema|add": onBucket("configureBucket"),
  "bucket|schema|disable": onBucket("configureBucket"),
  "bucket|schema|purge": onBucket("configureBucket"),
  "bucket|schema|check": onBucket("scan"),
  "bucket|schema|list": SEES_BUCKET,
  "config|set": CLUSTER,
  flushdb: onBucket("emptyBucket"),
  "growth|cancel": CLUSTER,
  "growth|plan": CLUSTER,
  "growth|start": CLUSTER,
  "growth|status": CLUSTER,
  "index|create": onBucket("configureBucket"),
  "index|drop": onBucket("configureBucket"),
  "index|count": SEES_BUCKET,
  "index|list": SEES_BUCKET,
  "index|verify": SEES_BUCKET,
  "member|add": CLUSTER,
  "member|check": CLUSTER,
  "member|remove": CLUSTER,
  "member|repair": CLUSTER,
  "member|replicas": CLUSTER,
  "member|roots": CLUSTER,
  "member|transfer": CLUSTER,
  "role|add": CLUSTER,
  "role|del": CLUSTER,
  "role|info": CLUSTER,
  "role|list": CLUSTER,
  "role|set": CLUSTER,
  "token|issue": CLUSTER,
  "token|list": CLUSTER,
  "token|revoke": CLUSTER,
  "token|rotate": CLUSTER,
  "user|add": CLUSTER,
  "user|del": CLUSTER,
  "user|list": CLUSTER,
  "user|set": CLUSTER,
  "user|unlock": CLUSTER,
  "user|info": OWN_USER,
  "user|password": LOGIN,
} as const;

export type AdminOperation = keyof typeof ADMIN_RIGHTS;

/**
 * The end of the refusal of a growth or a move, which rights on a bucket do not permit. It is empty for other commands,
 * whose refusals have the words of Redis.
 */
export function rightHint(command: string): string {
  return command === "bucket|move" || command.startsWith("growth|") ? "; it needs the right cluster" : "";
}

/** Whether a user has the right of an operation. `subject` is the bucket or the user that the operation is about. */
export function meets(principal: Principal, need: Need, subject: string): boolean {
  if (need.kind === "everywhere") return principal.mayEverywhere(need.rights);
  if (need.kind === "bucket" || need.kind === "named") return principal.may(need.rights, subject, null);
  if (need.kind === "seen") return principal.sees(subject);
  if (need.kind === "self")
    return (principal.isLoggedIn && principal.name === subject) || principal.mayEverywhere(Right.cluster);
  return need.kind === "login" && principal.isLoggedIn;
}

type BucketNumbers = Pick<Coordinator, "buckets">;

export type Verdict = "allowed" | "command" | "key" | "channel";

const KEY = new ArgumentRange();

/**
 * Whether the command may run; "key": a key is not permitted, not the command. Without `numbers` each database is
 * itself.
 */
export function judge(
  principal: Principal,
  bucket: string,
  entry: CommandInfo,
  request: RequestArguments,
  numbers: BucketNumbers | null = null,
): Verdict {
  const need = needOf(entry, request);
  switch (need.kind) {
    case "nothing":
      return "allowed";
    case "login":
      return principal.isLoggedIn ? "allowed" : "command";
    case "some":
      return principal.hasRights ? "allowed" : "command";
    case "script":
      if (!principal.isLoggedIn) return "command";
      return deniedIndex(principal, Right.read, bucket, scriptKeys(request), request) === 0 ? "allowed" : "key";
    case "keys":
      if (entry.findKeys !== undefined || need.target !== undefined)
        return deniedAmong(principal, need, bucket, entry, request) === 0 && principal.sees(bucket) ? "allowed" : "key";
      return mayKeys(principal, need.rights, bucket, entry.keys, request) ? "allowed" : "key";
    case "copy":
      return mayCopy(principal, bucket, request, numbers) ? "allowed" : "key";
    case "move":
      return [bucket, databaseAt(request, 2, numbers)].every((one) =>
        mayKeys(principal, keyRights("rename"), one, entry.keys, request),
      )
        ? "allowed"
        : "key";
    case "publish":
      return principal.may(Right.write, bucket, KEY.point(request, 1)) ? "allowed" : "channel";
    case "subscribe":
    case "psubscribe":
      return maySubscribe(principal, bucket, request, need.kind === "psubscribe") ? "allowed" : "channel";
    case "bucket":
      return principal.may(need.rights, bucket, null) ? "allowed" : "key";
    case "pattern":
      return mayMatch(principal, bucket, patternOf(need.at, request)) ? "allowed" : "key";
    case "named":
      return request.count > need.at && principal.may(need.rights, request.text(need.at), null) ? "allowed" : "command";
    case "seen":
      return principal.sees(request.text(need.at)) ? "allowed" : "command";
    case "everywhere":
      return principal.mayEverywhere(need.rights) ? "allowed" : "command";
    case "self": {
      const user = request.count > need.at ? request.text(need.at) : principal.name;
      return meets(principal, need, user) ? "allowed" : "command";
    }
    default:
      return unreachable(need);
  }
}

/** The first key that is not permitted, for messages; null if no key is the reason. */
export function deniedKey(
  principal: Principal,
  bucket: string,
  entry: CommandInfo,
  request: RequestArguments,
): string | null {
  const need = needOf(entry, request);
  const index = need.kind === "keys" ? deniedAmong(principal, need, bucket, entry, request) : 0;
  return index === 0 ? null : request.text(index);
}

/** The name of the command in Redis's messages and in the audit log. */
export function fullName(entry: CommandInfo, request: RequestArguments): string {
  const word = subcommandWord(entry, request);
  return word === null ? entry.name : `${entry.name}|${word}`;
}

/** Whether the command must be recorded before it is executed. */
export function isAct(entry: CommandInfo, request: RequestArguments, principal: Principal): boolean {
  const audit = auditOf(entry, request);
  return audit !== undefined && (audit.right === undefined || principal.mayEverywhere(audit.right));
}

/** An act with the name of its target and without anything that could be a secret; null if it is no act. */
export function describeAct(entry: CommandInfo, request: RequestArguments): string | null {
  const audit = auditOf(entry, request);
  if (audit === undefined) return null;
  const name = fullName(entry, request);
  const hasTarget = name !== entry.name && request.count > 2 && audit.hidesTarget !== true;
  return hasTarget && HARMLESS_NAME.test(request.text(2)) ? `${name} ${request.text(2)}` : name;
}

/** The bucket that an act names; null if it names none. */
export function actBucket(entry: CommandInfo, request: RequestArguments): string | null {
  return request.count > 2 && auditOf(entry, request)?.namesBucket === true ? bucketName(request.view(2)) : null;
}

export function actDetails(entry: CommandInfo, request: RequestArguments): AuditDetails | null {
  return request.count < 3 ? null : (auditOf(entry, request)?.details?.(request) ?? null);
}

const WORD_BYTES_MAX = 32;

function subcommandWord({ named }: CommandInfo, request: RequestArguments): string | null {
  if (named.length === 0 || request.count < 2 || request.byteCount(1) > WORD_BYTES_MAX) return null;
  const word = request.word(1);
  return /^[a-z-]+$/.test(word) ? word : null;
}

function chosenForm(entry: CommandInfo, request: RequestArguments): SubcommandInfo | undefined {
  const word = subcommandWord(entry, request);
  return word === null ? undefined : entry.named.find(({ name }) => name === word);
}

function auditOf(entry: CommandInfo, request: RequestArguments): Audit | undefined {
  return entry.audit ?? chosenForm(entry, request)?.audit;
}

function needOf(entry: CommandInfo, request: RequestArguments): Need {
  const rights = chosenForm(entry, request)?.rights ?? entry.rights;
  return typeof rights === "function" ? rights(request) : rights;
}

function mayKeys(
  principal: Principal,
  rights: number,
  bucket: string,
  keys: CommandKeys,
  request: RequestArguments,
): boolean {
  const [first] = keys;
  if (first === 0 || first > lastKeyOf(keys, request.count)) return principal.may(rights, bucket, null);
  return deniedIndex(principal, rights, bucket, keys, request) === 0;
}

/** The argument with the first key without these rights; 0 if there is none. */
function deniedIndex(
  principal: Principal,
  rights: number,
  bucket: string,
  keys: CommandKeys,
  request: RequestArguments,
): number {
  const [first, , step] = keys;
  const last = lastKeyOf(keys, request.count);
  for (let i = first; i <= last; i += step) if (!principal.may(rights, bucket, KEY.point(request, i))) return i;
  return 0;
}

/** The same for a command whose keys have no fixed places, or need different rights. */
function deniedAmong(
  principal: Principal,
  { rights, target }: Extract<Need, { kind: "keys" }>,
  bucket: string,
  entry: CommandInfo,
  request: RequestArguments,
): number {
  const isDenied = (at: number) => !principal.may(at === target ? Right.write : rights, bucket, KEY.point(request, at));
  return keysIn(entry, request).find(isDenied) ?? 0;
}

/** The bucket that has the number in this argument. */
function databaseAt(request: RequestArguments, index: number, numbers: BucketNumbers | null): string {
  const number = String(request.integer(index));
  return numbers !== null && NUMBERED_BUCKETS.includes(number) ? selectedName(numbers, number) : number;
}

function mayCopy(
  principal: Principal,
  bucket: string,
  request: RequestArguments,
  numbers: BucketNumbers | null,
): boolean {
  let target = bucket;
  for (let i = 3; i + 1 < request.count; i++)
    if (request.word(i) === "db") target = databaseAt(request, i + 1, numbers);
  return (
    principal.may(keyRights("get"), bucket, KEY.point(request, 1)) &&
    principal.may(keyRights("put"), target, KEY.point(request, 2))
  );
}

/** For SCAN (`at` 0) the argument after MATCH; null if there is none. */
function patternOf(at: number, request: RequestArguments): Uint8Array | null {
  if (at > 0) return request.view(at);
  let pattern: Uint8Array | null = null;
  for (let i = 2; i + 1 < request.count; i += 2) if (request.word(i) === "match") pattern = request.view(i + 1);
  return pattern;
}

function mayMatch(principal: Principal, bucket: string, pattern: Uint8Array | null): boolean {
  const rights = bucketRights("scan");
  if (pattern === null) return principal.may(rights, bucket, null);
  const prefix = globPrefix(pattern);
  return principal.may(rights, bucket, { bytes: prefix, start: 0, end: prefix.length });
}
