/**
 * Finds the keys of a feed that have expired, for which the leader then proposes `noteExpiry`. A timer is found again
 * until that command has been applied, so a change of leader loses none. Shard thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { dueKey, FEED_END, userKeyOfDue } from "../../record/feed-format.ts";
import { isVisible } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";

const EXAMINED_MAX = 1024;
const KEY_BYTES_MAX = 256 * 1024;
const FIRST_DUE = dueKey(0, EMPTY_BYTES);

export class DueTimers {
  readonly #store: VersionStore;
  /** For each bucket a key below which there is no timer. It saves passing the tombstones of old timers. */
  readonly #floors = new Map<number, Uint8Array>();

  constructor(store: VersionStore) {
    this.#store = store;
  }

  added(bucket: number, due: Uint8Array): void {
    const floor = this.#floors.get(bucket);
    if (floor !== undefined && compareBytes(due, floor) < 0) this.#floors.set(bucket, due);
  }

  /** The feed has ended, or a repair will replace it. */
  forget(bucket: number): void {
    this.#floors.delete(bucket);
  }

  /** The next expired keys; null if none is left. Throws CORRUPTION. */
  find(bucket: number, nowMs: number): Uint8Array[] | null {
    const floor = this.#floors.get(bucket) ?? FIRST_DUE;
    const end = dueKey(nowMs + 1, EMPTY_BYTES);
    if (compareBytes(floor, end) >= 0) return null;
    const feed = companionId(COMPANIONS.feed, bucket);
    this.#store.undecided.checkBucket(feed);
    const keys: Uint8Array[] = [];
    let byteCount = 0;
    using cursor = this.#store.cursor();
    cursor.seek(feed, floor);
    for (let examined = 0; examined < EXAMINED_MAX && byteCount < KEY_BYTES_MAX; examined++) {
      const due = cursor.valid && cursor.bucket === feed ? cursor.key.slice() : FEED_END;
      if (keys.length === 0) this.#floors.set(bucket, due);
      if (compareBytes(due, end) >= 0) break;
      if (isVisible(cursor.kind, cursor.expiryMs, nowMs)) keys.push(userKeyOfDue(due));
      byteCount += keys.length === 0 ? 0 : due.length;
      while (cursor.valid && cursor.bucket === feed && equalBytes(cursor.key, due)) cursor.next();
    }
    return keys;
  }
}
