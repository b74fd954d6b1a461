/**
 * A file of lines that only grows, on the file system. A crash may leave an incomplete line at the end, which was never
 * reported as durable; opening the file cuts it off. A failed write is undone. If that fails too, all later calls fail.
 *
 *   audit.log      the current file        audit.log.1, .2 …   older files, the newest first
 *   audit.head     the record that `note` overwrites in place
 *
 * One caller at a time: each call waits for the one before it.
 */
import { constants, type FileHandle, open, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { plainBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError, messageOf } from "../../core/errors.ts";
import type { AppendFile, FoundLines } from "../append-file.ts";
import { nullIfMissing } from "../system-error.ts";

const LINE_FEED = 0x0a;
/** Bytes read at either end of a file: at least a line, and at the end as many lines as are written at once. */
const END_BYTES = 1024 * 1024;
const MODE = 0o600;

/** Opens or creates both files. Throws IO. */
export async function openAppendFile(
  path: string,
  notePath: string,
): Promise<{ readonly file: AppendFile; readonly found: FoundLines }> {
  try {
    const handle = await open(path, "a+", MODE);
    const { size } = await handle.stat();
    const tail = await readPart(handle, Math.max(0, size - END_BYTES), size);
    const lineEnd = tail.lastIndexOf(LINE_FEED) + 1;
    const kept = size - (tail.length - lineEnd);
    if (kept < size) await handle.truncate(kept);
    await handle.sync();
    const { note, noted } = await openNote(notePath);
    await syncDirectory(path);
    const files = [path, ...(await putAside(path)).map((number) => `${path}.${number}`)];
    // If the newest file is short, a crash may have followed its creation: read the one before it too.
    const before = files[1] !== undefined && size <= END_BYTES ? await wholeLinesAtEnd(files[1]) : new Uint8Array(0);
    const lastLines = plainBytes(Buffer.concat([before, tail.subarray(0, lineEnd)]));
    const firstLine = await firstLineOf(files.at(-1) ?? path);
    return { file: await RealAppendFile.over(path, handle, note), found: { firstLine, lastLines, noted } };
  } catch (cause) {
    throw new EnvelopeError("IO", `cannot open ${path}: ${messageOf(cause)}`);
  }
}

class RealAppendFile implements AppendFile {
  size = 0;
  readonly #path: string;
  readonly #note: FileHandle;
  #handle: FileHandle;
  /** Identifies the file on its disk. */
  #inode = 0;
  #isBroken = false;

  private constructor(path: string, handle: FileHandle, note: FileHandle) {
    this.#path = path;
    this.#handle = handle;
    this.#note = note;
  }

  static async over(path: string, handle: FileHandle, note: FileHandle): Promise<RealAppendFile> {
    const file = new RealAppendFile(path, handle, note);
    await file.#use(handle);
    return file;
  }

  async append(bytes: Uint8Array): Promise<boolean> {
    if (this.#isBroken) throw new EnvelopeError("IO", `${this.#path} cannot be trusted after a failed write`);
    const isOurs = await this.#isAsLeft();
    if (!isOurs) await this.#openAnew();
    try {
      for (let written = 0; written < bytes.length; ) {
        written += (await this.#handle.write(bytes, written, bytes.length - written)).bytesWritten;
      }
      await this.#handle.datasync();
      this.size += bytes.length;
      return isOurs;
    } catch (cause) {
      await this.#takeBack();
      throw new EnvelopeError("IO", `cannot write ${this.#path}: ${messageOf(cause)}`);
    }
  }

  async note(bytes: Uint8Array): Promise<void> {
    await this.#note.write(bytes, 0, bytes.length, 0);
    await this.#note.datasync();
  }

  async rotate(keep: number): Promise<void> {
    for (const number of (await putAside(this.#path)).reverse()) {
      if (number >= keep) await rm(`${this.#path}.${number}`);
      else await rename(`${this.#path}.${number}`, `${this.#path}.${number + 1}`);
    }
    await rename(this.#path, `${this.#path}.1`);
    await this.#openAnew();
  }

  async lastLineToRemove(keep: number): Promise<Uint8Array | null> {
    const newest = (await putAside(this.#path)).find((number) => number >= keep);
    if (newest === undefined) return null;
    const lines = await wholeLinesAtEnd(`${this.#path}.${newest}`);
    if (lines.length === 0) return null;
    return lines.slice(lines.lastIndexOf(LINE_FEED, lines.length - 2) + 1, lines.length - 1);
  }

  async close(): Promise<void> {
    await this.#handle.close();
    await this.#note.close();
  }

  /** Whether this name still refers to the file written last, with all its bytes. */
  async #isAsLeft(): Promise<boolean> {
    const found = await stat(this.#path).catch(nullIfMissing);
    return found?.ino === this.#inode && found.size === this.size;
  }

  async #openAnew(): Promise<void> {
    const handle = await open(this.#path, "a", MODE);
    await syncDirectory(this.#path);
    await this.#handle.close();
    await this.#use(handle);
  }

  async #use(handle: FileHandle): Promise<void> {
    const { size, ino } = await handle.stat();
    this.#handle = handle;
    this.size = size;
    this.#inode = ino;
  }

  async #takeBack(): Promise<void> {
    try {
      await this.#handle.truncate(this.size);
      await this.#handle.datasync();
    } catch {
      this.#isBroken = true;
    }
  }
}

async function openNote(path: string): Promise<{ readonly note: FileHandle; readonly noted: Uint8Array | null }> {
  // Open without truncating and without append mode.
  const note = await open(path, constants.O_RDWR | constants.O_CREAT, MODE);
  const { size } = await note.stat();
  await note.sync();
  return { note, noted: size === 0 ? null : await readPart(note, 0, Math.min(size, END_BYTES)) };
}

async function readPart(handle: FileHandle, start: number, end: number): Promise<Uint8Array> {
  const part = new Uint8Array(end - start);
  let filled = 0;
  while (filled < part.length) {
    const { bytesRead } = await handle.read(part, filled, part.length - filled, start + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return part.subarray(0, filled);
}

async function wholeLinesAtEnd(path: string): Promise<Uint8Array> {
  const tail = await readEnd(path, "last");
  return tail.subarray(0, tail.lastIndexOf(LINE_FEED) + 1);
}

async function firstLineOf(path: string): Promise<Uint8Array | null> {
  const start = await readEnd(path, "first");
  const end = start.indexOf(LINE_FEED);
  return end < 0 ? null : start.slice(0, end);
}

async function readEnd(path: string, which: "first" | "last"): Promise<Uint8Array> {
  await using handle = await open(path, "r");
  const { size } = await handle.stat();
  const length = Math.min(size, END_BYTES);
  return which === "first" ? await readPart(handle, 0, length) : await readPart(handle, size - length, size);
}

/** The numbers of the older files, the newest first. */
async function putAside(path: string): Promise<number[]> {
  const name = `${basename(path)}.`;
  const names = (await readdir(dirname(path))).filter((one) => one.startsWith(name));
  const numbers = names.map((one) => one.slice(name.length)).filter((number) => /^[1-9]\d{0,4}$/.test(number));
  return numbers.map(Number).sort((a, b) => a - b);
}

async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(dirname(path), "r");
  await directory.sync();
}
