/** The engine model's part for commands on bits, over text of zeros and ones. Shares no code with the shard's own apply. */

const OPERATION_BYTES = 16;

interface Outcome {
  readonly outcome: string;
  readonly value: string | null;
  readonly end: number;
}

/** BITFIELD; `operations` are encoded as in the command (bit-field-format.ts). */
export function changeFields(old: string, operations: string): Outcome {
  const view = Buffer.from(operations, "latin1");
  const ends: number[] = [];
  const starts = Array.from({ length: view.length / OPERATION_BYTES }, (_, i) => i * OPERATION_BYTES);
  for (const at of starts) {
    const end = Math.ceil((view.readUInt32LE(at + 4) + (view.readUInt8(at + 1) & 0x7f)) / 8);
    if (view.readUInt8(at) !== 1) ends.push(end);
  }
  const end = Math.max(0, ...ends);
  let bits = bitsOf(old).padEnd(end * 8, "0");
  const outcomes = starts.map((at) => {
    const [operation, type, overflow] = [view.readUInt8(at), view.readUInt8(at + 1), view.readUInt8(at + 2)];
    const [first, width, isSigned] = [view.readUInt32LE(at + 4), type & 0x7f, type > 0x7f];
    const range = 2n ** BigInt(width);
    const least = isSigned ? -range / 2n : 0n;
    const wrapped = (number: bigint): bigint => ((((number - least) % range) + range) % range) + least;
    const found = wrapped(BigInt(`0b${bits.slice(first, first + width).padEnd(width, "0")}`));
    if (operation === 1) return `integer ${found}`;
    const wanted = view.readBigInt64LE(at + 8) + (operation === 3 ? found : 0n);
    const fits = wanted >= least && wanted < least + range;
    if (!fits && overflow === 2) return "nil";
    const limit = wanted < least ? least : least + range - 1n;
    const kept = fits ? wanted : overflow === 1 ? limit : wrapped(wanted);
    const written = (((kept % range) + range) % range).toString(2).padStart(width, "0");
    bits = bits.slice(0, first) + written + bits.slice(first + width);
    return `integer ${operation === 2 ? found : kept}`;
  });
  return { outcome: `[${outcomes.join(", ")}]`, value: ends.length === 0 ? null : textOfBits(bits), end };
}

/** BITOP over the values of its keys; a missing key is an empty value. */
export function combineValues(combination: number, values: readonly string[]): string {
  const length = Math.max(0, ...values.map((value) => value.length));
  const all = values.map((value) => bitsOf(value).padEnd(length * 8, "0"));
  const bits = Array.from({ length: length * 8 }, (_, i) => {
    const ones = all.filter((one) => one[i] === "1").length;
    if (combination === 1) return ones === all.length;
    if (combination === 2) return ones > 0;
    return combination === 3 ? ones % 2 === 1 : ones === 0;
  });
  return textOfBits(bits.map((isOne) => (isOne ? "1" : "0")).join(""));
}

function bitsOf(value: string): string {
  return Array.from(Buffer.from(value, "latin1"), (byte) => byte.toString(2).padStart(8, "0")).join("");
}

function textOfBits(bits: string): string {
  const bytes = bits.match(/.{8}/g) ?? [];
  return String.fromCharCode(...bytes.map((byte) => Number.parseInt(byte, 2)));
}
