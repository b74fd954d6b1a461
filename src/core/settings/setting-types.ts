/**
 * The types of settings. Each parses text and the values of TOML, and its error says what it accepts. They do not use
 * zod, because loading it would take every process longer than opening a small database.
 */
import { isAddress, isWildcard, joinAddress } from "../address.ts";
import { parseByteSize, parseDuration } from "../text/units.ts";
import { LOG_MODULES, parseModuleLevels } from "../text/log-line.ts";
import { parseDurability } from "../durability.ts";

export type Parsed<Value> = { readonly value: Value } | { readonly problem: string };

type Range = readonly [min: number, max: number];

export class SettingType<Value> {
  /** Gets undefined if no source has the setting. */
  readonly parse: (given: unknown) => Parsed<Value>;
  /** All accepted values; null if it is no enumeration. */
  readonly choices: readonly string[] | null;
  /** The smallest and the largest value; null if it is no number. */
  readonly range: Range | null;

  constructor(
    parse: (given: unknown) => Parsed<Value>,
    choices: readonly string[] | null = null,
    range: Range | null = null,
  ) {
    this.parse = parse;
    this.choices = choices;
    this.range = range;
  }

  default(value: Value): SettingType<Value> {
    return new SettingType((given) => (given === undefined ? { value } : this.parse(given)), this.choices, this.range);
  }

  optional(): SettingType<Value | undefined> {
    return new SettingType<Value | undefined>(this.parse, this.choices, this.range).default(undefined);
  }
}

export const name = text(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/, "must be 1 to 64 letters, digits, '.', '_' or '-'");

export const address = text(isAddress, "must be host:port with a port from 0 to 65535", "must be host:port");

const HOST_FORM = "must be a host name or an IP address that clients can reach, without a port";
export const host = text(isReachableHost, HOST_FORM, HOST_FORM);

export const count = (min: number, max: number) =>
  whole(numberFromText, min, max, `must be a whole number from ${min} to ${max}`);

export const bytes = (min: number, max: number) =>
  whole(parseByteSize, min, max, "must be a whole number of bytes, or one with KiB, MiB or GiB");

export const flag = new SettingType<boolean>(parseFlag, ["true", "false"]);

export const durability = text(
  (given) => parseDurability(given) !== null,
  "must be sync, os or interval:<ms> with 1 to 60000 ms",
);

const DELAY_FORM = "must be off, or a duration of at least 1s, such as 10m";
export const delayOrOff = text(
  (given) => given === "off" || (parseDuration(given) ?? 0) >= 1000,
  DELAY_FORM,
  DELAY_FORM,
);

export const peers = new SettingType(parsePeers);

export const path = text(/./s, "must not be empty", "must be a path");

/** A file that the node reads. The command line expands `~/` in settings of exactly this type. */
export const FILE = path.optional();

export const shellCommand = text(/./s, "must not be empty");

export const rack = text(/^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,63})?$/, "must be up to 64 letters, digits, '.', '_' or '-'");

export const userName = text(
  /^(?:[A-Za-z0-9][A-Za-z0-9._@-]{0,63})?$/,
  "must be up to 64 letters, digits, '.', '_', '@' or '-'",
);

export const keyspaceFlags = text(/^[Ag$lshzxetdnKEm]*$/, "must be letters of Ag$lshzxetdnKEm");

export const moduleLevels = text(
  (given) => parseModuleLevels(given) !== null,
  `must be a list like raft=debug,storage=warn, of the modules ${LOG_MODULES.join(", ")}`,
);

