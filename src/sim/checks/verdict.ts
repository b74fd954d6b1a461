/**
 * Checks the history of a run, key by key. A key whose bucket is never emptied must be linearizable, with the order of
 * every connection (see history.ts).
 *
 * Emptying a bucket (FLUSHDB) gives its name a new id and then fences the old one in every shard. Meanwhile some nodes
 * know the new id and others do not, so a key is not one object. The guarantees, which are checked, are:
 *
 *   - a read sent after a bucket was emptied never shows a value from before that began
 *   - between two such times the key is linearizable again, and initially empty; it may or may not contain writes that
 *     were sent while the bucket was being emptied
 *
 * The second one is checked only up to the first emptying with an unknown end, which may happen at any time.
 */
import { checkLinearizable, type Operation } from "./linearizability.ts";
import { type Call, type KeyHistory, type Renewal, sessionOrder } from "./history.ts";
import { brief, type KeyInput, keyModel, sharpened } from "./key-model.ts";

/** A search with more steps is stopped. Its key counts as undecided, not as failed. */
const STEPS_MAX = 300_000;

export interface Verdict {
  /** The keys with wrong histories, each with its history as text. */
  readonly wrong: readonly string[];
  readonly undecidedCount: number;
}

export function judge(keys: readonly KeyHistory[]): Verdict {
  const wrong: string[] = [];
  let undecidedCount = 0;
  for (const { bucket, key, calls, renewals } of keys) {
    const revived = findRevived(calls, renewals);
    if (revived !== null) wrong.push(`${bucket}/${key}: ${revived}\n${describe(calls, renewals)}`);
    for (const epoch of epochsOf(calls, renewals)) {
      const order = sessionOrder(epoch);
      const verdict = checkLinearizable(keyModel, sharpened(epoch), order, STEPS_MAX);
      if (verdict === "undecided") undecidedCount += 1;
      if (verdict !== "not linearizable") continue;
      const isPlain = checkLinearizable(keyModel, sharpened(epoch), [], STEPS_MAX) === "not linearizable";
      const what = isPlain ? "is not linearizable" : "does not keep the order of a connection";
      wrong.push(`${bucket}/${key} ${what}:\n${describe(epoch, renewals)}`);
    }
  }
  return { wrong, undecidedCount };
}

/** Describes a value from before the bucket was emptied that was read afterwards; null if there is none. */
function findRevived(calls: readonly Call[], renewals: readonly Renewal[]): string | null {
  if (renewals.length === 0) return null;
  /** When a value certainly existed: after its write had returned, or a read had shown it. */
  const thereAt = new Map<string, number>();
  const note = (value: string, at: number): void => {
    thereAt.set(value, Math.min(at, thereAt.get(value) ?? Infinity));
  };
  for (const { input, outcome } of calls) {
    if (outcome === null) continue;
    const { output, returnedAt } = outcome;
    if (input.kind === "get" && output.startsWith("=")) note(output.slice(1), returnedAt);
    if ((input.kind === "set" || input.kind === "setIfAbsent") && output === "ok") note(input.value, returnedAt);
  }
  for (const { input, calledAt, outcome } of calls) {
    if (input.kind !== "get" || outcome === null || !outcome.output.startsWith("=")) continue;
    const at = thereAt.get(outcome.output.slice(1)) ?? Infinity;
    const between = renewals.find((one) => one.returnedAt !== null && at < one.calledAt && one.returnedAt < calledAt);
    if (between !== undefined) {
      return `the read @${calledAt} shows what was there @${at}, before the bucket was emptied @${between.calledAt} to @${between.returnedAt}`;
    }
  }
  return null;
}

/** The periods in which the bucket is not being emptied, each with the calls that may have taken effect in it. */
function epochsOf(calls: readonly Call[], renewals: readonly Renewal[]): Call[][] {
  const epochs: Call[][] = [];
  let wipedAt = 0;
  let from = 0;
  for (const { calledAt, returnedAt } of [...renewals].sort((a, b) => a.calledAt - b.calledAt)) {
    // Two overlapping emptyings count as one.
    if (calledAt > from) {
      epochs.push(epochOf(calls, wipedAt, from, calledAt));
      wipedAt = calledAt;
    }
    from = Math.max(from, returnedAt ?? Infinity);
  }
  if (from < Infinity) epochs.push(epochOf(calls, wipedAt, from, Infinity));
  return epochs;
}

/** `wipedAt`: earlier values are gone. A call that overlaps an end of the epoch may have taken effect in it or not. */
function epochOf(calls: readonly Call[], wipedAt: number, from: number, until: number): Call[] {
  return calls.flatMap((call) => {
    const { calledAt, outcome, input } = call;
    if (calledAt >= until || (outcome !== null && outcome.returnedAt <= wipedAt)) return [];
    if (outcome === null || (calledAt >= from && outcome.returnedAt <= until)) return [call];
    return input.kind === "get" ? [] : [{ ...call, outcome: null, forsakenAt: 0 }];
  });
}

function describe(operations: readonly Operation<KeyInput, string>[], renewals: readonly Renewal[]): string {
  const lines = operations.map((operation) => {
    const { input, calledAt, outcome } = operation;
    const { kind, ...rest } = input;
    const end = outcome === null ? "unknown" : `${brief(outcome.output ?? "took effect")} @${outcome.returnedAt}`;
    const session = "session" in operation ? `session ${String(operation.session)} ` : "";
    return `  @${calledAt} ${session}${kind} ${Object.values(rest).map(brief).join(" ")} → ${end}`;
  });
  const emptied = renewals.map(({ calledAt, returnedAt }) => `  @${calledAt} emptied → @${returnedAt ?? "unknown"}`);
  return [...lines, ...emptied].join("\n");
}
