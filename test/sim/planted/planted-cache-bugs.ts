/** Mistakes in caches, which the weather `caches` must find. */
function bug(...changes: [text: string, replacement: string][]) {
  const file = "src/modules/cache/shard/cache-tally.ts";
  return {
    changes: changes.map(([text, replacement]) => ({ file, text, replacement })),
    seedCount: 10,
    weather: "caches",
  } as const;
}

export const PLANTED_CACHE_BUGS = {
  "a cache of expiring keys evicts any key": bug(["return expiryMs !== 0 || !this.onlyExpiring;", "return true;"]),
  "a new leader of a cache does not count its old keys": bug(
    ["#uncounted: Uint8Array | null = EMPTY_BYTES;", "#uncounted: Uint8Array | null = null;"],
    // The removal of a key that was not counted makes the tally negative, and a report cannot hold that.
    [
      "const none = {",
      `for (const amount of [size, pinned]) for (const field in amount) amount[field] = Math.max(0, amount[field]);
       const none = {`,
    ],
  ),
};
