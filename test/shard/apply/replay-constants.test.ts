/**
 * Constants of the code that decide what a command of the log comes to. A build with another one would replay old logs to
 * other values, and decide otherwise than its peers during an upgrade. So whoever wants to change one makes it a part of the
 * log, as `limits` are, or a feature (src/cluster/api/features.ts); the old number stays for what is in logs. The numbers of open
 * sessions, 4,096 and 65,536, are in sessions.test.ts, and what users and roles may have in apply-access.test.ts.
 */
import { expect, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { SESSION_BUCKET } from "../../../src/core/ids.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { encodeSessionTtl } from "../../../src/record/system/session-format.ts";
import { encodeTransaction, type TransactionOperation } from "../../../src/record/transaction-format.ts";
import { command, KIB, put, ShardHarness, type TestCommand } from "../shard-harness.ts";

const VALUE_BYTES_MAX = 16 * KIB;

interface Constant {
  readonly what: string;
  /** The largest size that is accepted. */
  readonly largest: number;
  /** Commands that come to an error, the last of them, where the size is too large. */
  readonly commands: (size: number) => readonly TestCommand[];
}

const CONSTANTS: readonly Constant[] = [
  {
    what: "bytes that a transaction writes, with 256 for each key, in a value of the longest size",
    largest: VALUE_BYTES_MAX - 256 - 1,
    commands: (size) => [transaction({ kind: "write", ...change(CommandType.put, "k", "v".repeat(size)) })],
  },
  {
    what: "times the longest value that a transaction reads",
    largest: 4,
    commands: (size) => [
      put("k", "v".repeat(VALUE_BYTES_MAX)),
      transaction(
        ...Array.from({ length: size }, () => ({ kind: "read", key: utf8("k"), metadataOnly: false }) as const),
      ),
    ],
  },
  {
    what: "operations of a transaction",
    largest: 1024,
    commands: (size) => [
      transaction(
        ...Array.from({ length: size }, () => ({ kind: "read", key: utf8("k"), metadataOnly: true }) as const),
      ),
    ],
  },
  {
    what: "bytes of a result that a session keeps, with 9 around them",
    largest: 4096 - 9,
    commands: (size) => {
      const take = once(command(CommandType.getDelete, "k"), 1);
      return [open(1), put("k", "v".repeat(size)), take, take];
    },
  },
  {
    what: "depth of a bucket's profile",
    largest: 16,
    commands: (size) => {
      let profile: unknown = 1;
      for (let i = 0; i < size; i++) profile = [profile];
      return [command(CommandType.createBucket, "b", { bucket: 0, value: encode(profile) })];
    },
  },
];

test.each(CONSTANTS.map((constant) => [constant.what, constant] as const))("%s", (_, { largest, commands }) => {
  expect([isAccepted(commands(largest)), isAccepted(commands(largest + 1))]).toEqual([true, false]);
});

function isAccepted(commands: readonly TestCommand[]): boolean {
  using shard = new ShardHarness({ memtableBytes: 1024 * KIB, options: { valueBytesMax: VALUE_BYTES_MAX } });
  return shard.run(...commands).at(-1)?.kind !== "error";
}

function change(type: CommandType, key: string, value: string) {
  return { type, modifiers: 0, key: utf8(key), value: utf8(value), expiryMs: 0 };
}

function transaction(...operations: readonly TransactionOperation[]): TestCommand {
  return command(CommandType.transaction, "", { value: encodeTransaction({ conditions: [], operations }) });
}

function open(session: number): TestCommand {
  return once(
    command(CommandType.openSession, "", { bucket: SESSION_BUCKET, value: encodeSessionTtl(10_000) }),
    0,
    session,
  );
}

function once(one: TestCommand, sequence: number, session = 1): TestCommand {
  return { ...one, once: { session, sequence } };
}
