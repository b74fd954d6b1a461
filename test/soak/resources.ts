/** What the nodes use over time, from /proc and their directories, and the rule that says whether it is flat. */
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";

export interface Usage {
  readonly seconds: number;
  /** Anonymous resident memory. It leaves out the program, mapped files and the small disks. */
  readonly memoryMib: number;
  readonly descriptors: number;
  /** Without one for each open file of the directory, because those follow the amount of data. */
  readonly otherDescriptors: number;
  readonly files: number;
  readonly diskMib: number;
}

const MIB = 1024 * 1024;
/** In a shorter run, the runtime is still compiling and the caches are still filling in the second half. */
export const JUDGED_SECONDS_MIN = 600;
const GROWTH_SHARE_MAX = 0.1;
/** A node has few descriptors, and each connection is one. */
const GROWTH_ALWAYS_ALLOWED = 8;

export const RULE =
  `flat: the median of the last quarter is at most ${GROWTH_SHARE_MAX * 100} % ` +
  `(or ${GROWTH_ALWAYS_ALLOWED}, if that is more) above that of the third quarter`;

/** Null if the process has ended, or has removed a folder while it was read. */
export function usageOf(pid: number, directory: string, seconds: number): Usage | null {
  try {
    const memory = /RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
    if (memory === null) return null;
    const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = new Set(files.map(({ parentPath, name }) => join(parentPath, name)));
    const blocks = [...paths].map((path) => statSync(path, { throwIfNoEntry: false }));
    const opened = readdirSync(`/proc/${pid}/fd`).flatMap((fd) => targetOf(`/proc/${pid}/fd/${fd}`));
    return {
      seconds,
      memoryMib: Number(memory[1]) / 1024,
      descriptors: opened.length,
      otherDescriptors: opened.length - paths.intersection(new Set(opened)).size,
      files: files.length,
      diskMib: blocks.reduce((sum, stat) => sum + (stat?.blocks ?? 0) * 512, 0) / MIB,
    };
  } catch (cause) {
    if (["ENOENT", "ESRCH", "EACCES"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw cause;
  }
}

/** Nothing if the descriptor has been closed meanwhile. */
function targetOf(link: string): string[] {
  try {
    return [readlinkSync(link)];
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw cause;
  }
}

export function describeUsage(usage: Usage | null): string {
  if (usage === null) return "down".padEnd(41);
  const column = (value: number, width: number): string => value.toFixed(0).padStart(width);
  const { memoryMib, descriptors, files, diskMib } = usage;
  return `${column(memoryMib, 4)} MiB ${column(descriptors, 3)} fds ${column(files, 3)} files ${column(diskMib, 3)} MiB on disk`;
}

/** The parts of a node's memory in MiB, by their names in the reply to INFO. */
export function memoryPartsOf(info: string): Record<string, number> {
  return Object.fromEntries([...info.matchAll(/^(mem_\w+):(\d+)\r?$/gm)].map(([, name, n]) => [name, Number(n) / MIB]));
}

/** The median of each quarter of the run. Medians ignore the saw teeth of the garbage collector and the peaks of faults. */
export function quartersOf<Sample extends { seconds: number }>(samples: readonly Sample[], figure: keyof Sample) {
  const endSeconds = samples.at(-1)!.seconds;
  return [0, 1, 2, 3].map((quarter) => {
    const within = samples.filter(({ seconds }) => Math.min(3, Math.floor((4 * seconds) / endSeconds)) === quarter);
    return within.map((sample) => Number(sample[figure])).sort((a, b) => a - b)[within.length >> 1] ?? Number.NaN;
  });
}

export function isFlat([, , before, after]: readonly number[]): boolean {
  return after! - before! <= Math.max(GROWTH_SHARE_MAX * before!, GROWTH_ALWAYS_ALLOWED);
}
