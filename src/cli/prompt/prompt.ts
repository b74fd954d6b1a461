/**
 * `cli`: runs typed commands. On a terminal a prompt with history and completion; with `-c` one command; from a pipe
 * one command per line, as bytes. Replies are formatted on a terminal and raw elsewhere, unless set otherwise.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { plainBytes } from "../../core/bytes/bytes.ts";
import type { Target } from "../../client/target.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { nullOn } from "../../env/system-error.ts";
import { type Outcome, PromptSession } from "./prompt-session.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { StringDecoder } from "node:string_decoder";
import { Transform, type TransformCallback } from "node:stream";
import type { ReadStream } from "node:tty";

const HISTORY_LINES_MAX = 1_000;
/** Lines that may contain passwords or tokens are not stored. */
const HOLDS_SECRETS = /^\s*(auth|hello|user|acl|token)\b|requirepass/i;
const HISTORY_NAME = ".envelopedb_history";

const GREETING = "Type a command, help for a list, or Ctrl-D to leave.\n";

export interface PromptOptions {
  readonly bucket?: string;
  /** One command to run instead of the prompt. */
  readonly command?: string;
  /** By default replies are raw unless standard output is a terminal. */
  readonly raw?: boolean;
}

/** Returns the exit code: 1 if a command of `-c` or of a pipe failed. Throws UNAVAILABLE. */
export async function runPrompt(targets: readonly Target[], options: PromptOptions): Promise<number> {
  const { bucket = null, command = null } = options;
  const isRaw = options.raw ?? !process.stdout.isTTY;
  const isTalk = command === null && process.stdin.isTTY;
  if (isTalk && bucket !== null && !(await isBucketWanted(targets, bucket, isRaw))) return 1;
  const session = await PromptSession.open(targets, bucket, isRaw);
  try {
    if (isTalk) return await converse(session);
    const code = command === null ? await runPiped(session) : show(await session.run(command));
    return show(await session.listen()) || code;
  } finally {
    session.close();
  }
}

/** Asks before a missing bucket is created, because its name may be misspelt. */
async function isBucketWanted(targets: readonly Target[], bucket: string, isRaw: boolean): Promise<boolean> {
  const session = await PromptSession.open(targets, null, isRaw);
  try {
    await session.learnNames();
    if (session.knowsBucket(bucket)) return true;
  } finally {
    session.close();
  }
  const input = createInterface({ input: process.stdin, output: process.stdout });
  return new Promise((resolve) => {
    input.on("close", () => resolve(false));
    input.question(`There is no bucket ${visibleText(bucket)}. Create it? [y/N] `, (answer) => {
      resolve(/^y(es)?$/i.test(answer.trim()));
      input.close();
    });
  });
}

async function runPiped(session: PromptSession): Promise<number> {
  let code = 0;
  for await (const line of commandLines(process.stdin)) if (show(await session.run(line)) !== 0) code = 1;
  return code;
}

async function converse(session: PromptSession): Promise<number> {
  const historyPath = process.env["ENVELOPEDB_HISTORY"] ?? join(homedir(), HISTORY_NAME);
  await session.learnNames();
  const terminal = new TerminalInput(process.stdin);
  const input = createInterface({
    input: terminal,
    output: process.stdout,
    history: readHistory(historyPath),
    historySize: HISTORY_LINES_MAX,
    removeHistoryDuplicates: true,
    completer: (line: string) => session.complete(line),
  });
  const ask = (): void => {
    input.setPrompt(session.prompt);
    input.prompt();
  };
  return new Promise((resolve) => {
    input.on("SIGINT", () => {
      if (input.line.length === 0) return input.close();
      process.stdout.write("^C\n");
      input.write(null, { ctrl: true, name: "e" });
      input.write(null, { ctrl: true, name: "u" });
      ask();
    });
    input.on("close", () => {
      terminal.release();
      process.stdout.write("\n");
      resolve(0);
    });
    input.on("line", (shown) => {
      const line = asTyped(shown);
      if (/^\s*(exit|quit)\s*$/i.test(line)) return input.close();
      const topic = /^\s*(?:help|\?)\s*(.*)$/i.exec(line);
      input.pause();
      keepHistory(historyPath, line);
      void (topic === null ? session.run(line) : session.help(topic[1] ?? "")).then((outcome) => {
        show(outcome);
        input.resume();
        ask();
      });
    });
    process.stdout.write(GREETING);
    ask();
  });
}

