/**
 * Simulates the page cache above a disk that serves any number of reads at once, for the tables and value files of
 * this thread. Touching a missing page is one wait, during which all announced pages arrive too.
 */
import { spyOn } from "bun:test";
import { Table } from "../../../src/engine/sstable/table.ts";
import { ValueFile } from "../../../src/engine/value-log/value-file.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";

const PAGE_BYTES = 4096;

export class PageCacheModel implements Disposable {
  waitCount = 0;
  announcementCount = 0;
  fetchedPages = 0;
  readonly #cached = new Set<string>();
  readonly #arriving = new Set<string>();
  readonly #spies = new DisposableStack();

  constructor() {
    const paths = new WeakMap<Uint8Array, string>();
    const disk = RealDisk.prototype;
    this.#spies.use(spyOn(disk, "deviceReads").mockImplementation(() => this.fetchedPages));
    this.#after(disk, "map", (_, [path], view) => paths.set(view, path));
    this.#after(disk, "willNeed", (_, [view, start, end]) => this.#announce(paths.get(view), start, end));
    this.#after(disk, "open", (_, [path, mode], file) => {
      if (mode !== "read") return;
      file.willNeed = (start, end) => this.#announce(path, start, end);
      if (path.endsWith(".sst")) this.#after(file, "read", (_, [, at], count) => this.#read(path, at, at + count));
    });
    // Page faults cannot be observed, so the model follows the calls that cause them.
    this.#after(Table.prototype, "loadBlock", (table, [block]) => this.#fault(table, block));
    this.#after(Table.prototype, "findUnfiltered", (table, key) => this.#fault(table, table.findBlock(...key)));
    this.#after(ValueFile.prototype, "value", ({ path }, [{ valueOffset, valueBytes }]) =>
      this.#read(path, valueOffset, valueOffset + valueBytes),
    );
  }

  evict(): void {
    this.#cached.clear();
    this.#arriving.clear();
  }

  [Symbol.dispose](): void {
    this.#spies.dispose();
  }

  #after(owner, name: string, observe): void {
    const original = owner[name];
    owner[name] = function (...args) {
      const result = original.apply(this, args);
      observe(this, args, result);
      return result;
    };
    this.#spies.defer(() => void Reflect.set(owner, name, original));
  }

  #announce(path: string, start: number, end: number): void {
    this.announcementCount += 1;
    this.#fetch(pagesOf(path, start, end));
  }

  #fault({ isDirect, path, stored }: Table, block: number): void {
    if (isDirect) return;
    for (const page of pagesOf(path, stored.blockOffsets[block], stored.blockOffsets[block + 1])) this.#await([page]);
  }

  #read(path: string, start: number, end: number): void {
    this.#await(pagesOf(path, start, end));
  }

  #fetch(pages: readonly string[]): void {
    const before = this.#arriving.size;
    for (const page of pages) if (!this.#cached.has(page)) this.#arriving.add(page);
    this.fetchedPages += this.#arriving.size - before;
  }

  #await(pages: readonly string[]): void {
    if (pages.every((page) => this.#cached.has(page))) return;
    this.#fetch(pages);
    this.waitCount += 1;
    for (const page of this.#arriving) this.#cached.add(page);
    this.#arriving.clear();
  }
}

function pagesOf(path: string, start: number, end: number): string[] {
  const first = Math.floor(start / PAGE_BYTES);
  return Array.from({ length: Math.ceil(end / PAGE_BYTES) - first }, (_, i) => `${first + i} ${path}`);
}
