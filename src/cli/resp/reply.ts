/**
 * A reply of the server in RESP2 or RESP3, as a closed union. Both protocols use the same variants, so that code which
 * prints or compares replies handles only one form. Runs on Bun, Node and Deno.
 */

export type Reply =
  | { readonly kind: "status"; readonly text: string }
  | ErrorReply
  | { readonly kind: "integer"; readonly value: bigint }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array }
  | { readonly kind: "null" }
  | { readonly kind: "double"; readonly text: string }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "bigNumber"; readonly text: string }
  | { readonly kind: "verbatim"; readonly format: string; readonly bytes: Uint8Array }
  | { readonly kind: "array"; readonly items: readonly Reply[] }
  | { readonly kind: "set"; readonly items: readonly Reply[] }
  /** Keys and values alternate. */
  | { readonly kind: "map"; readonly items: readonly Reply[] }
  /** Sent without a request; never an answer. */
  | { readonly kind: "push"; readonly items: readonly Reply[] };

/**
 * `code` is the first word when it is in capitals ("ERR", "TRYAGAIN"), otherwise "ERR". `message` is what follows it.
 */
export interface ErrorReply {
  readonly kind: "error";
  readonly code: string;
  readonly message: string;
}

export function errorReply(line: string): ErrorReply {
  const match = /^([A-Z][A-Z0-9_]*)(?: |$)/.exec(line);
  if (match === null) return { kind: "error", code: "ERR", message: line };
  const code = match[1] ?? "ERR";
  return { kind: "error", code, message: line.slice(code.length + 1) };
}

const DECODER = new TextDecoder();

/** The text of a reply that is a single word or value; null for others. */
export function replyText(reply: Reply): string | null {
  if ("text" in reply) return reply.text;
  if ("bytes" in reply) return DECODER.decode(reply.bytes);
  return "value" in reply ? String(reply.value) : null;
}

/** The texts of the items of an array; none for other replies. */
export function textsOf(reply: Reply): string[] {
  return reply.kind === "array" ? reply.items.map((item) => replyText(item) ?? "") : [];
}
