/**
 * Keeps writes that would break the rule of a ledger out of the log, as far as the leader can tell without the shard.
 * The shard judges all others when it applies them (modules/integrity/shard/ledgers.ts).
 *
 * The gate knows every ledger that a write can name: the catalog hides a new ledger until its shard has applied its
 * settings, and a leader accepts writes only after it has applied all earlier entries. Main thread only.
 */
import { isLedger } from "../../core/bucket-kinds.ts";
import type { MemtableSet } from "../../engine/memtable/memtable-set.ts";
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { APPEND_ONLY, NO_LEDGER } from "../../keys/strings/ledger.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { settingsIn } from "../../record/system/bucket-settings-format.ts";
import type { Write } from "../api/write.ts";
import { isCollectionWrite } from "../../keys/collections/writes.ts";

export class LedgerGate {
  readonly #ledgers = new Set<number>();
  readonly #shard: number;

  /** Whether a ledger of this shard was ever created. */
  any = false;

  constructor(shard: number) {
    this.#shard = shard;
  }

  learn({ key, value }: SystemChange): void {
    const settings = settingsIn(key, value);
    if (settings !== null && isLedger(settings.more)) this.#ledgers.add(settings.bucket);
    this.any ||= settings?.more.ledger?.shard === this.#shard;
  }

  /**
   * Returns the error that refuses a write, or null. A plain put would be answered before it is applied, so on a ledger
   * it is changed into a conditional put without a condition.
   */
  admit(write: Write, memtables: MemtableSet): Result | null {
    const { type, bucket } = write;
    const isOwn = type === CommandType.addRecord || type === CommandType.restoreRecord;
    if (this.#ledgers.size === 0 || !this.#ledgers.has(bucket)) return isOwn ? NO_LEDGER : null;
    write.putCount = 0;
    if (type === CommandType.transaction || type === CommandType.restoreRecord || isCollectionWrite(type)) return null;
    const isPlain = type === CommandType.put || type === CommandType.addRecord;
    if ((!isPlain && type !== CommandType.conditionalPut) || write.expiryMs !== 0) return APPEND_ONLY;
    // The retry of a session finds its own key, and must get its first result from the shard.
    if (isPlain && write.once === undefined) {
      const { bytes, start, end } = write.key;
      if (memtables.find(bucket, bytes, start, end, murmur3(bytes, start, end, bucket)) !== null) return APPEND_ONLY;
    }
    if (type === CommandType.put) write.type = CommandType.conditionalPut;
    return null;
  }
}
