/** Input and result of the choice of the next compaction. */
import type { Claims } from "./compaction-claims.ts";
import type { Layout, TablePlace, Run } from "../layout.ts";
import type { Table } from "../../sstable/table.ts";
import type { TreeOptions } from "../../tree-options.ts";

export type Pick =
  | { readonly kind: "rewrite"; readonly inputs: readonly Run[]; readonly output: TablePlace }
  | { readonly kind: "move"; readonly tables: readonly Table[]; readonly output: TablePlace }
  | { readonly kind: "remove"; readonly tables: readonly Table[] };

/**
 * Tables that are worth merging for their dead bytes, into the run of `target`, which is one of them. They may come
 * from any runs, because stamps and not places decide which version is newest.
 */
export interface Merge {
  readonly tables: readonly Table[];
  readonly target: Table;
}

/** The input of a pick. */
export interface PickState {
  readonly layout: Layout;
  readonly options: TreeOptions;
  readonly claims: Claims;
  /** Tables that contain versions of fenced buckets. */
  readonly impure: ReadonlySet<Table>;
}
