/**
 * Finds the separator and the header of a table. The header is the first row that contains the columns named in the options, so
 * titles above it and the `sep=;` of spreadsheets are skipped. The separator is the one with which there is such a row.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { parseAtOnce } from "../../../lib/vendor/csv.js";

const SEPARATORS = [",", ";", "\t", "|"] as const;
const ROWS_TRIED = 20;

export const CSV_FORM = {
  relax_column_count: true,
  relax_quotes: true,
  skip_records_with_error: true,
  record_delimiter: "\n",
} as const;

export interface TableLayout {
  readonly separator: string;
  /** Number of rows above the header. */
  readonly titleRows: number;
  /** A space follows every separator and belongs to no cell. */
  readonly isSpaced: boolean;
  /** Names by position; empty for a column without a name. */
  readonly columns: readonly string[];
  /** Messages about deviations from the options, and how they are handled. */
  readonly notes: readonly string[];
}

/** `sample`: the first lines. `required`: columns that the header must contain. Throws INVALID_ARGUMENT. */
export function tableLayout(sample: string, required: readonly string[], separator: string | null): TableLayout {
  const tried = (separator === null ? SEPARATORS : [separator]).map((one) => ({
    separator: one,
    rows: rowsOf(sample, one),
  }));
  const found = best(tried, required, (name) => name) ?? best(tried, required, (name) => name.toLowerCase());
  if (found === null) throw noHeader(tried, required);
  const twice = found.columns.find((name, i) => name !== "" && found.columns.indexOf(name) !== i);
  if (twice !== undefined) {
    throw new EnvelopeError("INVALID_ARGUMENT", `the header (row ${found.titleRows + 1}) names ${twice} twice`);
  }
  return found;
}

interface Tried {
  readonly separator: string;
  readonly rows: readonly (readonly string[])[];
}

/** Among the separators with a valid header, the one with the most columns. */
function best(
  tried: readonly Tried[],
  required: readonly string[],
  form: (name: string) => string,
): TableLayout | null {
  let found: TableLayout | null = null;
  for (const { separator, rows } of tried) {
    const titleRows = rows.findIndex((row) =>
      required.every((key) => row.some((name) => form(name.trim()) === form(key))),
    );
    const header = rows[titleRows];
    if (header === undefined || header.length <= (found?.columns.length ?? 0)) continue;
    const notes: string[] = [];
    const columns = header.map((written) => {
      const name = written.trim();
      const key = required.find((one) => form(one) === form(name)) ?? name;
      if (key !== name) notes.push(`column ${name} is read as ${key}`);
      return key;
    });
    if (titleRows > 0) notes.push(`the header is row ${titleRows + 1}; the rows above it are skipped`);
    const isSpaced = header.length > 1 && header.slice(1).every((name) => name.startsWith(" "));
    found = { separator, isSpaced, titleRows, columns, notes };
  }
  return found;
}

function rowsOf(sample: string, separator: string): string[][] {
  return parseAtOnce(sample, { ...CSV_FORM, delimiter: separator, to: ROWS_TRIED });
}

function noHeader(tried: readonly Tried[], required: readonly string[]): EnvelopeError {
  const [widest] = [...tried].sort((a, b) => width(b) - width(a));
  const header = widest?.rows.find((row) => row.length === width(widest))?.map((name) => name.trim()) ?? [];
  const asked = required.filter((name) => !header.includes(name)).join(" and ");
  const seen = header.length === 0 ? "the input is empty" : `the header seems to be ${header.slice(0, 8).join(", ")}`;
  return new EnvelopeError("INVALID_ARGUMENT", `no column ${asked} in the first ${ROWS_TRIED} rows: ${seen}`);
}

function width({ rows }: Tried): number {
  return Math.max(0, ...rows.map((row) => row.length));
}
