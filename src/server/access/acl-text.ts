/**
 * Rights in Redis's words, for ACL LIST and ACL GETUSER.
 *
 *   user ann on role:reader bucket=orders ~* -@all +@read (orders:~eu:* -@all +@read +@write)
 *
 * All rights are shown, including those of roles. Grants with other rights than the first are selectors, in brackets.
 * Redis has no word for a bucket, so its pattern and a colon precede the keys, unless it is every bucket. `bucket=` is
 * the first bucket of the user's connections.
 */
import { visibleText } from "../../core/text/visible-text.ts";
import { ALL_RIGHTS, type Grant, Right, type UserRecord } from "../../record/system/access-format.ts";
import { givenRoles } from "./roles.ts";

/** The categories of each right. */
export const CATEGORIES: readonly (readonly [name: string, rights: number])[] = [
  ["read", Right.read],
  ["write", Right.write],
  ["admin", Right.admin | Right.cluster],
];
/** The commands of the right `admin`; the rest of the category is `cluster`. */
const ON_BUCKETS = ["bucket", "flushdb", "flushall"];

interface Selector {
  readonly rights: number;
  readonly keys: string[];
}

/** `grants`: all that the user has. */
export function userText(name: string, record: UserRecord, grants: readonly Grant[]): string {
  const state = record.enabled ? "on" : "off";
  const { keys, commands } = aclTexts(grants);
  const roles = givenRoles(record).map((role) => `role:${role}`);
  const bucket = record.bucket === undefined ? "" : `bucket=${word(record.bucket)}`;
  return ["user", name, state, ...roles, bucket, keys, commands].filter((part) => part !== "").join(" ");
}

/** `keys` belongs to the first commands in `commands`. */
export function aclTexts(grants: readonly Grant[]): { readonly keys: string; readonly commands: string } {
  const [root, ...others] = selectorsOf(grants);
  const brackets = others.map(({ rights, keys }) => `(${keys.join(" ")} ${commandsText(rights)})`);
  return { keys: root?.keys.join(" ") ?? "", commands: [commandsText(root?.rights ?? 0), ...brackets].join(" ") };
}

/** Adds up the rights on the same keys, then groups keys with the same rights. */
function selectorsOf(grants: readonly Grant[]): readonly Selector[] {
  const rightsOn = new Map<string, number>();
  for (const { bucket, prefix, rights } of grants) {
    const place = bucket === "*" ? "" : `${word(bucket)}:`;
    const keys = `${place}~${word(Buffer.from(prefix).toString("utf8"))}*`;
    rightsOn.set(keys, (rightsOn.get(keys) ?? 0) | rights);
  }
  const selectors = new Map<number, Selector>();
  // Rights on all keys come first and are the root.
  for (const [keys, rights] of [...rightsOn].sort(([one], [other]) => Number(other === "~*") - Number(one === "~*"))) {
    const selector = selectors.get(rights) ?? { rights, keys: [] };
    selector.keys.push(keys);
    selectors.set(rights, selector);
  }
  return [...selectors.values()];
}

function commandsText(rights: number): string {
  if (rights === ALL_RIGHTS) return "+@all";
  const words = CATEGORIES.filter(([, bits]) => (rights & bits) === bits).map(([name]) => `+@${name}`);
  const half = rights & (Right.admin | Right.cluster);
  if (half === Right.admin) words.push(...ON_BUCKETS.map((name) => `+${name}`));
  if (half === Right.cluster) words.push("+@admin", ...ON_BUCKETS.map((name) => `-${name}`));
  return ["-@all", ...words].join(" ");
}

/** Escapes a pattern, so that it cannot look like two words or the end of a selector. */
function word(text: string): string {
  return visibleText(text).replace(/[ ()]/g, (letter) => `\\u{${letter.charCodeAt(0).toString(16)}}`);
}
