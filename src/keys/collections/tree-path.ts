/**
 * The cursors of a descent in a tree (tree.ts), from the root down. A thread has one set of them, so a step is valid
 * only until the next descent in any tree. Any thread.
 */
import { assert } from "../../core/assert.ts";
import { EMPTY_PAGE, EntryCursor } from "../../record/collections/page-format.ts";
import type { PageStore } from "./balance.ts";

/** A place in a page, and the way there from the root. */
export interface Step {
  readonly at: EntryCursor;
  /** The entries of the tree before this place; only in trees with ranks. */
  rank: number;
  readonly parent: Step | null;
  /** Null until a descent has come that far. */
  below: Step | null;
}

function newStep(parent: Step | null): Step {
  return { at: new EntryCursor(EMPTY_PAGE), rank: 0, parent, below: null };
}

class TreePath {
  /** Changes with each descent. */
  descent = 0;
  readonly #top = newStep(null);

  begin(root: Uint8Array): Step {
    this.descent = (this.descent + 1) & 0xff_ffff;
    this.#top.at.reset(root);
    this.#top.rank = 0;
    return this.#top;
  }

  /** The step at the start of the child that `step` names. */
  descend(step: Step, pages: PageStore): Step {
    const { descent } = this;
    const page = pages.read(step.at.child);
    this.assertIs(descent);
    step.below ??= newStep(step);
    step.below.at.reset(page);
    step.below.rank = step.rank;
    return step.below;
  }

  /** Call it after each call of a `PageStore` across which steps are kept. */
  assertIs(descent: number): void {
    assert(this.descent === descent, "no descent begins while the steps of another are in use");
  }

  /** A page may be a view of a memtable, which a cursor would keep from being freed. */
  clear(): void {
    this.#top.at.reset(EMPTY_PAGE);
    for (let step = this.#top.below; step !== null && step.at.page !== EMPTY_PAGE; step = step.below)
      step.at.reset(EMPTY_PAGE);
  }
}

export const PATH = new TreePath();
