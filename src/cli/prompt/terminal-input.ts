/**
 * The terminal's input for readline. Readline treats U+2028 and U+2029 as line ends, so the rest of a pasted value would run as a
 * separate command. Two noncharacters of Unicode replace them on the way through readline.
 */
import { StringDecoder } from "node:string_decoder";
import { Transform, type TransformCallback } from "node:stream";
import type { ReadStream } from "node:tty";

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
