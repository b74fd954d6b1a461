/**
 * A table with fixed columns. Where it does not fit, it scrolls sideways inside its card, also by keyboard. On a phone
 * each row is a block.
 */
import type { ComponentChildren, VNode } from "preact";
import { Empty } from "./layout.tsx";

/**
 * The width is the least one in rem; further room is shared in the same proportions. A window of 1,280 pixels has room
 * for 61 in all.
 */
export type Column<Row> = readonly [
  title: string,
  width: number,
  cell: (row: Row) => ComponentChildren,
  style?: "number" | "wrap" | "actions",
];

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Needed if cells have state, which must stay with their row. */
  readonly idOf?: (row: Row) => string;
  readonly empty?: ComponentChildren;
}

export function Table<Row>({ label, columns, rows, idOf, empty }: TableProps<Row>): VNode {
  if (rows.length === 0) return <Empty>{empty}</Empty>;
  const total = columns.reduce((sum, [, width]) => sum + width, 0);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls
    <section class="table" aria-label={label} tabIndex={0}>
      <table style={{ "--width": `${total}rem` }}>
        <thead>
          <tr>
            {columns.map(([title, width, , style], at) => (
              <th key={at} scope="col" class={style} style={{ width: `${(100 * width) / total}%` }}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, i) => (
            <tr key={idOf?.(row) ?? i}>
              {columns.map(([title, , cell, style], at) => (
                <td key={at} class={style} data-title={title}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
