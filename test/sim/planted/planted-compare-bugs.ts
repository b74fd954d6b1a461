/** Mistakes in the comparison of replicas; see planted-bugs.ts. */
import type { Weather } from "../../../src/sim/weathers.ts";
import type { PlantedBug } from "./planted-bugs.ts";

function inPages(weather: Weather, text: string, replacement: string): PlantedBug {
  return { changes: [{ file: "src/shard/repair/compared-pages.ts", text, replacement }], seedCount: 50, weather };
}

export const PLANTED_COMPARE_BUGS: Readonly<Record<string, PlantedBug>> = {
  "a replica that differs unnoticed": inPages(
    "divergence",
    "hashed.raw(sha256(value, hash));",
    "hashed.u32(value.length);",
  ),
  "a replica that differs is not repaired": inPages("divergence", "partOf(page, bucket).sum, sum)", "sum, sum)"),
  "a comparison counts expired keys": inPages("mixed", "cursor.expiryMs, nowMs)", "cursor.expiryMs, 0)"),
  "a comparison counts the keys of emptied buckets": inPages("renewals", " || fences.has(owningBucket(bucket))", ""),
};
