/**
 * Gets a key of 256 bits from its user: from a file, from the output of a command, or from a program. No error contains
 * the key, a command or its output. Every failure is CONFIG. Main thread.
 */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { join, resolve } from "node:path";
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError, TemporaryConfigError } from "../../core/errors.ts";
import { reasonOf } from "../system-error.ts";

export const MASTER_KEY_BYTES = 32;
const TEXT_BYTES_MAX = 1024;
const COMMAND_MS_MAX = 30_000;
const HEX_KEY = /^[0-9a-f]{64}$/i;
const BASE64_KEY = /^[A-Za-z0-9+/]{43}=$/;

export function randomBytes(byteCount: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(byteCount));
}

export interface KeySource {
  readonly file: string | undefined;
  readonly command: string | undefined;
  /** The directory that the key protects. */
  readonly directory: string;
  /** The file that a wrong key fails to open. Unless it exists, the key may be new, and the command is run twice. */
  readonly checkedBy?: string;
}

/** Undefined if neither a file nor a command is given. */
export function loadKey({ file, command, directory, checkedBy = "" }: KeySource): Uint8Array | undefined {
  if (file !== undefined && command !== undefined) throw refusal("give a key file or a key command, not both");
  if (file !== undefined && resolve(file).startsWith(join(resolve(directory), "/")))
    throw refusal(`the key file ${file} is inside the data directory or backup, where it protects nothing`);
  if (file !== undefined) return parseKey(readKeyFile(file), `the key file ${file}`);
  if (command === undefined) return undefined;
  const output = runKeyCommand(command);
  const key = parseKey(output, "the output of the key command");
  if (command.includes(output.trim()))
    throw refusal("the key command contains the key itself, which the list of processes would show: use a key file");
  if (!existsSync(checkedBy) && runKeyCommand(command) !== output)
    throw refusal("the key command prints another key each time, so the data could never be read again");
  return key;
}

/** Accepts 32 bytes, or their text in hexadecimal digits or base64. `origin` is the subject of the error. */
export function parseKey(given: unknown, origin: string): Uint8Array {
  if (given instanceof Uint8Array && given.length === MASTER_KEY_BYTES) return Uint8Array.from(given);
  const written = (given instanceof Uint8Array ? text(given) : typeof given === "string" ? given : "").trim();
  if (HEX_KEY.test(written)) return Uint8Array.fromHex(written);
  if (BASE64_KEY.test(written)) return Uint8Array.fromBase64(written);
  throw refusal(
    `${origin} is not a key: it must be 64 hexadecimal digits, as keygen prints them, or 32 bytes in base64, in UTF-8`,
  );
}

/** The file may be a pipe or a device, so its length is not asked for. */
function readKeyFile(path: string): string {
  const bytes = new Uint8Array(TEXT_BYTES_MAX);
  let length = 0;
  let fd = -1;
  try {
    fd = openSync(path, "r");
    for (let count = 1; count > 0 && length < bytes.length; length += count)
      count = readSync(fd, bytes, length, bytes.length - length, null);
    return text(bytes.subarray(0, length));
  } catch (cause) {
    if (/[0-9a-f]{60}/i.test(path) || BASE64_KEY.test(path.slice(-44)))
      throw refusal("the key file cannot be read, and its name looks like a key: give the name of a file with the key");
    throw refusal(`the key file ${path} cannot be read: ${reasonOf(cause)}`);
  } finally {
    if (fd >= 0) closeSync(fd);
  }
}

function runKeyCommand(command: string): string {
  const limits = { timeout: COMMAND_MS_MAX, maxBuffer: TEXT_BYTES_MAX, killSignal: "SIGKILL" };
  const ended = Bun.spawnSync(["/bin/sh", "-c", command], { stdin: "ignore", stderr: "ignore", ...limits });
  if (ended.exitedDueToTimeout)
    throw new TemporaryConfigError(`the key command did not end within ${COMMAND_MS_MAX / 1000} s`);
  if (!ended.success && !ended.exitedDueToMaxBuffer) {
    const end = ended.signalCode ?? `exit code ${ended.exitCode}`;
    throw new TemporaryConfigError(`the key command failed with ${end}: run it to see why`);
  }
  const output = text(ended.stdout);
  // A pipeline succeeds although its first command has failed. Then it prints nothing, or the `null` of jq.
  if (/^\s*(null\s*)?$/.test(output))
    throw new TemporaryConfigError("the key command printed no key: run it to see why");
  return output;
}

function refusal(why: string): EnvelopeError {
  return new EnvelopeError("CONFIG", why);
}
