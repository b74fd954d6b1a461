/** Parses the options of BUCKET CREATE, ALTER and QUOTA. */
import type { BucketQuota } from "../../../cluster/api/request.ts";
import { type BucketKeeps, invalidKeep, parseKeep } from "../../../core/bucket-keeps.ts";
import { parseByteSize } from "../../../core/text/byte-size.ts";
import { parseDurability } from "../../../core/durability.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";

const RATE_MAX = 10_000_000;

export interface BucketOptions {
  /** Null: the node's setting. */
  durability: number | null;
  /** The given limits. */
  quota: { -readonly [Field in keyof BucketQuota]?: number };
  keeps: { -readonly [Field in keyof BucketKeeps]?: number };
}

/** `[DURABILITY sync|os|interval:<ms>] [QUOTA bytes] [KEYS count] [RATE count]` and those of ALTER; null: not understood. */
export function createOptions(request: RequestArguments): BucketOptions | null {
  const options: BucketOptions = { durability: null, quota: {}, keeps: {} };
  return takePairs(request, 3, options) ? options : null;
}

/** `[bytes] [KEYS count] [RATE commands a second]`, at least one of them; 0 stands for no limit. Null: not understood. */
export function quotaOptions(request: RequestArguments): BucketOptions | null {
  const options: BucketOptions = { durability: null, quota: {}, keeps: {} };
  const isSized = request.count % 2 === 0;
  if (isSized && !takeQuota("quota", request.text(3), options)) return null;
  const isUnderstood = takePairs(request, isSized ? 4 : 3, options) && options.durability === null;
  return isUnderstood && Object.keys(options.keeps).length === 0 && Object.keys(options.quota).length > 0
    ? options
    : null;
}

/** `[HISTORY duration] [CHANGES duration]`; null: not understood. */
export function alterOptions(request: RequestArguments): BucketOptions | null {
  const options = createOptions(request);
  return options?.durability === null && Object.keys(options.quota).length === 0 ? options : null;
}

/** The error for an invalid duration among the options; null if there is none. */
export function durationProblem(request: RequestArguments): string | null {
  for (let i = 3; i + 1 < request.count; i += 2) {
    const word = request.word(i);
    if ((word === "history" || word === "changes") && parseKeep(request.text(i + 1)) === null)
      return `ERR ${invalidKeep(word)}`;
  }
  return null;
}

function takePairs(request: RequestArguments, from: number, options: BucketOptions): boolean {
  if ((request.count - from) % 2 !== 0) return false;
  for (let i = from; i < request.count; i += 2) {
    const word = request.word(i);
    if (word === "durability") {
      const durability = parseDurability(request.word(i + 1));
      if (durability === null) return false;
      options.durability = durability;
    } else if (word === "history" || word === "changes") {
      const ms = parseKeep(request.text(i + 1));
      if (ms === null) return false;
      options.keeps[`${word}Ms`] = ms;
    } else if (!takeQuota(word, request.text(i + 1), options)) return false;
  }
  return true;
}

function takeQuota(word: string, text: string, { quota }: BucketOptions): boolean {
  const value = word === "quota" ? parseByteSize(text) : /^\d{1,15}$/.test(text) ? Number(text) : null;
  if (value === null) return false;
  if (word === "quota") quota.bytes = value;
  else if (word === "keys") quota.keys = value;
  else if (word === "rate" && value <= RATE_MAX) quota.rate = value;
  else return false;
  return true;
}
