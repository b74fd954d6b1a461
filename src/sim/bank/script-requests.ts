/**
 * Scripts of tellers. Their values have a random part, because a run that conflicts is in the log too, and
 * committed-writes.ts tells writes apart by their values.
 */
import type { PipelinedCommand } from "./sim-port.ts";

/** Posts by reading and replacing, so that a lost update shows. Arguments: bucket, key and posting of each account. */
export const TRANSFER_SCRIPT = `
  for i = 1, #ARGV, 3 do
    redis.call('select', ARGV[i])
    local posting = ARGV[i + 2]:gsub(';', ':' .. math.random(1e6) .. ';')
    redis.call('set', ARGV[i + 1], (redis.call('get', ARGV[i + 1]) or '') .. posting)
  end`;

/** Arguments: bucket and key of each account. */
export const AUDIT_SCRIPT = `
  local journals = {}
  for i = 1, #ARGV, 2 do
    redis.call('select', ARGV[i])
    table.insert(journals, redis.call('get', ARGV[i + 1]) or '')
  end
  return table.concat(journals, '|')`;

/** Writes its key if no key matches the pattern. */
export const ROUND_SCRIPT =
  "return #redis.call('keys', ARGV[1]) == 0 and redis.call('set', KEYS[1], ARGV[2] .. ':' .. math.random(1e6))";

export function evalOf(source: string, keys: readonly string[], args: readonly string[]): PipelinedCommand {
  return { words: ["eval", source, String(keys.length), ...keys, ...args] };
}
