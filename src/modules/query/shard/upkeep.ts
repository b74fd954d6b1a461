/** Plans and applies the steps that build an index or remove garbage (indexing/upkeep-format.ts). Shard thread. */
import { bytesOfString, byteString } from "../../../core/bytes/bytes.ts";
import { keyLabel } from "../../../core/text/shown-bytes.ts";
import { violationIn } from "../../../indexing/audit.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import { ENTRIES_PER_VISIT, entriesOf, entryCountOf, partsOf } from "../../../indexing/entry-format.ts";
import { documentAt } from "../../../indexing/hash-document.ts";
import { borrowedDocument, documentOf, JsonDocument } from "../../../indexing/json-document.ts";
import { Budget, detached, keyOf, type Range, type Row, type Rows, restOf, walkStep } from "../../../indexing/rows.ts";
import type { Task, UpkeepStep } from "../../../indexing/upkeep-format.ts";
import type { EntryPortion, Stamped } from "./entry-portion.ts";
import { addEntry } from "./entry-writer.ts";

const SHOWN_KEY_LENGTH = 100;

/** Reads how far the next step goes. Only the leader does. `share` is that of step-share.ts. */
export function nextStep(
  rows: Rows,
  revision: number,
  { index, walk }: Task,
  visitsMax: number,
  share: number,
): UpkeepStep {
  const isPlain = index?.state === "building" && partsOf(index.definition).every((part) => part.isPlain);
  const budget = new Budget(visitsMax * (isPlain ? share : Math.min(1, share)));
  let keyCount = 0;
  let why: string | null = null;
  const reached = walkStep(rows, walk, budget, (row) => {
    budget.read(row);
    if (index?.definition.on === "hash") budget.spend(rows.hashOf(row)?.byteCount ?? 0);
    if (index?.state === "building") keyCount += 1;
    // A document of a ranked index may have thousands of entries.
    if (index?.definition.isRanked) budget.left -= entryCountAt(index.definition, row) / ENTRIES_PER_VISIT;
    if (index?.state !== "checking" || why !== null) return;
    const keyed = { key: keyOf(row), document: documentOf(detached(row).bytes) };
    const violation = violationIn(rows, index.definition, [keyed]);
    const keys = violation?.keys.map((one) => keyLabel(bytesOfString(one)).slice(0, SHOWN_KEY_LENGTH));
    if (violation !== null) why = `${violation.error.message}: ${keys?.join(" and ")}`;
  });
  return { revision, through: reached === null ? null : bytesOfString(reached), keyCount, why };
}

/**
 * Fills the portion with the entries that a step writes or removes, and yields it whenever it has to be written. `now`
 * is the stamp of the step's command. Throws CORRUPTION.
 */
export function* changesOfStep(
  rows: Rows,
  { index, walk }: Task,
  step: UpkeepStep,
  now: Stamped,
  portion: EntryPortion,
): Generator<EntryPortion, void> {
  if (index?.state === "checking") return;
  const end = step.through === null ? null : `${byteString(step.through)}\x00`;
  const ranges = walk.ranges.flatMap((range): Range | [] => (end === null ? range : (restOf(range, end, true) ?? [])));
  let { from } = walk;
  do {
    const budget = new Budget(Number.POSITIVE_INFINITY);
    from = walkStep(rows, { ...walk, ranges, from }, budget, (row) => {
      if (index === null) portion.push({ key: keyOf(row), value: null, of: now });
      else addEntries(rows, index.definition, row, portion);
      if (portion.isFull) budget.left = 0;
    });
    yield portion;
  } while (from !== null);
}

function entryCountAt(index: IndexDefinition, row: Row): number {
  const keyed = { key: keyOf(row), document: borrowedDocument(row) };
  return partsOf(index).reduce((sum, part) => sum + entryCountOf(part, keyed), 0);
}

function addEntries(rows: Rows, index: IndexDefinition, row: Row, portion: EntryPortion): void {
  const document = index.on === "json" ? borrowedDocument(row) : documentAt(rows, "hash", row);
  for (const part of partsOf(index)) {
    if (document instanceof JsonDocument && part.isPlain && portion.pushOnly(part, document, row)) continue;
    const others = entriesOf(part, { key: keyOf(row), document }, (words) => portion.pushWords(words, row));
    for (const entry of others) addEntry(part, entry, row, portion);
  }
}
