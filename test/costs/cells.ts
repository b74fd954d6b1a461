/** The cells of the table of costs, and their figures. */
import { PLACES, SET_UPS as OF_CLUSTERS, type SetUp } from "../server/resp/set-ups.ts";
import { LOADS } from "./loads.ts";

/** Single nodes with default settings, which have one shard and four. They run the typed loads. */
export const SMALL_NODE = "two cores";
export const LARGE_NODE = "eight cores";
export const SET_UPS: Record<string, SetUp> = {
  ...OF_CLUSTERS,
  [SMALL_NODE]: { cores: 2 },
  [LARGE_NODE]: { cores: 8 },
};

export const CLIENTS = 20;
export const CROWD = 200;

export interface Cell {
  readonly load: string;
  readonly setUp: string;
  readonly place: (typeof COLUMNS)[number]["place"];
  readonly clients: number;
}

export const MEASURES = ["waits", "runs", "bytes"] as const;
export type Measure = (typeof MEASURES)[number];
/**
 * What one request costs. Only limits judge `requests`, which a typed client sends for it, so the record lacks them.
 */
export type Cost = Readonly<Record<Measure, number>> & { readonly requests?: number };
/** The costs of cells, by `nameOf`. */
export type Costs = ReadonlyMap<string, Cost>;

export const COLUMNS = [
  { place: "a leader", clients: CLIENTS },
  { place: "a follower", clients: CLIENTS },
  { place: "a leader", clients: CROWD },
  { place: "all nodes", clients: CLIENTS },
  { place: "one connection", clients: CLIENTS },
] as const;

export function nameOf({ load, setUp, place, clients }: Cell): string {
  return `${load} / ${setUp} / ${place} / ${clients} clients`;
}

/** The set-up without features whose buckets have as many shards. */
export function plainOf(setUp: string): string {
  if (SET_UPS[setUp].cores) return SMALL_NODE;
  return SET_UPS[setUp].isSpread ? "four shards" : "plain";
}

/** Whether the cell is in one of the two columns that every set-up has. */
export function isUsual({ place, clients }: Pick<Cell, "place" | "clients">): boolean {
  return clients === CLIENTS && PLACES.some((usual) => usual === place);
}

export const CELLS: readonly Cell[] = Object.keys(LOADS).flatMap((load) =>
  Object.keys(SET_UPS)
    .filter((setUp) => !LOADS[load].skips?.has(SET_UPS[setUp]))
    .flatMap((setUp) => COLUMNS.map((column) => ({ load, setUp, ...column })))
    .filter((cell) => isUsual(cell) || cell.setUp === plainOf(cell.setUp))
    .filter(
      (cell) => !SET_UPS[cell.setUp].cores || (isUsual(cell) && cell.place === "a leader" && "call" in LOADS[load]),
    ),
);

export function figureText(measure: Measure, figure: number): string {
  return figure.toFixed(measure === "bytes" ? 0 : 1);
}
