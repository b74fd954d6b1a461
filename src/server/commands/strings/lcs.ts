/**
 * LCS: the longest common subsequence of two values, which are read one after another, not at one moment. It may take
 * ten milliseconds, so a connection runs only one at a time, and its cost is charged before the next one begins.
 */
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { RespWriter } from "../../../wire/resp-writer.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { READ_KEYS } from "../../command-api/command-rights.ts";
import type { CommandClient } from "../../command-api/command-client.ts";
import { keyCommand, type KeyCommand } from "../../command-api/command-table.ts";
import { GatherValues } from "../keys/gather.ts";
import { NOT_AN_INTEGER, SYNTAX } from "../../command-api/texts.ts";
import { writeReply } from "../../command-api/replies.ts";

// biome-ignore format: a table
export const LCS_COMMANDS: readonly KeyCommand[] = [
  keyCommand("lcs <key> <key> [LEN] [IDX] [MINMATCHLEN <length>] [WITHMATCHLEN]", -3,
    "The longest common subsequence of two values", lcs,
    { rights: READ_KEYS, flags: "readonly @string", keys: [1, 2, 1], exclusive: true, docs: "string 7.0.0 O(N*M)" }),
];

/** Cells of the table that are calculated in a microsecond. */
const CELLS_PER_COST = 256;
const EITHER_OR = "ERR If you want both the length and indexes, please just use IDX.";
/** Redis's own words; clients know `valueBytesMax` by that name. */
const TABLE_TOO_LARGE = "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len";

interface LcsOptions {
  readonly wants: "bytes" | "length" | "runs";
  readonly leastBytes: bigint;
  readonly withLengths: boolean;
}

function lcs(client: CommandClient, request: RequestArguments): void {
  const options = optionsOf(request);
  const tableBytesMax = client.limits.valueBytesMax;
  const gather: GatherValues = new GatherValues(client, 2, (reply, [first, second]) => {
    // Redis checks the types before the options.
    if (gather.hasCollection) return reply.error("ERR The specified keys must contain string values");
    if (typeof options === "string") return reply.error(options);
    const [a, b] = [first ?? EMPTY_BYTES, second ?? EMPTY_BYTES];
    client.portions().charge((a.length * b.length) / CELLS_PER_COST);
    if (tableBytes(a, b) > tableBytesMax) reply.error(TABLE_TOO_LARGE);
    else writeCommon(reply, a, b, options);
  });
  gather.read(request, false);
}

function optionsOf(request: RequestArguments): LcsOptions | string {
  let wantsLength = false;
  let wantsRuns = false;
  let withLengths = false;
  let leastBytes = 0n;
  for (let i = 3; i < request.count; i++) {
    const option = request.word(i);
    if (option === "len") wantsLength = true;
    else if (option === "idx") wantsRuns = true;
    else if (option === "withmatchlen") withLengths = true;
    else if (option === "minmatchlen" && i + 1 < request.count) {
      i += 1;
      const least = request.integer(i);
      if (least === null) return NOT_AN_INTEGER;
      leastBytes = least;
    } else return SYNTAX;
  }
  if (wantsLength && wantsRuns) return EITHER_OR;
  return { wants: wantsRuns ? "runs" : wantsLength ? "length" : "bytes", leastBytes, withLengths };
}

function writeCommon(reply: RespWriter, a: Uint8Array, b: Uint8Array, options: LcsOptions): void {
  const { bytes, runs } = commonSubsequence(a, b);
  if (options.wants === "length") return reply.integer(bytes.length);
  if (options.wants === "bytes") return reply.bulk(bytes);
  const shown = runs.filter(({ aFirst, aLast }) => BigInt(aLast - aFirst + 1) >= options.leastBytes);
  const matches = shown.map(({ aFirst, aLast, bFirst, bLast }) => [
    [aFirst, aLast],
    [bFirst, bLast],
    ...(options.withLengths ? [aLast - aFirst + 1] : []),
  ]);
  writeReply(reply, { matches, len: bytes.length });
}

// The longest common subsequence of two values, from a table with the lengths for all pairs of prefixes (Wagner and
// Fischer, 1974). Of several with the same length it returns the one that Redis does: the way back continues in `a`
// only where that is strictly better.
//
//   lengths[i, j] = length of the longest common subsequence of the first i bytes of a and the first j of b

/** Bytes `first` to `last` of `a` equal those of `b` and are part of the subsequence, including both ends. */
interface CommonRun {
  readonly aFirst: number;
  readonly aLast: number;
  readonly bFirst: number;
  readonly bLast: number;
}

export interface CommonSubsequence {
  readonly bytes: Uint8Array;
  /** Its runs, from the end. */
  readonly runs: readonly CommonRun[];
}

/** Size of the table. */
function tableBytes(a: Uint8Array, b: Uint8Array): number {
  return (a.length + 1) * (b.length + 1) * Uint32Array.BYTES_PER_ELEMENT;
}

export function commonSubsequence(a: Uint8Array, b: Uint8Array): CommonSubsequence {
  const lengths = lengthTable(a, b);
  const width = b.length + 1;
  const bytes = new Uint8Array(lengths[lengths.length - 1]!);
  const runs: CommonRun[] = [];
  let runBytes = 0;
  let left = bytes.length;
  let i = a.length;
  let j = b.length;
  const endRun = (): void => {
    if (runBytes > 0) runs.push({ aFirst: i, aLast: i + runBytes - 1, bFirst: j, bLast: j + runBytes - 1 });
    runBytes = 0;
  };
  while (i > 0 && j > 0) {
    if (a[i - 1] === b[j - 1]) {
      i -= 1;
      j -= 1;
      left -= 1;
      bytes[left] = a[i]!;
      runBytes += 1;
      continue;
    }
    endRun();
    if (lengths[(i - 1) * width + j]! > lengths[i * width + j - 1]!) i -= 1;
    else j -= 1;
  }
  endRun();
  return { bytes, runs };
}

function lengthTable(a: Uint8Array, b: Uint8Array): Uint32Array {
  const width = b.length + 1;
  const lengths = new Uint32Array((a.length + 1) * width);
  for (let i = 1; i <= a.length; i++) {
    const byte = a[i - 1]!;
    const row = i * width;
    const above = row - width;
    for (let j = 1; j <= b.length; j++) {
      if (byte === b[j - 1]) lengths[row + j] = lengths[above + j - 1]! + 1;
      else lengths[row + j] = Math.max(lengths[above + j]!, lengths[row + j - 1]!);
    }
  }
  return lengths;
}
