/**
 * Recomputes the ledgers in the tables of a shard that is not in use, and compares them with a checkpoint. A node that
 * stops in order moves all records into tables. After a crash the last ones are only in the log, which has no hashes.
 */
import { DEFAULT_BATCH } from "../../core/bucket-settings.ts";
import { equalBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { MAX_STAMP, stampOf } from "../../core/stamp.ts";
import { LedgerAudit, type LedgerSource, ledgerSize, valueIn } from "../../record/ledger/ledger-audit.ts";
import { SETTINGS_PREFIX, type ShardSettings, settingsIn } from "../../record/system/bucket-settings-format.ts";
import { fenceKey } from "../../record/system/catalog-format.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import type { Check } from "./check.ts";

export const AFTER_CRASH = "after a crash, start and stop the node once, so that its log reaches the tables";

/** `isComplete`: the log has no entry that the tables lack. */
export function verifyLedgers(check: Check, directory: string, tree: Tree, shard: number, isComplete: boolean): void {
  const source: LedgerSource = {
    newest: (bucket, key) => tree.find(bucket, key, 0, key.length, murmur3(key, 0, key.length, bucket), MAX_STAMP),
    cursor: () => tree.cursor([], null),
  };
  for (const settings of ledgersIn(source, shard)) {
    const size = ledgerSize(source, settings.bucket, stampOf(tree.flushed));
    verifyLedger(check, directory, source, { ...settings, size, isComplete });
  }
}

function verifyLedger(
  check: Check,
  directory: string,
  source: LedgerSource,
  { bucket, more, size, isComplete }: ShardSettings & { readonly size: number; readonly isComplete: boolean },
): void {
  const name = more.ledger?.name;
  const checkpoint = check.ledgers.checkpoint?.bucket === name ? check.ledgers.checkpoint : null;
  if (checkpoint !== null) check.hasMetCheckpoint = true;
  const audit = new LedgerAudit(source, bucket, more.batch ?? DEFAULT_BATCH);
  const steps = audit.run(size);
  let root: Uint8Array | null = null;
  let step: ReturnType<typeof steps.next>;
  do {
    if (audit.chain.size === checkpoint?.size) root = audit.chain.root;
    check.ledgers.onRecord(audit.chain.size, size);
    step = steps.next();
  } while (step.done !== true);
  const ledger = `ledger ${name}`;
  if (step.value !== null) {
    const { what, key } = step.value;
    return check.damage(directory, `${ledger}: ${what}${key === null ? "" : ` (key ${JSON.stringify(text(key))})`}`);
  }
  const rest = isComplete ? "" : `; the log has later entries (${AFTER_CRASH})`;
  if (checkpoint !== null && root === null)
    check.damage(directory, `${ledger}: it ends after ${size} records, the checkpoint has ${checkpoint.size}${rest}`);
  else if (checkpoint !== null && root !== null && !equalBytes(root, checkpoint.root))
    check.damage(directory, `${ledger}: its first ${checkpoint.size} records are not those of the checkpoint`);
  else {
    const met = checkpoint === null ? "" : `; it contains the checkpoint of ${checkpoint.size} records`;
    const recomputed = `${size} records were recomputed, root ${audit.chain.root.toBase64()}`;
    check.note(directory, `${ledger}: ${recomputed}${met}${rest}`);
  }
}

/** The settings of the ledgers that lie in this shard and were not dropped. */
function ledgersIn(source: LedgerSource, shard: number): ShardSettings[] {
  const ledgers = new Map<number, ShardSettings>();
  using cursor = source.cursor();
  for (cursor.seek(SYSTEM_BUCKET, utf8(SETTINGS_PREFIX)); cursor.valid; cursor.next()) {
    const settings = cursor.bucket === SYSTEM_BUCKET ? settingsIn(cursor.key, cursor.value) : null;
    if (settings === null) break;
    if (settings.more.ledger?.shard === shard) ledgers.set(settings.bucket, settings);
  }
  return [...ledgers.values()].filter(({ bucket }) => !valueIn(source, SYSTEM_BUCKET, fenceKey(bucket)));
}
