/**
 * Scripts of tellers. They go to the real scripts of a node, without a connection. Their values have a random part,
 * because a run that conflicts is in the log too, and committed-writes.ts tells writes apart by their values.
 */
import { waiterOf } from "../../cluster/api/request.ts";
import { ownedResult } from "../../cluster/commit/read-results.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { assert } from "../../core/assert.ts";
import type { Clock } from "../../env/clock.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { type ErrorCode, ERRORS } from "../../core/errors.ts";
import { type ErrorResult, errorResult, type Result } from "../../record/result.ts";
import type { TransactionOperation } from "../../record/transaction-format.ts";
import { JoinedKeys } from "../../server/resp/joined-keys.ts";
import { ANYBODY } from "../../server/access/principal.ts";
import { commandTable } from "../../server/commands.ts";
import { ScanCursors } from "../../server/command-api/scan-cursors.ts";
import { Scripts } from "../../modules/scripts/ports/scripts.ts";
import type { Scheduler, SimProcess } from "../world/scheduler.ts";
import { promiseOf, type Request } from "../requests.ts";
import { PORT_MODULES } from "../../node/port-modules.ts";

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

const MIB = 1024 * 1024;
const SETTINGS = {
  keyBytesMax: MIB,
  valueBytesMax: MIB,
  outputBytesMax: MIB,
  scriptMemoryBytes: MIB,
  scriptTimeMs: 1000,
  notifyKeyspaceEvents: "",
};
const NO_CHANNELS = { publish: () => 0, receivers: () => [] };
const CALLER = { isGone: false, login: { principal: ANYBODY, refused: () => false }, share: { worked() {} } };
const COMMANDS = commandTable(PORT_MODULES);
const scriptsOf = new WeakMap<Coordinator, Scripts>();

export interface ScriptCall {
  readonly source: string;
  readonly bucket: string;
  readonly keys: readonly string[];
  readonly args: readonly string[];
}

/** A transaction that joins the scripts of its pipeline. */
export interface JoinedCall {
  readonly bucket: string;
  readonly operations: readonly TransactionOperation[];
}

/** Gives a node its scripts, once in each life. */
export function startScripts(
  coordinator: Coordinator,
  scheduler: Scheduler,
  process: SimProcess | null,
  scriptStallMs = 50,
): void {
  if (scriptsOf.has(coordinator)) return;
  const clock: Clock = {
    wallMs: () => coordinator.wallMs(),
    monotonicMs: () => scheduler.nowMs,
    threadMs: () => 0,
    after: (ms, run) => scheduler.schedule(ms, process, run),
    soon: (run) => scheduler.schedule(0, process, run),
  };
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  const fixed = {
    maxMemoryBytes: 0,
    intake: { roomShare: 1 },
    commands: COMMANDS,
    messaging: { channels: NO_CHANNELS },
    settings: { ...SETTINGS, scriptStallMs },
  };
  const scripts = new Scripts({ ...fixed, coordinator, clock, log, cursors: new ScanCursors() });
  scripts.receiveForwarded();
  scriptsOf.set(coordinator, scripts);
}

/**
 * Sends the calls as one pipeline. Result: for each an error, `bytes` with the encoded reply of its script, or the
 * result of its first operation.
 */
export function pipeline(calls: readonly (ScriptCall | JoinedCall)[]): Request {
  return (coordinator, waiter) => {
    const scripts = scriptsOf.get(coordinator)!;
    const caller = { ...CALLER, coordinator, port: { scripts, settings: SETTINGS } };
    const ordering = coordinator.clients.newOrdering();
    const results: Result[] = [];
    let endedCount = 0;
    for (const [place, call] of calls.entries()) {
      const { bucket } = call;
      const judge = promiseOf(coordinator, `a script or joined command in bucket ${bucket}`);
      const finish = (result: Result): void => {
        // Joined reads that run directly may end in any order.
        const isInOrder = "operations" in call ? results[place] === undefined : endedCount === place;
        assert(isInOrder, "the scripts of a caller end once each, in their order");
        assert(result.kind === "results" || result.kind === "error", "no placeholder reaches a client");
        const own = ownedResult(result.kind === "results" ? result.results[0]! : result);
        const reply = own.kind === "bytes" ? byteString(own.bytes) : "";
        const error = reply.startsWith("-") ? scriptError(reply.slice(1)) : null;
        if (error !== null) waiter.judge?.(error);
        judge(error ?? own);
        results[place] = own;
        if (++endedCount === calls.length) waiter.resolve(0, { kind: "results", results });
      };
      if ("operations" in call) {
        const transaction = { conditions: [], operations: call.operations };
        new JoinedKeys(caller).transact(ordering, coordinator.buckets.ref(bucket), transaction, waiterOf(finish), 0);
        continue;
      }
      const script = scripts.cache.add(call.source);
      assert(typeof script !== "string", "the scripts of tellers compile");
      const step = { kind: "script", sha: script.sha, script, ...call, isReadOnly: false, version: 2 } as const;
      scripts.submit({ caller, bucket, steps: [step], conditions: [], byteCount: 0, finish });
    }
  };
}

/** A script sees an error as a line of RESP. The code is the first one that has the line's first word. */
export function scriptError(line: string): ErrorResult {
  const code = (Object.keys(ERRORS) as ErrorCode[]).find((one) => line.startsWith(`${ERRORS[one].word} `));
  return errorResult(code ?? "INVALID_ARGUMENT", line);
}
