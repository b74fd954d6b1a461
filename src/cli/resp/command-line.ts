/** Splits a typed line into arguments exactly as the server does (wire/inline.ts). */
import { utf8 } from "../../core/bytes/bytes.ts";
import { splitInline } from "../../wire/inline.ts";
import { RequestArguments } from "../../wire/request-arguments.ts";

/** The arguments of a line; none for a blank line, null if its quotes are unbalanced. */
export function splitCommandLine(line: string | Uint8Array): readonly Uint8Array[] | null {
  const bytes = typeof line === "string" ? utf8(line) : line;
  const request = new RequestArguments();
  if (!splitInline(bytes, 0, bytes.length, request)) return null;
  return Array.from({ length: request.count }, (_, i) => request.view(i));
}
