/** The limit of open file descriptors of this process, as the kernel reports it. */
import { readFileSync } from "node:fs";
import { nullOn } from "../system-error.ts";

const LINE = /^Max open files\s+(\d+|unlimited)/m;

/** Infinity if there is no limit, or if it cannot be read (only Linux has /proc). */
export function descriptorsMax(): number {
  const found = nullOn("any", () => readFileSync("/proc/self/limits", "utf8"))?.match(LINE)?.[1];
  return found === undefined || found === "unlimited" ? Number.POSITIVE_INFINITY : Number(found);
}
