/** A running script, as the functions of the library `redis` see it. Types only. */
import type { Waiting } from "../../core/waiting.ts";
import type { Program, Request } from "../../lua/functions.ts";
import type { ScriptClient } from "./script-client.ts";
import type { Caller } from "../command/scripting.ts";

export interface ScriptProgram extends Program {
  readonly client: ScriptClient;
  readonly caller: Caller;
  readonly isReadOnly: boolean;
  /** A task yields the result to continue after this work. */
  waitFor(work: Waiting): Request;
  afterCommit(byteCount: number, effect: () => void): void;
  log(message: string): void;
}
