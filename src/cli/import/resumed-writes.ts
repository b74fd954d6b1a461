/**
 * The writes of a resumed import. The earlier run has stored entries after its last checkpoint. Most buckets simply
 * take them again, but a ledger refuses them. Such an entry counts as written if the ledger has it as in the input.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { KeyWrite } from "../export/key-entry.ts";
import { differences, type KeyLink } from "../load/key-link.ts";
import type { SendRound } from "../load/rounds.ts";

export function resumedWrites(link: KeyLink): SendRound<string | null> {
  // Each refusal costs round trips of its own. So while the rounds contain stored entries, they are compared first.
  let isOverlapping = false;
  return async (round) => {
    const known = await storedAmong(link, isOverlapping ? round : []);
    const sent = round.filter((write) => !known.has(write));
    const refusals = new Map((await link.write(sent)).map((refusal, i) => [sent[i]!, refusal]));
    const repeated = sent.filter((write) => refusals.get(write)?.startsWith("APPEND_ONLY "));
    const stored = known.union(await storedAmong(link, repeated));
    isOverlapping = stored.size > 0;
    return round.map((write) => (stored.has(write) ? null : (refusals.get(write) ?? null)));
  };
}

/** The writes that the server already has. None are known to a user who may not read them. */
async function storedAmong(link: KeyLink, writes: readonly KeyWrite[]): Promise<Set<KeyWrite>> {
  const strings = writes.filter(({ piece }) => piece === undefined);
  if (strings.length === 0) return new Set();
  try {
    const found = await differences(link)(strings);
    return new Set(strings.filter((_, i) => found[i] === null));
  } catch (cause) {
    if (cause instanceof EnvelopeError && cause.code === "INVALID_ARGUMENT") return new Set();
    throw cause;
  }
}
