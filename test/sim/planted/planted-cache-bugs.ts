/** Mistakes in caches, which the weather `caches` must find. */
function bug(file: string, text: string, replacement: string) {
  return { changes: [{ file: `src/${file}.ts`, text, replacement }], seedCount: 10, weather: "caches" } as const;
}

export const PLANTED_CACHE_BUGS = {
  "a cache of expiring keys evicts any key": bug(
    "modules/cache/shard/cache-tally",
    "return expiryMs !== 0 || !this.onlyExpiring;",
    "return true;",
  ),
  "a new leader of a cache does not count its old keys": bug(
    "modules/cache/shard/cache-tally",
    "#uncounted: Uint8Array | null = EMPTY_BYTES;",
    "#uncounted: Uint8Array | null = null;",
  ),
};
