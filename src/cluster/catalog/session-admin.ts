/**
 * Opens and closes client sessions (record/system/session-format.ts). A session is opened in every shard before its first command,
 * because any of them may own a key that it writes. Main thread only.
 */
import { SESSION_BUCKET } from "../../core/ids.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Random } from "../../core/random.ts";
import { ownedSession } from "../../core/sessions.ts";
import { gather } from "../../core/waiting.ts";
import { CommandType, rangeOf } from "../../record/command-format.ts";
import { errorAmong, OK, type Result } from "../../record/result.ts";
import { encodeSessionTtl } from "../../record/system/session-format.ts";
import { NO_BYTES, Write } from "../api/write.ts";

/** Bits of a session's number in addition to a u32: together as many as a number holds. */
const HIGH_BITS = 21;

/** Sends a command to a shard, wherever its leader is. */
type SubmitCommand = (shard: number, command: Write, done: (result: Result) => void) => void;

export class SessionAdmin {
  readonly #shardCount: number;
  readonly #random: Random;
  readonly #submit: SubmitCommand;

  constructor(shardCount: number, random: Random, submit: SubmitCommand) {
    this.#shardCount = shardCount;
    this.#random = random;
    this.#submit = submit;
  }

  /** The number of a new session that lives for `ttlMs` after each use, for its owner; or the error. */
  open(owner: string, ttlMs: number, done: (result: Result) => void): void {
    const session = this.#random.below(2 ** HIGH_BITS) * 2 ** 32 + this.#random.u32();
    this.#everywhere(CommandType.openSession, ownedSession(owner, session), encodeSessionTtl(ttlMs), (result) =>
      done(result.kind === "error" ? result : { kind: "integer", value: BigInt(session) }),
    );
  }

  close(session: number, done: (result: Result) => void): void {
    this.#everywhere(CommandType.closeSession, session, EMPTY_BYTES, done);
  }

  #everywhere(type: CommandType, session: number, value: Uint8Array, done: (result: Result) => void): void {
    const command = new Write().set(type, NO_BYTES, rangeOf(value));
    command.bucket = SESSION_BUCKET;
    command.once = { session, sequence: 0 };
    gather<Result>(
      this.#shardCount,
      (shard, answer) => this.#submit(shard, command, answer),
      (results) => done(errorAmong(results) ?? OK),
    );
  }
}
