/** Formats rows of words as lines with aligned columns. */
import { visibleText } from "../core/text/visible-text.ts";

export function textTable(given: readonly (readonly (string | undefined)[])[]): string {
  const rows = given.map((row) => row.map((cell = "") => visibleText(cell)));
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const padded = rows.map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)));
  return padded.map((cells) => cells.join("  ").trimEnd()).join("\n");
}
