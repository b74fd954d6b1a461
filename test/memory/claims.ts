/**
 * What an example claims about the memory of its request. examples.long.test.ts checks each claim.
 *
 *   control  It uses no stored key or member, so it may be refused here. Its reply is short, a fixed text or its own
 *            argument.
 *   small    Its reply is short, and it allocates little, however large the keys are that it names.
 *   work     Its reply is short. It allocates in proportion to its request, and to the data that it reads or writes.
 *   read     Its reply is long and charged to the pool. It waits while the pool is full.
 *   take     A write with a long reply. It allocates like work. Its reply counts once it exists, because applying the
 *            log cannot wait.
 */
import type { Measured } from "./measured-nodes.ts";
import { DATA_BYTES } from "./stored-data.ts";

export type Claim = "control" | "small" | "work" | "read" | "take";

export type Examples<Example> = Readonly<Partial<Record<Claim, readonly Example[]>>>;

export function claimed<Example>(examples: Examples<Example>): (readonly [Claim, Example])[] {
  return Object.entries(examples).flatMap(([claim, list]) => list.map((one) => [claim as Claim, one] as const));
}

const KIB = 1024;
/** A reply of this size may use the reserve of the pool, and need not wait. */
const SHORT_REPLY_BYTES = 64 * KIB;
const FIXED_TEXT_BYTES = 1024 * KIB;
/** Any request may allocate so much: a few pages of long members, and the buffers of a new connection. */
const FREE_BYTES = 1536 * KIB;
/** The pool counts values and entries, and a reply also has their framing, which is longer than a short member. */
const REPLY_FACTOR = 4;
/** The allocations of both nodes for each byte that is sent or charged. They are not all alive at once. */
const ALLOCATION_FACTOR = 16;
/** The same for each byte of the stored data. A read may look at pages of which it answers only a part. */
const DATA_FACTORS: Readonly<Record<Claim, number>> = { control: 0, small: 0, read: 1, work: 24, take: 24 };
/** Both nodes split a searchable text into words, which leaves garbage. Only one piece of the text is alive at a time. */
const SEARCHABLE_FACTOR = 192;

/**
 * Reads that copy a bounded part before they ask for room, and drop it while they wait. A transaction does so because
 * it learns the size of its values only under its locks. A search for the nearest vectors learns the size of its result
 * only after it has ranked a page of hits, and a search in a text only after it has read the words.
 */
const COPIES_FIRST = /MULTI|MGET|^(SINTER|SUNION|SDIFF) |^DUMP long|^atomic batch|nearest |\$range|^searchable /;
/**
 * Reads that do not wait, like writes. A read of several collections in MULTI goes through the log, and a follower
 * learns only from the leader's answer that a script has a long reply.
 */
const NEVER_WAITS = /^(SINTER|SUNION|SDIFF) .* in MULTI$|(EVAL|FCALL).* through a follower$/;
/** The replicas of a quorum bucket read a page of values even to list its keys. */
const READS_VALUES = /^(KEYS|SCAN) .* in a quorum bucket$/;

/** How the figures of an example contradict its claim. Its name ends with the way in which it has run. */
export function breachesOf(name: string, stated: Claim, measured: Measured): string[] {
  const claim = READS_VALUES.test(name) ? "work" : stated === "read" && NEVER_WAITS.test(name) ? "take" : stated;
  const { requestBytes, replyBytes, allocatedBytes, chargedBytes, earlyBytes } = measured;
  const breaches: string[] = [];
  const atMost = (what: string, byteCount: number, bytesMax: number): void => {
    if (byteCount > bytesMax) breaches.push(`${what} ${byteCount} bytes, and may ${bytesMax}`);
  };
  const ownBytes = claim === "control" ? FIXED_TEXT_BYTES + requestBytes : SHORT_REPLY_BYTES;
  if (claim !== "take")
    atMost("it answers", replyBytes, ownBytes + (claim === "read" ? REPLY_FACTOR * chargedBytes : 0));
  const dataFactor = name.startsWith("searchable ") ? SEARCHABLE_FACTOR : DATA_FACTORS[claim];
  const allowedBytes = ALLOCATION_FACTOR * (requestBytes + chargedBytes) + dataFactor * DATA_BYTES;
  atMost("it allocates", allocatedBytes, FREE_BYTES + allowedBytes);
  // Results that are about as long as their requests need no reservation.
  if (claim !== "read" || replyBytes <= SHORT_REPLY_BYTES + REPLY_FACTOR * requestBytes) return breaches;
  if (earlyBytes === null) breaches.push("it does not wait while the pool is full");
  else if (!COPIES_FIRST.test(name))
    atMost("before it waits, it allocates", earlyBytes, FREE_BYTES + ALLOCATION_FACTOR * requestBytes);
  return breaches;
}
