/** A small disk for a node: a tmpfs, which takes root to mount, with a filler in it whose removal makes room. */
import { mkdtempSync, rmdirSync, statfsSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const MIB = 1024 * 1024;

export class SmallDisk {
  readonly path: string;

  /** With as many fillers of so many bytes. */
  constructor(diskBytes: number, fillerCount: number, fillerBytes: number) {
    this.path = mkdtempSync(join(tmpdir(), "edb-small-disk-"));
    run("mount", "-t", "tmpfs", "-o", `size=${diskBytes}`, "tmpfs", this.path);
    for (let i = 0; i < fillerCount; i++) this.fill(i, fillerBytes);
  }

  get freeBytes(): number {
    const { bavail, frsize } = statfsSync(this.path);
    return bavail * frsize;
  }

  fill(filler: number, byteCount: number): void {
    writeFileSync(this.#fillerPath(filler), new Uint8Array(byteCount));
  }

  /** Takes all free space, even while a node writes. */
  fillUp(filler: number): void {
    try {
      this.fill(filler, this.freeBytes + MIB);
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
    }
  }

  /** Makes room. */
  removeFiller(filler: number): void {
    unlinkSync(this.#fillerPath(filler));
  }

  enlarge(diskBytes: number): void {
    run("mount", "-o", `remount,size=${diskBytes}`, this.path);
  }

  unmount(): void {
    run("umount", this.path);
    rmdirSync(this.path);
  }

  #fillerPath(filler: number): string {
    return join(this.path, `filler-${filler}`);
  }
}

/** Null when a tmpfs can be mounted here. */
export function whyNoSmallDisk(): string | null {
  if (process.platform !== "linux") return "it needs the tmpfs of Linux";
  if (process.getuid?.() !== 0) return "mounting a tmpfs needs root";
  const probe = mkdtempSync(join(tmpdir(), "edb-probe-"));
  const { exitCode, stderr } = Bun.spawnSync(["mount", "-t", "tmpfs", "-o", "size=65536", "tmpfs", probe]);
  if (exitCode === 0) run("umount", probe);
  rmdirSync(probe);
  return exitCode === 0 ? null : `mounting a tmpfs is not allowed here: ${stderr.toString().trim()}`;
}

function run(...command: string[]): void {
  const { exitCode, stderr } = Bun.spawnSync(command);
  if (exitCode !== 0) throw new Error(`${command.join(" ")}: ${stderr.toString()}`);
}
