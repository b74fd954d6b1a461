/** Prints results as a Markdown table with aligned columns, each row as soon as it is measured. */

export type Cell = string | number;

const WIDTH_MIN = 9;

/** Prints the headings and returns the function that prints a row. Pad a heading to widen its column. */
export function printTable(...headings: readonly string[]): (...cells: readonly Cell[]) => void {
  const widths = headings.map((heading) => Math.max(WIDTH_MIN, heading.length));
  const printRow = (...cells: readonly Cell[]): void => {
    const padded = widths.map((width, i) => {
      const cell = cells[i] ?? "";
      return typeof cell === "number" ? figure(cell).padStart(width) : cell.padEnd(width);
    });
    console.log(`| ${padded.join(" | ")} |`);
  };
  printRow(...headings);
  printRow(...widths.map((width) => "-".repeat(width)));
  return printRow;
}

/** 12,345 or 12.3 or 1.23. */
export function figure(value: number): string {
  if (Number.isInteger(value) || value >= 100) return Math.round(value).toLocaleString("en-US");
  return value.toFixed(value >= 10 ? 1 : 2);
}
