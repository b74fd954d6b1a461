/** What a shard knows about its pages of collections without reading any. Shard thread. */
import type { SharedState } from "../../engine/memtable/shared-state.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { tableKeyBucket } from "../../engine/sstable/block-format.ts";
import type { Tree } from "../../engine/lsm/tree.ts";

export class PageCounts {
  /** False only if no version lies in a space of pages. The leader's collector then has nothing to look at. */
  mayExist = false;
  readonly #state: SharedState;

  constructor(state: SharedState, tree: Tree) {
    this.#state = state;
    state.setMayHavePages(false);
    this.noteTables(tree);
  }

  note(mayExist: boolean): void {
    if (mayExist !== this.mayExist) this.#state.setMayHavePages(mayExist);
    this.mayExist = mayExist;
  }

  /** Call it when tables have arrived. Only sessions sort after pages. */
  noteTables({ liveTables }: Tree): void {
    if (liveTables.some(({ footer }) => tableKeyBucket(footer.largest, 0) >= pageSpaceOf(0))) this.note(true);
  }
}
