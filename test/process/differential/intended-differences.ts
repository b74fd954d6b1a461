/**
 * Where EnvelopeDB does not answer as Redis does, on purpose; docs/reference/redis.md says the same. An entry either
 * keeps a step from being sent (its effect would differ, and with it everything after it), or says which of two
 * different answers are meant.
 */
import { nameOf, type Step, textAt, wordAt } from "./step.ts";

interface IntendedDifference {
  /** As the page says it. */
  readonly what: string;
  readonly omits?: (step: Step) => boolean;
  readonly admits?: (step: Step, redis: string, ours: string) => boolean;
}

const CALENDAR_END_MS = BigInt(Number.MAX_SAFE_INTEGER);
const FLEETING_MS = 900_000n;
const I64_MAX = 0x7fff_ffff_ffff_ffffn;
/** Where a time stands in the arguments, and how many milliseconds one of its units has. */
const TIMES: Readonly<Record<string, readonly [place: number, unit: bigint]>> = {
  setex: [2, 1000n],
  psetex: [2, 1n],
  expire: [2, 1000n],
  pexpire: [2, 1n],
  expireat: [2, 1000n],
  pexpireat: [2, 1n],
  hexpire: [2, 1000n],
  hpexpire: [2, 1n],
  hexpireat: [2, 1000n],
  hpexpireat: [2, 1n],
};
const TIME_OPTIONS: Readonly<Record<string, bigint>> = { ex: 1000n, px: 1n, exat: 1000n, pxat: 1n };
/** The server of the comparison is Redis 7.0. test/server/commands/later-versions.test.ts has the later replies. */
const LATER = "A client gets the replies of Redis 7.4";
const BLOCKING_WORDS = ["blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax", "block"];

