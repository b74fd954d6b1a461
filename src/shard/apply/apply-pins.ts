/**
 * Applies the commands that pin, renew and release moments. Replicas may differ in the pins that they have in memory,
 * and so in the results. Those pins never influence the keys of a live bucket. Shard thread.
 */
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { stampMilliseconds } from "../../core/stamp.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import {
  isDurable,
  isExempt,
  PIN,
  type Pin,
  PIN_MOMENT,
  pinIn,
  pinKey,
  RENEW_PINS,
} from "../../record/system/pin-format.ts";
import { errorResult, integerResult, OK, type Result } from "../../record/result.ts";
import type { CommandContext } from "../command-context.ts";
import { MOMENT_GONE } from "../past/past-reads.ts";
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { settingsIn } from "../../record/system/bucket-settings-format.ts";
import { FENCE_PREFIX } from "../../record/system/catalog-format.ts";
import type { VersionStore } from "../store/version-store.ts";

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
  for (const { holder, keepsLater, leaseMs, isOfQuery } of admitted)
    keep(context, pins.leased({ stamp, holder, keepsLater, isOfQuery }, nowMs, leaseMs));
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
    else release(context, pin);
  }
  return result;
}

/** What `endArchivePins` writes. The caller adds it to its own question for room. */
export function roomToEndArchivePins({ store, nowMs }: CommandContext): {
  readonly byteCount: number;
  readonly versionCount: number;
} {
  const versionCount = store.pins.keepingLater(nowMs).filter(isDurable).length;
  return { byteCount: versionCount * PIN_BYTES_MAX, versionCount };
}

/** Ends the pins that keep later versions. An archive reads shard 0 first, so it then notices a gap. */
export function endArchivePins(context: CommandContext): void {
  for (const pin of context.store.pins.keepingLater(context.nowMs)) release(context, pin);
}

function release(context: CommandContext, pin: Pin): void {
  if (isDurable(pin)) context.setSystem(pinKey(pin), null);
  context.store.pins.remove(pin);
}

function keep(context: CommandContext, pin: Pin): void {
  context.store.pins.set(pin);
  if (isDurable(pin)) context.set(SYSTEM_BUCKET, pinKey(pin), encodeWhole(PIN, pin), pin.untilMs);
}

function hasRoomFor(context: CommandContext, holders: readonly { readonly holder: number }[]): boolean {
  const count = holders.filter(isDurable).length;
  return count === 0 || context.hasRoom(count * PIN_BYTES_MAX, count);
}

/** Restores the settings of buckets and the durable pins from the system bucket, before the log is replayed. */
export function loadPast(store: VersionStore, system: readonly SystemChange[]): void {
  for (const { key, value } of system) {
    const settings = settingsIn(key, value);
    if (settings !== null) store.settings.set(settings);
    const pin = pinIn(key, value);
    if (pin !== null) store.pins.set(pin);
  }
  if (store.pins.momentCount === 0) return;
  for (const { key } of system) {
    const name = text(key);
    if (!name.startsWith(FENCE_PREFIX)) continue;
    store.findKey(SYSTEM_BUCKET, key);
    store.pins.noteFence(Number(name.slice(FENCE_PREFIX.length)), { high: store.stampHigh, low: store.stampLow });
  }
}
