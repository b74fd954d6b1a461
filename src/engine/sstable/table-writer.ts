/**
 * Writes one table. Versions are added in order and encoded as blocks in memory. Then header region, blocks and footer
 * are written to the file in bounded pieces and synced (table-format.ts explains this order). The file has no effect
 * before the manifest contains it. Owned by one job.
 */
import { assert } from "../../core/assert.ts";
import { releasePages } from "../../core/bytes/allocation.ts";
import { EMPTY_BYTES, equalBytes, grown } from "../../core/bytes/bytes.ts";
import { type FileNumber, type ValueFileId, SESSION_BUCKET, SYSTEM_BUCKET } from "../../core/ids.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { compareStamps, MAX_STAMP, type Stamp, ZERO_STAMP } from "../../core/stamp.ts";
import type { Disk, DiskFile } from "../../env/disk.ts";
import { VersionKind } from "../../record/version.ts";
import { BlockBuilder, BUCKET_BYTES, tableKeyBucket } from "./block-format.ts";
import { bloomAdd, bloomLines, bloomProbes } from "./bloom.ts";
import type { TableRecord } from "../manifest-format.ts";
import { addBucket, addKey, emptyContents } from "./table-contents.ts";
import { RunningKey } from "./running-key.ts";
import { BlockPacker } from "./stored-block-format.ts";
import {
  blockSeed,
  encodeTableFooter,
  encodeTableHeader,
  footerChecksum,
  type TableFilters,
  tableSeed,
  tableVersion,
} from "./table-format.ts";
import type { TreeIdentity, TreeOptions } from "../tree-options.ts";
import { ValuePointer } from "../value-log/value-pointer-format.ts";
import { packReferences } from "../value-references.ts";

// Memory for tables that are being built, reused from table to table: the page faults of fresh memory cost as much as
// writing to it. The number of kept chunks is limited. Each thread has its own.

const CHUNK_BYTES = 1024 * 1024;
const SPARE_CHUNKS_MAX = 32;

const spareChunks: Uint8Array[] = [];

/** A chunk of at least `byteCount` bytes with arbitrary content. */
function takeChunk(byteCount: number): Uint8Array {
  const spare = byteCount <= CHUNK_BYTES ? spareChunks.pop() : undefined;
  return spare ?? new Uint8Array(Math.max(CHUNK_BYTES, byteCount));
}

/** Returns a chunk. The caller must not have a view of it any more. */
function giveChunk(chunk: Uint8Array): void {
  releasePages(chunk);
  if (chunk.length === CHUNK_BYTES && spareChunks.length < SPARE_CHUNKS_MAX) spareChunks.push(chunk);
}

/** Bytes written per sync, approximately, so that no sync blocks the thread for long. */
const UNSYNCED_BYTES_MAX = 4 * 1024 * 1024;

export class TableWriter {
  readonly number: FileNumber;
  readonly path: string;
  entryCount = 0;
  /** Bytes of the finished blocks. */
  blocksBytes = 0;
  readonly #options: TreeOptions;
  readonly #identity: TreeIdentity;
  readonly #seed: number;
  readonly #block = new BlockBuilder();
  /** Null for a table of version 1. */
  readonly #packer: BlockPacker | null;
  #chunks: Uint8Array[] = [];
  /** The memory of the chunks. */
  #borrowed: Uint8Array[] = [];
  #chunk: Uint8Array = EMPTY_BYTES;
  #chunkUsed = 0;
  #blockOffsets: number[] = [];
  #anchors: Uint8Array[] = [];
  #hashes = new Uint32Array(1024);
  #prefixHashes = new Uint32Array(64);
  #prefixCount = 0;
  #keyCount = 0;
  readonly #contents = emptyContents();
  /** The bucket of the last key; −1 before the first. */
  #bucket = -1;
  #tombstoneCount = 0;
  /** Bytes to which the table points in each value file. */
  readonly #references = new Map<ValueFileId, number>();
  readonly #pointer = new ValuePointer();
  #minStamp: Stamp = MAX_STAMP;
  #maxStamp: Stamp = ZERO_STAMP;
  #smallest: Uint8Array = EMPTY_BYTES;
  readonly #key = new RunningKey();
  #file: DiskFile | null = null;
  #pieces: Uint8Array[] = [];
  #pieceOffset = 0;
  #written = 0;
  #unsynced = 0;
  #record: Omit<TableRecord, "level" | "run"> | null = null;

  constructor(options: TreeOptions, identity: TreeIdentity, number: FileNumber, path: string) {
    this.#options = options;
    this.#identity = identity;
    this.#seed = tableSeed(identity, number);
    this.number = number;
    this.path = path;
    const level = options.compression === "zstd" ? options.compressionLevel : 0;
    this.#packer = level === 0 && options.prefixFilterBytes === 0 ? null : new BlockPacker(level);
  }

