/**
 * The names of a simulated disk: a tree of directories, each with its visible entries, its durable entries, and an
 * ordered journal of the changes between the two. `syncDirectory` makes the journal durable. A crash keeps a prefix of
 * it, which simulates file systems that commit early as well as those that do not.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Random } from "../../core/random.ts";
import { Inode } from "./sim-inode.ts";
import { nameOf, parentOf, partsOf } from "../../env/disk/memory-disk.ts";

type Node = Inode | Directory;

/** One atomic change of a directory: names and their new targets, null for a removed name. */
type Edit = readonly (readonly [string, Node | null])[];

class Directory {
  seen = new Map<string, Node>();
  durable = new Map<string, Node>();
  journal: Edit[] = [];

  edit(edit: Edit): void {
    applyEdit(this.seen, edit);
    this.journal.push(edit);
  }

  makeDurable(editCount: number): void {
    for (const edit of this.journal.splice(0, editCount)) applyEdit(this.durable, edit);
  }
}

function applyEdit(entries: Map<string, Node>, edit: Edit): void {
  for (const [name, node] of edit) {
    if (node === null) entries.delete(name);
    else entries.set(name, node);
  }
}

export class Namespace {
  readonly #root = new Directory();

  get(path: string): Inode | undefined {
    const node = this.#find(path);
    return node instanceof Inode ? node : undefined;
  }

  exists(path: string): boolean {
    return this.#find(path) !== undefined;
  }

  list(directory: string): string[] {
    const node = this.#find(directory);
    return node instanceof Directory ? [...node.seen.keys()].sort() : [];
  }

  link(path: string, inode: Inode): void {
    this.#parent(path).edit([[nameOf(path), inode]]);
  }

  unlink(path: string): void {
    this.#parent(path).edit([[nameOf(path), null]]);
  }

  /** Like the real call, it syncs the parents that it changed. */
  makeDirectory(path: string): void {
    let directory = this.#root;
    for (const part of partsOf(path)) {
      let next = directory.seen.get(part);
      if (!(next instanceof Directory)) {
        next = new Directory();
        directory.edit([[part, next]]);
        directory.makeDurable(directory.journal.length);
      }
      directory = next;
    }
  }

  rename(from: string, to: string): void {
    const source = this.#parent(from);
    const target = this.#parent(to);
    const node = source.seen.get(nameOf(from));
    if (node === undefined) return;
    const removal = [nameOf(from), null] as const;
    const addition = [nameOf(to), node] as const;
    if (source === target) return source.edit([removal, addition]);
    target.edit([addition]);
    source.edit([removal]);
  }

  removeTree(path: string): void {
    if (this.#find(path) !== undefined) this.unlink(path);
  }

  syncDirectory(path: string): void {
    const node = this.#find(path);
    if (node instanceof Directory) node.makeDurable(node.journal.length);
  }

  /** A prefix of each journal survives: none of it, or with `keepChance` a random part. */
  crash(random: Random, keepChance: number): void {
    for (const directory of this.#directories()) {
      const kept = random.chance(keepChance) ? random.between(0, directory.journal.length) : 0;
      directory.makeDurable(kept);
      directory.journal = [];
      directory.seen = new Map(directory.durable);
    }
  }

  usedBytes(): number {
    let byteCount = 0;
    for (const inode of new Set(reachable(this.#root, "seen"))) {
      if (inode instanceof Inode) byteCount += inode.size;
    }
    return byteCount;
  }

  /** The number of names of a file. */
  namesOf(inode: Inode): number {
    return [...reachable(this.#root, "seen")].filter((node) => node === inode).length;
  }

  /** Every file that has a name now or would have one after a crash. */
  inodes(): Inode[] {
    const entries = this.#directories().flatMap(({ seen, durable, journal }) => [
      ...seen,
      ...durable,
      ...journal.flat(),
    ]);
    return [...new Set(entries.map(([, node]) => node))].filter((node) => node instanceof Inode);
  }

  files(): string[] {
    const found: string[] = [];
    const walk = (directory: Directory, prefix: string): void => {
      for (const [name, node] of directory.seen) {
        if (node instanceof Inode) found.push(`${prefix}/${name}`);
        else walk(node, `${prefix}/${name}`);
      }
    };
    walk(this.#root, "");
    return found.sort();
  }

  #directories(): Directory[] {
    const nodes = new Set([this.#root, ...reachable(this.#root, "seen"), ...reachable(this.#root, "durable")]);
    return [...nodes].filter((node) => node instanceof Directory);
  }

  #find(path: string): Node | undefined {
    let node: Node | undefined = this.#root;
    for (const part of partsOf(path)) node = node instanceof Directory ? node.seen.get(part) : undefined;
    return node;
  }

  #parent(path: string): Directory {
    const node = this.#find(parentOf(path));
    if (node instanceof Directory) return node;
    throw new EnvelopeError("MISSING_FILE", `the directory of ${path} is missing`);
  }
}

function* reachable(directory: Directory, view: "seen" | "durable"): Generator<Node> {
  for (const node of directory[view].values()) {
    yield node;
    if (node instanceof Directory) yield* reachable(node, view);
  }
}
