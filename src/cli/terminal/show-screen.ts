/** Shows a `Screen` with ink on the terminal's alternate screen, and passes keys to it until the user quits. */
import type { Key } from "ink";
import type { ReactElement } from "react";
import type { Line, Screen } from "./screen.ts";

// React chooses its build when it loads. The development build is slower and keeps a record of every render.
Object.assign(process.env, { NODE_ENV: "production" });
const { Box, render, Text, useApp, useInput, useWindowSize } = await import("ink");
const { createElement, useEffect, useReducer } = await import("react");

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
  // Without `interactive`, ink draws nothing where the variable CI is set.
  const options = { alternateScreen: true, interactive: true, patchConsole: false };
  await render(createElement(Frame, { screen }), options).waitUntilExit();
}

/** Quick typing arrives as one input. */
function keysOf(input: string, key: Key): readonly string[] {
  const named = Object.entries(KEY_NAMES).find(([flag]) => key[flag as keyof Key]);
  if (named !== undefined) return [named[1]];
  return key.ctrl || key.meta ? [] : Array.from(input, (letter) => CONTROL_NAMES[letter] ?? letter);
}

function Frame({ screen }: { readonly screen: Screen }): ReactElement {
  const { exit } = useApp();
  const { columns, rows } = useWindowSize();
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  useEffect(() => screen.start(redraw), [screen]);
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
