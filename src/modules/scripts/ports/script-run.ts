/** One run of a script over a view: its globals, and its reply. Main thread only. */
import { text } from "../../../core/bytes/bytes.ts";
import type { Waiting } from "../../../core/waiting.ts";
import { newEnvironment, setGlobal } from "../lua/environment.ts";
import { Halt, LuaError } from "../lua/errors.ts";
import { Closure, calling, type Environment, type Request, type Task } from "../lua/functions.ts";
import { Machine, type Stop } from "../lua/machine.ts";
import { OBJECT_BYTES } from "../lua/meter.ts";
import { toText } from "../lua/numbers.ts";
import { LuaTable } from "../lua/table.ts";
import { StringBuilder, typeOf, type Value } from "../lua/values.ts";
import { NO_SCRIPT } from "../../../server/command-api/texts.ts";
import { bytesOf, errorLine, oneLine, ReplyEncoder } from "./conversions.ts";
import type { KeyView } from "./key-view.ts";
import { isFunction } from "./library.ts";
import { OS, REDIS } from "./redis-library.ts";
import type { ScriptScheduler } from "./scheduler.ts";
import { ScriptClient, type ScriptProgram } from "./script-client.ts";
import type { Caller, Invocation, Script } from "../../../server/command-api/scripting.ts";
import type { CompiledScript } from "./cache.ts";

/** The number of effects is limited, because they all run in one turn. */
const EFFECTS_MAX = 10_000;
const WAIT: Request = { kind: "wait" };
const NO_FUNCTION = "ERR Function not found";
const MAY_WRITE = errorLine("ERR Can not execute a script with write flag using *_ro command.");

let sandbox: Environment | null = null;

/** The state that the scripts of a batch share. */
export interface Stage {
  readonly scheduler: ScriptScheduler;
  readonly view: KeyView;
  /** To be done after the commit. */
  readonly effects: (() => void)[];
  /** The size of the effects and replies. */
  outputBytes: number;
}

export class ScriptRun extends Machine implements ScriptProgram {
  readonly client: ScriptClient;
  readonly caller: Caller;
  readonly invocation: Invocation;
  readonly isReadOnly: boolean;
  /** Encoded, once it is done. */
  reply = "";
  /** The work for which the script is waiting. */
  awaited: Waiting | null = null;
  readonly #stage: Stage;
  readonly #keys: LuaTable;
  readonly #args: LuaTable;

  constructor(stage: Stage, invocation: Invocation, caller: Caller) {
    const { host, random } = stage.scheduler;
    sandbox ??= newSandbox();
    super(sandbox, host.settings.scriptMemoryBytes, random.u32());
    this.client = new ScriptClient(host, stage.view, invocation.bucket);
    this.caller = caller;
    this.isReadOnly = invocation.isReadOnly || invocation.script?.flags?.includes("no-writes") === true;
    this.#stage = stage;
    if (invocation.earlierEffects !== undefined) stage.effects.push(...invocation.earlierEffects);
    this.invocation = invocation;
    this.#keys = new LuaTable(invocation.keys.slice());
    this.#args = new LuaTable(invocation.args.slice());
  }

  override run(): Stop {
    const { isCall = false } = this.invocation;
    setGlobal(this.environment, "KEYS", isCall ? undefined : this.#keys);
    setGlobal(this.environment, "ARGV", isCall ? undefined : this.#args);
    return super.run();
  }

  waitFor(work: Waiting): Request {
    this.awaited = work;
    return WAIT;
  }

  afterCommit(byteCount: number, effect: () => void): void {
    if (this.#stage.effects.push(effect) > EFFECTS_MAX)
      throw new Halt(`it publishes more than ${EFFECTS_MAX} messages`);
    this.#countOutput(OBJECT_BYTES + byteCount);
  }

  log(message: string): void {
    this.#stage.scheduler.logged.write({
      script: this.invocation.sha,
      user: this.caller.login.principal.name,
      text: text(bytesOf(message)),
    });
  }

  protected shouldPause(): boolean {
    return this.#stage.scheduler.isSliceOver();
  }

  protected *main(): Task {
    const { script, isCall, isReadOnly, version } = this.invocation;
    if (script === null) return this.#end(errorLine(isCall === true ? NO_FUNCTION : NO_SCRIPT));
    if (isReadOnly && script.flags?.includes("no-writes") === false) return this.#end(MAY_WRITE);
    try {
      const call = isFunction(script)
        ? calling(script.callback, this.#keys, this.#args)
        : calling(new Closure((script as CompiledScript).main));
      const value = (yield call)[0];
      const encoder = new ReplyEncoder(version, this.client.version);
      const short = encoder.short(value);
      if (short !== null) return this.#end(short);
      const reply = new StringBuilder();
      yield* encoder.table(reply, value as LuaTable);
      return this.#end(reply.finish());
    } catch (cause) {
      if (cause instanceof LuaError) return this.#end(errorLine(errorText(cause, script)));
      throw cause;
    }
  }

  #end(reply: string): undefined {
    this.#countOutput(reply.length);
    const { forwarded } = this.caller;
    if (forwarded !== undefined && reply.length > forwarded.replyBytesMax) forwarded.dismiss();
    this.reply = reply;
  }

  #countOutput(byteCount: number): void {
    const { outputBytesMax } = this.client.limits;
    this.#stage.outputBytes += byteCount;
    if (this.#stage.outputBytes > outputBytesMax)
      throw new Halt(`its reply and messages have more than ${outputBytesMax} bytes`);
  }
}

function errorText({ value, place }: LuaError, script: Script): string {
  const name = isFunction(script) ? script.name : script.sha;
  const error = value as Value;
  const plain = toText(error) ?? (typeof error === "boolean" ? error : typeOf(error));
  const message = error instanceof LuaTable ? (toText(error.get("err")) ?? "ERR unknown error") : `ERR ${plain}`;
  return place === null ? message : `${oneLine(message)} script: ${name}, on @${place.chunk}:${place.line}.`;
}

/** Valkey calls the same table `server`. */
function newSandbox(): Environment {
  const environment = newEnvironment({ redis: REDIS, os: OS });
  setGlobal(environment, "server", environment.globals.get("redis"));
  return environment;
}
