/** The memory limit of this process's control group on Linux, in version 1 or 2. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { nullOn } from "./system-error.ts";

/** The lowest limit of the group and of those above it. Null if none is below the memory of the machine. */
export function memoryLimit(root = "/"): number | null {
  const read = (...path: string[]): string => nullOn("any", () => readFileSync(join(root, ...path), "latin1")) ?? "";
  let least = totalmem();
  for (const [, version1, group = ""] of read("proc/self/cgroup").matchAll(/^\d+:(.*\bmemory\b[^:]*)?:(.*)$/gm)) {
    const [mount, file] = version1 === undefined ? ["", "memory.max"] : ["memory", "memory.limit_in_bytes"];
    const names = group.split("/");
    for (let depth = 1; depth <= names.length; depth++) {
      const limit = Number(read("sys/fs/cgroup", mount, ...names.slice(0, depth), file));
      if (limit > 0 && limit < least) least = limit;
    }
  }
  return least < totalmem() ? least : null;
}
