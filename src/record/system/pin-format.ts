/**
 * Pins: a pin keeps the versions of one moment readable in a shard, for one holder and until its lease ends.
 *
 *   command pinMoment              stamp, u32 count, then for each holder: u64 holder, u64 lease ms, u8 flags
 *   command renewPins              u32 count, then for each pin: stamp, u64 holder, u64 lease ms (0 releases it)
 *   key pin/<stamp>/<holder>       stamp, u64 holder, u64 end of the lease, u8 keeps later versions
 *
 * The flags are 1: it keeps later versions, 2: it is assured, so `snapshotsMax` does not apply, 4: it is a query's, so
 * no limit applies or counts it (feature `querySteps`). A stamp is u32 high, u32 low. A pin with an odd holder is
 * durable: it has a key in the system bucket. The others are only in the memory of the replicas. Any thread.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { decodeWhole, type Field, flag, list, record, u64, type ValueOf } from "../../core/bytes/message-fields.ts";
import { stampField, stampNumber } from "../../core/stamp.ts";

export const PIN_PREFIX = "pin/";
export const LEASE_MS_MAX = 366 * 86_400_000;

const KEEPS_LATER = 1;
const IS_ASSURED = 2;
const IS_OF_QUERY = 4;

export interface Holder {
  readonly holder: number;
  readonly leaseMs: number;
  readonly keepsLater: boolean;
  readonly isAssured?: boolean;
  readonly isOfQuery?: boolean;
}

export const HOLDER: Field<Holder> = {
  write({ holder, leaseMs, keepsLater, isAssured = false, isOfQuery = false }, into) {
    into.u64(holder);
    into.u64(leaseMs);
    into.u8((keepsLater ? KEEPS_LATER : 0) | (isAssured ? IS_ASSURED : 0) | (isOfQuery ? IS_OF_QUERY : 0));
  },
  read(from) {
    const [holder, leaseMs, flags] = [from.u64(), from.u64(), from.u8()];
    if (flags > (KEEPS_LATER | IS_ASSURED | IS_OF_QUERY)) throw from.invalid(`a holder with the flags ${flags}`);
    const read = { holder, leaseMs, keepsLater: (flags & KEEPS_LATER) !== 0, isAssured: (flags & IS_ASSURED) !== 0 };
    return (flags & IS_OF_QUERY) === 0 ? read : { ...read, isOfQuery: true };
  },
};
export const PIN_MOMENT = record({ stamp: stampField, holders: list(HOLDER, 17) });
const RENEWAL = record({ stamp: stampField, holder: u64, leaseMs: u64 });
export const RENEW_PINS = list(RENEWAL, 24);
export const PIN = record({ stamp: stampField, holder: u64, untilMs: u64, keepsLater: flag });

export type PinMoment = ValueOf<typeof PIN_MOMENT>;
export type Renewal = ValueOf<typeof RENEWAL>;
export type Pin = ValueOf<typeof PIN> & { readonly isOfQuery?: boolean | undefined };

export function isDurable({ holder }: { readonly holder: number }): boolean {
  return holder % 2 === 1;
}

/** Whether the holder gets its pin even if the shard has as many as its limits allow. */
export function isExempt(holder: Holder): boolean {
  return isDurable(holder) || holder.isAssured === true || holder.isOfQuery === true;
}

export function pinKey({ stamp, holder }: Pin): Uint8Array {
  return utf8(`${PIN_PREFIX}${stampNumber(stamp)}/${holder}`);
}

/** The pin in an entry of the system bucket; null for any other entry. */
export function pinIn(key: Uint8Array, value: Uint8Array | null): Pin | null {
  return value !== null && text(key).startsWith(PIN_PREFIX) ? decodeWhole(PIN, value) : null;
}
