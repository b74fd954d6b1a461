/**
 * The operation of each RESP command (operation-rights.ts has the rights), and the check before a command runs. A command without
 * an entry may need more rights than necessary: `read` if it only reads keys, `read` and `write` if it changes them, `cluster` if
 * it has no keys. Main thread only.
 *
 * Length: its table has a row for each command.
 */
import { NUMBERED_BUCKETS } from "../../record/system/catalog-format.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { unreachable } from "../../core/assert.ts";
import { globPrefix } from "../../core/text/glob.ts";
import { Right } from "../../record/system/access-format.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { ArgumentRange } from "../port/argument-range.ts";
import { type CommandInfo, scriptKeys } from "../command/command-info.ts";
import { maySubscribe } from "./channel-rights.ts";
import { type BucketOperationName, bucketRights, type KeyOperationName, keyRights } from "./operation-rights.ts";
import type { Principal } from "./principal.ts";

type Need =
  /** No rights; permitted even before the login. */
  | { readonly kind: "nothing" }
  | { readonly kind: "login" }
  /** Any right, anywhere. */
  | { readonly kind: "some" }
  /** Read, on the declared keys. Each command of the script is checked when it is called. */
  | { readonly kind: "script" }
  /** On every key among the arguments. */
  | { readonly kind: "keys"; readonly rights: number }
  /** On the source in the selected bucket, and on the target in the bucket that has the given number. */
  | { readonly kind: "copy" | "move" }
  /** On the names of channels as keys of the selected bucket: write to publish, read to subscribe. */
  | { readonly kind: "publish" | "subscribe" | "psubscribe" }
  /** On the selected bucket as a whole. */
  | { readonly kind: "bucket"; readonly rights: number }
  /** Read, on everything that the glob at this argument (or after MATCH) can match. */
  | { readonly kind: "pattern"; readonly at: number }
  /** On the bucket in this argument. */
  | { readonly kind: "named"; readonly rights: number; readonly at: number }
  /** Any right in the bucket in this argument. */
  | { readonly kind: "seen"; readonly at: number }
  | { readonly kind: "everywhere"; readonly rights: number }
  /** A login for the user itself, whose name is this argument or absent; `cluster` for other users. */
  | { readonly kind: "self"; readonly at: number };

const NOTHING: Need = { kind: "nothing" };
const LOGIN: Need = { kind: "login" };
const SOME: Need = { kind: "some" };
const SCRIPT: Need = { kind: "script" };
const READ_KEYS: Need = { kind: "keys", rights: Right.read };
const BOTH_KEYS: Need = { kind: "keys", rights: Right.read | Right.write };
const SELF: Need = { kind: "self", at: 2 };
const CLUSTER: Need = { kind: "everywhere", rights: Right.cluster };

function onKeys(operation: KeyOperationName, tellsValue = false): Need {
  return { kind: "keys", rights: keyRights(operation, tellsValue) };
}

function onBucket(operation: BucketOperationName): Need {
  return { kind: "bucket", rights: bucketRights(operation) };
}

function onNamedBucket(operation: BucketOperationName): Need {
  return { kind: "named", rights: bucketRights(operation), at: 2 };
}

