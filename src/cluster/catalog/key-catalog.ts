/**
 * The list of signing keys, as this node knows it: from its replica of shard 0, or by asking. The highest number
 * applies. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { decodeKeyList, KEY_LIST_KEY, type KeyList } from "../../record/system/key-list-format.ts";

export class KeyCatalog {
  /** Null until a trust file or a head is first asked for. It may be from before a recovery or a fork. */
  latest: KeyList | null = null;

  /** Takes changes that this node's replica of shard 0 has applied. */
  learn(changes: readonly SystemChange[]): void {
    for (const { key, value } of changes) {
      if (value !== null && key.length === KEY_LIST_KEY.length && text(key) === KEY_LIST_KEY) this.adopt(value);
    }
  }

  adopt(bytes: Uint8Array): void {
    const list = decodeKeyList(bytes);
    if (list !== null && list.number > (this.latest?.number ?? 0)) this.latest = list;
  }
}
