/** The page of methods has exactly the functions that the package exports, and the methods that its types declare. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import * as embedded from "../../src/embedded.ts";
import * as verify from "../../src/verify.ts";
import { ROOT, textOf } from "./pages.ts";

/** The interfaces whose own methods stand under each heading. */
const INTERFACES: Record<string, string[]> = {
  Database: [
    "Database",
    "DatabaseGrowth",
    "DatabaseIntegrity",
    "DatabaseMessages",
    "DatabaseQueues",
    "EmbeddedDatabase",
  ],
  "db.buckets": ["Buckets", "BucketMoves"],
  "db.growth": ["Growth"],
  Transaction: ["Transaction", "TransactionQueues"],
  Queue: ["Queue", "JobAdds"],
  "Queue in a transaction": ["TransactionQueue", "JobAdds"],
  Worker: ["JobWorker"],
  Snapshot: ["Snapshot"],
  Bucket: [
    "Bucket",
    "BucketIntegrity",
    "BucketQueries",
    "BucketCollections",
    "EmbeddedBucket",
    "TransactionBucket",
    "PastBucket",
    "SnapshotQueries",
  ],
  Batch: ["Batch"],
  Query: ["Query", "SnapshotQuery"],
  Watcher: ["Watcher"],
  Subscription: ["Subscription"],
  "bucket.indexes": ["Indexes"],
  "bucket.schemas": ["Schemas"],
  "bucket.ledger": ["Ledger"],
  Collections: ["Collection"],
  Hash: ["Hash"],
  List: ["List"],
  Set: ["MemberSet"],
  "Sorted set": ["SortedSet"],
  Stream: ["Stream"],
  "Consumer group": ["StreamGroup"],
};

/** The methods of each public interface that has any. */
function declaredMethods(): Map<string, string[]> {
  const files = (readdirSync(join(ROOT, "src/client"), { recursive: true }) as string[])
    .filter((name) => name.endsWith("-types.ts"))
    .map((name) => `src/client/${name}`);
  const source = ["src/client/database.ts", "src/embedded/database.ts", ...files].map(textOf).join("\n");
  const methods = new Map<string, string[]>();
  for (const [, name, body] of source.matchAll(/^export interface (\w+)(?:.*\{\}$|([\s\S]*?)^\})/gm)) {
    const names = [...(body ?? "").matchAll(/^ {2}(\w+)[<(]/gm)].map(([, method]) => method!);
    if (names.length > 0) methods.set(name!, names);
  }
  return methods;
}

function functionsOf(entry: object): string[] {
  return Object.entries(entry)
    .filter(([name, value]) => typeof value === "function" && /^[a-z]/.test(name))
    .map(([name]) => name)
    .sort();
}

const declared = declaredMethods();

test("every interface with methods belongs to a heading", () => {
  expect([...declared.keys()].sort()).toEqual([...new Set(Object.values(INTERFACES).flat())].sort());
});

test("each heading lists its methods once, and no others", () => {
  const sections = textOf("docs/reference/methods.md").split(/^##+ /m).slice(1);
  const listed = sections.map((section) => [
    section.split("\n")[0],
    [...section.matchAll(/^- `(\w+)\(/gm)].map(([, name]) => name).sort(),
  ]);
  const methods = Object.entries(INTERFACES).map(([heading, names]) => [
    heading,
    [...new Set(names.flatMap((name) => declared.get(name) ?? []))].sort(),
  ]);
  expect(Object.fromEntries(listed)).toEqual({
    ...Object.fromEntries(methods),
    Functions: functionsOf(embedded),
    "envelopedb/verify": functionsOf(verify),
  });
});
