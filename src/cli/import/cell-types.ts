/**
 * Converts a cell of a table to JSON: text, unless `--types` sets another type. Numbers keep their digits. A comma in a
 * number needs an option, because "1,234" means different numbers in different countries. The first
 * rows of the table can rule such a reading out.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { isJson } from "../../core/text/exact-json.ts";
import type { ImportInput } from "./options.ts";

const TYPES = ["text", "number", "boolean", "json", "auto"] as const;
type CellType = (typeof TYPES)[number];

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const COMMA_NUMBER = /^-?(?:\d{1,3}(?:\.\d{3})+|\d+)(?:,\d+)?$/;
/** Groups of three digits, or of two before the last, as in India. */
const GROUPED_NUMBER = /^-?[1-9]\d{0,2}(?:(?:,\d{3})*|(?:,\d{2})+),\d{3}(?:\.\d+)?$/;
/** Spaces of any width between thousands, or apostrophes, as in Switzerland. */
const SPACED_NUMBER = /^-?[1-9]\d{0,2}(?:[\p{Zs}'’]\d{3})+(?:[.,]\d+)?$/u;
const NULL_MARKER = /^(?:\\N|[(<[]?null[)>\]]?|nil|none|nan|#?n\/?a|<NA>|-+|\?|\.)$/i;
const ONE_COMMA = /^-?\d+,\d+$/;
/** Such as a pair of coordinates. It is one only if no option makes it a number. */
const NUMBER_LIST = /^-?\d+(?:\.\d+)?(?:, ?-?\d+(?:\.\d+)?)+$/;
/** Colours, hashes and codes such as 314e59. Programs write a number of that length with a point or a sign. */
const HEXADECIMAL = /^(?=.{6})\d+[eE]\d+$/;
const IP_ADDRESS = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.|$)){4}$/;
const TRUE = /^(?:true|t|1|yes|y)$/i;
const FALSE = /^(?:false|f|0|no|n)$/i;

/** JSON text, or the problem of the cell. */
type CellValue = { readonly json: string } | { readonly problem: string };
type CellOptions = Pick<ImportInput, "types" | "decimalComma" | "thousands" | "null">;

export class CellReader {
  /** The columns that `--types` names. */
  readonly columns: readonly string[];
  readonly #options: CellOptions;
  readonly #types: ReturnType<typeof parseTypes>;
  readonly #note: (text: string) => void;
  /** The first value in each column of the type auto; null after the column's warning. */
  readonly #firsts = new Map<string, { readonly kind: string; readonly line: number; readonly text: string } | null>();
  /** A marker is noted once, and not in an export, which has none. */
  #notesMarker: boolean;
  /** The columns in which commas separate numbers, each with a cell that shows it. */
  readonly #lists = new Map<string, string>();
  /** A number whose point cannot be a mark between thousands, so that the table has no decimal commas. */
  #pointed: string | null = null;

  /** `types`: null, a type for all columns, or `price:number,active:boolean`. Throws INVALID_ARGUMENT. */
  constructor(options: CellOptions, note: (text: string) => void, isExport: boolean) {
    if (options.thousands && options.decimalComma) {
      const meanings = "--thousands reads 1,234.56 and --decimal-comma reads 1.234,56";
      throw new EnvelopeError("INVALID_ARGUMENT", `${meanings}: give only one of them`);
    }
    if (options.types === null && (options.thousands || options.decimalComma)) {
      note("warning: without --types all cells stay text, however numbers are written");
    }
    this.#options = options;
    this.#types = parseTypes(options.types);
    this.#note = note;
    this.#notesMarker = !isExport;
    this.columns = [...this.#types.byColumn.keys()];
  }

  typeOf(column: string): CellType {
    return this.#types.byColumn.get(column) ?? this.#types.rest;
  }

  /** Learns how numbers are written from a cell of the first rows, before any is read. */
  survey(column: string, cell: string): void {
    const [type, text] = [this.typeOf(column), cell.trim()];
    if ((type !== "auto" && type !== "number") || COMMA_NUMBER.test(text) || GROUPED_NUMBER.test(text)) return;
    if (NUMBER_LIST.test(text) && !this.#lists.has(column)) this.#lists.set(column, text);
    if (text.includes(".") && NUMBER.test(text)) this.#pointed ??= text;
  }

  read(column: string, cell: string, line: number): CellValue {
    const type = this.typeOf(column);
    const text = cell.trim();
    if (this.#options.null?.includes(text)) return { json: "null" };
    if (type === "text" || type === "auto") this.#noteMarker(column, text, line);
    if (type === "text") return { json: JSON.stringify(cell) };
    if (text === "") return { json: "null" };
    if (type === "auto") return this.#guessed(column, cell, line);
    const json = type === "number" ? this.numberOf(text) : type === "boolean" ? booleanOf(text) : jsonOf(text);
    if (json !== null) return { json };
    const advice = type === "number" ? (this.#spacedAdvice(column, text) ?? this.#commaAdvice(text)) : null;
    return { problem: advice ?? `column ${column}: ${JSON.stringify(cell)} is no ${type}${nullAdvice(text)}` };
  }

  /** The number as JSON writes it; null if the text is none. */
  numberOf(text: string): string | null {
    const { decimalComma, thousands } = this.#options;
    if ((decimalComma || thousands) && SPACED_NUMBER.test(text) && !text.includes(decimalComma ? "." : ","))
      return text.replace(/[^\d.,-]/g, "").replace(",", ".");
    if (decimalComma && !COMMA_NUMBER.test(text)) return null;
    let number = text;
    if (decimalComma) number = text.replaceAll(".", "").replace(",", ".");
    else if (thousands && GROUPED_NUMBER.test(text)) number = text.replaceAll(",", "");
    return NUMBER.test(number) ? number : null;
  }

  #guessed(column: string, cell: string, line: number): CellValue {
    const text = cell.trim();
    const doubt = text.includes(",") ? this.#whyNoNumber(column, text) : null;
    if (doubt !== null) {
      if (this.#firsts.get(column) !== null) this.#warn(column, `stays text in line ${line}: ${doubt}`);
      return { json: JSON.stringify(cell) };
    }
    // Telephone numbers have spaces too, so these numbers need a declared type.
    const spaced = this.#spacedAdvice(column, text);
    const number = spaced === null ? this.numberOf(text) : null;
    const isCode = HEXADECIMAL.test(text) || IP_ADDRESS.test(text) || (/e/i.test(text) && !Number.isFinite(+text));
    const boolean = /^(?:true|false)$/i.test(text) ? text.toLowerCase() : null;
    const json = isCode ? boolean : (number ?? boolean);
    const advice = number === null ? (spaced ?? this.#commaAdvice(text)) : null;
    if (advice !== null && ONE_COMMA.test(text)) return { problem: `column ${column}: ${advice}` };
    const kind = json === null ? "text" : boolean === null ? "a number" : "a boolean";
    const first = this.#firsts.get(column);
    if (first !== null && advice !== null) this.#warn(column, `stays text in line ${line}: ${advice}`);
    else if (first === undefined) this.#firsts.set(column, { kind, line, text });
    else if (first !== null && first.kind !== kind) {
      const mixture = `has ${first.kind} in line ${first.line} and ${kind} in line ${line}`;
      this.#warn(
        column,
        `${mixture}; --types ${this.#options.types},${column}:text makes all of it text${nullAdvice(text) || nullAdvice(first.text)}`,
      );
    }
    return { json: json ?? JSON.stringify(cell) };
  }

  /** Why the first rows rule out that a cell with a comma is a number, or null. */
  #whyNoNumber(column: string, text: string): string | null {
    const list = this.#lists.get(column);
    if (list !== undefined && NUMBER_LIST.test(text)) return `its commas separate numbers, as in ${list}`;
    const isRuledOut = this.#pointed !== null && !this.#options.decimalComma && !GROUPED_NUMBER.test(text);
    return isRuledOut && ONE_COMMA.test(text) ? `${text} has a comma, but ${this.#pointed} has a decimal point` : null;
  }

  /** Other markers than those of SQL, such as NA, are often real text. */
  #noteMarker(column: string, text: string, line: number): void {
    if (!this.#notesMarker || (text !== "\\N" && text !== "NULL")) return;
    this.#notesMarker = false;
    this.#note(`column ${column} has the text ${text} in line ${line}${nullAdvice(text)}`);
  }

  #warn(column: string, what: string): void {
    this.#firsts.set(column, null);
    this.#note(`warning: column ${column} ${what}`);
  }

  #spacedAdvice(column: string, text: string): string | null {
    const hasComma = text.includes(",");
    if (!SPACED_NUMBER.test(text) || (hasComma && this.#pointed !== null && !this.#options.decimalComma)) return null;
    const option = hasComma ? "--decimal-comma" : "--thousands";
    return `${text} may be a number with groups of digits: say ${option} --types ${column}:number`;
  }

  /** Suggests the options that would make this text a number. Null if there are none. */
  #commaAdvice(text: string): string | null {
    if (!text.includes(",")) return null;
    const readings = [
      ...(GROUPED_NUMBER.test(text)
        ? [`commas between thousands: say --thousands for ${text.replaceAll(",", "")}`]
        : []),
      ...(COMMA_NUMBER.test(text) && !this.#options.decimalComma && this.#pointed === null
        ? [`a decimal comma: say --decimal-comma for ${text.replaceAll(".", "").replace(",", ".")}`]
        : []),
    ];
    if (readings.length === 0) return null;
    return `${text} may have ${readings.join("; or ")}; or give its column the type text`;
  }
}

function nullAdvice(text: string): string {
  return NULL_MARKER.test(text) ? `; say --null '${text}' if that marks a missing value` : "";
}

function booleanOf(text: string): string | null {
  return TRUE.test(text) ? "true" : FALSE.test(text) ? "false" : null;
}

function jsonOf(text: string): string | null {
  return isJson(text) ? text : null;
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
