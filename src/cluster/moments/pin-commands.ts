/** Builds the commands about pins, and combines the results of several shards. Main thread only. */
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { OS_DECIDES } from "../../core/durability.ts";
import type { Waiting } from "../../core/waiting.ts";
import { isDurable, PIN_MOMENT, type PinMoment, RENEW_PINS, type Renewal } from "../../record/system/pin-format.ts";
import { OK, type Result } from "../../record/result.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import { NO_BYTES, Write } from "../api/write.ts";

export function pinCommand(moment: PinMoment, mustSync = false): Write {
  return command(CommandType.pinMoment, encodeWhole(PIN_MOMENT, moment), mustSync || moment.holders.some(isDurable));
}

export function renewCommand(renewals: readonly Renewal[], mustSync = false): Write {
  return command(CommandType.renewPins, encodeWhole(RENEW_PINS, renewals), mustSync || renewals.some(isDurable));
}

export function* logEverywhere(dispatcher: Dispatcher, write: Write, shardCount?: number): Waiting<Result> {
  return worstOf(yield* dispatcher.submitEverywhere(write, shardCount));
}

/** An error among the results, or else the largest integer. */
export function worstOf(results: readonly Result[]): Result {
  return results.reduce((worst, one) => (badness(one) > badness(worst) ? one : worst), results[0] ?? OK);
}

function badness(result: Result): number {
  if (result.kind === "error") return Number.POSITIVE_INFINITY;
  return result.kind === "integer" ? Number(result.value) : 0;
}

/** A single voter need not sync a pin that a restart may end anyway. */
function command(type: CommandType, value: Uint8Array, mustSync: boolean): Write {
  const write = new Write().set(type, NO_BYTES, rangeOf(value));
  if (!mustSync) write.durability = OS_DECIDES;
  return write;
}
