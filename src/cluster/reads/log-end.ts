/**
 * The state of a leader's keys at the end of its log, as far as main can tell without the shard. There a key has
 *
 *   its applied version   if no unapplied command may change it. A read of it need not wait for the shard.
 *   a pending version     if its last proposed write is a *foreseen* commit: one whose conditions are known to hold at
 *                         its place in the log, and which no rule of the shard can refuse
 *   an unknown version    otherwise
 *
 * A pending version is lost with the leader, or if a foreseen commit fails after all. The commits that have read it
 * then fail too. So the term or the epoch changes, and no pending version stays.
 *
 * A leader accepts reads only after it has applied its first entry, so it has proposed every unapplied entry itself.
 * The steps of two-phase commits count as changing nothing, because a client's read of a locked key is parked until the
 * end of the lock is applied (locks/lock-gate.ts).
 *
 * Keys are hashed only when a read asks, so writes alone cost nothing. Main thread only.
 */
import { assert } from "../../core/assert.ts";
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { isUserBucket } from "../../core/companions.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { commandKeys, encodedKeys } from "../../keys/command-keys.ts";
import { writeRow } from "../../keys/command-table.ts";
import { bytesIn, type Command, CommandReader, CommandType } from "../../record/command-format.ts";
import { ENTRY_HEADER_BYTES } from "../../record/entry-format.ts";
import { commandsByBucket } from "../../record/sections-format.ts";
import { isCommitStep } from "../../record/system/commit-format.ts";
import { isCollection, VersionKind } from "../../record/version.ts";
import type { ShardPort } from "../link/shard-port.ts";
import type { ProposalBatch } from "../writes/proposal-batch.ts";

const SLOT_COUNT = 8192;
/**
 * A slot has the hash of its last key, the last entry that may change that key, the last one for its other keys, and 1
 * if the last change is the commit of a draft.
 */
const SLOT_HASH = 0;
const SLOT_INDEX = 1;
const SLOT_OTHERS_INDEX = 2;
const SLOT_IS_DRAFT = 3;
const SLOT_LENGTH = 4;
/** The commands without a row that leave the keys of users as they are. Any other one may change every key. */
const WITHOUT_KEYS: ReadonlySet<number> = new Set([
  CommandType.openSession,
  CommandType.closeSession,
  CommandType.noteAnswer,
  CommandType.pinMoment,
  CommandType.renewPins,
  CommandType.indexStep,
  CommandType.checkUnique,
  CommandType.dropPages,
  CommandType.prove,
  CommandType.hashPage,
]);

const COMMAND = new CommandReader();

/** An absent key has the stamp 0. The version may have expired. */
export interface KeyVersion {
  readonly high: number;
  readonly low: number;
  readonly expiryMs: number;
  readonly value: Uint8Array;
  readonly isPending: boolean;
}

export const ABSENT: KeyVersion = { high: 0, low: 0, expiryMs: 0, value: EMPTY_BYTES, isPending: false };

/** An unapplied command may change the key; or no memtable has it; or main cannot read it as a plain value. */
export type Unknown = "changing" | "cold" | "unreadable";

export interface PendingVersion extends KeyVersion {
  readonly bucket: number;
  readonly key: Uint8Array;
  readonly hash: number;
  readonly index: number;
}

export interface ForeseenCommit {
  readonly index: number;
  readonly versions: readonly PendingVersion[];
}

interface ProposedEntry {
  readonly index: number;
  readonly bytes: Uint8Array;
  /** The offset of its first command whose keys are not in the slots. */
  readonly start: number;
}

type OpenEntry = Pick<ProposalBatch, "byteCount" | "tail" | "lastWrite">;

export class LogEnd {
  /** Rises whenever a foreseen commit fails. */
  epoch = 0;
  readonly #port: Pick<ShardPort, "state" | "memtables">;
  #term = 0;
  /** The entries whose keys are not in the slots yet, in the order of the log. */
  readonly #unlisted: ProposedEntry[] = [];
  /** The keys in so many bytes of the open entry are in the slots. */
  #listedBytes = ENTRY_HEADER_BYTES;
  /** It is allocated at its first use. */
  #slots = new Float64Array(0);
  /** The last entry that may change any key. */
  #anyKeyIndex = 0;
  /** By the hash of the key. */
  readonly #pending = new Map<number, PendingVersion>();
  /** The foreseen commits without a result, in the order of the log. */
  readonly #foreseen: ForeseenCommit[] = [];
  /** Each waits for the results of the foreseen commits up to its entry. */
  readonly #followers: { readonly index: number; readonly resume: () => void }[] = [];

