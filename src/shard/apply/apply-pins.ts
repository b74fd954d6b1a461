/**
 * Applies the commands that pin, renew and release moments. Replicas may differ in the pins that they have in memory, and so in
 * the results. Those pins never influence the keys of a live bucket. Shard thread.
 */
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/whole-message.ts";
import { isDurable, isExempt, PIN, PIN_MOMENT, type Pin, pinKey, RENEW_PINS } from "../../record/system/pin-format.ts";
import { errorResult, integerResult, OK, type Result } from "../../record/result.ts";
import type { CommandContext } from "../command-context.ts";
import { MOMENT_GONE } from "../past/past-reads.ts";

const PIN_BYTES_MAX = 80;
const INVALID = errorResult("INVALID_ARGUMENT", "these are no pins");

/** The result is the number of holders that were refused for the limits: none, or all that are not exempt. */
export function applyPinMoment(context: CommandContext): Result | null {
  const asked = decodeWhole(PIN_MOMENT, context.command.value());
  if (asked === null) return INVALID;
  const { stamp, holders } = asked;
  if (!hasRoomFor(context, holders)) return null;
  const { store, nowMs } = context;
  const { pins, tree } = store;
  // A later command would change an open version in place.
  store.writeOpen();
  pins.removeExpired(nowMs, stampMilliseconds(tree.flushed.stampHigh, tree.flushed.stampLow));
  const admitted = pins.hasRoomFor(holders.length) ? holders : holders.filter(isExempt);
  for (const { holder, keepsLater, leaseMs } of admitted)
    keep(context, pins.leased({ stamp, holder, keepsLater }, nowMs, leaseMs));
  return integerResult(holders.length - admitted.length);
}

export function applyRenewPins(context: CommandContext): Result | null {
  const renewals = decodeWhole(RENEW_PINS, context.command.value());
  if (renewals === null) return INVALID;
  if (!hasRoomFor(context, renewals)) return null;
  const { pins } = context.store;
  let result = OK;
  for (const { stamp, holder, leaseMs } of renewals) {
    const pin = pins.find(stamp, holder, context.nowMs);
    if (pin === null) {
      if (leaseMs > 0) result = MOMENT_GONE;
    } else if (leaseMs > 0) keep(context, pins.leased(pin, context.nowMs, leaseMs));
    else {
      if (isDurable(pin)) context.setSystem(pinKey(pin), null);
      pins.remove(pin);
    }
  }
  return result;
}

function keep(context: CommandContext, pin: Pin): void {
  context.store.pins.set(pin);
  if (isDurable(pin)) context.set(SYSTEM_BUCKET, pinKey(pin), encodeWhole(PIN, pin), pin.untilMs);
}

function hasRoomFor(context: CommandContext, holders: readonly { readonly holder: number }[]): boolean {
  const count = holders.filter(isDurable).length;
  return count === 0 || context.hasRoom(count * PIN_BYTES_MAX, count);
}