const URL_FORM = "must be an http or https URL";
export const httpUrl = text((given) => /^\s*https?:\/\//i.test(given) && URL.canParse(given), URL_FORM, URL_FORM);

export const hostList = list((item) => /^(?:\*|(?:\*\.)?[a-z0-9._-]+)$/.test(item), "db.example.com,*.example.org");

export const originList = list(isOrigin, "https://app.example.com,http://localhost:3000");

export function oneOf<const Choices extends readonly string[]>(...choices: Choices): SettingType<Choices[number]> {
  const problem = `must be ${choices.slice(0, -1).join(", ")} or ${choices.at(-1)}`;
  return new SettingType(text((given) => choices.includes(given), problem, problem).parse, choices);
}

/** The items of a list of hosts or origins. */
export function itemsOf(setting: string): string[] {
  return setting
    .toLowerCase()
    .split(/[\s,]+/)
    .filter((item) => item !== "");
}

function text(rule: RegExp | ((given: string) => boolean), problem: string, otherType = "must be text") {
  return new SettingType<string>((given) => {
    if (typeof given !== "string") return { problem: otherType };
    return (rule instanceof RegExp ? rule.test(given) : rule(given)) ? { value: given } : { problem };
  });
}

/** Text with commas. A settings file may have an array instead. */
function list(isItem: (item: string) => boolean, example: string): SettingType<string> {
  const problem = `must be a list like ${example}`;
  const { parse } = text((given) => itemsOf(given).every(isItem), problem, problem);
  return new SettingType((given) => parse(Array.isArray(given) ? given.join(",") : given)).default("");
}

function isReachableHost(given: string): boolean {
  const isWellFormed = given.includes(":")
    ? URL.canParse(`http://${joinAddress(given, 1)}`)
    : /^[\w.-]{1,253}$/.test(given);
  return isWellFormed && isAddress(joinAddress(given, 1)) && !isWildcard(given);
}

function isOrigin(origin: string): boolean {
  return origin === "*" || (!origin.includes("*") && URL.parse(origin)?.origin === origin);
}

function whole(fromText: (given: string) => number | null, min: number, max: number, problem: string) {
  const parse = (given: unknown): Parsed<number> => {
    const value = typeof given === "string" ? fromText(given) : given;
    if (typeof value !== "number" || !Number.isSafeInteger(value)) return { problem };
    return value >= min && value <= max ? { value } : { problem: `must be from ${min} to ${max}` };
  };
  return new SettingType(parse, null, [min, max]);
}

function numberFromText(given: string): number | null {
  return /^-?\d+(\.\d+)?$/.test(given) ? Number(given) : null;
}

function parseFlag(given: unknown): Parsed<boolean> {
  if (given === true || given === "true") return { value: true };
  return given === false || given === "false" ? { value: false } : { problem: "must be true or false" };
}

function parsePeers(given: unknown): Parsed<{ name: string; address: string }[]> {
  const problem = "must be a list like n1=127.0.0.1:9101,n2=127.0.0.1:9102";
  const items = peersFromText(given);
  if (!Array.isArray(items)) return { problem };
  const value = [];
  for (const item of items) {
    if (typeof item !== "object" || item === null || Array.isArray(item)) return { problem };
    const [named, reached] = [name.parse(item.name), address.parse(item.address)];
    if ("problem" in named) return named;
    if ("problem" in reached) return reached;
    value.push({ name: named.value, address: reached.value });
  }
  return value.length <= 99 ? { value } : { problem: "must name at most 99 nodes" };
}

/** Converts "n1=a,n2=b", ["n1=a", "n2=b"] or { n1 = "a" } to [{ name, address }]. Anything else stays as it is. */
function peersFromText(value: unknown): unknown {
  if (typeof value === "string") return value === "" ? [] : peersFromText(value.split(","));
  if (Array.isArray(value)) {
    return value.map((item: unknown) => {
      if (typeof item !== "string") return item;
      const equals = item.indexOf("=");
      return equals < 0 ? item : { name: item.slice(0, equals).trim(), address: item.slice(equals + 1).trim() };
    });
  }
  if (value !== null && typeof value === "object") {
    return Object.entries(value).map(([key, item]) => ({ name: key, address: item as unknown }));
  }
  return value;
}
