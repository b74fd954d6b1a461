/** What the operating system reports about this process and its disk. Null where it does not. */
import { readdirSync, statfsSync, statSync } from "node:fs";
import { nullOn } from "./system-error.ts";

const DESCRIPTORS = "/proc/self/fd";

export function openDescriptorCount(): number | null {
  // Newer kernels give the number as the size, which saves listing thousands of sockets.
  return nullOn("any", () => statSync(DESCRIPTORS).size || readdirSync(DESCRIPTORS).length);
}

export function diskSpace(directory: string): { readonly freeBytes: number; readonly totalBytes: number } | null {
  const found = nullOn("any", () => statfsSync(directory));
  return found === null ? null : { freeBytes: found.bavail * found.bsize, totalBytes: found.blocks * found.bsize };
}
