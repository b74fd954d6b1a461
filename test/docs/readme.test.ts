/** The README has measured figures, shows a session, and promises a short way in. All three must stay true. */
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { barsIn, DISK_LABEL, README_HEAD, README_ROWS, SLOW_DISK_ROWS } from "../../bench/compare/report.ts";
import { open } from "../../src/embedded.ts";
import { longTest } from "../scale.ts";
import { blocksIn, rowsIn, sectionOf, textOf } from "./pages.ts";

/** Twenty minutes at 175 words a minute, because the pages have code and tables. */
const FIRST_WORDS_MAX = 3_500;

test("the README's table is that of the comparison, and the benchmarks repeat none of its rows", () => {
  const speed = sectionOf("README.md", "Speed");
  expect(speed).toContain(README_HEAD);
  expect(Object.keys(README_ROWS).length).toBeLessThanOrEqual(16);
  const works = Object.values(README_ROWS);
  const disk = expect.stringContaining(DISK_LABEL);
  expect(rowsIn(speed).map(([work]) => work)).toEqual([disk, ...works.slice(0, -4), disk, ...works.slice(-4)]);
  expect(Object.keys(README_ROWS).slice(-4)).toEqual(SLOW_DISK_ROWS);
  expect(speed).toContain("The last four rows ran on a disk that was slowed on purpose");
  expect(barsIn(textOf("docs/reference/benchmarks.md")).filter(({ name }) => name in README_ROWS)).toEqual([]);
});

longTest("the README's lines of plain text get the replies that it shows", async () => {
  const session = blocksIn("README.md").find((block) => block.startsWith("$ nc ")) ?? "";
  const lines = session.trim().split("\n").slice(1);
  const typed = lines.filter((line) => /^[A-Z]{3,}\b/.test(line));
  expect(typed.map((line) => line.split(" ")[0])).toEqual(expect.arrayContaining(["SET", "GET", "JGET", "USE"]));
  await using db = await open({ path: ":memory:" });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const socket = connect(Number(client.split(":")[1]), "127.0.0.1");
  socket.write(`${typed.join("\n")}\n`);
  // The last line is QUIT, so the node closes the connection.
  expect((await text(socket)).trim().split("\r\n")).toEqual(lines.filter((line) => !typed.includes(line)));
});

test("the pages on getting started can be read in twenty minutes", () => {
  const [[, first = ""] = []] = rowsIn(sectionOf("README.md", "Documentation"));
  const listed = first.matchAll(/\]\((.*?)\)/g);
  const pages = [...listed].map(([, page = ""]) => page);
  expect(pages[0]).toBe("docs/guide/web-application.md");
  const words = pages.flatMap((page) => textOf(page).split(/\s+/)).filter((word) => /\w/.test(word));
  expect(words.length).toBeLessThan(FIRST_WORDS_MAX);
});
