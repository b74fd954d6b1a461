/**
 * The leader call `runScripts`, with which a follower sends scripts of one bucket to the leader of its only shard. The
 * body is SCRIPT_CALL, encoded by core/bytes/message-fields.ts.
 *
 * The result is nil if no job was executed. Otherwise it is `results`: one for each job, and then an integer for each
 * user, the microseconds of that user's scripts. A job's result is `bytes` with its encoded reply, an error, or nil if
 * the job was not executed. After nil, all later jobs of the same user have nil too. A last `ok`, which older
 * builds ignore, says that the bucket's scripts share their keys (script-queue.ts). Any thread.
 */
import { byteString } from "../../../core/bytes/bytes.ts";
import {
  blob,
  type Field,
  flag,
  list,
  nullable,
  record,
  u32,
  type ValueOf,
  words,
} from "../../../core/bytes/message-fields.ts";

/** A string with one character for each byte, as a blob. */
const characters: Field<string> = {
  write: (value, into) => into.latin1(value),
  read: (from) => byteString(from.bytes, from.skip(from.u32()), from.offset),
};

const GRANTS = list(record({ bucket: words, prefix: blob, rights: u32 }), 12);

export const SCRIPT_CALL = record({
  bucket: words,
  /** The settings that decide the outcome of a script. A leader with other settings executes nothing. */
  scriptSettings: words,
  /** The source is left out if the leader got it before. */
  scripts: list(record({ sha: characters, source: nullable(characters) }), 5),
  /** Null is the user of an open node. `limits` are those of the token with which the user has logged in. */
  users: list(nullable(record({ name: words, grants: GRANTS, limits: nullable(GRANTS) })), 1),
  /** `script` and `user` are positions in the lists above. */
  jobs: list(
    record({
      script: u32,
      user: u32,
      isReadOnly: flag,
      isResp3: flag,
      keys: list(characters, 4),
      args: list(characters, 4),
    }),
    18,
  ),
});

export type SentScripts = ValueOf<typeof SCRIPT_CALL>;
