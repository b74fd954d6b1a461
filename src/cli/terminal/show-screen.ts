/** Shows a `Screen` with ink on the terminal's alternate screen, and passes keys to it until the user quits. */
import type { Key } from "ink";
import type { ReactElement } from "react";
import type { Line, Screen } from "./screen.ts";

// React chooses its build when it loads. The development build is slower and keeps a record of every render.
// ink draws nothing where it believes to run in CI. It stays at version 6, the last that installs on Node 20.
Object.assign(process.env, { NODE_ENV: "production", CI: "false", CONTINUOUS_INTEGRATION: "false" });
const { Box, render, Text, useApp, useInput } = await import("ink");
const { createElement, useEffect, useReducer } = await import("react");

const ALTERNATE_SCREEN = { enter: "\x1b[?1049h\x1b[H", leave: "\x1b[?1049l" };
const KEY_NAMES: Partial<Record<keyof Key, string>> = {
  upArrow: "up",
  downArrow: "down",
  leftArrow: "left",
  rightArrow: "right",
  pageUp: "pageUp",
  pageDown: "pageDown",
  home: "home",
  end: "end",
  return: "enter",
  escape: "escape",
  tab: "tab",
  backspace: "backspace",
  delete: "backspace",
};
const CONTROL_NAMES: Readonly<Record<string, string>> = {
  "\r": "enter",
  "\n": "enter",
  "\t": "tab",
  "\x7f": "backspace",
};

export async function showScreen(screen: Screen): Promise<void> {
  process.stdout.write(ALTERNATE_SCREEN.enter);
  const app = render(createElement(Frame, { screen }), { patchConsole: false });
  const quit = (): void => app.unmount();
  process.once("SIGINT", quit).once("SIGTERM", quit);
  await app.waitUntilExit().finally(() => process.stdout.write(ALTERNATE_SCREEN.leave));
}

/** Quick typing arrives as one input. */
function keysOf(input: string, key: Key): readonly string[] {
  const named = Object.entries(KEY_NAMES).find(([flag]) => key[flag as keyof Key]);
  if (named !== undefined) return [named[1]];
  return key.ctrl || key.meta ? [] : Array.from(input, (letter) => CONTROL_NAMES[letter] ?? letter);
}

function Frame({ screen }: { readonly screen: Screen }): ReactElement {
  const { exit } = useApp();
  const columns = process.stdout.columns || 80;
  const rows = process.stdout.rows || 24;
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  useEffect(() => screen.start(redraw), [screen]);
  useEffect(() => void process.stdout.on("resize", redraw), []);
  useInput((input, key) => {
    for (const name of keysOf(input, key)) {
      if (name === "q" && !screen.isTyping) return exit();
      screen.press(name);
    }
    redraw();
  });
  const lines = screen.lines({ columns, rows: rows - 1 }).slice(0, rows - 1);
  return createElement(
    Box,
    { flexDirection: "column", width: columns, height: rows },
    createElement(Box, { flexDirection: "column", flexGrow: 1 }, ...lines.map(lineElement)),
    lineElement([{ text: screen.help, dimColor: true }]),
  );
}

function lineElement(line: Line): ReactElement {
  const spans = line.map(({ text, ...style }) => createElement(Text, style, text));
  return createElement(Box, { height: 1 }, createElement(Text, { wrap: "truncate-end" }, ...spans));
}
