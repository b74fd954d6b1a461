/** A terminal for tests: a tmux server with a socket and no settings but its own, which runs one shell command. */
import { join } from "node:path";
import { temporaryDirectory } from "../run-main.ts";

export const HAS_TMUX = Bun.which("tmux") !== null;
const WAIT_MS_MAX = 30_000;

/** When the command ends, the screen shows `exit CODE`. */
export function openTerminal(command: string, env: Record<string, string> = {}) {
  const directory = temporaryDirectory();
  const tmux = (...args: string[]): string => {
    const own = ["tmux", "-u", "-f", "/dev/null", "-S", join(directory.path, "socket")];
    const { stdout, stderr, success } = Bun.spawnSync([...own, ...args], {
      env: { ...process.env, LC_ALL: "C.UTF-8", ...env },
    });
    if (!success) throw new Error(`tmux ${args[0]}: ${stderr}`);
    return stdout.toString();
  };
  tmux("new-session", "-d", "-x", "80", "-y", "24", "sh", "-c", `${command}; echo "exit $?"; sleep 60`);
  return {
    tmux,
    press: (...keys: string[]) => void tmux("send-keys", ...keys),
    /** Waits for a text, and returns the screen. */
    async shows(wanted: RegExp | string): Promise<string> {
      for (const deadline = Date.now() + WAIT_MS_MAX; ; await Bun.sleep(30)) {
        const screen = tmux("capture-pane", "-p");
        if (typeof wanted === "string" ? screen.includes(wanted) : wanted.test(screen)) return screen;
        if (Date.now() > deadline) throw new Error(`no ${wanted} on this screen:\n${screen}`);
      }
    },
    [Symbol.dispose]() {
      tmux("kill-server");
      directory[Symbol.dispose]();
    },
  };
}
