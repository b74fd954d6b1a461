/**
 * The events that the watches of a simulation must get, computed from the committed commands by a model of their own.
 */
import { equalBytes, text } from "../../core/bytes/bytes.ts";
import { stampMs, stampNumber, stampOf } from "../../core/stamp.ts";
import { settingsKey } from "../../record/system/bucket-settings-format.ts";
import { type CommandReader, CommandType } from "../../record/command-format.ts";

/** No other client of the simulation uses it. */
export const WATCHED_BUCKET = { name: "12", id: 13 };

/** A later expiry comes from a clock that had leapt ahead, and the run does not wait for it. */
const AWAITED_MS = 10_000;

export interface LoggedCommand {
  readonly type: CommandType;
  readonly key: string;
  readonly value: string;
  readonly expiryMs: number;
  readonly nowMs: number;
  readonly version: bigint;
}

/** The committed commands of the watched bucket. */
export class WatchedLog {
  readonly writes: LoggedCommand[] = [];
  /** The shards that have its setting. */
  readonly feedShards = new Set<number>();
  /** The time of the latest command. No later expiry has been reported. */
  lastMs = 0;

  committed(shard: number, commands: readonly LoggedCommand[]): void {
    for (const command of commands) {
      this.lastMs = Math.max(this.lastMs, command.nowMs);
      if (command.type === CommandType.setBucket) this.feedShards.add(shard);
      else if (command.type !== CommandType.noteExpiry) this.writes.push(command);
    }
  }
}

export function isWatched(command: CommandReader): boolean {
  if (command.type !== CommandType.setBucket) return command.bucket === WATCHED_BUCKET.id;
  return equalBytes(command.key(), settingsKey(WATCHED_BUCKET.id));
}

export function loggedCommand(command: CommandReader): LoggedCommand {
  const { type, expiryMs } = command;
  const stamp = stampOf(command);
  const [key, value] = [text(command.key()), text(command.value())];
  return { type, key, value, expiryMs, nowMs: stampMs(stamp), version: stampNumber(stamp) };
}

/** The version of an expiry depends on when it is noticed, so it is left out. */
export function eventText(type: string, previous: string | null, value: string | null, version: bigint): string {
  const words = `${type} ${previous} → ${value}${type === "expire" ? "" : ` @${version}`}`;
  return words.replace(/\.{3,}/g, (padding) => `(${padding.length})`);
}

/** For each key, all its events in order, up to the expiry of its last value. */
export function loggedChanges({ writes, lastMs }: WatchedLog): Map<string, string[]> {
  const ordered = writes.toSorted((a, b) => Number(a.version - b.version));
  const byKey = [...Map.groupBy(ordered, ({ key }) => key)];
  return new Map(byKey.map(([key, ofKey]) => [key, eventsOf(ofKey, lastMs + AWAITED_MS)]));
}

function eventsOf(commands: readonly LoggedCommand[], endMs: number): string[] {
  const events: string[] = [];
  let value: string | null = null;
  let expiryMs = 0;
  const passTime = (nowMs: number): void => {
    if (expiryMs === 0 || expiryMs > nowMs) return;
    events.push(eventText("expire", value, null, 0n));
    value = null;
    expiryMs = 0;
  };
  for (const command of commands) {
    const { type } = command;
    passTime(command.nowMs);
    if (type === (value === null ? CommandType.delete : CommandType.conditionalPut)) continue;
    const kept: string = type === CommandType.append ? (value ?? "") : "";
    const next: string | null = type === CommandType.delete ? null : kept + command.value;
    events.push(eventText(next === null ? "delete" : "put", value, next, command.version));
    value = next;
    if (type !== CommandType.append) expiryMs = command.expiryMs;
  }
  passTime(endMs);
  return events;
}
