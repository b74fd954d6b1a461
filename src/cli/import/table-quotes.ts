/**
 * Finds quotation marks that have joined cells or rows by mistake. The parser accepts a stray mark, because tables
 * without quoting have them as text. But such a mark at the start of a cell makes the parser read on to the next one.
 */
import type { TableLayout } from "./table-layout.ts";

const ADVICE = "double each quotation mark inside a quoted cell, or say --quotes none if no cell is quoted";

export interface QuoteFinding {
  readonly text: string;
  /** If not, the row is stored as CSV defines it, with a warning. */
  readonly isRefused: boolean;
}

/** `raw`: the text from which the cells were parsed. `line`: where it begins. */
export function quoteFinding(
  cells: readonly string[],
  raw: string,
  line: number,
  layout: TableLayout,
): QuoteFinding | null {
  const { separator, columns } = layout;
  const lines = raw.replace(/\n$/, "").split("\n");
  const isShort = cells.length < columns.length && cells.some((cell) => cell.includes(separator));
  const joined = lines.length > 1 ? `lines ${line} to ${line + lines.length - 1} into one row` : "cells";
  // The parser keeps both marks of a cell that goes on after its closing one.
  const broken = cells.find((cell) => cell.startsWith('"') && !raw.includes(`"${cell.replaceAll('"', '""')}"`));
  if (broken !== undefined) {
    if (broken.includes('\\"'))
      return { text: 'CSV writes a quotation mark in a cell as "", not as \\"', isRefused: true };
    if (broken.includes("\n") || (isShort && broken.includes(separator))) {
      return { text: `a stray quotation mark joins ${joined}: ${ADVICE}`, isRefused: true };
    }
  }
  if (lines.length === 1 && !isShort) return null;
  // What remains is valid CSV. It is suspect if its lines would be complete rows without the quoting.
  const filled = lines.filter((one) => one.trim() !== "");
  const rowCount = filled.filter((one) => separatorsIn(one, layout) === columns.length - 1).length;
  const hidden = cells.reduce((sum, cell) => sum + separatorsIn(cell, layout), 0);
  // Text seldom has tabs.
  const isTabbed = separator === "\t" && hidden > 0;
  if (!isTabbed && ((hidden === 0 && columns.length > 1) || 2 * rowCount <= filled.length)) return null;
  const isRefused = lines.length > 1 && rowCount === filled.length && (isTabbed || hidden > 1);
  const text = `quotation marks join ${joined}, and may be stray: say --quotes none if no cell is quoted`;
  return { text: `${text}, or --quotes csv if the marks are right`, isRefused };
}

/** A comma or semicolon before a space is punctuation. */
function separatorsIn(text: string, { separator, isSpaced }: TableLayout): number {
  const pieces = text.split(separator).slice(1);
  return separator === "\t" || isSpaced ? pieces.length : pieces.filter((piece) => !piece.startsWith(" ")).length;
}
