/** Commands on strings: SET and GET in all their forms, parts of values, and counters. */
import { encodeAmount } from "../../../keys/strings/counters.ts";
import { I64_MIN } from "../../../core/text/integer.ts";
import { invalid } from "../../../keys/command.ts";
import {
  CommandType,
  MODIFIER_GET,
  MODIFIER_KEEPTTL,
  MODIFIER_NX,
  MODIFIER_PERSIST,
  MODIFIER_XX,
  rangeOf,
} from "../../../record/command-format.ts";
import { NIL } from "../../../record/result.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import { onKeys, READ_KEYS } from "../../command/command-rights.ts";
import type { CommandClient } from "../../command/command-client.ts";
import type { Need } from "../../command/command-info.ts";
import { keyCommand, type KeyCommand } from "../../command/command-table.ts";
import { rowCommand } from "../../command/row-command.ts";
import { ReplyShape } from "../../command/reply-shape.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../command/texts.ts";
import { absoluteExpiry, type ExpiryOption, isExpiryOption } from "../keys/expiry.ts";

const EXPIRY = "EX <seconds>|PX <ms>|EXAT <unix-seconds>|PXAT <unix-ms>";

// biome-ignore format: a table
export const STRING_COMMANDS: readonly KeyCommand[] = [
  keyCommand(`set <key> <value> [NX|XX] [GET] [${EXPIRY}|KEEPTTL]`, -3, "Sets a key to a value", set,
    { rights: setRights, flags: "write denyoom @string", docs: "string 1.0.0 O(1)",
      keySpecs: "RW access update variable_flags (RW and ACCESS due to the optional `GET` argument)" }),
  keyCommand("get <key>", 2, "The value of a key", (client, request) => client.read(request, 1, ReplyShape.plain),
    { rights: READ_KEYS, flags: "readonly fast @string", docs: "string 1.0.0 O(1)" }),
  rowCommand("getdel", "The value of a key, which is removed",
    { flags: "write fast @string", docs: "string 6.2.0 O(1)", keySpecs: "RW access delete" }),
  keyCommand(`getex <key> [${EXPIRY}|PERSIST]`, -2, "The value of a key, whose expiry may change", getex,
    { rights: onKeys("getExpire"), flags: "write fast @string", docs: "string 6.2.0 O(1)",
      keySpecs: "RW access update (RW and UPDATE because it changes the TTL)" }),
  keyCommand("getset <key> <value>", 3, "Sets a key and returns its old value",
    (client, request) => client.write(CommandType.conditionalPut, MODIFIER_GET, request, 1, 2, 0, ReplyShape.plain),
    { rights: onKeys("put", true), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  keyCommand("setnx <key> <value>", 3, "Sets a key that is not there",
    (client, request) => client.write(CommandType.conditionalPut, MODIFIER_NX, request, 1, 2, 0, ReplyShape.flag),
    { rights: onKeys("put"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)", keySpecs: "OW insert" }),
  keyCommand("setex <key> <seconds> <value>", 4, "Sets a key with an expiry in seconds",
    (client, request) => setWithExpiry(client, request, "ex", "setex"),
    { rights: onKeys("put"), flags: "write denyoom @string", docs: "string 2.0.0 O(1)", keySpecs: "OW update" }),
  keyCommand("psetex <key> <ms> <value>", 4, "Sets a key with an expiry in milliseconds",
    (client, request) => setWithExpiry(client, request, "px", "psetex"),
    { rights: onKeys("put"), flags: "write denyoom @string", docs: "string 2.6.0 O(1)", keySpecs: "OW update" }),
  rowCommand("add", "Adds a record to a ledger, and returns its number",
    { flags: "write denyoom fast @string", keySpecs: "RW insert" }),
  rowCommand("append", "Appends to a value",
    { flags: "write denyoom fast @string", docs: "string 2.0.0 O(1)", keySpecs: "RW insert" }),
  keyCommand("strlen <key>", 2, "The length of a value",
    (client, request) => client.read(request, 1, ReplyShape.length),
    { rights: READ_KEYS, flags: "readonly fast @string", docs: "string 2.2.0 O(1)", keySpecs: "RO" }),
  rowCommand("setrange", "Writes over a part of a value",
    { flags: "write denyoom @string", docs: "string 2.2.0 O(1)", keySpecs: "RW update" }),
  rowCommand("getrange", "A part of a value", { flags: "readonly @string", docs: "string 2.4.0 O(N)" }),
  rowCommand("getrange", "A part of a value",
    { alias: "substr", flags: "readonly @string", docs: "string 1.0.0 O(N)" }),
];

type Modifiers = ReadonlyMap<string, number>;

const SET_MODIFIERS: Modifiers = new Map([
  ["nx", MODIFIER_NX],
  ["xx", MODIFIER_XX],
  ["get", MODIFIER_GET],
  ["keepttl", MODIFIER_KEEPTTL],
]);
const GETEX_MODIFIERS: Modifiers = new Map([["persist", MODIFIER_PERSIST]]);

/** Options of SET and GETEX. */
interface ValueOptions {
  readonly modifiers: number;
  readonly expiry: ExpiryOption | null;
  /** The argument with the time. */
  readonly expiryIndex: number;
}

/** The options from an argument on, or null. As in Redis each may be repeated, and the last expiry applies. */
function optionsFrom(request: RequestArguments, first: number, known: Modifiers): ValueOptions | null {
  let modifiers = 0;
  let expiry: ExpiryOption | null = null;
  let expiryIndex = 0;
  for (let i = first; i < request.count; i++) {
    const option = request.word(i);
    const modifier = known.get(option);
    if (modifier !== undefined) modifiers |= modifier;
    else if (isExpiryOption(option) && (expiry ?? option) === option && i + 1 < request.count) {
      expiry = option;
      i += 1;
      expiryIndex = i;
    } else return null;
  }
  return contradicts(modifiers, expiry !== null) ? null : { modifiers, expiry, expiryIndex };
}

function contradicts(modifiers: number, hasExpiry: boolean): boolean {
  if ((modifiers & MODIFIER_NX) !== 0 && (modifiers & MODIFIER_XX) !== 0) return true;
  return hasExpiry && (modifiers & (MODIFIER_KEEPTTL | MODIFIER_PERSIST)) !== 0;
}

const [PUT, PUT_AND_GET] = [onKeys("put"), onKeys("put", true)];

function setRights(request: RequestArguments): Need {
  for (let i = 3; i < request.count; i++) {
    if (request.byteCount(i) === 3 && request.word(i) === "get") return PUT_AND_GET;
  }
  return PUT;
}

function set(client: CommandClient, request: RequestArguments): void {
  if (request.count === 3) return client.write(CommandType.put, 0, request, 1, 2, 0, ReplyShape.plain);
  const options = optionsFrom(request, 3, SET_MODIFIERS);
  if (options === null) return client.replyError(SYNTAX);
  const { modifiers, expiry, expiryIndex } = options;
  const expiryMs = expiry === null ? 0 : expiryFor(client, request, expiryIndex, expiry, "set");
  if (typeof expiryMs === "string") return client.replyError(expiryMs);
  const type = modifiers === 0 ? CommandType.put : CommandType.conditionalPut;
  client.write(type, modifiers, request, 1, 2, expiryMs, ReplyShape.plain);
}

function getex(client: CommandClient, request: RequestArguments): void {
  if (request.count === 2) return client.read(request, 1, ReplyShape.plain);
  const options = optionsFrom(request, 2, GETEX_MODIFIERS);
  if (options === null) return client.replyError(SYNTAX);
  const { modifiers, expiry, expiryIndex } = options;
  const expiryMs = expiry === null ? 0 : expiryFor(client, request, expiryIndex, expiry, "getex");
  if (typeof expiryMs === "number")
    return client.write(CommandType.getExpire, modifiers, request, 1, 0, expiryMs, ReplyShape.plain);
  // A missing key has no expiry, so an invalid time is not an error.
  const error = invalid(expiryMs.replace(/^ERR /, ""));
  client.query(request, { run: (value) => (value === null ? NIL : error), encoded: undefined });
}

function setWithExpiry(client: CommandClient, request: RequestArguments, option: ExpiryOption, command: string): void {
  const expiryMs = expiryFor(client, request, 2, option, command);
  if (typeof expiryMs === "string") client.replyError(expiryMs);
  else client.write(CommandType.put, 0, request, 1, 3, expiryMs, ReplyShape.plain);
}

/** Milliseconds since 1970, or the text of an error. The time must be positive here. */
function expiryFor(
  client: CommandClient,
  request: RequestArguments,
  index: number,
  option: ExpiryOption,
  command: string,
): number | string {
  return absoluteExpiry(request.integer(index), option, client.timeOf(request, 1), command, true);
}

// biome-ignore format: a table
export const COUNTER_COMMANDS: readonly KeyCommand[] = [
  keyCommand("incr <key>", 2, "Adds one", (client, request) => add(client, request, 1n),
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  keyCommand("decr <key>", 2, "Subtracts one", (client, request) => add(client, request, -1n),
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  rowCommand("incrby", "Adds an integer", { flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  keyCommand("decrby <key> <amount>", 3, "Subtracts an integer", subtract,
    { rights: onKeys("increment"), flags: "write denyoom fast @string", docs: "string 1.0.0 O(1)" }),
  rowCommand("incrbyfloat", "Adds a number with a fraction",
    { flags: "write denyoom fast @string", docs: "string 2.6.0 O(1)" }),
];

function subtract(client: CommandClient, request: RequestArguments): void {
  const amount = request.integer(2);
  if (amount === null) client.replyError(NOT_AN_INTEGER);
  else if (amount === I64_MIN) client.replyError("ERR decrement would overflow");
  else add(client, request, -amount);
}

function add(client: CommandClient, request: RequestArguments, amount: bigint): void {
  client.writeValue(CommandType.increment, request, 1, rangeOf(encodeAmount(amount)));
}
