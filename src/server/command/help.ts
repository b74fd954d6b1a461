/**
 * HELP: the names of all commands, and the syntax of one. Its replies are short lines, for people who type over `nc`.
 */
import type { RequestArguments } from "../../wire/request-arguments.ts";
import type { ConnectedClient } from "./command-client.ts";
import { type CommandEntry, sessionCommand } from "./command-table.ts";
import { reply, status } from "./replies.ts";

const NAMES_IN_LINE = 8;
/** A browser begins a request with these words, which only close the connection. */
const HIDDEN = ["post", "host:"];
const EXPIRY = "EX <seconds>|PX <ms>|EXAT <unix-seconds>|PXAT <unix-ms>";
const BITS_GET = "GET <type> <offset>";

/** Commands and their arguments. Those without arguments are absent, and subcommands describe themselves. */
const SYNTAX: Readonly<Record<string, string>> = {
  "get getdel strlen incr decr type ttl pttl expiretime pexpiretime persist": "<key>",
  "mget del unlink exists touch watch": "<key> [<key> ...]",
  set: `<key> <value> [NX|XX] [GET] [${EXPIRY}|KEEPTTL]`,
  getex: `<key> [${EXPIRY}|PERSIST]`,
  "getset setnx append": "<key> <value>",
  setex: "<key> <seconds> <value>",
  psetex: "<key> <ms> <value>",
  "mset msetnx": "<key> <value> [<key> <value> ...]",
  setrange: "<key> <offset> <value>",
  "getrange substr": "<key> <start> <end>",
  setbit: "<key> <offset> 0|1",
  getbit: "<key> <offset>",
  bitcount: "<key> [<start> <end> [BYTE|BIT]]",
  bitpos: "<key> 0|1 [<start> [<end> [BYTE|BIT]]]",
  bitfield: `<key> [${BITS_GET}|SET <type> <offset> <value>|INCRBY <type> <offset> <amount>|OVERFLOW WRAP|SAT|FAIL] ...`,
  bitfield_ro: `<key> [${BITS_GET}] ...`,
  bitop: "AND|OR|XOR|NOT <destination> <key> [<key> ...]",
  lcs: "<key> <key> [LEN] [IDX] [MINMATCHLEN <length>] [WITHMATCHLEN]",
  "incrby decrby incrbyfloat": "<key> <amount>",
  "rename renamenx": "<key> <new-key>",
  copy: "<key> <destination> [DB <number>] [REPLACE]",
  move: "<key> <number>",
  expire: "<key> <seconds> [NX|XX|GT|LT]",
  pexpire: "<key> <ms> [NX|XX|GT|LT]",
  expireat: "<key> <unix-seconds> [NX|XX|GT|LT]",
  pexpireat: "<key> <unix-ms> [NX|XX|GT|LT]",
  jget: "<key> <path>",
  versions: "<key> [COUNT <count>] [BEFORE <version>]",
  begin: "[TIMEOUT <ms>] [RETRY]",
  lock: "SHARED|EXCLUSIVE <key> [<key> ...]",
  range: "<prefix> [AFTER <key>] [LIMIT <count>] [REV]",
  scan: "<cursor> [MATCH <pattern>] [COUNT <count>] [TYPE <type>]",
  keys: "<pattern>",
  select: "<number>",
  use: "<bucket>",
  list: "BUCKETS",
  "flushdb flushall": "[ASYNC|SYNC]",
  swapdb: "<number> <number>",
  ping: "[<message>]",
  echo: "<message>",
  hello: "[2|3 [AUTH <user> <password>] [SETNAME <name>]]",
  auth: "[<user>] <password>",
  "subscribe ssubscribe": "<channel> [<channel> ...]",
  psubscribe: "<pattern> [<pattern> ...]",
  "unsubscribe sunsubscribe": "[<channel> ...]",
  punsubscribe: "[<pattern> ...]",
  "publish spublish": "<channel> <message>",
  "eval eval_ro": "<script> <key-count> [<key> ...] [<argument> ...]",
  "evalsha evalsha_ro": "<sha1> <key-count> [<key> ...] [<argument> ...]",
  wait: "<replicas> <timeout-ms>",
  waitaof: "<local> <replicas> <timeout-ms>",
  bgsave: "[SCHEDULE]",
  shutdown: "[NOSAVE|SAVE] [NOW] [FORCE]",
  info: "[<section> ...]",
  debug: "<subcommand> ... (DEBUG HELP lists them)",
  role: "[<subcommand> ...] (ROLE HELP lists them)",
  help: "[<command> [<subcommand>]]",
};
const ARGUMENTS = new Map(
  Object.entries(SYNTAX).flatMap(([names, syntax]) => names.split(" ").map((name) => [name, syntax] as const)),
);

export const HELP_COMMAND: CommandEntry = sessionCommand("help", -1, "The commands, or the syntax of one", help);

function help(client: ConnectedClient, request: RequestArguments): void {
  const lines = request.count === 1 ? overview(client) : syntaxLines(client, request);
  if (lines.length === 0) client.replyError("ERR no such command; HELP lists them");
  else reply(client, lines.map(status));
}

function overview({ port }: ConnectedClient): string[] {
  const names = port.commands.entries.flatMap(({ name }) => (HIDDEN.includes(name) ? [] : name.toUpperCase())).sort();
  const lines = ["HELP <command> gives the syntax of a command. The commands are:"];
  while (names.length > 0) lines.push(`    ${names.splice(0, NAMES_IN_LINE).join(" ")}`);
  return lines;
}

function syntaxLines({ port }: ConnectedClient, request: RequestArguments): string[] {
  const entry = port.commands.find(request.bytes, request.starts[1]!, request.ends[1]!);
  if (entry === null) return [];
  const described = (name: string, syntax: string, summary: string): string[] => [
    `${name.toUpperCase()} ${syntax}`.trim(),
    `    ${summary}`,
  ];
  if (entry.subcommands.length === 0) return described(entry.name, ARGUMENTS.get(entry.name) ?? "", entry.summary);
  return entry.subcommands
    .filter(({ name }) => request.count === 2 || name === request.word(2))
    .flatMap(({ name, usage, summary }) => described(`${entry.name} ${name}`, usage, summary));
}
