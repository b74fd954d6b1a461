/** Restores the settings of buckets and the durable pins from the system bucket, before the log is replayed. Shard thread. */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { settingsIn } from "../../record/system/bucket-settings-format.ts";
import { pinIn } from "../../record/system/pin-format.ts";
import { FENCE_PREFIX } from "./apply-catalog.ts";
import type { VersionStore } from "../store/version-store.ts";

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
    store.find(SYSTEM_BUCKET, key, 0, key.length, murmur3(key, 0, key.length, SYSTEM_BUCKET));
    store.pins.noteFence(Number(name.slice(FENCE_PREFIX.length)), { high: store.stampHigh, low: store.stampLow });
  }
}
