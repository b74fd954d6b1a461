/**
 * Two keys whose values add up to zero, as one object of a history. Only transactions change them: one key gains what
 * the other loses, and each answer shows both. So if a transaction is executed partly, sees a part of another one, or
 * does not see its own changes, its answer fits no order.
 */
import { unreachable } from "../../core/assert.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import { i64Bytes, reading, writing } from "../requests.ts";

export type PairInput =
  /** The gain of the first key, on condition that the pair exists or not. */
  | { readonly kind: "move"; readonly by: bigint; readonly guard: "absent" | "present" | null }
  | { readonly kind: "look" }
  /** Removes both: the first one under another name. */
  | { readonly kind: "clear" };

/** `sum`: the value of the first key; null if neither key exists. */
export function pairEffect(sum: string | null, input: PairInput): readonly [after: string | null, output: string] {
  switch (input.kind) {
    case "move": {
      const { guard, by } = input;
      if (guard !== null && (guard === "present") !== (sum !== null)) return [sum, "error CONFLICT"];
      const after = BigInt(sum ?? 0) + by;
      return [String(after), `[${after} ${-after} =${after} =${-after}]`];
    }
    case "look":
      return [sum, sum === null ? "[nil nil]" : `[=${sum} =${-BigInt(sum)}]`];
    case "clear":
      return [null, sum === null ? "[error NO_KEY nil 0 0]" : `[ok nil 1 1]`];
    default:
      return unreachable(input);
  }
}

export function isPairInput(input: { readonly kind: string }): input is PairInput {
  return input.kind === "move" || input.kind === "look" || input.kind === "clear";
}

export function pairTransaction(pair: string, input: PairInput): Transaction {
  const first = keyOf(pair, "gains");
  const second = keyOf(pair, "loses");
  switch (input.kind) {
    case "move": {
      const conditions = input.guard === null ? [] : [{ kind: input.guard, key: first } as const];
      const gain = writing(CommandType.increment, first, i64Bytes(input.by));
      const loss = writing(CommandType.increment, second, i64Bytes(-input.by));
      return { conditions, operations: [gain, loss, reading(first), reading(second)] };
    }
    case "look":
      return { conditions: [], operations: [reading(first), reading(second)] };
    case "clear": {
      const other = keyOf(pair, "gone");
      const removals = [other, second].map((key) => writing(CommandType.delete, key));
      const operations = [writing(CommandType.rename, first, other), reading(first), ...removals];
      return { conditions: [], operations };
    }
    default:
      return unreachable(input);
  }
}

/** The keys of half of the pairs share a shard by their tag. */
function keyOf(pair: string, role: string): Uint8Array {
  return utf8(pair.startsWith("pk0") ? `{${pair}}${role}` : `${pair}.${role}`);
}
