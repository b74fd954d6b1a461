/** Locks a directory and keeps it: prints `held` or the error, and for each line of input whether it still holds it. */
import { lockDirectory } from "../../src/env/disk/directory-lock.ts";

try {
  const lock = lockDirectory(process.argv[2] ?? "");
  if (lock.hold !== undefined) lock.hold.onLost = () => process.stdout.write("lost\n");
  process.stdout.write("held\n");
  process.stdin.on("data", (line) => {
    if (line.toString().startsWith("release")) lock.release();
    process.stdout.write(`${lock.hold?.isHeld() ?? true}\n`);
  });
} catch (cause) {
  process.stdout.write(`${(cause as Error).message}\n`);
}
