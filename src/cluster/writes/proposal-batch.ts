/**
 * The open entry: every command for a shard during one turn is encoded, stamped and checksummed once, in the memory
 * where it stays until the log and the peers have it. Entries are cut from slabs, so a turn allocates a view and not a
 * buffer. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { viewOf } from "../../core/bytes/bytes.ts";
import type { LogIndex, Term } from "../../core/ids.ts";
import { unclearedBytes } from "../../core/bytes/slab-bytes.ts";
import type { HybridClock } from "../../core/stamp.ts";
import {
  type Command,
  CommandType,
  encodeCommand,
  encodedBytes,
  FLAG_AFTER_READ,
  FLAG_IN_RUN,
  FLAG_RUN,
  FLAG_TYPED,
  FLAG_VERSIONED,
  RECEIPT_BYTES,
  sealCommand,
} from "../../record/command-format.ts";
import type { Receipt } from "../../record/receipt-format.ts";
import { seriesIn } from "../../record/series-format.ts";
import { OS_DECIDES } from "../../core/durability.ts";
import { ENTRY_HEADER_BYTES, EntryKind, sealEntry } from "../../record/entry-format.ts";

/** Slabs are small enough for the allocator to reuse their memory, so the kernel need not clear it again. */
const SLAB_BYTES = 256 * 1024;
const EXPECTED_BYTES_MAX = 384 * 1024;

type LoggedCommand = Command & { readonly isVersioned?: boolean; readonly isTyped?: boolean };

export class ProposalBatch {
  readonly #clock: HybridClock;
  readonly #origin: number;
  #slab = unclearedBytes(SLAB_BYTES);
  #view: DataView = viewOf(this.#slab);
  #start = 0;
  #end = ENTRY_HEADER_BYTES;
  /** The last command that is no note. Its bytes stay unchanged unless the entry is discarded. */
  readonly lastWrite = { bytes: this.#slab, start: 0, end: 0 };
  /** The receipt that would continue the entry's last run. */
  #runEpoch = 0;
  #runNumber = 0;
  commandCount = 0;
  /** Bytes of the entry so far, including the header. */
  byteCount = ENTRY_HEADER_BYTES;
  /** The strongest durability that any of the entry's writers needs (core/durability.ts). */
  durability = OS_DECIDES;

  constructor(clock: HybridClock, origin: number) {
    this.#clock = clock;
    this.#origin = origin;
  }

  /** Adds a command; returns its ordinal in the entry. */
  add(command: LoggedCommand, durability: number, wallMs: number, receipt: Receipt | null = null): number {
    const typed = command.isTyped === true ? FLAG_TYPED : 0;
    const flags = receipt === null ? typed : typed | this.#receiptFlags(command, receipt);
    const byteCount = encodedBytes(command) + ((flags & FLAG_RUN) === 0 ? 0 : RECEIPT_BYTES);
    if (this.#end + byteCount > this.#slab.length) this.#move(byteCount);
    const offset = this.#end;
    this.#end = encodeCommand(this.#slab, this.#view, offset, command, flags, receipt);
    if (command.type !== CommandType.noteAnswer) {
      this.lastWrite.bytes = this.#slab;
      this.lastWrite.start = offset;
      this.lastWrite.end = this.#end;
    }
    this.byteCount += byteCount;
    if (durability < this.durability) this.durability = durability;
    const clock = this.#clock;
    if (command.type !== CommandType.transaction) clock.next(wallMs);
    else clock.nextSeveral(wallMs, seriesIn(command.value)?.length ?? 1);
    sealCommand(this.#slab, this.#view, offset, this.#end, this.#origin, clock.high, clock.low);
    return this.commandCount++;
  }

  /** The last bytes of the command that was added last. They stay unchanged unless the entry is discarded. */
  tail(byteCount: number): Uint8Array {
    return this.#slab.subarray(this.#end - byteCount, this.#end);
  }

  /** Closes the entry with the index and term that Raft has assigned, and begins the next one. */
  seal(index: LogIndex, term: Term): Uint8Array {
    assert(this.commandCount > 0, "only an entry with commands is proposed");
    const commands = EntryKind.commands;
    sealEntry(
      this.#slab,
      this.#view,
      this.#start,
      this.#end,
      index,
      term,
      this.commandCount,
      commands,
      this.durability,
    );
    const entry = this.#slab.subarray(this.#start, this.#end);
    this.#begin(this.#end);
    // The next entry is probably as long. It begins in a slab that has room for it, so that it need not be moved there.
    const expectedBytes = Math.min(entry.length, EXPECTED_BYTES_MAX);
    if (this.#start + expectedBytes > this.#slab.length) this.#move(expectedBytes);
    return entry;
  }

  /** Drops everything added since the last seal. */
  discard(): void {
    this.#begin(this.#start);
  }

  /** A note is a run by itself, because replicas may ignore it. */
  #receiptFlags({ type, isVersioned }: LoggedCommand, { epoch, number, isAfterRead }: Receipt): number {
    const isNote = type === CommandType.noteAnswer;
    const continues = !isNote && epoch === this.#runEpoch && number === this.#runNumber;
    this.#runEpoch = epoch;
    this.#runNumber = isNote ? 0 : number + 1;
    return (
      (continues ? FLAG_IN_RUN : FLAG_RUN) | (isAfterRead ? FLAG_AFTER_READ : 0) | (isVersioned ? FLAG_VERSIONED : 0)
    );
  }

  #begin(start: number): void {
    this.#runNumber = 0;
    // Eight-byte alignment avoids that fields of the next header cross cache lines, where possible.
    this.#start = (start + 7) & ~7;
    this.#end = this.#start + ENTRY_HEADER_BYTES;
    this.commandCount = 0;
    this.byteCount = ENTRY_HEADER_BYTES;
    this.durability = OS_DECIDES;
    if (this.#end > this.#slab.length) this.#move(0);
  }

  /** Continues the open entry in a new slab; the old one lives as long as the entries cut from it. */
  #move(moreBytes: number): void {
    const filled = Math.min(this.#end, this.#slab.length) - this.#start;
    const kept = filled > 0 ? this.#slab.subarray(this.#start, this.#start + filled) : new Uint8Array(0);
    const needed = Math.max(kept.length, ENTRY_HEADER_BYTES) + moreBytes;
    const slab = unclearedBytes(Math.max(SLAB_BYTES, needed * 2));
    slab.set(kept, 0);
    this.#slab = slab;
    this.#view = viewOf(slab);
    this.#start = 0;
    this.#end = Math.max(kept.length, ENTRY_HEADER_BYTES);
  }
}
