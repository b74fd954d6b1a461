/**
 * The events that the watches of a simulation must get, computed from the committed commands by a model of their own.
 */
import { equalBytes, text } from "../../core/bytes/bytes.ts";
import { stampMs, stampNumber, stampOf } from "../../core/stamp.ts";
import { settingsKey } from "../../record/system/bucket-settings-format.ts";
import { type CommandReader, CommandType } from "../../record/command-format.ts";

/** No other client of the simulation uses it. */
export const WATCHED_BUCKET = { name: "12", id: 13 };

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

  committed(shard: number, commands: readonly LoggedCommand[]): void {
    for (const command of commands) {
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
export function loggedChanges(commands: readonly LoggedCommand[]): Map<string, string[]> {
  const writes = commands.toSorted((a, b) => Number(a.version - b.version));
  return new Map([...Map.groupBy(writes, ({ key }) => key)].map(([key, ofKey]) => [key, eventsOf(ofKey)]));
}

function eventsOf(commands: readonly LoggedCommand[]): string[] {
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
  passTime(Number.POSITIVE_INFINITY);
  return events;
}
