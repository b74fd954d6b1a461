/**
 * Places on the earth as the scores of a sorted set. The map is a grid of 2^26 by 2^26 cells, and a score interleaves
 * the bits of a cell's column and row. A cell of a coarser grid is therefore one range of scores. Constants and the
 * order of operations are Redis's, because programs compare scores, distances and the order of unsorted results.
 */
import { arcSine, cosine, sine } from "./trigonometry.ts";

export type GeoPoint = readonly [longitude: number, latitude: number];

/** A circle, or a box that extends so far from its centre in each direction. A circle has its radius in both fields. */
export interface Area {
  readonly isCircle: boolean;
  readonly halfWidth: number;
  readonly halfHeight: number;
  readonly metresPerUnit: number;
}

const LONGITUDE_MAX = 180;
const LATITUDE_MAX = 85.05112878;
const GRID_BITS = 26;
const EARTH_RADIUS_METRES = 6372797.560856;
const HALF_EQUATOR_METRES = 20037726.37;
const DEGREE = Math.PI / 180;
const ALPHABET = "0123456789bcdefghjkmnpqrstuvwxyz";
/** Steps east and north from a cell to itself and its neighbours, in the order in which they are searched. */
const EAST = [0, 0, 0, 1, -1, 1, -1, 1, -1];
const NORTH = [0, 1, -1, 0, 0, 1, 1, -1, -1];

/** One coordinate of a grid with so many cells from −max to max. */
class GridAxis {
  readonly #max: number;
  readonly #cells: number;

  constructor(max: number, bits: number) {
    this.#max = max;
    this.#cells = 2 ** bits;
  }

