/** The types of settings. Each parses text and the values of TOML, and its error says what it accepts. */
import { z } from "zod";
import { isAddress } from "../address.ts";
import { parseByteSize } from "../text/units.ts";
import { LOG_MODULES, parseModuleLevels } from "../text/log-line.ts";
import { parseDurability } from "../durability.ts";

export const name = z
  .string({ error: "must be text" })
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/, { error: "must be 1 to 64 letters, digits, '.', '_' or '-'" });

export const address = z
  .string({ error: "must be host:port" })
  .refine(isAddress, { error: "must be host:port with a port from 0 to 65535" });

export const count = (min: number, max: number) =>
  z.preprocess(numberFromText, z.int(`must be a whole number from ${min} to ${max}`)).pipe(bounded(min, max));

export const bytes = (min: number, max: number) =>
  z
    .preprocess(bytesFromText, z.int("must be a whole number of bytes, or one with KiB, MiB or GiB"))
    .pipe(bounded(min, max));

export const flag = z.preprocess(booleanFromText, z.boolean("must be true or false"));

export const durability = z
  .string({ error: "must be text" })
  .refine((text) => parseDurability(text) !== null, { error: "must be sync, os or interval:<ms> with 1 to 60000 ms" });

const PEERS_FORM = { error: "must be a list like n1=127.0.0.1:9101,n2=127.0.0.1:9102" };
export const peers = z.preprocess(
  peersFromText,
  z.array(z.object({ name, address }, PEERS_FORM), PEERS_FORM).max(99, { error: "must name at most 99 nodes" }),
);

export const path = z.string("must be a path").min(1, { error: "must not be empty" });

/** A file that the node reads. The command line expands `~/` in settings of exactly this type. */
export const FILE = path.optional();

export const shellCommand = z.string("must be text").min(1, { error: "must not be empty" });

export const rack = z
  .string("must be text")
  .regex(/^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,63})?$/, { error: "must be up to 64 letters, digits, '.', '_' or '-'" });

export const userName = z.string("must be text").regex(/^(?:[A-Za-z0-9][A-Za-z0-9._@-]{0,63})?$/, {
  error: "must be up to 64 letters, digits, '.', '_', '@' or '-'",
});

export const keyspaceFlags = z.string().regex(/^[Ag$lshzxetdnKEm]*$/, "must be letters of Ag$lshzxetdnKEm");

export const moduleLevels = z.string("must be text").refine((text) => parseModuleLevels(text) !== null, {
  error: `must be a list like raft=debug,storage=warn, of the modules ${LOG_MODULES.join(", ")}`,
});

export const httpUrl = z.url({ protocol: /^https?$/, error: "must be an http or https URL" });

export const hostList = list((host) => /^(?:\*|(?:\*\.)?[a-z0-9._-]+)$/.test(host), "db.example.com,*.example.org");

export const originList = list(isOrigin, "https://app.example.com,http://localhost:3000");

export function oneOf<const Choices extends readonly string[]>(...choices: Choices) {
  return z.enum(choices, { error: `must be ${choices.slice(0, -1).join(", ")} or ${choices.at(-1)}` });
}

/** All values that a type accepts; null if it is no enumeration. */
export function choicesOf(schema: z.core.$ZodType): readonly string[] | null {
  if (schema instanceof z.ZodDefault || schema instanceof z.ZodOptional) return choicesOf(schema.unwrap());
  if (schema instanceof z.ZodPipe) return schema.out instanceof z.ZodBoolean ? ["true", "false"] : null;
  return schema instanceof z.ZodEnum ? schema.options.map(String) : null;
}

/** The items of a list of hosts or origins. */
export function itemsOf(setting: string): string[] {
  return setting
    .toLowerCase()
    .split(/[\s,]+/)
    .filter((item) => item !== "");
}

/** Text with commas. A settings file may have an array instead. */
function list(isItem: (item: string) => boolean, example: string) {
  const error = `must be a list like ${example}`;
  const text = z.string(error).refine((given) => itemsOf(given).every(isItem), { error });
  return z.preprocess((given) => (Array.isArray(given) ? given.join(",") : given), text).default("");
}

function isOrigin(origin: string): boolean {
  return origin === "*" || (!origin.includes("*") && URL.parse(origin)?.origin === origin);
}

function bounded(min: number, max: number) {
  const message = { error: `must be from ${min} to ${max}` };
  return z.number().min(min, message).max(max, message);
}

function numberFromText(value: unknown): unknown {
  return typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value;
}

function bytesFromText(value: unknown): unknown {
  return typeof value === "string" ? (parseByteSize(value) ?? value) : value;
}

function booleanFromText(value: unknown): unknown {
  if (value === "true") return true;
  return value === "false" ? false : value;
}

/** Converts "n1=a,n2=b", ["n1=a", "n2=b"] or { n1 = "a" } to [{ name, address }]. The schema refuses anything else. */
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
