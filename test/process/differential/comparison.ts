/**
 * Whether two replies to the same command are the same. Byte for byte, but for what must differ between two servers: the
 * time that passes, the order of keys in a hash table, and what a server says about itself.
 */
import { doubleText } from "../../../src/core/text/scores.ts";
import { storedScoreText } from "../../../src/record/collections/score-text.ts";
import { hasWord, isIntended, withoutNegativeZero } from "./intended-differences.ts";
import { partsOf } from "./reply-frames.ts";
import { nameOf, type Step, wordAt } from "./step.ts";

/** How far apart the two servers may be when both count from their own clocks. */
const TOLERANCE_MS = 20_000;
const DECODER = new TextDecoder("latin1");

type Same = (redis: string, ours: string, step: Step) => boolean;

const COMPARISONS: Readonly<Record<string, Same>> = {
  ttl: within(TOLERANCE_MS / 1000),
  pttl: within(TOLERANCE_MS),
  expiretime: within(TOLERANCE_MS / 1000),
  pexpiretime: within(TOLERANCE_MS),
  ...each("httl hexpiretime", allWithin(TOLERANCE_MS / 1000)),
  ...each("hpttl hpexpiretime", allWithin(TOLERANCE_MS)),
  time: sameKind,
  lastsave: sameKind,
  randomkey: sameKind,
  hello: (redis, ours) => withoutOwn(redis) === withoutOwn(ours),
  keys: sameMembers,
  // From the middle of a walk both may begin where they like.
  scan: (redis, ours, step) => (wordAt(step, 1) === "0" ? sameMembers(redis, ours) : sameKind(redis, ours)),
  ...each("hkeys hvals smembers sinter sunion sdiff", sameMembers),
  ...each("georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch", sameMembersUnlessSorted),
  ...each("hrandfield srandmember zrandmember spop", sameCount),
  ...each("hscan sscan zscan", samePage),
  hgetall: (redis, ours) => sameCount(redis, ours) && sortedPairs(redis) === sortedPairs(ours),
  ...each("xinfo xpending", (redis, ours, step) => withoutTimes(redis, step) === withoutTimes(ours, step)),
};

function each(names: string, same: Same): Record<string, Same> {
  return Object.fromEntries(names.split(" ").map((name) => [name, same]));
}

export function isComparedLoosely(name: string): boolean {
  return Object.hasOwn(COMPARISONS, name);
}

/** By command and subcommand. */
const SUBCOMMANDS: Readonly<Record<string, Same>> = {
  "client id": sameKind,
  "client info": sameKind,
  "client list": sameKind,
  "object idletime": sameKind,
  "object refcount": sameKind,
  "memory usage": sameKind,
  "memory stats": sameKind,
  "memory doctor": sameKind,
  "slowlog get": sameKind,
  "latency latest": sameKind,
  "command count": sameKind,
};

/** `queued`: the steps since MULTI. */
export function isSame(step: Step, redis: Uint8Array, ours: Uint8Array, queued: readonly Step[] = []): boolean {
  const [theirs, mine] = [redis, ours].map((reply) => withShortestDoubles(DECODER.decode(reply)));
  if (theirs === mine) return true;
  if (nameOf(step) === "exec") return sameParts(queued, partsOf(redis), partsOf(ours));
  if (wordAt(step, 1) === "help" && sameKind(theirs, mine)) return true;
  const same = SUBCOMMANDS[`${nameOf(step)} ${wordAt(step, 1)}`] ?? COMPARISONS[nameOf(step)];
  return (same?.(theirs, mine, step) ?? false) || isIntended(step, theirs, mine);
}

/** Redis 7.0 writes a double with 17 digits. This gives it the text of later versions. */
export function withShortestDoubles(reply: string): string {
  return reply.replace(/(\$\d+\r\n|,)(-?\d[\d.]*(?:e[-+]\d+)?)(?=\r\n)/g, (whole, head, text) => {
    const shortest = doubleText(Number(text));
    if (text !== storedScoreText(Number(text))) return whole;
    return head === "," ? `,${shortest}` : `$${shortest.length}\r\n${shortest}`;
  });
}

