/** The pages under docs/ as tests look at them: their text, their tables, their links. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT = join(import.meta.dir, "../..");
export const PAGES: readonly string[] = (readdirSync(join(ROOT, "docs"), { recursive: true }) as string[])
  .filter((name) => name.endsWith(".md"))
  .map((name) => `docs/${name}`);

export function textOf(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

/** The rows of all tables of a page whose first heading is one of these words, cell by cell. */
export function rowsUnder(path: string, ...headings: string[]): string[][] {
  return rowsIn(textOf(path), (first) => headings.includes(first));
}

/** The rows of the tables in a text, cell by cell; `isWanted` chooses them by their first heading. */
export function rowsIn(text: string, isWanted: (firstHeading: string) => boolean = () => true): string[][] {
  const rows: string[][] = [];
  let table: "none" | "wanted" | "other" = "none";
  for (const line of text.split("\n")) {
    if (!line.startsWith("|")) {
      table = "none";
      continue;
    }
    const cells = line
      .split(/(?<!\\)\|/)
      .slice(1, -1)
      .map((cell) => cell.trim());
    if (table === "none") table = isWanted(cells[0] ?? "") ? "wanted" : "other";
    else if (table === "wanted" && !cells.every((cell) => /^-*$/.test(cell))) rows.push(cells);
  }
  return rows;
}

/** A section of a page: from its heading to the next one. */
export function sectionOf(path: string, heading: string): string {
  const sections = textOf(path).split(/^#+ /m);
  return sections.find((section) => section.startsWith(`${heading}\n`)) ?? "";
}

/** What stands between backticks. */
export function codeIn(text: string): string[] {
  return [...text.matchAll(/`([^`\n]+)`/g)].map(([, code = ""]) => code);
}

/** Blocks of a page that are marked so; without a language: all. */
export function blocksIn(path: string, language = "[a-z]*"): string[] {
  const fence = new RegExp(`^ *\`\`\`${language}\\n([\\s\\S]*?)^ *\`\`\`$`, "gm");
  return [...textOf(path).matchAll(fence)].map(([, code = ""]) => code);
}

/** The anchors of a page's headings, as GitHub makes them. */
export function anchorsOf(path: string): Set<string> {
  const prose = textOf(path).replace(/^ *```[\s\S]*?^ *```$/gm, "");
  const headings = [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) => heading);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\s_-]/gu, "")
        .replaceAll(" ", "-"),
    ),
  );
}
