/** A Worker locks the directory and is terminated; then the main thread tries, and prints `held` or the error. */
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { lockDirectory } from "../../src/env/disk/directory-lock.ts";

if (isMainThread) {
  const directory = process.argv[2] ?? "";
  const worker = new Worker(new URL(import.meta.url), { workerData: directory });
  worker.once("message", () => {
    process.stdout.write(`${attempt(directory)}\n`);
    void worker.terminate().then(() => process.stdout.write(`${attempt(directory)}\n`, () => process.exit(0)));
  });
} else {
  const lock = lockDirectory(String(workerData));
  parentPort?.postMessage("held");
  setInterval(() => lock, 1_000);
}

function attempt(directory: string): string {
  try {
    lockDirectory(directory);
    return "held";
  } catch (cause) {
    return (cause as Error).message;
  }
}
