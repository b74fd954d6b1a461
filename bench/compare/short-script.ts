/**
 * A script as users write it: bun short-script.ts DIRECTORY KEYS close|end. It opens a database, prints how many
 * milliseconds that took, writes the keys, and closes the database or simply ends.
 */
import { open } from "../../src/embedded.ts";

const BATCH = 1_000;
const [path = "", keys = "0", ending] = process.argv.slice(2);

const startMs = performance.now();
const db = await open({ path, durability: "os" });
console.log(performance.now() - startMs);
for (let first = 0; first < Number(keys); first += BATCH) {
  await db.bucket("0").putMany(Array.from({ length: BATCH }, (_, i) => [`user:${first + i}`, "v".repeat(100)]));
}
if (ending === "close") await db.close();
