/** The SIMD kernel (packaging/vector-kernel.as), and the exact distances of vectors. Any thread. */
import compiled from "./kernel.json" with { type: "json" };

export const PAGE_BYTES = 65_536;

/**
 * The distances are those of Redis and hnswlib. `cosine`: 1 − the cosine of the angle. `l2`: the squared Euclidean
 * distance. `ip`: 1 − the inner product.
 */
export type Metric = "cosine" | "l2" | "ip";

export interface Kernel extends Record<Metric, (byteCount: number) => number> {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  configure(firstRow: number, rowBytes: number, isEuclidean: boolean): void;
  measure(probe: number, slots: number, count: number, distances: number): number;
  between(one: number, other: number): number;
  widen(slot: number, probe: number): void;
}

let kernelModule: WebAssembly.Module | null = null;
let exactKernel: Kernel | null = null;
let operands = new Float32Array(0);
let operandBytes = new Uint8Array(0);

/** An instance with its own memory, which is empty. */
export function newKernel(): Kernel {
  kernelModule ??= new WebAssembly.Module(Buffer.from(compiled.base64, "base64"));
  return new WebAssembly.Instance(kernelModule).exports as unknown as Kernel;
}

/** The vectors have the same length. Each may be given as the bytes of its float32s. */
export function exactDistance(metric: Metric, a: Float32Array | Uint8Array, b: Float32Array | Uint8Array): number {
  exactKernel ??= newKernel();
  const width = Math.ceil(a.byteLength / 8) * 2;
  if (operands.length < 2 * width) {
    exactKernel.memory.grow(Math.ceil(((2 * width - operands.length) * 4) / PAGE_BYTES));
    operands = new Float32Array(exactKernel.memory.buffer);
    operandBytes = new Uint8Array(operands.buffer);
  }
  operands[width - 1] = 0;
  operands[2 * width - 1] = 0;
  setOperand(a, 0);
  setOperand(b, width);
  return exactKernel[metric](width * 4);
}

function setOperand(vector: Float32Array | Uint8Array, at: number): void {
  if (vector instanceof Float32Array) operands.set(vector, at);
  else operandBytes.set(vector, at * 4);
}
