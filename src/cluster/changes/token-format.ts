/**
 * The token of a watch: numbers in base 36, joined by "-". Clients treat it as opaque.
 *
 *   w1-origin-bucket id-epochs-sequence in shard 0-sequence in shard 1….time
 *
 * The token of a bucket that lies in a single shard has only the sequence in that shard.
 *
 * `origin` is a checksum of the cluster's id and the bucket's name. `epochs` is a checksum of the moments at which the
 * feed began in each shard, so it also tells apart two clusters with equal names.
 *
 * No change up to the sequences is later than `time`, in ms. If an older copy of the data is put back, new changes get
 * the sequences of the lost ones, but later times. Tokens of earlier releases have no time, and are not checked.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { FeedPage } from "../../record/feed-format.ts";

const RADIX = 36;
const VERSION = "w1";
const NUMBER = /^[0-9a-z]{1,10}$/;
const TIMED = /^([^.]*)\.([0-9a-z]{1,10})$/;
/** The fields before the sequences. */
export const PREFIX_FIELDS = 4;

export const EMPTIED = "the bucket was emptied or dropped; read the keys again and watch from now";
export const MOVED = "the bucket was moved to other shards; read the keys again and watch from now";

/** The part that all tokens of a feed share. `heads`: a page of each shard. */
export function tokenPrefix(clusterId: string, bucketName: string, heads: readonly FeedPage[]): string {
  const origin = crc32(utf8(`${clusterId}/${bucketName}`));
  const epochs = crc32(utf8(heads.map(({ epoch }) => epoch).join()));
  return VERSION + [origin, heads[0]?.bucket ?? 0, epochs].map(tokenField).join("");
}

export function tokenField(number: number): string {
  return `-${number.toString(RADIX)}`;
}

export const LOST_PERIOD =
  "`since` is a token of changes that this database has lost; read the keys again and watch from now";

export function tokenTime(timeMs: number): string {
  return `.${Math.ceil(timeMs).toString(RADIX)}`;
}

/** What a token says about the feed of a bucket with so many shards. Null if it has no time, or does not fit. */
export function timedPositions(token: string, width: number): { positions: number[]; timeMs: number } | null {
  const [, sequences = "", time = ""] = TIMED.exec(token) ?? [];
  const fields = sequences.split("-", PREFIX_FIELDS + width + 1).slice(PREFIX_FIELDS);
  const fits = fields.length === width && fields.every((field) => NUMBER.test(field));
  return fits ? { positions: fields.map(numberOf), timeMs: numberOf(time) } : null;
}

/** The sequence in each shard, or why the token does not fit this feed. `whyEnded` explains an earlier id. */
export function positionsIn(
  token: string,
  prefix: string,
  heads: readonly FeedPage[],
  whyEnded: (bucket: number) => string,
): number[] | EnvelopeError {
  const [version, ...fields] = (TIMED.exec(token)?.[1] ?? token).split("-", PREFIX_FIELDS + heads.length + 1);
  const isValid = version === VERSION && fields.length >= PREFIX_FIELDS && fields.every((field) => NUMBER.test(field));
  if (!isValid) return refusal("is not the token of a watch");
  const [origin, bucket = 0, epochs, ...positions] = fields.map(numberOf);
  const [, ownOrigin, ownBucket = 0, ownEpochs] = prefix.split("-").map(numberOf);
  // An earlier id may have had another number of shards.
  if (origin === ownOrigin && bucket < ownBucket) return new EnvelopeError("HISTORY_GONE", whyEnded(bucket));
  if (origin !== ownOrigin || positions.length !== heads.length || bucket > ownBucket) {
    return refusal("is a token of another cluster or bucket");
  }
  if (epochs !== ownEpochs) return refusal("is a token of another cluster, or `changes` was switched off meanwhile");
  const isAhead = heads.some(({ head }, shard) => positions[shard]! > head);
  return isAhead ? refusal("is a token from the future: the bucket has not had so many changes") : positions;
}

function numberOf(field: string): number {
  return Number.parseInt(field, RADIX);
}

function refusal(why: string): EnvelopeError {
  return new EnvelopeError("INVALID_ARGUMENT", `\`since\` ${why}`);
}
