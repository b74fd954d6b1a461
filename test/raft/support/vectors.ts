/** Reads the published test data of etcd-io/raft. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OUTSIDE_FILES } from "../../outside-files.ts";

const ARCHIVE = OUTSIDE_FILES.etcdRaft;

/** The files of these names, by name; null without the archive. */
export function etcdVectors(names: readonly string[]): ReadonlyMap<string, string> | null {
  if (!existsSync(ARCHIVE)) return null;
  const directory = mkdtempSync(join(tmpdir(), "vectors-"));
  try {
    if (!Bun.spawnSync(["tar", "xzf", ARCHIVE, "-C", directory]).success) throw new Error(`${ARCHIVE} cannot be read`);
    return new Map(names.map((name) => [name, readFileSync(join(directory, name), "utf8")]));
  } finally {
    rmSync(directory, { recursive: true });
  }
}