  /** Bytes in memory: finished blocks and the current one. */
  get byteCount(): number {
    return this.blocksBytes + this.#block.byteCount;
  }

  /** Whether the last version that was added has this key. */
  endsWith(bucket: number, key: Uint8Array): boolean {
    const last = this.#key.view();
    return tableKeyBucket(last, 0) === bucket && equalBytes(last.subarray(BUCKET_BYTES), key);
  }

  /** Adds the next version in order. */
  add(
    bucket: number,
    key: Uint8Array,
    kind: VersionKind,
    stampHigh: number,
    stampLow: number,
    origin: number,
    expiryMs: number,
    value: Uint8Array,
  ): void {
    const order = this.#key.moveTo(bucket, key);
    assert(order >= 0, "versions come in key order");
    if (order > 0) this.#beginKey(bucket, key, value.length);
    this.#block.add(this.#key, kind, stampHigh, stampLow, origin, expiryMs, value);
    this.entryCount += 1;
    if (kind === VersionKind.tombstone) this.#tombstoneCount += 1;
    if (kind === VersionKind.pointer) this.#noteReference(value);
    if (compareStamps(stampHigh, stampLow, this.#minStamp.high, this.#minStamp.low) < 0)
      this.#minStamp = { high: stampHigh, low: stampLow };
    if (compareStamps(stampHigh, stampLow, this.#maxStamp.high, this.#maxStamp.low) > 0)
      this.#maxStamp = { high: stampHigh, low: stampLow };
  }

  /** Ends the table and creates its file; `writeStep` fills it. */
  seal(disk: Disk): void {
    assert(this.entryCount > 0 && this.#file === null, "a table is sealed once and is not empty");
    this.#endBlock();
    this.#blockOffsets.push(this.blocksBytes);
    const version = tableVersion(this.#packer === null);
    const header = encodeTableHeader(version, this.number, this.#filters(), this.#blockOffsets, this.#anchors);
    const footer = encodeTableFooter(
      {
        version,
        smallest: this.#smallest,
        largest: this.#key.view(),
        minStamp: this.#minStamp,
        maxStamp: this.#maxStamp,
        entryCount: this.entryCount,
        tombstoneCount: this.#tombstoneCount,
        number: this.number,
        headerBytes: header.region.length,
        headerChecksum: header.checksum,
        blocksBytes: this.blocksBytes,
        contents: this.#contents,
      },
      this.#identity,
    );
    this.#endChunk();
    this.#pieces = [header.region, ...this.#chunks, footer];
    this.#chunks = [];
    this.#record = {
      number: this.number,
      fileBytes: header.region.length + this.blocksBytes + footer.length,
      headerBytes: header.region.length,
      footerBytes: footer.length,
      footerChecksum: footerChecksum(footer),
    };
    this.#file = disk.open(this.path, "create");
  }

  #filters(): TableFilters {
    const { bloomBitsPerKey, prefixFilterBytes } = this.#options;
    const lines = bloomLines(this.#keyCount, bloomBitsPerKey);
    const probes = bloomProbes(bloomBitsPerKey);
    const prefixLines = prefixFilterBytes === 0 ? 0 : bloomLines(this.#prefixCount, bloomBitsPerKey);
    return {
      lines,
      probes,
      prefixLines,
      prefixBytes: prefixFilterBytes,
      fill: (region, start) => addAll(region, start, lines, probes, this.#hashes, this.#keyCount),
      fillPrefixes: (region, start) =>
        addAll(region, start, prefixLines, probes, this.#prefixHashes, this.#prefixCount),
    };
  }

  /**
   * Writes at most `budgetBytes`. True if there is more to write. False when the file is complete, synced and closed.
   */
  writeStep(budgetBytes: number): boolean {
    const file = this.#file;
    assert(file !== null, "a table is sealed before it is written");
    let left = Math.max(1, budgetBytes);
    while (left > 0 && this.#pieces.length > 0) left -= this.#writePiece(file, left);
    if (this.#pieces.length > 0) {
      if (this.#unsynced >= UNSYNCED_BYTES_MAX) this.#sync(file);
      else file.startWriteback?.(this.#written);
      return true;
    }
    this.#sync(file);
    this.#file = null;
    file.close();
    this.#giveBack();
    return false;
  }

  /** The manifest's record of the finished table. */
  record(level: number, run: number): TableRecord {
    assert(this.#record !== null && this.#file === null, "the table is finished");
    const record = { ...this.#record, level, run };
    if (this.#references.size === 0) return record;
    const references = packReferences([...this.#references].map(([file, byteCount]) => ({ file, byteCount })));
    return { ...record, references };
  }

  /** Closes the file if it is open. The caller removes it. */
  close(): void {
    this.#file?.close();
    this.#file = null;
    this.#giveBack();
  }

  #giveBack(): void {
    this.#chunks = [];
    this.#pieces = [];
    for (const chunk of this.#borrowed.splice(0)) giveChunk(chunk);
  }

  #noteReference(pointer: Uint8Array): void {
    const { file, commandBytes } = this.#pointer.read(pointer, 0);
    this.#references.set(file, (this.#references.get(file) ?? 0) + commandBytes);
  }

  #writePiece(file: DiskFile, budgetBytes: number): number {
    const piece = this.#pieces[0]!;
    const byteCount = Math.min(piece.length - this.#pieceOffset, budgetBytes);
    file.write(piece.subarray(this.#pieceOffset, this.#pieceOffset + byteCount), this.#written);
    this.#written += byteCount;
    this.#unsynced += byteCount;
    this.#pieceOffset += byteCount;
    if (this.#pieceOffset === piece.length) {
      this.#pieces.shift();
      this.#pieceOffset = 0;
    }
    return byteCount;
  }

  #sync(file: DiskFile): void {
    file.sync();
    this.#unsynced = 0;
  }

  #beginKey(bucket: number, key: Uint8Array, valueBytes: number): void {
    const { blockBytes } = this.#options;
    if (bucket !== this.#bucket) this.#beginBucket(bucket);
    // A large value gets its own block, so that reading adjacent small entries does not checksum it.
    const isFull = this.#block.byteCount >= blockBytes || valueBytes >= blockBytes;
    if (this.#block.entryCount > 0 && isFull) this.#endBlock();
    const { bytes, byteCount, sharedBytes } = this.#key;
    if (this.#block.entryCount === 0) this.#anchors.push(bytes.slice(0, Math.min(sharedBytes + 1, byteCount)));
    if (this.#keyCount === 0) this.#smallest = bytes.slice(0, byteCount);
    if (this.#keyCount === this.#hashes.length) this.#hashes = grown(this.#hashes);
    const hash = murmur3(key, 0, key.length, bucket);
    this.#hashes[this.#keyCount++] = hash;
    addKey(this.#contents, hash);
    this.#notePrefix(bucket, key);
  }

  /** A shard cannot work without its own buckets, so they share no block with the data of users. */
  #beginBucket(bucket: number): void {
    const isBorder = this.#bucket === SYSTEM_BUCKET || bucket === SESSION_BUCKET;
    if (isBorder && this.#block.entryCount > 0) this.#endBlock();
    this.#bucket = bucket;
    addBucket(this.#contents, bucket);
  }

  /** Adjacent keys with the same prefix add it only once. */
  #notePrefix(bucket: number, key: Uint8Array): void {
    const { prefixFilterBytes } = this.#options;
    if (prefixFilterBytes === 0 || key.length < prefixFilterBytes) return;
    const hash = murmur3(key, 0, prefixFilterBytes, bucket);
    if (this.#prefixCount > 0 && this.#prefixHashes[this.#prefixCount - 1] === hash) return;
    if (this.#prefixCount === this.#prefixHashes.length) this.#prefixHashes = grown(this.#prefixHashes);
    this.#prefixHashes[this.#prefixCount++] = hash;
  }

  #endBlock(): void {
    const seed = blockSeed(this.#seed, this.#blockOffsets.length);
    const packer = this.#packer;
    const block = packer === null ? this.#block.finish(seed) : packer.pack(this.#block.finishBody(), seed);
    if (this.#chunkUsed + block.length > this.#chunk.length) {
      this.#endChunk();
      this.#chunk = takeChunk(block.length);
      this.#borrowed.push(this.#chunk);
    }
    this.#chunk.set(block, this.#chunkUsed);
    this.#chunkUsed += block.length;
    this.#blockOffsets.push(this.blocksBytes);
    this.blocksBytes += block.length;
  }

  #endChunk(): void {
    if (this.#chunkUsed > 0) this.#chunks.push(this.#chunk.subarray(0, this.#chunkUsed));
    this.#chunk = EMPTY_BYTES;
    this.#chunkUsed = 0;
  }
}

function addAll(
  region: Uint8Array,
  start: number,
  lines: number,
  probes: number,
  hashes: Uint32Array,
  count: number,
): void {
  for (let i = 0; i < count; i++) bloomAdd(region, start, lines, probes, hashes[i]!);
}
