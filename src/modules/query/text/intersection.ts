/**
 * The documents that are in all lists of a search. Those of the shortest list get numbers and a hash table, in which
 * the records of each list are looked up. A document may have several records in a list, one for each of its words.
 * Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import type { Candidate } from "../../../indexing/query-types.ts";
import {
  comparePositions,
  frequencyIn,
  hasSameKey,
  hasSameStamp,
  keyEndIn,
  keyStartIn,
  lengthCodeIn,
  recordCount,
  stampHighIn,
  stampLowIn,
  valuesStart,
} from "../../../indexing/term-list-format.ts";
import type { TermList } from "./posting-lists.ts";

const FREQUENCY_MAX = 0xffff;
/** The flag of a document whose records have different stamps. */
const MIXED = 0x8000;
/** Shards are chosen by another seed, so the keys of one shard still fill the whole table. */
const SEED = 0x7e57;

/** How the records of one list are taken. */
interface Meeting {
  readonly list: number;
  readonly isShortest: boolean;
  /** Which record of a document gives its position. */
  readonly takes: "first" | "last" | "none";
}

export interface ShardCandidate {
  readonly shard: number;
  readonly candidate: Candidate;
}

export class Intersection {
  /** The numbers of the documents. */
  readonly members: Int32Array;
  /** The mean of the codes of length over the shortest list. */
  readonly typicalLengthCode: number;
  readonly #listCount: number;
  readonly #pieces: TermList["pieces"];
  /** Has the number of a document plus 1, or 0. Its length is a power of two. */
  readonly #table: Int32Array;
  #count = 0;
  readonly #hashes: Int32Array;
  /** For each document: the piece and the offset of a record. That of a list of positions replaces any other. */
  readonly #pieceOf: Int32Array;
  readonly #offsetOf: Int32Array;
  /** For each document, a bit for each list that has it, and MIXED. */
  readonly #flags: Uint16Array;
  /** For each document and list, the sum of its frequencies. */
  readonly #frequencies: Uint16Array;

