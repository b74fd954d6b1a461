/** A Python that has redis-py, or undefined. */

/** `.ci/install-tools` puts the library into a Python at the end of the path. */
export const python = (process.env.PATH ?? "")
  .split(":")
  .map((directory) => Bun.which("python3", { PATH: directory }))
  .find((one) => one !== null && Bun.spawnSync([one, "-c", "import redis.commands.search.index_definition"]).success);