function within(tolerance: number): Same {
  return (redis, ours) => {
    const [a, b] = [integerOf(redis), integerOf(ours)];
    return a !== null && b !== null && a > 0 && b > 0 && Math.abs(a - b) <= tolerance;
  };
}

function allWithin(tolerance: number): Same {
  return (redis, ours, step) => {
    const [a, b] = [textParts(redis), textParts(ours)];
    return (
      a !== null && a.length === b?.length && a.every((one, i) => one === b[i] || within(tolerance)(one, b[i], step))
    );
  };
}

/** Errors are the same only when they are the same text. */
function sameKind(redis: string, ours: string): boolean {
  return redis[0] === ours[0] && redis[0] !== "-" && redis.startsWith("$-1") === ours.startsWith("$-1");
}

function sameMembers(redis: string, ours: string): boolean {
  return redis[0] === ours[0] && sorted(redis) === sorted(ours);
}

function sameMembersUnlessSorted(redis: string, ours: string, step: Step): boolean {
  return !step.args.some((_, i) => ["asc", "desc"].includes(wordAt(step, i))) && sameMembers(redis, ours);
}

/** Random members: one in both replies, or equally many. */
function sameCount(redis: string, ours: string): boolean {
  return sameKind(redis, ours) && textParts(redis)?.length === textParts(ours)?.length;
}

/** From the middle of a walk both may begin where they like. */
function samePage(redis: string, ours: string, step: Step): boolean {
  if (!sameKind(redis, ours) || wordAt(step, 2) !== "0") return sameKind(redis, ours);
  const [a, b] = [redis, ours].map((reply) => textParts(withoutNegativeZero(reply)) ?? []);
  const order = nameOf(step) === "sscan" || hasWord(step, "novalues") ? sorted : sortedPairs;
  return a[0] === b[0] && order(a[1]) === order(b[1]);
}

function sorted(reply: string): string {
  const parts = textParts(reply);
  if (parts === null) return reply;
  return parts.map(sorted).toSorted().join("");
}

function sortedPairs(reply: string): string {
  const pairs = (textParts(reply) ?? []).flatMap((part, i, parts) => (i % 2 === 0 ? part + parts[i + 1] : []));
  return pairs.toSorted().join("");
}

/** XINFO and XPENDING without moments, idle times and the sizes of Redis's radix tree. */
function withoutTimes(reply: string, step: Step): string {
  if (nameOf(step) === "xpending") return reply.replace(/:\d+\r\n(:\d+\r\n)/g, "$1");
  return reply.replace(/(idle|radix-tree-\w+)\r\n:\d+/g, "$1").replace(/:\d{13}\r/g, "");
}

/** The replies of a transaction, each compared as that of its command. */
function sameParts(queued: readonly Step[], redis: Uint8Array[] | null, ours: Uint8Array[] | null): boolean {
  if (redis?.length !== queued.length || ours?.length !== queued.length) return false;
  return queued.every((step, i) => isSame(step, redis[i], ours[i]));
}

/** HELLO without the number of the connection and the version. */
function withoutOwn(reply: string): string {
  return reply
    .replace(/(\$2\r\nid\r\n:)\d+/, "$1")
    .replace(/(\$7\r\nversion\r\n)\$\d+\r\n[\d.]+/, "$1")
    .replace(/(\$7\r\nmodules\r\n).*/s, "$1");
}

function integerOf(reply: string): number | null {
  const found = /^:(-?\d+)\r\n$/.exec(reply);
  return found === null ? null : Number(found[1]);
}

function textParts(reply: string): string[] | null {
  return partsOf(Buffer.from(reply, "latin1"))?.map((part) => DECODER.decode(part)) ?? null;
}
