/**
 * Vectors as 8-bit integers with one scale each, in the memory of the SIMD kernel (packaging/vector-kernel.as).
 * Distances are measured from the probe, which is a query or a copy of a row, and has 16-bit integers.
 *
 *   memory   slots i32 × 256 | distances f64 × 256 | probe | spare row | row 0 | row 1 | …
 *   row      scale f32 | error f32 | squared length f64 | i8 × dimensions, padded with zeros to a multiple of 32
 *
 * `error` is the Euclidean distance between the exact and the rounded vector. It bounds the error of every measured
 * distance, so a search knows which candidates need their exact values. For the cosine, vectors are scaled to length 1
 * and compared by their Euclidean distance, which gives the same order.
 */
import { equalBytes } from "../../../core/bytes/bytes.ts";
import { type Kernel, type Metric, newKernel, PAGE_BYTES } from "./kernel.ts";

/** The most slots that one call of `measure` takes. */
export const BATCH_SLOTS = 256;
const DISTANCES_AT = BATCH_SLOTS * 4;
const PROBE_AT = DISTANCES_AT + BATCH_SLOTS * 8;
const HEADER_BYTES = 16;
/** WebAssembly addresses 4 GiB. One page less keeps the end of the last row below 2³². */
const MEMORY_BYTES_MAX = 2 ** 32 - PAGE_BYTES;
/** The smallest normal float32. A smaller scale would lose its precision. */
const SCALE_MIN = 2 ** -126;

export class QuantizedVectors {
  /** The input and the output of `measure`. `grow` replaces both views. */
  slots = new Int32Array(0);
  distances = new Float64Array(0);
  readonly #kernel: Kernel = newKernel();
  readonly #metric: Metric;
  readonly #width: number;
  readonly #rowBytes: number;
  readonly #firstRow: number;
  #bytes = new Uint8Array(0);
  #floats = new Float32Array(0);
  #doubles = new Float64Array(0);
  #probe = new Int16Array(0);
  #spare = new Int8Array(0);

  constructor(dimensions: number, metric: Metric) {
    this.#metric = metric;
    this.#width = Math.ceil(dimensions / 32) * 32;
    this.#rowBytes = HEADER_BYTES + this.#width;
    this.#firstRow = PROBE_AT + HEADER_BYTES + 2 * this.#width + this.#rowBytes;
    this.#kernel.configure(this.#firstRow, this.#rowBytes, metric !== "ip");
    this.grow(0);
  }

  get capacityMax(): number {
    return Math.floor((MEMORY_BYTES_MAX - this.#firstRow) / this.#rowBytes);
  }

  bytesFor(capacity: number): number {
    return Math.ceil(this.#rowAt(capacity) / PAGE_BYTES) * PAGE_BYTES;
  }

  grow(capacity: number): void {
    const { memory } = this.#kernel;
    memory.grow((this.bytesFor(capacity) - memory.buffer.byteLength) / PAGE_BYTES);
    const { buffer } = memory;
    this.slots = new Int32Array(buffer, 0, BATCH_SLOTS);
    this.distances = new Float64Array(buffer, DISTANCES_AT, BATCH_SLOTS);
    this.#bytes = new Uint8Array(buffer);
    this.#floats = new Float32Array(buffer);
    this.#doubles = new Float64Array(buffer);
    this.#probe = new Int16Array(buffer, PROBE_AT + HEADER_BYTES, this.#width);
    this.#spare = new Int8Array(buffer, this.#rowAt(-1) + HEADER_BYTES, this.#width);
  }

  /** A view of the rows of the slots from `first` to before `end`. */
  rows(first: number, end: number): Uint8Array {
    return this.#bytes.subarray(this.#rowAt(first), this.#rowAt(end));
  }

  /** Rounds a vector into the spare row, for `isStaged` and `store`. */
  stage(vector: Float32Array): void {
    this.#quantize(vector, this.#spare, this.#rowAt(-1), 127);
  }

  isStaged(slot: number): boolean {
    return equalBytes(this.rows(-1, 0), this.rows(slot, slot + 1));
  }

  store(slot: number): void {
    this.#bytes.copyWithin(this.#rowAt(slot), this.#rowAt(-1), this.#firstRow);
  }

  probeWith(query: Float32Array): void {
    // The inner product with a row must fit 31 bits.
    this.#quantize(query, this.#probe, PROBE_AT, Math.min(32_767, Math.floor(2 ** 31 / 128 / this.#width)));
  }

  probeWithRow(slot: number): void {
    this.#kernel.widen(slot, PROBE_AT);
  }

  /** Fills `distances` for the first `count` of `slots`. They have the order of the metric, but not its unit. */
  measure(count: number): void {
    this.#kernel.measure(PROBE_AT, 0, count, DISTANCES_AT);
  }

  between(one: number, other: number): number {
    return this.#kernel.between(one, other);
  }

  /** How far a measured distance from the probe to a slot can be from that of the exact vectors. */
  uncertainty(slot: number, distance: number): number {
    const row = this.#rowAt(slot);
    const rowError = this.#floats[row / 4 + 1]!;
    const probeError = this.#floats[PROBE_AT / 4 + 1]!;
    if (this.#metric !== "ip") {
      const error = rowError + probeError;
      return error * (2 * Math.sqrt(Math.abs(distance)) + error);
    }
    const rowLength = Math.sqrt(this.#doubles[row / 8 + 1]!);
    return rowError * (Math.sqrt(this.#doubles[PROBE_AT / 8 + 1]!) + probeError) + probeError * rowLength;
  }

  /** Converts a measured distance to the unit of `exactDistance`. */
  inUnitOfMetric(distance: number): number {
    return this.#metric === "cosine" ? distance / 2 : this.#metric === "ip" ? 1 + distance : distance;
  }

  #rowAt(slot: number): number {
    return this.#firstRow + slot * this.#rowBytes;
  }

  #quantize(vector: Float32Array, into: Int8Array | Int16Array, header: number, levels: number): void {
    let largest = 0;
    let exactSquares = 0;
    for (let i = 0; i < vector.length; i++) {
      const size = Math.abs(vector[i]!);
      if (size > largest) largest = size;
      exactSquares += size * size;
    }
    const isCosine = this.#metric === "cosine";
    const factor = isCosine && largest > 0 ? 1 / Math.sqrt(exactSquares) : 1;
    const scale = Math.fround(Math.max(SCALE_MIN, (largest * factor) / levels));
    const toLevels = factor / scale;
    let squares = 0;
    let errors = 0;
    for (let i = 0; i < vector.length; i++) {
      const exact = vector[i]! * toLevels;
      const rounded = Math.floor(exact + 0.5);
      into[i] = rounded;
      squares += rounded * rounded;
      errors += (exact - rounded) * (exact - rounded);
    }
    this.#floats[header / 4] = scale;
    // The margin covers the rounding of the floating-point operations.
    this.#floats[header / 4 + 1] = scale * (Math.sqrt(errors) + 0.001);
    // With length 1 and no direction, a vector of zeros is orthogonal to all others.
    this.#doubles[header / 8 + 1] = isCosine && largest === 0 ? 1 : scale * scale * squares;
  }
}
