/**
 * A request as every Redis-compatible server takes it: an array of blobs.
 *
 *   *<argument count>\r\n  then for each argument  $<bytes>\r\n<payload>\r\n
 */
import { concatBytes, utf8 } from "../../core/bytes/bytes.ts";
import { splitInline } from "../../wire/inline.ts";
import { RequestArguments } from "../../wire/request-arguments.ts";

export type Argument = string | Uint8Array;

const CRLF = utf8("\r\n");

export function encodeRequest(args: readonly Argument[]): Uint8Array {
  const pieces: Uint8Array[] = [utf8(`*${args.length}\r\n`)];
  for (const argument of args) {
    const bytes = typeof argument === "string" ? utf8(argument) : argument;
    pieces.push(utf8(`$${bytes.length}\r\n`), bytes, CRLF);
  }
  return concatBytes(pieces);
}

// Splits a typed line into arguments exactly as the server does (wire/inline.ts).

/** The arguments of a line; none for a blank line, null if its quotes are unbalanced. */
export function splitCommandLine(line: string | Uint8Array): readonly Uint8Array[] | null {
  const bytes = typeof line === "string" ? utf8(line) : line;
  const request = new RequestArguments();
  if (!splitInline(bytes, 0, bytes.length, request)) return null;
  return Array.from({ length: request.count }, (_, i) => request.view(i));
}
