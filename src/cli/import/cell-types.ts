/**
 * Converts a cell of a table to JSON: text, unless `--types` sets another type. Numbers keep their digits. A decimal comma needs
 * an option, because "1,234" means different numbers in different countries.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { isJson } from "../../core/exact-json.ts";

const TYPES = ["text", "number", "boolean", "json", "auto"] as const;
type CellType = (typeof TYPES)[number];

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const COMMA_NUMBER = /^-?(?:\d{1,3}(?:\.\d{3})+|\d+)(?:,\d+)?$/;
const MAYBE_COMMA_NUMBER = /^-?\d+,\d+$/;

/** JSON text, or the problem of the cell. */
type CellValue = { readonly json: string } | { readonly problem: string };

export interface CellReader {
  /** The columns that `--types` names. */
  readonly columns: readonly string[];
  typeOf(column: string): CellType;
  read(column: string, text: string): CellValue;
}

/** `spec`: null, a type for all columns, or `price:number,active:boolean`. Throws INVALID_ARGUMENT. */
export function cellReader(spec: string | null, hasDecimalComma: boolean): CellReader {
  const { byColumn, rest } = parseTypes(spec);
  const typeOf = (column: string): CellType => byColumn.get(column) ?? rest;
  const read = (column: string, text: string): CellValue => {
    const type = typeOf(column);
    const value = typed(type, text.trim(), hasDecimalComma);
    if (value === "text") return { json: JSON.stringify(text) };
    return value === null ? { problem: `column ${column}: ${JSON.stringify(text)} is no ${type}` } : value;
  };
  return { columns: [...byColumn.keys()], typeOf, read };
}

/** "text": the cell stays text; null if it is not of this type. */
function typed(type: CellType, text: string, hasDecimalComma: boolean): CellValue | "text" | null {
  if (type === "text") return "text";
  if (text === "") return { json: "null" };
  const isAuto = type === "auto";
  if (type === "json") return isJson(text) ? { json: text } : null;
  if (type === "number" || isAuto) {
    const number = hasDecimalComma ? withPoint(text) : text;
    if (number !== null && NUMBER.test(number)) return { json: number };
    if (!hasDecimalComma && MAYBE_COMMA_NUMBER.test(text)) {
      return { problem: `${text} may have a decimal comma: say --decimal-comma, or give its column the type text` };
    }
  }
  if (type === "boolean" || isAuto) {
    const word = text.toLowerCase();
    if (word === "true" || word === "false") return { json: word };
  }
  return isAuto ? "text" : null;
}

function withPoint(text: string): string | null {
  return COMMA_NUMBER.test(text) ? text.replaceAll(".", "").replace(",", ".") : null;
}

function parseTypes(spec: string | null): { byColumn: ReadonlyMap<string, CellType>; rest: CellType } {
  const byColumn = new Map<string, CellType>();
  let rest: CellType = "text";
  for (const part of spec?.split(",") ?? []) {
    const colon = part.lastIndexOf(":");
    const type = TYPES.find((one) => one === part.slice(colon + 1).trim());
    if (type === undefined) {
      const form = `--types takes ${TYPES.join(", ")}, or such a type for a column: price:number,active:boolean`;
      throw new EnvelopeError("INVALID_ARGUMENT", `${form}; not ${JSON.stringify(part)}`);
    }
    if (colon < 0) rest = type;
    else byColumn.set(part.slice(0, colon).trim(), type);
  }
  return { byColumn, rest };
}