/** By name, or by name and first argument. An entry with only a name applies to all other arguments. */
const NEEDS: Readonly<Record<string, Need>> = {
  auth: NOTHING,
  hello: NOTHING,
  quit: NOTHING,
  reset: NOTHING,
  post: NOTHING,
  "host:": NOTHING,
  ping: LOGIN,
  echo: LOGIN,
  time: LOGIN,
  command: LOGIN,
  help: LOGIN,
  info: LOGIN,
  read: LOGIN,
  snapshot: LOGIN,
  "snapshot take": SOME,
  "snapshot renew": SOME,
  versions: READ_KEYS,
  wait: LOGIN,
  waitaof: LOGIN,
  lastsave: LOGIN,
  save: LOGIN,
  bgsave: LOGIN,
  bgrewriteaof: LOGIN,
  function: LOGIN,
  script: LOGIN,
  ...{ eval: SCRIPT, eval_ro: SCRIPT, evalsha: SCRIPT, evalsha_ro: SCRIPT },
  sentinel: LOGIN,
  readonly: LOGIN,
  readwrite: LOGIN,
  asking: LOGIN,
  cluster: LOGIN,
  multi: LOGIN,
  exec: LOGIN,
  discard: LOGIN,
  unwatch: LOGIN,
  begin: LOGIN,
  commit: LOGIN,
  rollback: LOGIN,
  locks: LOGIN,
  lock: onKeys("lock"),
  publish: { kind: "publish" },
  spublish: { kind: "publish" },
  subscribe: { kind: "subscribe" },
  ssubscribe: { kind: "subscribe" },
  psubscribe: { kind: "psubscribe" },
  unsubscribe: LOGIN,
  sunsubscribe: LOGIN,
  punsubscribe: LOGIN,
  pubsub: LOGIN,
  client: LOGIN,
  "client list": CLUSTER,
  "client kill": CLUSTER,
  "client pause": CLUSTER,
  "client unpause": CLUSTER,
  config: CLUSTER,
  acl: CLUSTER,
  "acl whoami": LOGIN,
  "acl cat": LOGIN,
  "acl help": LOGIN,
  "acl getuser": SELF,
  "acl dryrun": SELF,
  user: CLUSTER,
  "user info": SELF,
  "user rights": SELF,
  "user password": LOGIN,
  "user help": LOGIN,
  role: CLUSTER,
  token: CLUSTER,
  "token help": LOGIN,
  member: CLUSTER,
  "member help": LOGIN,
  "member list": LOGIN,
  "member shards": LOGIN,
  backup: CLUSTER,
  "backup help": LOGIN,
  "backup read": { kind: "everywhere", rights: Right.cluster | Right.read },
  flush: CLUSTER,
  merge: CLUSTER,
  debug: CLUSTER,
  shutdown: CLUSTER,
  latency: CLUSTER,
  slowlog: CLUSTER,
  report: CLUSTER,
  "report figures": LOGIN,
  "report help": LOGIN,
  "memory usage": READ_KEYS,
  memory: LOGIN,
  "object help": LOGIN,
  object: READ_KEYS,

  set: onKeys("put"),
  setnx: onKeys("put"),
  setex: onKeys("put"),
  psetex: onKeys("put"),
  mset: onKeys("put"),
  msetnx: onKeys("put"),
  getset: onKeys("put", true),
  del: onKeys("delete"),
  unlink: onKeys("delete"),
  getdel: onKeys("delete", true),
  append: onKeys("append"),
  setrange: onKeys("setRange"),
  setbit: onKeys("setBit"),
  bitfield: onKeys("bitField"),
  bitfield_ro: READ_KEYS,
  bitop: onKeys("combineBits"),
  incr: onKeys("increment"),
  decr: onKeys("increment"),
  incrby: onKeys("increment"),
  decrby: onKeys("increment"),
  incrbyfloat: onKeys("incrementFloat"),
  expire: onKeys("expire"),
  pexpire: onKeys("expire"),
  expireat: onKeys("expire"),
  pexpireat: onKeys("expire"),
  getex: onKeys("expire", true),
  persist: onKeys("persist"),
  rename: onKeys("rename"),
  renamenx: onKeys("rename"),
  move: { kind: "move" },
  copy: { kind: "copy" },

  scan: { kind: "pattern", at: 0 },
  keys: { kind: "pattern", at: 1 },
  dbsize: onBucket("countKeys"),
  randomkey: onBucket("scan"),
  flushdb: onBucket("emptyBucket"),
  flushall: { kind: "everywhere", rights: bucketRights("emptyBucket") },
  swapdb: { kind: "everywhere", rights: bucketRights("emptyBucket") | keyRights("rename") },
  /** Checked for the bucket that has the number. */
  select: LOGIN,
  use: { kind: "seen", at: 1 },
  list: LOGIN,
  "bucket list": LOGIN,
  /** It counts the keys. */
  "bucket info": onNamedBucket("countKeys"),
  "bucket hotkeys": onNamedBucket("scan"),
  "bucket create": onNamedBucket("createBucket"),
  "bucket alter": onNamedBucket("configureBucket"),
  "bucket drop": onNamedBucket("dropBucket"),
  // Limits are set by other users than those whom they affect.
  "bucket quota": CLUSTER,
  "bucket number": CLUSTER,
  "bucket help": LOGIN,
  bucket: onNamedBucket("dropBucket"),
};

/** Commands that change the node or the cluster and not the content of a bucket. Each is recorded in the audit log. */
const ACTS: ReadonlySet<string> = new Set([
  ...[
    "bucket create",
    "bucket alter",
    "bucket drop",
    "bucket quota",
    "bucket number",
    "flushdb",
    "flushall",
    "swapdb",
    "flush",
    "merge",
    "debug",
    "shutdown",
  ],
  ...[
    "config set",
    "config unset",
    "config rewrite",
    "config resetstat",
    "client kill",
    "client pause",
    "client unpause",
  ],
  ...["backup pin", "backup users"],
  ...["member add", "member remove", "member transfer", "member replicas"],
  ...["user add", "user set", "user del", "user password", "user unlock", "role add", "role set", "role del"],
  ...["token issue", "token revoke", "token rotate", "acl setuser", "acl deluser"],
]);

/** Commands with subcommands. */
const WITH_SUBCOMMANDS: ReadonlySet<string> = new Set(
  [...Object.keys(NEEDS), ...ACTS].filter((name) => name.includes(" ")).map((name) => name.slice(0, name.indexOf(" "))),
);

type BucketNumbers = Pick<Coordinator, "buckets">;

export type Verdict = "allowed" | "command" | "key" | "channel";

