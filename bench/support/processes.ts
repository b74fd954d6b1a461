/** Processes and temporary directories of a benchmark. None outlives it, whether it ends by itself, an error or a signal. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const MICROS_PER_TICK = 10_000;
const IDLE_LOOK_MS = 100;
const IDLE_MICROS_MAX = 20_000;
const IDLE_WAIT_MS_MAX = 60_000;

const cleanups = new Set<() => void>();
process.on("exit", () => {
  for (const cleanup of [...cleanups].reverse()) cleanup();
});

/** These signals would end the process without the cleanups. Tests share it, so it listens only while there are some. */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

function exitAtSignal(): void {
  process.exit(1);
}

/** Runs `cleanup` once: at disposal, or when this process ends. */
export function cleanedUp(cleanup: () => void): Disposable {
  if (cleanups.size === 0) for (const signal of SIGNALS) process.on(signal, exitAtSignal);
  cleanups.add(cleanup);
  return {
    [Symbol.dispose]() {
      if (cleanups.delete(cleanup)) cleanup();
      if (cleanups.size === 0) for (const signal of SIGNALS) process.off(signal, exitAtSignal);
    },
  };
}

let scratchParent: string | undefined;

/** Puts all later scratch directories under this one instead of TMPDIR. */
export function placeScratchUnder(directory: string): void {
  scratchParent = directory;
}

/** A new directory, which is removed with its contents. */
export function scratchDirectory(): { readonly path: string } & Disposable {
  const path = mkdtempSync(join(scratchParent ?? tmpdir(), "edb-bench-"));
  return { path, ...cleanedUp(() => rmSync(path, { recursive: true, force: true, maxRetries: 5 })) };
}

/** Runs a program to its end and returns its standard output. Throws if it fails. */
export async function outputOf(command: readonly string[]): Promise<string> {
  return (await runToEnd(command)).output;
}

/** As `outputOf`, with the processor time that the program has used. */
export async function runToEnd(command: readonly string[]): Promise<{ output: string; micros: number }> {
  const child = Bun.spawn([...command], { stdout: "pipe", stderr: "pipe" });
  using _ = cleanedUp(() => child.kill());
  const [output, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`${command.join(" ")} ended with ${code}: ${errors}`);
  return { output, micros: Number(child.resourceUsage()!.cpuTime.total) };
}

/** User and system time of processes and of their children, such as the one in which Redis rewrites its log. */
export function processorMicros(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + statMicros(pid, "stat") + processorMicros(childrenOf(pid)), 0);
}

export function mainThreadMicros(pid: number): number {
  return statMicros(pid, `task/${pid}/stat`);
}

function statMicros(pid: number, name: string): number {
  // After the name: utime, stime, cutime and cstime are fields 11 to 14.
  const fields = procFile(pid, name).split(") ").at(-1)!.split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * MICROS_PER_TICK, 0);
}

export function childrenOf(pid: number): number[] {
  return procFile(pid, `task/${pid}/children`).match(/\d+/g)?.map(Number) ?? [];
}

export function memoryBytes(pid: number, kind: "VmRSS" | "RssAnon"): number {
  return Number(new RegExp(`${kind}:\\s+(\\d+) kB`).exec(procFile(pid, "status"))?.[1]) * 1024;
}

/** Waits for the end of background work, which would otherwise slow down the next contestant. */
export async function untilIdle(pids: readonly number[]): Promise<void> {
  for (let waitedMs = 0; waitedMs < IDLE_WAIT_MS_MAX; waitedMs += IDLE_LOOK_MS) {
    const before = processorMicros(pids);
    await Bun.sleep(IDLE_LOOK_MS);
    if (processorMicros(pids) - before <= IDLE_MICROS_MAX) return;
  }
  throw new Error(`processes ${pids.join(", ")} are still busy ${IDLE_WAIT_MS_MAX} ms after their load`);
}

/** Empty if the process has ended. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch (cause) {
    if (["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) return "";
    throw cause;
  }
}

/** Microseconds that each thread has run, by its id. The id of a main thread is that of its process. */
export function threadTimes({ pids }: { readonly pids: readonly number[] }): Map<number, number> {
  const times = new Map<number, number>();
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      try {
        times.set(Number(thread), parseFloat(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1")) / 1000);
      } catch (cause) {
        // The runtime ends idle threads at any time.
        if (!["ENOENT", "ESRCH"].includes((cause as NodeJS.ErrnoException).code ?? "")) throw cause;
      }
    }
  }
  return times;
}