export const INTENDED_DIFFERENCES: readonly IntendedDifference[] = [
  {
    // Scripts may call blocking commands, and XREAD takes the id +.
    what: LATER,
    omits: (step) =>
      (/^(eval|command)/.test(nameOf(step)) && BLOCKING_WORDS.some((word) => hasWord(step, word))) ||
      (hasWord(step, "streams") && hasWord(step, "+")),
    admits: (_, redis, ours) =>
      redis.includes("Unbalanced") && redis.replace(/Unbalanced.*/g, "") === ours.replace(/Unbalanced.*/g, ""),
  },
  {
    // COMMAND GETKEYS takes a command without arguments.
    what: LATER,
    omits: (step) => nameOf(step) === "command" && wordAt(step, 1).startsWith("getkeys") && step.args.length === 3,
  },
  {
    // The range is checked before the key is read.
    what: LATER,
    admits: (step, _, ours) =>
      (hasWord(step, "bitcount") || hasWord(step, "bitpos")) &&
      /-ERR (value is not an integer|syntax error)/.test(ours),
  },
  {
    // A consumer exists from its first attempt, and has a second time.
    what: LATER,
    admits: (step, redis, ours) =>
      hasWord(step, "createconsumer")
        ? redis.replaceAll(":1\r", ":0\r") === ours.replaceAll(":1\r", ":0\r")
        : hasWord(step, "xinfo") && busyConsumers(redis) === busyConsumers(ours),
  },
  {
    // Times are kept in 53 bits of milliseconds, which every language's numbers hold exactly.
    what: "An expiry beyond the year 287396 is reduced to that year.",
    omits: (step) => timesIn(step).some((ms) => ms > CALENDAR_END_MS - 10_000_000_000_000n && ms <= I64_MAX),
  },
  {
    // A value travels through logs and peers in one piece.
    what: "The longest value has `valueBytesMax` (16 MiB), in Redis `proto-max-bulk-len` (512 MB).",
    omits: (step) => ["setbit", "getbit", "setrange"].includes(nameOf(step)) && isBetweenLimits(step, textAt(step, 2)),
  },
  {
    // Redis tells how a value came to be: APPEND leaves raw behind, INCRBYFLOAT no int.
    what: "ENCODING follows from the present value and Redis's default settings.",
    admits: (step, redis, ours) =>
      wordAt(step, 0) === "object" && wordAt(step, 1) === "encoding" && isEncoding(redis) && isEncoding(ours),
  },
  {
    // Redis keeps it in a large sorted set, and drops it in a small one.
    what: "A score of -0 is stored as 0.",
    admits: (_, redis, ours) => withoutNegativeZero(redis) === withoutNegativeZero(ours),
  },
  {
    // All replicas must compute the same bits, so the trigonometry is not that of the C library.
    what: "A distance that STOREDIST stores can differ from Redis's in its last digits.",
    admits: (step, redis, ours) => hasWord(step, "found") && withFewerDigits(redis) === withFewerDigits(ours),
  },
  {
    what: "COMMAND GETKEYS finds no keys in an XREAD or XREADGROUP with invalid options.",
    admits: (step, _, ours) =>
      nameOf(step) === "command" && wordAt(step, 2).startsWith("xread") && ours.startsWith("-ERR Invalid arguments"),
  },
  {
    // `strcoll` ends at a zero byte, so Redis takes such elements for equal.
    what: "ALPHA compares all bytes, whatever the locale.",
    admits: (step, redis, ours) =>
      hasWord(step, "alpha") &&
      ((redis + ours).includes("\0") || (hasWord(step, "get") && redis.length === ours.length)),
  },
  {
    // The arguments are checked before the key is read.
    what: "On a collection, SETRANGE beyond the longest value and INCRBYFLOAT with an invalid number report their argument instead of WRONGTYPE.",
    admits: (step, redis, ours) =>
      (hasWord(step, "setrange") || hasWord(step, "incrbyfloat")) &&
      redis.includes("-WRONGTYPE") &&
      /-ERR (string exceeds maximum|value is not a valid float)/.test(ours),
  },
  {
    what: "It never stores the count in the value, so read-only scripts may call it",
    omits: (step) => nameOf(step) === "eval_ro" && hasWord(step, "pfcount"),
  },
  {
    // Redis shows the bytes up to the first zero.
    what: "An error shows the name of a key or a group as UTF-8 text.",
    admits: (step, redis, ours) =>
      step.args.some((word) => word.some((byte) => byte === 0 || byte > 127)) &&
      redis.replace(/'.*'/s, "") === ours.replace(/'.*'/s, "") &&
      /-NOGROUP|-ERR Unrecognized/.test(redis),
  },
  {
    // Redis 7.0 cannot negate this number, and later versions refuse it.
    what: LATER,
    omits: (step) => hasWord(step, "lpos") && hasWord(step, "-9223372036854775808"),
  },
  {
    // In Redis several do not, by an oversight.
    what: "A pattern of several stars matches the empty key, as one star does.",
    admits: (step, redis, ours) =>
      ["keys", "scan"].includes(nameOf(step)) &&
      step.args.some((_, i) => /^\*\*+$/.test(textAt(step, i))) &&
      ours.includes("$0\r\n\r\n") &&
      !redis.includes("$0\r\n\r\n"),
  },
  {
    // Job queues expect short streams of events to stay short.
    what: "`MAXLEN ~` from 1 to 99 trims exactly, unless LIMIT is given.",
    omits: (step) =>
      step.args.some(
        (_, i) => wordAt(step, i) === "maxlen" && textAt(step, i + 1) === "~" && /^[1-9]\d?$/.test(textAt(step, i + 2)),
      ),
  },
  {
    what: "A page has keys of one shard.",
    admits: (step, redis, ours) => nameOf(step) === "scan" && isPartOfPage(ours, redis),
  },
  {
    what: "CLIENT PAUSE of more than 0 ms is refused, because clients of other nodes would continue to write.",
    omits: (step) =>
      wordAt(step, 0) === "client" && wordAt(step, 1) === "pause" && /^0*[1-9]\d*$/.test(textAt(step, 2)),
  },
  {
    // The limit of Redis before 7.
    what: "More than 1,048,576 arguments are an invalid multibulk length.",
    admits: (step) => step.form === "raw" && textAt(step, 0) === "*1048577\r\n",
  },
  {
    // A transaction is one command about keys of one shard. The generator keeps them apart.
    what: "Between MULTI and EXEC, logins, LCS and most commands about whole buckets or the node are refused.",
  },
  {
    // The leader of the shard decides by what it proposes, not by what came of it. The generator keeps them apart.
    what: "The key was named by a RENAME, COPY, BITOP or MSETNX that changed nothing.",
  },
  {
    // In Redis the name of SETNAME stays when a later option is wrong.
    what: "A HELLO that is refused changes nothing.",
    omits: (step) => nameOf(step) === "hello" && step.args.some((_, i) => i > 1 && wordAt(step, i) === "setname"),
    admits: (step, redis, ours) =>
      nameOf(step) === "hello" && redis.startsWith("-WRONGPASS") && ours.startsWith("-ERR Syntax error"),
  },
  {
    what: "With arguments, it manages [roles of users]",
    omits: (step) => nameOf(step) === "role" && step.args.length > 1,
  },
  {
    // The generator keeps the two apart.
    what: "An empty request does not use up CLIENT REPLY SKIP.",
  },
  {
    // Redis keeps the connection and is silent for ever. The generator keeps the two apart.
    what: "A broken request is answered and its connection closed, regardless of CLIENT REPLY.",
  },
];

