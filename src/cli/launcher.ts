/**
 * `npx bun run …` is a chain of processes (npm, a shell, `bun run`, this one), and a signal that ends only npm is not
 * passed on. So a command started like this checks the chain regularly, and stops when a process in it is gone. A
 * command started in another way may outlive its parent (nohup, a supervisor) and is not affected. Linux only (/proc).
 */
import { parentOf } from "../env/threads/system-thread.ts";

const LOOK_MS = 500;
const CHAIN_MAX = 3;

/** Aborts when the npm (or npx) that started this process is gone; never, if there was none. */
export function launcherGone(): AbortSignal {
  const gone = new AbortController();
  if (process.env["npm_config_user_agent"]?.startsWith("npm/") !== true) return gone.signal;
  const before = ancestors();
  const timer = setInterval(() => {
    const now = ancestors();
    if (before.every((pid, i) => now[i] === pid)) return;
    clearInterval(timer);
    gone.abort("the npx that started it has gone");
  }, LOOK_MS);
  timer.unref();
  return gone.signal;
}

/** The processes of `bun run`, the shell and npm, if they exist. */
function ancestors(): readonly number[] {
  const chain: number[] = [];
  let pid = process.pid;
  while (chain.length < CHAIN_MAX) {
    const parent = parentOf(pid);
    if (parent === null || parent <= 1) break;
    chain.push(parent);
    pid = parent;
  }
  return chain;
}
