/** Checks the arguments of a schedule. The node checks the expression and the zone, because only it has a calendar. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { EVERY_MS, scheduleNameProblem, type WireSchedule } from "../../wire/queue-format.ts";
import { checkedText } from "../codec.ts";
import { InvalidArgumentError } from "../errors.ts";
import { wholeNumber } from "./queue-calls.ts";
import type { ScheduleOptions } from "./queue-types.ts";

const TEXT_LENGTH_MAX = 256;

export function scheduleNameBytes(name: string): Uint8Array {
  if (typeof name !== "string")
    throw new InvalidArgumentError(`the name of a schedule is a string, not ${typeof name}`);
  const bytes = utf8(checkedText(name));
  const problem = scheduleNameProblem(bytes);
  if (problem !== null) throw new InvalidArgumentError(problem);
  return bytes;
}

export function ruleOf({
  cron,
  timeZone,
  everyMs,
}: ScheduleOptions): Pick<WireSchedule, "cron" | "timeZone" | "everyMs"> {
  if ((cron === undefined) === (everyMs === undefined))
    throw new InvalidArgumentError("a schedule has either cron or everyMs");
  if (cron !== undefined)
    return { everyMs: 0, cron: trimmed("cron", cron), timeZone: trimmed("timeZone", timeZone ?? "UTC") };
  if (timeZone !== undefined) throw new InvalidArgumentError("timeZone belongs to cron, and everyMs has none");
  return { everyMs: wholeNumber("everyMs", everyMs, EVERY_MS.min, EVERY_MS.max)!, cron: "", timeZone: "" };
}

/** A text from a file or a variable often ends with a line break. */
function trimmed(option: string, value: string): string {
  if (value.length <= TEXT_LENGTH_MAX) return checkedText(value.trim());
  throw new InvalidArgumentError(`${option} is a string of at most ${TEXT_LENGTH_MAX} characters`);
}