  cellOf(degrees: number): number {
    return Math.floor(((degrees + this.#max) / (2 * this.#max)) * this.#cells);
  }

  startOf(cell: number): number {
    return -this.#max + ((cell >>> 0) / this.#cells) * (2 * this.#max);
  }

  middleOf(cell: number): number {
    return Math.max(-this.#max, Math.min(this.#max, (this.startOf(cell) + this.startOf(cell + 1)) / 2));
  }

  /** The grid wraps around. */
  moved(cell: number, step: number): number {
    return step === 0 ? cell : (cell + step + this.#cells) % this.#cells;
  }

  /** Whether the cell of `middle` and its two neighbours reach `extent` degrees to both sides. */
  covers(middle: number, extent: number): boolean {
    const cell = this.cellOf(middle);
    const [start, end] = [this.startOf(this.moved(cell, -1)), this.startOf(this.moved(cell, 1) + 1)];
    return !(end < middle + extent || start > middle - extent);
  }

  /** Whether the extent ends within the cell of `middle`, on the side of this step. */
  endsBefore(step: number, middle: number, extent: number): boolean {
    const cell = this.cellOf(middle);
    return step < 0 ? this.startOf(cell) < middle - extent : step > 0 && this.startOf(cell + 1) > middle + extent;
  }
}

const COLUMNS = new GridAxis(LONGITUDE_MAX, GRID_BITS);
const ROWS = new GridAxis(LATITUDE_MAX, GRID_BITS);
/** The standard geohash reaches the poles. */
const STANDARD_ROWS = new GridAxis(90, GRID_BITS);

export function isOnMap([longitude, latitude]: GeoPoint): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

export function scoreOfPlace([longitude, latitude]: GeoPoint): number {
  return interleaved(COLUMNS.cellOf(longitude), ROWS.cellOf(latitude));
}

/** ZADD can store any score. It is read as C on x86 converts a double to 64 bits without a sign. */
export function placeOfScore(score: number): GeoPoint {
  const bits = score >= 2 ** 64 ? 0 : Math.max(Math.trunc(score), -(2 ** 63));
  const [high, low] = [Math.floor(bits / 2 ** 32) >>> 0, bits >>> 0];
  const cell = (shift: number): number => evenBits(high >>> shift) * 2 ** 16 + evenBits(low >>> shift);
  return [COLUMNS.middleOf(cell(1)), ROWS.middleOf(cell(0))];
}

/** Eleven characters, of which the last is always 0. */
export function geohashText([longitude, latitude]: GeoPoint): string {
  const [column, row] = [COLUMNS.cellOf(longitude), STANDARD_ROWS.cellOf(latitude)];
  const bits = interleaved(column % 2 ** GRID_BITS, row);
  return `${Array.from({ length: 10 }, (_, i) => ALPHABET[Math.floor(bits / 2 ** (47 - 5 * i)) % 32]).join("")}0`;
}

/** In metres on a sphere, by the haversine formula. */
export function distanceBetween(a: GeoPoint, b: GeoPoint): number {
  const across = sine((b[0] * DEGREE - a[0] * DEGREE) / 2);
  const [from, to] = [a[1] * DEGREE, b[1] * DEGREE];
  if (across === 0) return EARTH_RADIUS_METRES * Math.abs(to - from);
  const along = sine((to - from) / 2);
  return 2 * EARTH_RADIUS_METRES * arcSine(Math.sqrt(along * along + cosine(from) * cosine(to) * across * across));
}

/** The distance from the centre in metres, or null for a place outside the area. */
export function distanceWithin(centre: GeoPoint, area: Area, place: GeoPoint): number | null {
  const width = area.halfWidth * area.metresPerUnit;
  if (area.isCircle) {
    const distance = distanceBetween(centre, place);
    return distance > width ? null : distance;
  }
  const corner: GeoPoint = [centre[0], place[1]];
  if (distanceBetween(corner, centre) > area.halfHeight * area.metresPerUnit) return null;
  return distanceBetween(place, corner) > width ? null : distanceBetween(centre, place);
}

/** Up to nine ranges of scores, each without its end, that hold all places of the area. */
export function scoreRangesAround([longitude, latitude]: GeoPoint, area: Area): [from: number, to: number][] {
  const { halfWidth, halfHeight, metresPerUnit } = area;
  const height = (metresPerUnit * halfHeight) / EARTH_RADIUS_METRES / DEGREE;
  const polewards = latitude < 0 ? latitude - height : latitude + height;
  const width = (metresPerUnit * halfWidth) / EARTH_RADIUS_METRES / cosine(polewards * DEGREE) / DEGREE;
  const radius = area.isCircle ? halfWidth : Math.sqrt(halfWidth * halfWidth + halfHeight * halfHeight);
  const grid = (bits: number) => [new GridAxis(LONGITUDE_MAX, bits), new GridAxis(LATITUDE_MAX, bits)] as const;
  let bits = gridBitsFor(radius * metresPerUnit, latitude);
  let [columns, rows] = grid(bits);
  if (bits > 1 && !(columns.covers(longitude, width) && rows.covers(latitude, height))) [columns, rows] = grid(--bits);
  const cells = EAST.flatMap((east, i) => {
    const north = NORTH[i]!;
    const isUseless = columns.endsBefore(east, longitude, width) || rows.endsBefore(north, latitude, height);
    if (bits > 1 && isUseless) return [];
    return [interleaved(columns.moved(columns.cellOf(longitude), east), rows.moved(rows.cellOf(latitude), north))];
  });
  const size = 4 ** (GRID_BITS - bits);
  return [...new Set(cells)].map((cell) => [cell * size, (cell + 1) * size]);
}

/** The grid whose cells are a little larger than the radius. Cells are narrower towards the poles. */
function gridBitsFor(radiusMetres: number, latitude: number): number {
  if (radiusMetres === 0) return GRID_BITS;
  let bits = -1 - (Math.abs(latitude) > 66 ? 1 : 0) - (Math.abs(latitude) > 80 ? 1 : 0);
  for (let extent = radiusMetres; extent < HALF_EQUATOR_METRES; extent *= 2) bits++;
  return Math.max(1, Math.min(GRID_BITS, bits));
}

function interleaved(column: number, row: number): number {
  const half = (shift: number): number => 2 * spreadBits(column >>> shift) + spreadBits(row >>> shift);
  return half(16) * 2 ** 32 + half(0);
}

/** Moves bit i of the lower 16 bits to bit 2i. */
function spreadBits(bits: number): number {
  let spread = 0;
  for (let i = 0; i < 16; i++) spread |= (bits & (1 << i)) << i;
  return spread;
}

function evenBits(spread: number): number {
  let bits = 0;
  for (let i = 0; i < 16; i++) bits |= (spread >>> i) & (1 << i);
  return bits;
}
