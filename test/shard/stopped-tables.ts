/** The versions in the tables of a stopped shard. `write` replaces the tables, so every checksum is valid afterwards. */
import { readdirSync, rmSync } from "node:fs";
import { RealDisk } from "../../src/env/disk/real-disk.ts";
import type { TreeIdentity } from "../../src/engine/tree-options.ts";
import { Tree } from "../../src/engine/lsm/tree.ts";
import { ArrayCursor, KEEP_ALL, type PlainVersion, run, SMALL, walk } from "../engine/support/versions.ts";

const OPTIONS = { ...SMALL, blockBytes: 4096, tableBytesMax: 2 ** 26 };

export class StoppedTables {
  readonly versions: PlainVersion[];
  readonly #flushed;

  constructor(
    readonly directory: string,
    readonly identity: TreeIdentity,
    readonly disk = new RealDisk(),
  ) {
    const tree = Tree.look(disk, directory, OPTIONS, identity).read();
    const cursor = tree.cursor([], null);
    this.versions = walk(cursor);
    this.#flushed = tree.flushed;
    cursor[Symbol.dispose]();
    tree.close();
  }

  write(versions: readonly PlainVersion[]): void {
    const { directory } = this;
    for (const name of readdirSync(directory)) if (/\.(sst|manifest)$/.test(name)) rmSync(`${directory}/${name}`);
    const tree = Tree.look(this.disk, directory, OPTIONS, this.identity).start();
    run(tree.beginFlush(new ArrayCursor(versions), this.#flushed, KEEP_ALL), 2 ** 20);
    tree.close();
  }
}
