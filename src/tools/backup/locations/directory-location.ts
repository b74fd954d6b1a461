/** Backups in a directory. A file is written under a temporary name, synced and renamed. Only the owner can read it. */
import { mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { plainBytes } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { isShortageErrno, Shortage } from "../../../core/shortage.ts";
import type { ListedFile, Location } from "./location.ts";

const NO_ACCESS = "choose a directory that this user may read and write";
const ADVICE: Readonly<Record<string, string>> = {
  EACCES: NO_ACCESS,
  EPERM: NO_ACCESS,
  EROFS: NO_ACCESS,
  ENOTDIR: "the location must be a directory",
};

export class DirectoryLocation implements Location {
  readonly shown: string;
  readonly isLocal = true;

  constructor(path: string) {
    this.shown = resolve(path);
  }

  read(name: string): Promise<Uint8Array | null> {
    return unlessMissing(join(this.shown, name), async (path) => plainBytes(await readFile(path)));
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.shown, name);
    const partial = `${path}.${crypto.randomUUID()}.part`;
    try {
      await makeDirectory(dirname(path));
      try {
        await writeFile(partial, bytes, { mode: 0o600, flush: true });
        await rename(partial, path);
      } finally {
        await rm(partial, { force: true });
      }
      await syncDirectory(dirname(path));
    } catch (cause) {
      throw failure(path, cause);
    }
  }

  async list(folder: string): Promise<ListedFile[]> {
    const files: ListedFile[] = [];
    for (const entry of (await unlessMissing(join(this.shown, folder), (path) => readdir(path))) ?? []) {
      const found = await unlessMissing(join(this.shown, folder, entry), (path) => stat(path));
      if (found?.isFile()) files.push({ name: `${folder}/${entry}`, bytes: found.size, modifiedMs: found.mtimeMs });
    }
    return files;
  }

  /** Synced, because a manifest must not come back after its files have gone. */
  async remove(name: string): Promise<void> {
    await unlessMissing(join(this.shown, name), (path) => rm(path).then(() => syncDirectory(dirname(path))));
  }
}

async function makeDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncDirectory(dirname(made));
}

async function syncDirectory(path: string): Promise<void> {
  // Windows cannot sync a directory.
  if (process.platform === "win32") return;
  await using directory = await open(path, "r");
  await directory.sync().catch((cause: NodeJS.ErrnoException) => {
    // Some network file systems cannot sync a directory.
    if (cause.code !== "EINVAL") throw cause;
  });
}

async function unlessMissing<Found>(path: string, call: (path: string) => Promise<Found>): Promise<Found | null> {
  try {
    return await call(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw failure(path, cause);
  }
}

function failure(path: string, cause: unknown): EnvelopeError {
  const { code = String(cause) } = cause as NodeJS.ErrnoException;
  if (isShortageErrno(code))
    return new Shortage(`${path}: ${code}; raise ulimit -n or free some memory, and try again`);
  if (code !== "ENOSPC" && code !== "EDQUOT") {
    return new EnvelopeError("IO", `${path}: ${code}; ${ADVICE[code] ?? "check the disk or the mount"}`);
  }
  const advice = "free some space, remove old backups (backup prune --keep N), or choose another location";
  return new EnvelopeError("DISKFULL", `no room for ${path}: ${advice}. Earlier backups are intact`);
}
