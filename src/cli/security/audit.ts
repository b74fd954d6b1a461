/** `audit verify`: checks the chain of an audit log through its files, and reports breaks and the end of the chain. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { AUDIT_START, AuditChain, type AuditHead, decodeAuditHead } from "../../core/reports/audit-format.ts";
import { EnvelopeError } from "../../core/errors.ts";

const CURRENT = "audit.log";
const HEAD = "audit.head";
/** A node may rotate the files while they are read. */
const TRIES = 3;

/**
 * `directory`: a node's data directory. `expected`: an earlier end of the chain, as "<sequence>:<hash>". Returns the
 * exit code: 1 if the chain is broken. Throws MISSING_FILE and INVALID_ARGUMENT.
 */
export function runAuditVerify(directory: string, expected?: string): number {
  const noted = expected === undefined ? [] : [notedHead(expected)];
  for (let tries = 1; ; tries++) {
    const files = auditFiles(directory);
    const { chain, head } = followed(directory, files, noted);
    const isMoved = auditFiles(directory).join() !== files.join() || headIn(directory)?.first !== head?.first;
    if (chain.breaks.length === 0 || !isMoved || tries === TRIES) return report(chain, files.length, head !== null);
  }
}

function followed(directory: string, files: readonly string[], noted: readonly AuditHead[]) {
  // Read the head first: a running node only adds lines after it.
  const head = headIn(directory);
  if (files.length === 0 && head === null) {
    throw new EnvelopeError("MISSING_FILE", `there is no audit log in ${directory}`);
  }
  const chain = new AuditChain(head === null ? noted : [...noted, head]);
  for (const file of files) chain.follow(basename(file), plainBytes(readFileSync(file)));
  chain.finish();
  if (head === null && (chain.head ?? AUDIT_START).first > 0) {
    chain.breaks.push({ file: HEAD, line: 1, what: "it is missing or damaged, so lines may be missing at the end" });
  }
  return { chain, head };
}

function report(chain: AuditChain, fileCount: number, isAnchored: boolean): number {
  for (const { file, line, what } of chain.breaks) process.stdout.write(`${file} line ${line}: ${what}\n`);
  const { sequence, hash } = chain.head ?? { sequence: 0, hash: "" };
  const state = chain.breaks.length === 0 ? "whole" : "BROKEN";
  process.stdout.write(`${state}: ${chain.lineCount} lines in ${fileCount} files, the last is ${sequence} ${hash}\n`);
  if (!isAnchored && chain.breaks.length === 0) {
    process.stdout.write(
      "an earlier version wrote all of it: whether lines are missing at either end cannot be told\n",
    );
  }
  return chain.breaks.length === 0 ? 0 : 1;
}

function headIn(directory: string): AuditHead | null {
  const path = join(directory, HEAD);
  return existsSync(path) ? decodeAuditHead(plainBytes(readFileSync(path))) : null;
}

function notedHead(text: string): AuditHead {
  const [, sequence = "", hash = ""] = /^(\d{1,15})[ :]([0-9a-f]{64})$/.exec(text.trim()) ?? [];
  if (hash !== "") return { sequence: Number(sequence), hash, first: 0 };
  throw new EnvelopeError("INVALID_ARGUMENT", `${text} is not of the form <sequence>:<hash>`);
}

/** Oldest first. */
function auditFiles(directory: string): string[] {
  const numberOf = (name: string): number => (name === CURRENT ? 0 : Number(name.slice(CURRENT.length + 1)));
  return readdirSync(directory)
    .filter((name) => /^audit\.log(?:\.[1-9][0-9]{0,4})?$/.test(name))
    .sort((a, b) => numberOf(b) - numberOf(a))
    .map((name) => join(directory, name));
}
