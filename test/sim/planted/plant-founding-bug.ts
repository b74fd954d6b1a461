/** Preloaded into a child process: a node with a new data directory takes part in its cluster at once. */
import { readFileSync } from "node:fs";
import { plugin } from "bun";

const TEXT = "isFounded: joins || members.length === 1,";

plugin({
  name: "plant a bug",
  setup(build) {
    build.onLoad({ filter: /src\/cluster\/members\/identity\.ts$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8");
      if (text.split(TEXT).length !== 2) throw new Error("the text to be changed was not found once");
      console.error("planted");
      return { contents: text.replace(TEXT, "isFounded: true,"), loader: "ts" };
    });
  },
});