const KEY = new ArgumentRange();

/** Whether the command may run; "key": a key is not permitted, not the command. Without `numbers` each database is itself. */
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
      return deniedIndex(principal, Right.read, bucket, { ...entry, keys: scriptKeys(request) }, request) === 0
        ? "allowed"
        : "key";
    case "keys":
      return mayKeys(principal, need.rights, bucket, entry, request) ? "allowed" : "key";
    case "copy":
      return mayCopy(principal, bucket, request, numbers) ? "allowed" : "key";
    case "move":
      return [bucket, databaseAt(request, 2, numbers)].every((one) =>
        mayKeys(principal, keyRights("rename"), one, entry, request),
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
      const isSelf = principal.isLoggedIn && (request.count <= need.at || request.text(need.at) === principal.name);
      return isSelf || principal.mayEverywhere(Right.cluster) ? "allowed" : "command";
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
  const index = need.kind === "keys" ? deniedIndex(principal, need.rights, bucket, entry, request) : 0;
  return index === 0 ? null : request.text(index);
}

/** The name of the command in Redis's messages and in the audit log. */
export function fullName(entry: CommandInfo, request: RequestArguments): string {
  const hasWord = WITH_SUBCOMMANDS.has(entry.name) && request.count > 1 && request.byteCount(1) <= WORD_BYTES_MAX;
  return hasWord && isWord(request.word(1)) ? `${entry.name}|${request.word(1)}` : entry.name;
}

/** Whether the command must be recorded before it is executed. */
export function isAct(entry: CommandInfo, request: RequestArguments): boolean {
  return ACTS.has(entry.name) || ACTS.has(fullName(entry, request).replace("|", " "));
}

/** An act with the name of its target and without anything that could be a secret; null if it is no act. */
export function describeAct(entry: CommandInfo, request: RequestArguments): string | null {
  if (!isAct(entry, request)) return null;
  const name = fullName(entry, request);
  const hasName =
    name.includes("|") && request.count > 2 && !WITH_SECRETS.has(name) && NAMES_SOMETHING.test(request.text(2));
  return hasName ? `${name} ${request.text(2)}` : name;
}

/** A token or password follows directly after these. */
const WITH_SECRETS: ReadonlySet<string> = new Set(["token|revoke", "user|password"]);

/** Arguments in a wrong order may be passwords. */
const NAMES_SOMETHING = /^[^<>#]/;

/** Whether the table has the rights of a command. Commands that only read keys need no entry. */
export function isKnown(entry: CommandInfo): boolean {
  return NEEDS[entry.name] !== undefined || (entry.keys[0] > 0 && !entry.flags.includes("write"));
}

const WORD_BYTES_MAX = 32;

function isWord(word: string): boolean {
  return /^[a-z-]+$/.test(word);
}

function needOf(entry: CommandInfo, request: RequestArguments): Need {
  if (WITH_SUBCOMMANDS.has(entry.name)) {
    const special = NEEDS[fullName(entry, request).replace("|", " ")];
    if (special !== undefined) return special;
  }
  if (entry.name === "set" && hasGetOption(request)) return SET_AND_GET;
  const need = NEEDS[entry.name];
  if (need !== undefined) return need;
  if (entry.keys[0] === 0) return CLUSTER;
  return entry.flags.includes("write") ? BOTH_KEYS : READ_KEYS;
}

const SET_AND_GET = onKeys("put", true);

function hasGetOption(request: RequestArguments): boolean {
  for (let i = 3; i < request.count; i++) {
    if (request.byteCount(i) === 3 && request.word(i) === "get") return true;
  }
  return false;
}

function mayKeys(
  principal: Principal,
  rights: number,
  bucket: string,
  entry: CommandInfo,
  request: RequestArguments,
): boolean {
  const [first] = entry.keys;
  if (first === 0 || first > lastKeyOf(entry, request)) return principal.may(rights, bucket, null);
  return deniedIndex(principal, rights, bucket, entry, request) === 0;
}

/** The argument with the first key without these rights; 0 if there is none. */
function deniedIndex(
  principal: Principal,
  rights: number,
  bucket: string,
  entry: CommandInfo,
  request: RequestArguments,
): number {
  const [first, , step] = entry.keys;
  const last = lastKeyOf(entry, request);
  for (let i = first; i <= last; i += step) if (!principal.may(rights, bucket, KEY.point(request, i))) return i;
  return 0;
}

function lastKeyOf({ keys: [, end] }: CommandInfo, { count }: RequestArguments): number {
  return end < 0 ? count + end : Math.min(end, count - 1);
}

/** The bucket that has the number in this argument. */
function databaseAt(request: RequestArguments, index: number, numbers: BucketNumbers | null): string {
  const number = String(request.integer(index));
  return NUMBERED_BUCKETS.includes(number) ? (numbers?.buckets.ref(number).selects ?? number) : number;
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
