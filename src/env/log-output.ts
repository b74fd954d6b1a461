/**
 * Standard error as a target for log lines that must neither end nor block the process. A line is written before the
 * call returns, so the last one before a crash is there. If the reader is slow, lines wait in a bounded queue. A line
 * that cannot be written at all (a full disk, a closed pipe) is lost, and the next successful line reports how many
 * were lost. Any thread.
 */
import { writeSync } from "node:fs";
import { plainBytes } from "../core/bytes/bytes.ts";
import { errnoOf } from "./system-error.ts";
import { LOG_WARN } from "../core/text/log-line.ts";

const STANDARD_ERROR = 2;
const QUEUE_BYTES_MAX = 256 * 1024;
const RETRY_MS = 100;
/** How long the process waits at its end for queued lines to be written. */
const LAST_MS_MAX = 200;
const LAST_PAUSE_MS = 10;

let shared: LogOutput | undefined;

/** The output of this thread. */
export function standardError(): LogOutput {
  if (shared !== undefined) return shared;
  // After the first use of `process.stderr` the runtime makes writes fail where they would block.
  if (Bun.isMainThread) process.stderr.write("");
  const output = new LogOutput();
  process.on("exit", () => output.writeLast());
  shared = output;
  return output;
}

class LogOutput {
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #lostCount = 0;
  #timer: NodeJS.Timeout | null = null;

  write(line: string): void {
    const bytes = plainBytes(Buffer.from(line));
    if (this.#queuedBytes + bytes.length > QUEUE_BYTES_MAX) {
      this.#flush();
      if (this.#queuedBytes + bytes.length > QUEUE_BYTES_MAX) {
        this.#lostCount += 1;
        return;
      }
    }
    this.#add(bytes);
    this.#flush();
  }

  #add(bytes: Uint8Array): void {
    this.#queue.push(bytes);
    this.#queuedBytes += bytes.length;
  }

  /** Writes as many queued lines as the reader takes. */
  #flush(): void {
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const written = this.#attempt(first);
      if (written === null) return this.#flushLater();
      this.#queuedBytes -= written;
      if (written < first.length) this.#queue[0] = first.subarray(written);
      else this.#queue.shift();
    }
    if (this.#lostCount > 0) this.#tellLoss();
  }

  /**
   * Returns the bytes taken. A line that cannot be written counts as taken and is lost. Null if the reader has no room
   * now.
   */
  #attempt(bytes: Uint8Array): number | null {
    try {
      return writeSync(STANDARD_ERROR, bytes);
    } catch (cause) {
      const code = errnoOf(cause);
      if (code === undefined) throw cause;
      if (code === "EAGAIN") return null;
      this.#lostCount += 1;
      return bytes.length;
    }
  }

  #tellLoss(): void {
    const lostCount = this.#lostCount;
    const loss = { level: LOG_WARN, time: Date.now(), pid: process.pid, lineCount: lostCount };
    const line = plainBytes(Buffer.from(`${JSON.stringify({ ...loss, msg: "log lines were lost" })}\n`));
    const written = this.#attempt(line);
    if (written === null) return;
    // If this line was lost itself, report only the lines before it next time.
    if (this.#lostCount > lostCount) this.#lostCount = lostCount;
    else {
      this.#lostCount = 0;
      if (written < line.length) this.#add(line.subarray(written));
    }
  }

  #flushLater(): void {
    if (this.#timer !== null) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#flush();
    }, RETRY_MS);
    this.#timer.unref();
  }

  /** Waits briefly for a slow reader. */
  writeLast(): void {
    const pause = new Int32Array(new SharedArrayBuffer(4));
    for (let waited = 0; this.#queue.length > 0 && waited < LAST_MS_MAX; waited += LAST_PAUSE_MS) {
      this.#flush();
      if (this.#queue.length > 0) Atomics.wait(pause, 0, 0, LAST_PAUSE_MS);
    }
  }
}