function show(outcome: Outcome | null): number {
  if (outcome === null) return 0;
  process.stdout.write(outcome.output);
  process.stdout.write("\n");
  return outcome.failed ? 1 : 0;
}

/** Newest first, as readline expects. Without a file the history is empty. */
function readHistory(path: string): string[] {
  const kept = nullOn("any", () => readFileSync(path, "utf8")) ?? "";
  return kept.split("\n").filter(Boolean).slice(-HISTORY_LINES_MAX).reverse();
}

function keepHistory(path: string, line: string): void {
  if (line.trim() === "" || HOLDS_SECRETS.test(line)) return;
  // If the history cannot be written, the prompt continues; the lines stay in memory.
  nullOn("any", () => appendFileSync(path, `${line}\n`, { mode: 0o600 }));
}

const LINE_BYTES_MAX = 64 * 1024 * 1024;
const LF = 10;
const CR = 13;

/** Reads commands from a pipe: one per line, as bytes. LF or CRLF ends a line; all other bytes may occur in values. */
async function* commandLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let pieces: Uint8Array[] = [];
  let heldBytes = 0;
  for await (const chunk of input) {
    let start = 0;
    for (let end = chunk.indexOf(LF); end >= 0; end = chunk.indexOf(LF, start)) {
      pieces.push(chunk.subarray(start, end));
      yield joined(pieces);
      pieces = [];
      heldBytes = 0;
      start = end + 1;
    }
    pieces.push(chunk.subarray(start));
    heldBytes += chunk.length - start;
    if (heldBytes > LINE_BYTES_MAX)
      throw new EnvelopeError("TOO_LARGE", `a line is longer than ${LINE_BYTES_MAX} bytes`);
  }
  if (heldBytes > 0) yield joined(pieces);
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const line = plainBytes(Buffer.concat(pieces));
  return line.at(-1) === CR ? line.subarray(0, -1) : line;
}

// The terminal's input for readline. Readline treats U+2028 and U+2029 as line ends, so the rest of a pasted value
// would run as a separate command. Two noncharacters of Unicode replace them on the way through readline.

const STAND_INS: readonly (readonly [separator: string, standIn: string])[] = [
  ["\u2028", "\ufdd0"],
  ["\u2029", "\ufdd1"],
];

export class TerminalInput extends Transform {
  readonly #terminal: ReadStream;
  readonly #decoder = new StringDecoder("utf8");

  constructor(terminal: ReadStream) {
    super();
    this.#terminal = terminal;
    terminal.pipe(this);
  }

  /** Readline needs single keys, not lines. */
  setRawMode(isRaw: boolean): this {
    this.#terminal.setRawMode(isRaw);
    return this;
  }

  /** Releases the terminal, which would keep the process alive. */
  release(): void {
    this.#terminal.unpipe(this);
    this.#terminal.pause();
  }

  override _transform(chunk: Buffer, _encoding: BufferEncoding, done: TransformCallback): void {
    let typed = this.#decoder.write(chunk);
    for (const [separator, standIn] of STAND_INS) typed = typed.replaceAll(separator, standIn);
    done(null, typed);
  }
}

/** Restores the line as it was typed. */
export function asTyped(line: string): string {
  return STAND_INS.reduce((typed, [separator, standIn]) => typed.replaceAll(standIn, separator), line);
}
