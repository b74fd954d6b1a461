/**
 * The files of the web console: its own code from lib/console.json, and its libraries from the installed packages.
 * All are imported, so they are part of every bundle. Preact is installed under another name, because the bundler
 * cannot load one file both as a text for the console and as code for the application.
 */
import preact from "preact-for-console" with { type: "text" };
import hooks from "preact-for-console/hooks" with { type: "text" };
import jsx from "preact-for-console/jsx-runtime" with { type: "text" };
import uplot from "uplot/dist/uPlot.iife.min.js" with { type: "text" };
import uplotStyles from "uplot/dist/uPlot.min.css" with { type: "text" };
import own from "../../../../lib/console.json";

const SCRIPT = "text/javascript;charset=utf-8";
const LIBRARIES = [
  { name: "preact.js", type: SCRIPT, text: String(preact) },
  { name: "hooks.js", type: SCRIPT, text: String(hooks) },
  { name: "jsx-runtime.js", type: SCRIPT, text: String(jsx) },
  { name: "uplot.js", type: SCRIPT, text: `${uplot}\nexport default uPlot;` },
  { name: "uplot/dist/uPlot.min.css", type: "text/css;charset=utf-8", text: uplotStyles },
];

export const CONSOLE_FILES = [...own, ...LIBRARIES].map((file) => ({
  ...file,
  // A browser cannot resolve the name of a package, and the page's security policy forbids an import map.
  text: file.text.replace(/from"(?:preact\/)?(preact|hooks|jsx-runtime|uplot)"/g, 'from"./$1.js"'),
  hasHashInName: own.includes(file) && file.name !== "index.html",
}));