  constructor(port: Pick<ShardPort, "state" | "memtables">) {
    this.#port = port;
  }

  /** The leader has proposed the open entry. Its bytes do not change any more. */
  add(index: number, term: number, bytes: Uint8Array): void {
    if (term !== this.#term) this.#beginTerm(term);
    if (this.#listedBytes < bytes.length) this.#unlisted.push({ index, bytes, start: this.#listedBytes });
    this.#listedBytes = ENTRY_HEADER_BYTES;
  }

  /** The open entry is discarded, because the term is over. */
  discard(): void {
    this.#listedBytes = ENTRY_HEADER_BYTES;
  }

  /** Releases the bytes of applied entries. */
  forgetApplied(): void {
    const unlisted = this.#unlisted;
    // An applied entry may still have replaced a pending version.
    if (this.#foreseen.length > 0) this.#listProposed();
    while (unlisted.length > 0 && this.#port.state.hasApplied(unlisted[0]!.index)) unlisted.shift();
  }

  /** Whether no proposed and unapplied entry changes the key with this hash. */
  mayBePassed(bucket: number, hash: number): boolean {
    if (!isUserBucket(bucket)) return false;
    this.forgetApplied();
    this.#listProposed();
    const index = this.#lastChange(hash);
    return index === 0 || this.#port.state.hasApplied(index);
  }

  /** Takes in all writes so far. The open entry will have this index. */
  follow(term: number, index: number, open: OpenEntry): void {
    if (term !== this.#term) this.#beginTerm(term);
    this.forgetApplied();
    this.#listProposed();
    if (this.#listedBytes === open.byteCount) return;
    this.#list({ index, bytes: open.tail(open.byteCount - this.#listedBytes), start: 0 });
    this.#listedBytes = open.byteCount;
  }

  /**
   * Call `follow` first, and check that the key is not locked. Until the next write, all answers describe the same
   * place in the log. A value is valid until the end of the turn.
   */
  find(bucket: number, key: Uint8Array): KeyVersion | Unknown {
    const { state, memtables } = this.#port;
    const hash = murmur3(key, 0, key.length, bucket) | 0;
    const named = this.#pending.size === 0 ? undefined : this.#pending.get(hash);
    const pending = named?.bucket === bucket && equalBytes(named.key, key) ? named : null;
    if (pending !== null && !state.hasApplied(pending.index)) return pending;
    // Behind a commit without a result, an applied version may not fit the pending versions of other keys.
    const index = pending === null ? this.#lastChange(hash) : 0;
    if (index !== 0 && (index >= (this.#foreseen[0]?.index ?? Infinity) || !state.hasApplied(index))) return "changing";
    if (!state.showsUnchangedKeys) return "unreadable";
    const stored = memtables.find(bucket, key, 0, key.length, hash);
    const isPresent = stored !== null && stored.kind !== VersionKind.tombstone;
    const high = isPresent ? stored.stampHigh : 0;
    const low = isPresent ? stored.stampLow : 0;
    // A two-phase commit may have replaced it while its result was held back.
    if (pending !== null) return pending.high === high && pending.low === low ? pending : "changing";
    if (!isPresent) return stored === null && !state.missIsFinal ? "cold" : ABSENT;
    if (isCollection(stored.kind)) return "unreadable";
    const value = stored.valueBytes.subarray(stored.valueStart, stored.valueEnd);
    return { high, low, expiryMs: stored.expiryMs, value, isPending: false };
  }

  /** Whether a draft has made the last change of the key. The answer is a guess, because slots forget changes. */
  wasChangedByDraft(bucket: number, key: Uint8Array): boolean {
    const hash = murmur3(key, 0, key.length, bucket) | 0;
    const slot = slotOf(hash);
    return this.#slots[slot + SLOT_HASH] === hash && this.#slots[slot + SLOT_IS_DRAFT] === 1;
  }

  /** The last write is the commit of a draft, and changes the keys with these hashes. So it need not be parsed. */
  noteDraft(index: number, hashes: readonly number[], open: OpenEntry): void {
    const { start, end } = open.lastWrite;
    if (this.#unlisted.length === 0 && this.#listedBytes + end - start === open.byteCount)
      this.#listedBytes = open.byteCount;
    this.#listProposed();
    for (const hash of hashes) this.#note(hash, index, true);
  }

  /** The commit is the last write, and is noted. Report its result to `decided`. */
  foresee(commit: ForeseenCommit): void {
    this.#foreseen.push(commit);
    for (const version of commit.versions) this.#pending.set(version.hash, version);
  }

  /** An unknown outcome counts as a failure. */
  decided(commit: ForeseenCommit, hasFailed: boolean): void {
    const foreseen = this.#foreseen;
    if (foreseen[0] === commit) foreseen.shift();
    else foreseen.splice(foreseen.indexOf(commit), 1);
    if (hasFailed) {
      this.epoch += 1;
      this.#pending.clear();
    }
    for (const version of commit.versions)
      if (this.#pending.get(version.hash) === version) this.#pending.delete(version.hash);
    this.#resumeFollowers();
  }

  /** Calls `resume` when all commits that are foreseen now have their results. */
  afterForeseen(resume: () => void): void {
    const last = this.#foreseen.at(-1);
    if (last === undefined) resume();
    else this.#followers.push({ index: last.index, resume });
  }

  #resumeFollowers(): void {
    const followers = this.#followers;
    while (followers.length > 0 && followers[0]!.index < (this.#foreseen[0]?.index ?? Infinity))
      followers.shift()!.resume();
  }

  /** The entries of an earlier term are applied or superseded. Its foreseen commits still get their results. */
  #beginTerm(term: number): void {
    this.#term = term;
    this.#unlisted.length = 0;
    this.#listedBytes = ENTRY_HEADER_BYTES;
    this.#slots.fill(0);
    this.#anyKeyIndex = 0;
    this.#pending.clear();
  }

  /** The last entry that may change the key; 0 if there is none. */
  #lastChange(hash: number): number {
    const slots = this.#slots;
    if (slots.length === 0) return this.#anyKeyIndex;
    const slot = slotOf(hash);
    const index = slots[slot + (slots[slot + SLOT_HASH] === (hash | 0) ? SLOT_INDEX : SLOT_OTHERS_INDEX)]!;
    return Math.max(this.#anyKeyIndex, index);
  }

  #listProposed(): void {
    if (this.#unlisted.length > 0) for (const entry of this.#unlisted.splice(0)) this.#list(entry);
  }

  #list({ index, bytes, start }: ProposedEntry): void {
    COMMAND.over(bytes);
    for (let offset = start; offset < bytes.length; ) {
      offset = COMMAND.read(offset, bytes.length);
      assert(offset > 0, "a proposed entry has whole commands");
      this.#listCommand(index);
    }
    COMMAND.over(EMPTY_BYTES);
  }

  #listCommand(index: number): void {
    const { type, bucket, bytes, keyStart, keyEnd } = COMMAND;
    if (writeRow(type)?.keys === "own") this.#note(murmur3(bytes, keyStart, keyEnd, bucket), index);
    else if (!isCommitStep(type) && !WITHOUT_KEYS.has(type)) {
      for (const command of commandsByBucket(COMMAND.command())) {
        const keys = caught(() => keysOf(command));
        if (keys === null || keys instanceof EnvelopeError) {
          this.#anyKeyIndex = index;
          this.#pending.clear();
        } else for (const key of keys) this.#note(murmur3(key, 0, key.length, command.bucket), index);
      }
    }
  }

  #note(hash: number, index: number, isDraft = false): void {
    if (this.#slots.length === 0) this.#slots = new Float64Array(SLOT_COUNT * SLOT_LENGTH);
    const slots = this.#slots;
    const slot = slotOf(hash);
    if (slots[slot + SLOT_HASH] !== (hash | 0)) slots[slot + SLOT_OTHERS_INDEX] = slots[slot + SLOT_INDEX]!;
    slots[slot + SLOT_HASH] = hash | 0;
    slots[slot + SLOT_INDEX] = index;
    slots[slot + SLOT_IS_DRAFT] = isDraft ? 1 : 0;
    if (this.#pending.size > 0) this.#pending.delete(hash | 0);
  }
}

function slotOf(hash: number): number {
  return (hash & (SLOT_COUNT - 1)) * SLOT_LENGTH;
}

/** Null if the command may change any key. Throws INVALID_ARGUMENT if its value does not parse. */
function keysOf({ type, key, value }: Command): readonly Uint8Array[] | null {
  if (type === CommandType.transaction) return encodedKeys(bytesIn(value));
  return writeRow(type) === undefined ? null : commandKeys(type, bytesIn(key), bytesIn(value));
}
