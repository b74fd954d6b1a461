/** Judges costs by their record, by the three rules, and by the limits of single cells. It does no I/O. */
import {
  CELLS,
  type Cell,
  CLIENTS,
  type Cost,
  type Costs,
  isUsual,
  LARGE_NODE,
  MEASURES,
  type Measure,
  nameOf,
  plainOf,
} from "./cells.ts";

const RECORD_FACTOR_MAX = 1.25;
const RULE_FACTOR_MAX = 3;
/** More cores must not slow an application down. No exception lifts this bound. */
const LARGE_NODE_FACTOR_MAX = 1.25;
/** A brief run keeps one in so many repeating cells, so that it still visits each set-up and each column. */
const REPEATS_STRIDE = 11;
/** The rules compare a figure with at least the cost of one small script, because a request may cost nothing. */
const LEAST: Cost = { waits: 1, runs: 1, bytes: 64 };

/** The most that a load costs in a set-up, with the usual number of clients on a leader and on a follower. */
export interface Limit {
  readonly load: string;
  readonly setUp: string;
  /** The limit holds only here. */
  readonly place?: Cell["place"];
  readonly most: Partial<Cost>;
}

/** Each of its loads breaks a rule in each of its set-ups, with each of its measures and in at least one place. */
export interface Exception {
  /** The rules compare with the plain set-up, with fewer clients, and with clients on a follower. */
  readonly rule: "set-ups" | "crowds" | "places";
  readonly loads: readonly string[];
  readonly setUps: readonly string[];
  /** The most that these cells may cost instead. */
  readonly cost: Partial<Cost>;
  readonly reason: string;
}

const ruleOf = (cell: Cell): Exception["rule"] =>
  isUsual(cell) ? "set-ups" : cell.clients === CLIENTS ? "places" : "crowds";

/** The cell with which a rule compares this one. A plain cell is its own baseline. */
export function baselineOf(cell: Cell): Cell {
  if (ruleOf(cell) === "places") return { ...cell, place: "a follower" };
  return ruleOf(cell) === "crowds" ? { ...cell, clients: CLIENTS } : { ...cell, setUp: plainOf(cell.setUp) };
}

/** Leaves out most cells whose record only repeats that of their baseline. The baselines of the others stay. */
export function briefCells(record: Costs): Cell[] {
  const repeats = (cell: Cell): boolean => {
    const [cost, baseline] = [cell, baselineOf(cell)].map((one) => record.get(nameOf(one)));
    if (cost === undefined || baseline === undefined || cost === baseline) return false;
    return !MEASURES.some((measure) => isMuchMore(cost, baseline, measure) || isMuchMore(baseline, cost, measure));
  };
  const bySetUp = Map.groupBy(CELLS.filter(repeats), ({ setUp }) => setUp);
  return CELLS.filter((cell) => !repeats(cell) || bySetUp.get(cell.setUp)!.indexOf(cell) % REPEATS_STRIDE === 0);
}

function breaksRule(costs: Costs, cell: Cell, measure: Measure): boolean | undefined {
  const cost = costs.get(nameOf(cell));
  const baseline = costs.get(nameOf(baselineOf(cell)));
  if (cost === undefined || baseline === undefined) return undefined;
  return exceeds(cost[measure], factorOf(cell) * Math.max(baseline[measure], LEAST[measure]));
}

const factorOf = ({ setUp }: Cell): number => (setUp === LARGE_NODE ? LARGE_NODE_FACTOR_MAX : RULE_FACTOR_MAX);

/** The margin absorbs the error of a binary fraction, as in 3 × 1.2. */
const exceeds = (figure: number, most: number): boolean => figure > most + 1e-9;

function covers({ rule, loads, setUps }: Exception, cell: Cell): boolean {
  if (cell.setUp === LARGE_NODE) return false;
  return rule === ruleOf(cell) && loads.includes(cell.load) && setUps.includes(cell.setUp);
}

export function brokenRules(costs: Costs, exceptions: readonly Exception[]): string[] {
  return CELLS.flatMap((cell) =>
    MEASURES.filter((measure) => breaksRule(costs, cell, measure)).flatMap((measure) => {
      const figure = costs.get(nameOf(cell))[measure];
      const found = `${nameOf(cell)}: ${figure} ${measure}`;
      const most = exceptions.find((one) => covers(one, cell) && measure in one.cost)?.cost[measure];
      if (most !== undefined) return figure > most ? `${found}, but its exception permits ${most}` : [];
      const baseline = baselineOf(cell);
      const others = {
        "set-ups": `of "${baseline.setUp}"`,
        crowds: `with ${CLIENTS} clients`,
        places: "on a follower",
      };
      return `${found}, over ${factorOf(cell)} times the ${costs.get(nameOf(baseline))[measure]} ${others[ruleOf(cell)]}`;
    }),
  );
}

/** A part of an exception is judged only if all its cells were measured. */
export function needlessExceptions(costs: Costs, exceptions: readonly Exception[]): string[] {
  return exceptions.flatMap((exception) => {
    const rows = exception.loads.flatMap((load) => exception.setUps.map((setUp) => ({ load, setUp })));
    return rows.flatMap(({ load, setUp }) => {
      const cells = CELLS.filter((cell) => covers(exception, cell) && cell.load === load && cell.setUp === setUp);
      return MEASURES.filter((measure) => measure in exception.cost)
        .filter((measure) => cells.every((cell) => breaksRule(costs, cell, measure) === false))
        .map((measure) => `${load} / ${setUp}: its ${measure} need no exception from the rule of ${exception.rule}`);
    });
  });
}

export function brokenLimits(costs: Costs, limits: readonly Limit[]): string[] {
  return limits.flatMap(({ load, setUp, place, most }) => {
    const cells = CELLS.filter((cell) => cell.load === load && cell.setUp === setUp && isUsual(cell));
    if (cells.length === 0) return `${load} / ${setUp}: a limit names it, but the table has no such cell`;
    const names = cells.filter((cell) => (place ?? cell.place) === cell.place).map(nameOf);
    return names.flatMap((name) =>
      Object.entries(most).flatMap(([measure, max]) => {
        const figure = costs.get(name)?.[measure] ?? 0;
        return figure > max ? `${name}: ${figure} ${measure}, but its limit is ${max}` : [];
      }),
    );
  });
}

export function regressions(costs: Costs, record: Costs): string[] {
  return [...costs].flatMap(([name, cost]) => {
    const recorded = record.get(name);
    if (recorded === undefined) return `${name}: the record lacks this cell`;
    return MEASURES.filter((measure) => isMuchMore(cost, recorded, measure)).map(
      (measure) => `${name}: ${cost[measure]} ${measure}, over a quarter more than the recorded ${recorded[measure]}`,
    );
  });
}

/** The names of the cells whose record is so high that it would hide a regression. */
export function improvements(costs: Costs, record: Costs): string[] {
  return [...costs]
    .filter(([name, cost]) => record.has(name) && MEASURES.some((one) => isMuchMore(record.get(name), cost, one)))
    .map(([name]) => name);
}

/** A figure near zero may also differ by a quarter of its least value. */
function isMuchMore(cost: Cost, other: Cost, measure: Measure): boolean {
  const margin = (RECORD_FACTOR_MAX - 1) * Math.max(other[measure], LEAST[measure]);
  return exceeds(cost[measure], other[measure] + margin);
}
