/** A merge for dead bytes may leave a newer version in a lower run than an older one. */
import { expect, test } from "bun:test";
import { text } from "../../../../src/core/bytes/bytes.ts";
import { MemoryDisk } from "../../../../src/env/disk/memory-disk.ts";
import { Gaps } from "../../../../src/tools/salvage/gaps.ts";
import { chooseTables, OldVersions } from "../../../../src/tools/salvage/old-tables.ts";
import { Tree } from "../../../../src/engine/lsm/tree.ts";
import { flush, IDENTITY, KEEP_ALL, position, put, readText, run, SMALL, tombstone } from "../../support/versions.ts";

/** The tombstone of "k" ends in the lowest run, beneath its value. */
function invertedTree() {
  const disk = new MemoryDisk();
  const tree = Tree.look(disk, "/d", { ...SMALL, level0Tables: 8 }, IDENTITY).start();
  flush(tree, [put("a", 1, "old"), put("z", 2, "old")], 1);
  flush(tree, [put("k", 3, "deleted later")], 2);
  flush(tree, [tombstone("k", 4)], 3);
  const [newest, , oldest] = tree.layout.runs.flat();
  tree.offer({ tables: [oldest, newest], target: oldest });
  run(tree.nextCompaction(KEEP_ALL)!);
  return { disk, tree, oldest, merged: tree.layout.runs[1][0] };
}

test("salvage doubts a value above a lost table, unless it was flushed after that table was written", () => {
  const { disk, tree, merged } = invertedTree();
  const later = Array.from({ length: 30 }, (_, i) => put(`later${i}`, 5 + i, "v".repeat(100)));
  flush(tree, later, 4);
  expect(tree.layout.runs[0].length).toBeGreaterThan(1);
  tree.close();
  disk.remove(merged.path);
  const old = { disk, directory: "/d", identity: IDENTITY, report: { noteDamage() {} } };
  const gaps = new Gaps();
  using versions = new OldVersions(old, chooseTables(old, 1), gaps);
  const doubtful: string[] = [];
  for (; versions.valid; versions.next())
    if (gaps.mayHide(versions.bucket, versions.key, versions.found)) doubtful.push(text(versions.key));
  expect(doubtful).toEqual(["k"]);
});

test("a dropped range keeps the newer tombstones of a table that has older versions too", () => {
  const { tree, oldest } = invertedTree();
  run(tree.beginReplacement([oldest.footer], [], position(4), KEEP_ALL, oldest.footer.maxStamp));
  expect([readText(tree, "a"), readText(tree, "k")]).toEqual([null, null]);
  tree.close();
});
