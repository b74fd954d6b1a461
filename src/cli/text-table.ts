/** Formats rows of words as lines with aligned columns. */
import { visibleText } from "../core/text/visible-text.ts";

export function textTable(given: readonly (readonly string[])[]): string {
  const rows = given.map((row) => row.map(visibleText));
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