/** The words of an XINFO reply without times, counts of items, and consumers that have no pending entry. */
function busyConsumers(reply: string): string {
  return reply
    .replace(/(^|(?<=\n))[*%$]\d+\r\n/g, "")
    .replace(/(inactive|active-time)\r\n:-?\d+\r\n/g, "")
    .replace(/(idle|seen-time|consumers|radix-tree-\w+)\r\n:\d+/g, "$1")
    .replace(/name\r\n[^\r]*\r\n(pending\r\n:0\r\nidle|seen-time\r\npel-count\r\n:0\r\npending)\r\n/g, "")
    .replace(/:\d{13}\r/g, "");
}

/** An offset at which Redis still makes a value, and the node none. */
function isBetweenLimits(step: Step, offset: string): boolean {
  if (!/^\d{1,10}$/.test(offset)) return false;
  const byteOffset = nameOf(step) !== "setrange" ? Number(offset) / 8 : Number(offset);
  return byteOffset > 1_000_000 && byteOffset < 512 * 1024 * 1024;
}

/** Whether a reply of SCAN has only keys of the other, and a cursor for more. */
function isPartOfPage(part: string, whole: string): boolean {
  const keys = /^\*2\r\n\$\d+\r\n[1-9]\d*\r\n\*\d+\r\n(.*)$/s.exec(part)?.[1].split(/(?=\$\d+\r\n)/);
  return whole.startsWith("*2") && keys?.every((key) => whole.includes(key)) === true;
}

/** It also finds the words of the commands in a script. */
export function hasWord(step: Step, word: string): boolean {
  return step.args.some((_, i) => wordAt(step, i) === word);
}

function withFewerDigits(reply: string): string {
  return reply.replace(/(?:\$\d+\r\n|,)(\d+\.\d+)\r\n/g, (_, digits) => `${Number(digits).toPrecision(12)} `);
}

export function withoutNegativeZero(reply: string): string {
  return reply.replaceAll("$2\r\n-0\r\n", "$1\r\n0\r\n").replaceAll(",-0\r\n", ",0\r\n");
}

function isEncoding(reply: string): boolean {
  return /^\$\d+\r\n(int|embstr|raw|listpack|quicklist|intset|hashtable|skiplist)\r\n$/.test(reply);
}

/** Whether a step is never sent, because its effect differs on purpose. */
export function isOmitted(step: Step): boolean {
  return INTENDED_DIFFERENCES.some(({ omits }) => omits?.(step) ?? false);
}

/** Whether two answers to a step differ as they are meant to. */
export function isIntended(step: Step, redis: string, ours: string): boolean {
  return INTENDED_DIFFERENCES.some(({ admits }) => admits?.(step, redis, ours) ?? false);
}

/** Whether what a step does hangs on how soon another one comes: times to live of moments. */
export function isFleeting(step: Step): boolean {
  return timesIn(step).some((ms) => ms > 0n && ms < FLEETING_MS);
}

/** Every time to live in a step, in milliseconds. */
function timesIn(step: Step): bigint[] {
  const found: bigint[] = [];
  const take = (place: number, unit: bigint): void => {
    const text = textAt(step, place);
    if (/^-?\d{1,19}$/.test(text)) found.push(BigInt(text) * unit);
  };
  const fixed = TIMES[nameOf(step)];
  if (fixed !== undefined) take(...fixed);
  for (let i = 2; i < step.args.length; i++) {
    const unit = TIME_OPTIONS[wordAt(step, i)];
    if (unit !== undefined) take(i + 1, unit);
  }
  return found;
}
