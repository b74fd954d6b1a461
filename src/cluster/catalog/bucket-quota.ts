/** Limits of a bucket's size and rate, as stored in its profile in the catalog. 0: no limit. */
import type { BucketQuota } from "../api/request.ts";

export const NO_QUOTA: BucketQuota = { bytes: 0, keys: 0, rate: 0 };

/** The fields of a profile. */
interface QuotaFields {
  readonly quotaBytes?: number;
  readonly quotaKeys?: number;
  readonly rate?: number;
}

export function quotaOf({ quotaBytes = 0, quotaKeys = 0, rate = 0 }: QuotaFields): BucketQuota {
  return { bytes: quotaBytes, keys: quotaKeys, rate };
}

/** Only the fields that change. */
export function quotaFields({ bytes, keys, rate }: Partial<BucketQuota>): QuotaFields {
  return {
    ...(bytes === undefined ? {} : { quotaBytes: bytes }),
    ...(keys === undefined ? {} : { quotaKeys: keys }),
    ...(rate === undefined ? {} : { rate }),
  };
}

/** The wanted limits, where they are stricter than the present ones. */
export function stricterLimits(wanted: Partial<BucketQuota>, present: BucketQuota): Partial<BucketQuota> {
  const isStricter = ([name, limit]: [string, number]): boolean => {
    const before = present[name as keyof BucketQuota];
    return before === 0 || (limit > 0 && limit < before);
  };
  return Object.fromEntries(Object.entries(wanted).filter(isStricter));
}
