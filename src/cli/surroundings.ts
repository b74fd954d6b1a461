/** Checks the variables `ENVELOPEDB_…` for all subcommands, and expands `~` in paths that no shell has expanded. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { visibleLines } from "../core/text/visible-text.ts";
import { settingDocs } from "../node/config.ts";

const PREFIX = "ENVELOPEDB_";
const SECRETS = ["PASSWORD", "TOKEN", "SOURCE_PASSWORD"].map((name) => PREFIX + name);
const OTHERS = ["BACKUP_KEY_FILE", "CONFIG", "HISTORY", "USER"].map((name) => PREFIX + name);
/** The variables for the options of client commands. `ENVELOPEDB_TLS_…` are settings of a node. */
export const TARGET_VARIABLES = {
  target: "ENVELOPEDB_TARGET",
  tls: "ENVELOPEDB_TARGET_TLS",
  tlsAuthority: "ENVELOPEDB_TARGET_TLS_AUTHORITY",
  tlsCertificate: "ENVELOPEDB_TARGET_TLS_CERTIFICATE",
  tlsKey: "ENVELOPEDB_TARGET_TLS_KEY",
} as const;
/** An empty value means nothing for these. Empty variables of settings are judged by their schemas. */
const NEVER_EMPTY = [
  ...["CONFIG", "USER", "ENCRYPTION_KEY_FILE", "ENCRYPTION_KEY_COMMAND"].map((name) => PREFIX + name),
  "AWS_ENDPOINT_URL",
];

export type Warn = (text: string) => void;

export function printWarning(text: string): void {
  process.stderr.write(`envelopedb: warning: ${visibleLines(text)}\n`);
}

/** Templates of containers and services often leave a variable empty instead of unset. */
export function unsetEmptyVariables(): void {
  for (const name of NEVER_EMPTY) if (process.env[name] === "") delete process.env[name];
}

/** Values are never shown, because a misspelt variable may hold a password. */
export function warnOfVariables(warn: Warn): void {
  const given = Object.entries(process.env).filter(([name]) => name.toUpperCase().startsWith(PREFIX));
  if (given.length === 0) return;
  const known = [
    ...settingDocs().map(({ variable }) => variable),
    ...OTHERS,
    ...SECRETS,
    ...Object.values(TARGET_VARIABLES),
  ];
  for (const [name, value = ""] of given) {
    if (!known.includes(name)) {
      const near = nearest(name.toUpperCase(), known);
      warn(`${name} is ignored, because no subcommand knows it${near === null ? "" : `; did you mean ${near}?`}`);
    } else if (/^(["']).*\1$/.test(value) && !SECRETS.includes(name)) {
      warn(`the quotes in ${name} are part of its value; remove them where no shell does, as in docker's --env-file`);
    }
  }
}

/** The known name with the longest common beginning, if that has at least four letters after the prefix. */
function nearest(name: string, known: readonly string[]): string | null {
  for (let length = name.length; length >= PREFIX.length + 4; length--) {
    const found = known.find((one) => one.startsWith(name.slice(0, length)));
    if (found !== undefined) return found;
  }
  return null;
}

/**
 * Replaces a leading `~` by the home directory. Earlier releases took it for the name of a directory, so the path stays
 * as it is if it exists there, with the file `mark` in it.
 */
export function homePath(path: string, mark = "", warn: Warn = printWarning): string {
  if (path !== "~" && !path.startsWith("~/")) return path;
  const expanded = join(homedir(), path.slice(1));
  if (!existsSync(join(path, mark))) return expanded;
  warn(`${path} means ${expanded}, but ${resolve(path)} exists and is used; move it there`);
  return resolve(path);
}
