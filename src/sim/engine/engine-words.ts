/** Describes replies of a simulated engine in the words of the model. */
import { decodeAccessCensus, decodeAccessRecord } from "../../record/system/access-format.ts";
import { decodeCensus, decodeMemberRecord } from "../../record/system/member-format.ts";
import { decode } from "@msgpack/msgpack";
import type { CommandResult, ShardBoot } from "../../bridge/shard-protocol.ts";
import { viewOf } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { type EngineCommand, type EngineEntry, textOf } from "./engine-command.ts";

/** The terms of a log from an index on, as runs. */
export function termRunsOf(state: readonly EngineEntry[], firstIndex: number): string {
  const runs: string[] = [];
  for (let i = firstIndex - 1; i < state.length; i++) {
    const entry = state[i];
    if (entry === undefined || (i >= firstIndex && state[i - 1]?.term === entry.term)) continue;
    runs.push(`${entry.index}@${entry.term}`);
  }
  return runs.join(" ");
}

/** A result in the words of the model. */
export function describeResult(result: Result): string {
  if (result.kind === "integer") return `integer ${result.value}`;
  if (result.kind === "bytes") return `bytes ${textOf(result.bytes)}`;
  if (result.kind === "version") return `version ${textOf(result.value)}`;
  if (result.kind === "results") return `[${result.results.map(describeResult).join(", ")}]`;
  return result.kind === "error" ? `error ${result.code}` : result.kind;
}

/** A value of the system bucket in the model's form. */
export function systemText(key: string, value: Uint8Array): string {
  if (key === "members") {
    const { version, nextId, stayingCount, replicationFactor = 0 } = decodeCensus(value);
    return `${version} ${nextId} ${stayingCount} ${replicationFactor}`;
  }
  if (key.startsWith("member/")) {
    const { id, incarnation, peerAddress, rack, state, forced } = decodeMemberRecord(value);
    return `${id} ${incarnation} ${peerAddress} ${rack} ${forced === true ? "forced" : state}`;
  }
  if (key === "access") {
    const { version, users, roles } = decodeAccessCensus(value);
    return `${version} ${users} ${roles}`;
  }
  if (key.startsWith("user/")) {
    const { id, revision, enabled } = decodeAccessRecord("users", value);
    return `${id} ${revision} ${enabled}`;
  }
  if (key.startsWith("role/")) return `0 ${decodeAccessRecord("roles", value).revision} -`;
  if (key === "next-bucket") return String(viewOf(value).getUint32(0, true));
  return key.startsWith("bucket/") ? String((decode(value) as { id: number }).id) : textOf(value);
}

/** Whether a command was refused because of damaged data. */
export function isRefusedForDamage({ result }: CommandResult): boolean {
  return result.kind === "error" && result.code === "CORRUPTION";
}

/** The error in a start's configurations, or null. The engine must know the last one in tables and all later ones. */
export function configurationFault({ configurations }: ShardBoot, state: readonly EngineEntry[]): string | null {
  const all = configurationsOf(state);
  const found = configurations.map(({ index, body }) => `${index} ${textOf(body)}`);
  const isTail = all.slice(Math.max(0, all.length - found.length)).join("\n") === found.join("\n");
  if (isTail && (found.length > 0 || all.length === 0)) return null;
  return `configurations [${found.join(", ")}] of [${all.join(", ")}]`;
}

/** The configurations of a log, each with its index. */
function configurationsOf(state: readonly EngineEntry[]): string[] {
  return state.flatMap(({ index, configuration }) => (configuration === null ? [] : [`${index} ${configuration}`]));
}

/** Whether a command that deletes has only a 1 in place of a 0. It counts a key that damage makes unreadable. */
export function countsAbsentKeys(command: EngineCommand | undefined, found: string, expected: string): boolean {
  if (command?.type !== CommandType.delete && command?.type !== CommandType.transaction) return false;
  const [parts, expectedParts] = [found.split(/(integer \d+)/), expected.split(/(integer \d+)/)];
  const isSame = (part: string, i: number): boolean =>
    part === expectedParts[i] || (part === "integer 1" && expectedParts[i] === "integer 0");
  return parts.length === expectedParts.length && parts.every(isSame);
}
