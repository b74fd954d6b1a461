/**
 * Reports of the offline tools: the parts of one file in reading order (`inspect`), and findings about many
 * (`verify`). All values are plain, so that they can be printed as text or as JSON. Any thread.
 */
/** One part of a file: a header, a group, a block, an entry. Names of fields carry their units. */
export interface FilePart {
  readonly kind: string;
  /** 0: a part of the file itself. Otherwise it belongs to the last part before it with a smaller depth. */
  readonly depth: number;
  /** Offset of its first byte in the file. */
  readonly offset: number;
  readonly fields: Readonly<Record<string, string | number | boolean>>;
}

export type PartVisitor = (part: FilePart) => void;

/** `damage`: something is wrong. `note`: worth knowing, and harmless. */
export interface Finding {
  readonly severity: "damage" | "note";
  readonly file: string;
  /** Null if the finding concerns the file as a whole. */
  readonly offset: number | null;
  readonly what: string;
}

export type FindingVisitor = (finding: Finding) => void;

/** Longer keys and values are cut to this when shown. */
const SHOWN_BYTES_MAX = 64;

const NAMED: Readonly<Record<number, string>> = { 9: "\\t", 10: "\\n", 13: "\\r", 34: '\\"', 92: "\\\\" };

/** Bytes as quoted text: printable ASCII unchanged, the rest escaped. Bytes beyond the limit are only counted. */
export function escapeBytes(bytes: Uint8Array): string {
  const shownBytes = Math.min(bytes.length, SHOWN_BYTES_MAX);
  let shown = "";
  for (let i = 0; i < shownBytes; i++) {
    const byte = bytes[i]!;
    const isPlain = byte >= 0x20 && byte < 0x7f;
    shown += NAMED[byte] ?? (isPlain ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, "0")}`);
  }
  const rest = bytes.length - shownBytes;
  return rest === 0 ? `"${shown}"` : `"${shown}"… ${rest} more bytes`;
}