  /** Of several positions, a document gets the lowest unless it `takesHighest`. */
  constructor(lists: readonly TermList[], takesHighest: boolean) {
    const inAll = 2 ** lists.length - 1;
    assert(inAll > 0 && inAll < MIXED, "an intersection has a list, and a bit for each");
    const shortest = lists.reduce((best, list) => (list.documentCount < best.documentCount ? list : best));
    const countMax = shortest.pieces.reduce((sum, { bytes }) => sum + recordCount(bytes), 0);
    this.#listCount = lists.length;
    this.#pieces = lists.flatMap(({ pieces }) => pieces);
    this.#table = new Int32Array(2 ** (33 - Math.clz32(countMax)));
    this.#hashes = new Int32Array(countMax);
    this.#pieceOf = new Int32Array(countMax);
    this.#offsetOf = new Int32Array(countMax);
    this.#flags = new Uint16Array(countMax);
    this.#frequencies = new Uint16Array(countMax * lists.length);
    for (const list of new Set([shortest, ...lists])) {
      const takes = list.gives !== "positions" ? "none" : takesHighest ? "last" : "first";
      const meeting = { list: lists.indexOf(list), isShortest: list === shortest, takes } as const;
      if (countMax > 0) for (const piece of list.pieces) this.#meet(this.#pieces.indexOf(piece), meeting);
    }
    const members = new Int32Array(this.#count);
    let memberCount = 0;
    let codeSum = 0;
    for (let document = 0; document < this.#count; document++) {
      codeSum += this.lengthCodeOf(document);
      if ((this.#flags[document]! & inAll) === inAll) members[memberCount++] = document;
    }
    this.members = members.subarray(0, memberCount);
    this.typicalLengthCode = codeSum / Math.max(1, this.#count);
  }

  frequencyOf(document: number, list: number): number {
    return this.#frequencies[document * this.#listCount + list]!;
  }

  lengthCodeOf(document: number): number {
    return lengthCodeIn(this.#bytesOf(document), this.#offsetOf[document]!);
  }

  /** Whether one version has added all its entries, so that this version has had all the terms. */
  isProven(document: number): boolean {
    return (this.#flags[document]! & MIXED) === 0;
  }

  /**
   * Sorts the documents by their positions, which begin with `start`, and leaves out those up to `after`. Only the
   * candidates that a page reaches become objects.
   */
  *inOrder(documents: number[], start: string, after: string | null, isReverse: boolean): Generator<ShardCandidate> {
    const direction = isReverse ? -1 : 1;
    const offsets = this.#offsetOf;
    const bound = after?.startsWith(start) === true ? after.slice(start.length) : null;
    const isLater = (document: number): boolean => {
      const bytes = this.#bytesOf(document);
      return (
        direction *
          compareWithString(bytes, valuesStart(offsets[document]!), keyEndIn(bytes, offsets[document]!), bound!) >
        0
      );
    };
    const later = bound === null ? documents : documents.filter(isLater);
    later.sort((a, b) => direction * comparePositions(this.#bytesOf(a), offsets[a]!, this.#bytesOf(b), offsets[b]!));
    for (const document of later) yield this.candidateOf(document, start);
  }

  /** `start` goes before the values of its record. With null, the candidate has no position. */
  candidateOf(document: number, start: string | null): ShardCandidate {
    const { shard, bytes } = this.#pieces[this.#pieceOf[document]!]!;
    const at = this.#offsetOf[document]!;
    const keyStart = keyStartIn(bytes, at);
    const key = byteString(bytes, keyStart, keyEndIn(bytes, at));
    const values = start === null ? "" : start + byteString(bytes, valuesStart(at), keyStart);
    if (!this.isProven(document)) return { shard, candidate: [key, values] };
    return { shard, candidate: [key, values, stampHighIn(bytes, at), stampLowIn(bytes, at)] };
  }

  #meet(piece: number, { list, isShortest, takes }: Meeting): void {
    const { shard, bytes } = this.#pieces[piece]!;
    const flags = this.#flags;
    const frequencies = this.#frequencies;
    for (let at = 0; at < bytes.length; at = keyEndIn(bytes, at)) {
      const hash = murmur3(bytes, keyStartIn(bytes, at), keyEndIn(bytes, at), SEED) | 0;
      const slot = this.#slotOf(hash, shard, bytes, at);
      const isNew = this.#table[slot] === 0;
      if (isNew && !isShortest) continue;
      if (isNew) this.#table[slot] = ++this.#count;
      const document = this.#table[slot]! - 1;
      if (isNew) this.#hashes[document] = hash;
      else if (!hasSameStamp(this.#bytesOf(document), this.#offsetOf[document]!, bytes, at)) flags[document]! |= MIXED;
      // The records of a shard are in the order of their positions.
      if (isNew || takes === "last" || (takes === "first" && (flags[document]! & (1 << list)) === 0)) {
        this.#pieceOf[document] = piece;
        this.#offsetOf[document] = at;
      }
      flags[document]! |= 1 << list;
      const cell = document * this.#listCount + list;
      frequencies[cell] = Math.min(FREQUENCY_MAX, frequencies[cell]! + frequencyIn(bytes, at));
    }
  }

  /** The slot that has the record's document, or else the free one for it. A transaction's own write is another one. */
  #slotOf(hash: number, shard: number, bytes: Uint8Array, at: number): number {
    const table = this.#table;
    for (let slot = hash & (table.length - 1); ; slot = (slot + 1) & (table.length - 1)) {
      const document = table[slot]! - 1;
      if (document < 0) return slot;
      if (this.#hashes[document] !== hash) continue;
      const known = this.#pieces[this.#pieceOf[document]!]!;
      if (known.shard === shard && hasSameKey(known.bytes, this.#offsetOf[document]!, bytes, at)) return slot;
    }
  }

  #bytesOf(document: number): Uint8Array {
    return this.#pieces[this.#pieceOf[document]!]!.bytes;
  }
}
