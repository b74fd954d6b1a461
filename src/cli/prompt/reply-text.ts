/** Replies as readable text, in the format of redis-cli. It also runs in the console. */
import { unreachable } from "../../core/assert.ts";
import { escapeInvisible, visibleJson, visibleLines } from "../../core/text/visible-text.ts";
import type { Reply } from "../resp/reply.ts";
import { isJson } from "../../core/text/exact-json.ts";

const DECODER = new TextDecoder("utf-8", { fatal: true });
const LOSSY = new TextDecoder();
const NAMED_ESCAPES: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\x07": "\\a",
  "\b": "\\b",
  '"': '\\"',
  "\\": "\\\\",
};

/** Lines without a line feed at the end; nested items are indented by `indent`. */
export function formatReply(reply: Reply, indent = ""): string {
  switch (reply.kind) {
    case "status":
      return visibleLines(reply.text);
    case "error":
      return `(error) ${visibleLines(`${reply.code} ${reply.message}`)}`;
    case "integer":
      return `(integer) ${reply.value}`;
    case "double":
      return `(double) ${reply.text}`;
    case "bigNumber":
      return `(big number) ${reply.text}`;
    case "boolean":
      return reply.value ? "(true)" : "(false)";
    case "null":
      return "(nil)";
    case "bytes":
      return quote(reply.bytes);
    case "verbatim":
      return visibleLines(LOSSY.decode(reply.bytes).trimEnd());
    case "array":
      return reply.items.length === 0 ? "(empty array)" : formatItems(reply.items, indent, ")");
    case "set":
      return reply.items.length === 0 ? "(empty set)" : formatItems(reply.items, indent, "~");
    case "push":
      return reply.items.length === 0 ? "(empty push)" : formatItems(reply.items, indent, ">");
    case "map":
      return reply.items.length === 0 ? "(empty map)" : formatMap(reply.items, indent);
    default:
      return unreachable(reply);
  }
}

function formatItems(items: readonly Reply[], indent: string, mark: string): string {
  const width = String(items.length).length;
  const inner = indent + " ".repeat(width + 2);
  return items
    .map((item, i) => `${i === 0 ? "" : indent}${String(i + 1).padStart(width)}${mark} ${formatReply(item, inner)}`)
    .join("\n");
}

function formatMap(items: readonly Reply[], indent: string): string {
  const pairCount = items.length / 2;
  const width = String(pairCount).length;
  const inner = indent + " ".repeat(width + 2);
  const lines: string[] = [];
  for (let i = 0; i < pairCount; i++) {
    const [key, value] = [items[2 * i], items[2 * i + 1]];
    if (key === undefined || value === undefined) break;
    const label = `${i === 0 ? "" : indent}${String(i + 1).padStart(width)}# ${formatReply(key, inner)} => `;
    const isNested = "items" in value && value.items.length > 0;
    lines.push(isNested ? `${label}\n${inner}${formatReply(value, inner)}` : label + formatReply(value, inner));
  }
  return lines.join("\n");
}

/** Text in quotes. Invalid UTF-8 and invisible characters are escaped in a form that the command line accepts. */
function quote(bytes: Uint8Array): string {
  let text: string;
  try {
    text = DECODER.decode(bytes);
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    return `"${Array.from(bytes, quoteByte).join("")}"`;
  }
  // Quotes would escape those of the JSON text.
  if (/^\s*[{[]/.test(text) && isJson(text)) return visibleJson(text);
  const quoted = text.replace(/["\\]/g, (letter) => NAMED_ESCAPES[letter] ?? letter);
  return `"${escapeInvisible(quoted, (letter) => Array.from(new TextEncoder().encode(letter), quoteByte).join(""))}"`;
}

function quoteByte(byte: number): string {
  const letter = String.fromCharCode(byte);
  const named = NAMED_ESCAPES[letter];
  if (named !== undefined) return named;
  return byte >= 0x20 && byte < 0x7f ? letter : `\\x${byte.toString(16).padStart(2, "0")}`;
}
