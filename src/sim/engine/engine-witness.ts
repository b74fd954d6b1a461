/**
 * Observes a simulated engine and compares all its replies with the model:
 *
 *   opened       the log is one that was sent, and no acknowledged entry is missing; hard state, terms, stamps, system
 *                bucket
 *   persisted    identifies a state of the sent log
 *   applied      durable and committed entries only, in order, and each command's result is the model's
 *   readResult   the model's value at exactly the index of the read
 *   entriesRead  the bytes that were sent
 *
 * An engine that waits for a memtable may have applied a part of the next entry. That entry is committed then, and a
 * read may see any prefix of it.
 */
import type {
  CommandResult,
  ReadRequest,
  ShardBoot,
  ShardReply,
  ShardStats,
  SystemChange,
} from "../../bridge/shard-protocol.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { CommandType } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import { type EngineEntry, textOf, u32Of } from "./engine-command.ts";
import { EngineLog, type Tolerance } from "./engine-log.ts";
import { EngineModel, judgeAround } from "./engine-model.ts";
import { judgeRead } from "./engine-reads.ts";
import {
  configurationFault,
  countsAbsentKeys,
  describeResult,
  isRefusedForDamage,
  systemText,
  termRunsOf,
} from "./engine-words.ts";

interface PendingRead {
  readonly read: ReadRequest;
  readonly minIndex: number;
  /** The time in the request. */
  readonly nowMs: number;
}

interface HardState {
  readonly term: number;
  readonly vote: number;
}

export class EngineWitness {
  readonly log = new EngineLog();
  readonly model: EngineModel;
  /** Whether a file was damaged or a disk call made to fail: a read may then fail, but not return wrong data. */
  mayReadsFail: () => boolean = () => false;
  hasDamagedSegment: () => boolean = () => false;
  /** A command was refused because of damaged data: from then until its repair this replica differs from others. */
  #isBlind = false;
  readonly violations: string[] = [];
  readonly #nowMs: () => number;
  /** Entries up to this one may be applied, and are never superseded. */
  decidedIndex = 0;
  appliedIndex = 0;
  /** The largest index that was released. */
  releasedBelow = 0;
  /** True if entries in tables may be released because of the log's length alone. */
  isTruncated = false;
  /** The log's first index, as reported by the engine. */
  #firstIndex = 1;
  boot: ShardBoot | null = null;
  /** Figures of the run, as counted by the engine. */
  compactionCount = 0;
  deepestLevel = 0;
  hardState: HardState = { term: 0, vote: 0 };
  /** Sent and not yet acknowledged. The disk may have any of them. */
  #savingHardStates: HardState[] = [];
  readonly #reads = new Map<number, PendingRead>();
  #entryReads: { readonly from: number; readonly bytesMax: number }[] = [];
  #results = new Map<number, CommandResult[]>();
  /** Entries of this life whose results were requested. */
  #wanted = new Set<number>();
  readonly #system = new Map<string, string>();
  readonly #fencesLost = new Set<number>();
  /** Arenas that the engine has retired and main has not returned, oldest first. */
  retiredArenas: number[] = [];
  readonly #maintenance = new Set<number>();
  /** On a full disk, sent entries may wait unwritten, and the old log is read. */
  mayLag = false;
  #requestId = 0;
  readCount = 0;

  constructor(valueBytesMax: number, nowMs: () => number) {
    this.model = new EngineModel(valueBytesMax);
    this.#nowMs = nowMs;
  }

  // ---- what is asked ---------------------------------------------------------------------------------------------

  sentEntries(entries: readonly EngineEntry[], wantResults: boolean): void {
    this.log.append(entries);
    for (const { index } of entries) {
      if (wantResults) this.#wanted.add(index);
      else this.#wanted.delete(index);
    }
  }

  sentHardState(state: HardState): void {
    this.#savingHardStates.push(state);
  }

  /** Returns the id for a read that is about to be sent. */
  sentRead(read: ReadRequest, minIndex: number): number {
    this.#requestId += 1;
    this.#reads.set(this.#requestId, { read, minIndex, nowMs: this.#nowMs() });
    return this.#requestId;
  }

  sentEntryRead(from: number, bytesMax: number): void {
    this.#entryReads.push({ from, bytesMax });
  }

  sentMaintenance(): number {
    this.#requestId += 1;
    this.#maintenance.add(this.#requestId);
    return this.#requestId;
  }

  /** Number of unanswered reads, and with `isAll` of maintenance requests too. */
  unanswered(isAll: boolean): number {
    return this.#reads.size + this.#entryReads.length + (isAll ? this.#maintenance.size : 0);
  }

  // ---- what is said ----------------------------------------------------------------------------------------------

  heard(reply: ShardReply): void {
    switch (reply.type) {
      case "opened":
        this.boot = reply.boot;
        return;
      case "persisted":
        if (!this.log.acknowledge(reply.lastIndex, reply.lastTerm)) {
          this.#complain(`acknowledged ${reply.lastIndex}@${reply.lastTerm}, where no log that was sent ends`);
        }
        return;
      case "hardStateSaved":
        this.hardState = { term: reply.term, vote: reply.vote };
        this.#savingHardStates.splice(0, this.#savingHardStates.findIndex(isLike(this.hardState)) + 1);
        return;
      case "applied":
        for (const change of reply.system) this.#noteSystem(change);
        return this.#applied(reply.appliedIndex, reply.results);
      case "readResult":
        return this.#readAnswered(reply.requestId, reply.result);
      case "entriesRead":
        return this.#entriesRead(reply.from, reply.entries);
      case "done":
        if (!this.#maintenance.delete(reply.requestId)) this.#complain("answered a request twice");
        return;
      case "logReleased":
        return this.#released(reply.firstIndex, reply.previousTerm);
      case "stats":
        return this.#judgeStats(reply.stats);
      case "arenaRetired":
        this.retiredArenas.push(reply.arena);
        return;
      case "snapshotMade":
      case "snapshotPiece":
        this.#maintenance.delete(reply.requestId);
        return;
      case "installMeasured":
      case "installBegun":
      case "installed":
      case "arenasRecalled":
      case "failed":
      case "stopped":
        return;
    }
  }

  /** Checks the first reply of a new life. Returns its log, or null if that was never sent. */
  judgeBoot(tolerance: Tolerance): readonly EngineEntry[] | null {
    const { boot } = this;
    if (boot === null) return null;
    this.#forgetLife();
    const state = this.log.stateEndingAt(boot.lastIndex, boot.lastTerm, tolerance);
    if (state === null) {
      const { acknowledgedIndex, lastIndex } = this.log;
      const sent = `of ${lastIndex} entries sent, those up to ${acknowledgedIndex} were acknowledged`;
      this.#complain(`came back with a log that ends at ${boot.lastIndex}@${boot.lastTerm}; ${sent}`);
      return null;
    }
    this.#noteFencesLost(state.length);
    this.log.begin(state);
    this.model.forgetBehind(state.length);
    this.appliedIndex = boot.appliedIndex;
    this.#judgeBootLog(boot, state);
    this.#judgeHardState(boot);
    if (this.violations.length > 0) return null;
    this.advanceModel(boot.appliedIndex);
    this.#system.clear();
    for (const content of boot.system) this.#noteSystem(content);
    this.judgeSystem();
    return state;
  }

  /** Compares the system bucket as the engine has reported it, at the start and with every change since. */
  judgeSystem(): void {
    this.#atSomePlace(this.appliedIndex, (place) => this.#judgeSystemAt(place));
  }

  #forgetLife(): void {
    this.#reads.clear();
    this.#entryReads = [];
    this.#results = new Map();
    this.#wanted = new Set();
    this.retiredArenas = [];
    this.#maintenance.clear();
  }

  #judgeBootLog(boot: ShardBoot, state: readonly EngineEntry[]): void {
    const { firstIndex, appliedIndex, commitIndex, previousTerm } = boot;
    this.#firstIndex = firstIndex;
    if (firstIndex > Math.max(1, this.releasedBelow) && !this.isTruncated)
      this.#complain(`the log begins at ${firstIndex}`);
    if (firstIndex > appliedIndex + 1) this.#complain(`the log begins at ${firstIndex}, applied is ${appliedIndex}`);
    if (appliedIndex !== commitIndex) this.#complain(`applied ${appliedIndex} of ${commitIndex}`);
    if (commitIndex > Math.min(this.decidedIndex, state.length)) this.#complain(`commit index ${commitIndex}`);
    if (previousTerm !== (state[firstIndex - 2]?.term ?? 0)) this.#complain(`term ${previousTerm} before the log`);
    const runs = boot.termRuns.map((run) => `${run.firstIndex}@${run.term}`).join(" ");
    const expected = termRunsOf(state, firstIndex);
    if (runs !== expected) this.#complain(`terms ${runs} instead of ${expected}`);
    const fault = configurationFault(boot, state);
    if (fault !== null) this.#complain(fault);
    const last = state.findLast(({ commands }) => commands.length > 0);
    if (boot.stampHigh !== (last?.stampHigh ?? 0) || boot.stampLow !== (last?.stampLow ?? 0)) {
      this.#complain(`the last stamp is ${boot.stampHigh}.${boot.stampLow}`);
    }
  }

  #judgeHardState({ hardTerm, hardVote }: ShardBoot): void {
    if (![this.hardState, ...this.#savingHardStates].some(isLike({ term: hardTerm, vote: hardVote }))) {
      this.#complain(`hard state ${hardTerm}/${hardVote} instead of ${this.hardState.term}/${this.hardState.vote}`);
    }
    this.hardState = { term: hardTerm, vote: hardVote };
    this.#savingHardStates = [];
  }

  #released(firstIndex: number, previousTerm: number): void {
    const said = `the log is said to begin at ${firstIndex} behind term ${previousTerm}`;
    if (firstIndex <= this.#firstIndex || firstIndex > this.appliedIndex + 1) this.#complain(said);
    // A segment that could not be read is quarantined, and leaves the log with all earlier ones.
    this.isTruncated ||= firstIndex > this.releasedBelow && this.hasDamagedSegment();
    if (firstIndex > this.releasedBelow && !this.isTruncated) this.#complain(`${said}, which was not released`);
    if (previousTerm !== (this.log.sent[firstIndex - 2]?.term ?? 0)) this.#complain(said);
    this.#firstIndex = firstIndex;
  }

  #noteSystem({ key, value }: SystemChange): void {
    const name = textOf(key);
    if (value === null) this.#system.delete(name);
    else this.#system.set(name, systemText(name, value));
  }

  #judgeSystemAt(place: number): string | null {
    const found = [...this.#system].map(([key, value]) => `${key}=${value}`).sort();
    const expected = this.model
      .keys(SYSTEM_BUCKET, place, 0)
      .map((key) => `${key}=${this.model.get(SYSTEM_BUCKET, key, place, 0)?.value}`)
      .sort();
    const isRight = found.join("\n") === expected.join("\n");
    return isRight ? null : `the system bucket holds [${found.join(", ")}] instead of [${expected.join(", ")}]`;
  }

  #judgeStats({ appliedIndex, flushedIndex, compactionCount, tablesPerLevel }: ShardStats): void {
    if (appliedIndex !== this.appliedIndex) this.#complain(`counts ${appliedIndex} applied of ${this.appliedIndex}`);
    if (flushedIndex > appliedIndex) this.#complain(`flushed ${flushedIndex} of ${appliedIndex}`);
    this.compactionCount += compactionCount;
    const deepest = tablesPerLevel.findLastIndex((tableCount) => tableCount > 0);
    this.deepestLevel = Math.max(this.deepestLevel, deepest);
  }

  // ---- applying --------------------------------------------------------------------------------------------------

  #applied(index: number, results: readonly CommandResult[]): void {
    const { acknowledgedIndex } = this.log;
    if (index <= this.appliedIndex) this.#complain(`applied ${index} behind ${this.appliedIndex}`);
    if (index > acknowledgedIndex) this.#complain(`applied ${index}, durable is ${acknowledgedIndex}`);
    if (index > this.decidedIndex) this.#complain(`applied ${index}, decided is ${this.decidedIndex}`);
    if (this.violations.length > 0) return;
    if (this.mayReadsFail() && results.some(isRefusedForDamage)) this.#isBlind = true;
    for (const result of results) this.#results.getOrInsert(result.index, []).push(result);
    this.advanceModel(index);
    for (let i = this.appliedIndex + 1; i <= index; i++) this.#judgeResults(i);
    this.appliedIndex = index;
  }

  #judgeResults(index: number): void {
    const found = (this.#results.get(index) ?? []).map((one) => `${one.ordinal}: ${describeResult(one.result)}`);
    const expected = this.#wanted.has(index)
      ? this.model.outcomesOf(index).flatMap((outcome, i) => (outcome === null ? [] : [`${i}: ${outcome}`]))
      : [];
    this.#results.delete(index);
    if (found.join("\n") === expected.join("\n")) return;
    const isExcused = (outcome: string, i: number): boolean => {
      const command = this.log.sent[index - 1]?.commands[Number.parseInt(outcome, 10)];
      return outcome === found[i] || countsAbsentKeys(command, found[i]!, outcome);
    };
    if (this.mayReadsFail() && found.length === expected.length && expected.every(isExcused)) return;
    this.#complain(`entry ${index} came to [${found.join(", ")}] instead of [${expected.join(", ")}]`);
  }

  /** Evaluates all entries up to this one, which is committed. */
  advanceModel(index: number): void {
    while (this.model.lastIndex < index) {
      const entry = this.log.sent[this.model.lastIndex];
      if (entry === undefined) return this.#complain(`entry ${this.model.lastIndex + 1} was never sent`);
      this.model.apply(entry);
    }
  }

  // ---- reading ---------------------------------------------------------------------------------------------------

  #readAnswered(requestId: number, result: Result): void {
    const pending = this.#reads.get(requestId);
    if (pending === undefined) return this.#complain("answered a read that nobody asked for");
    this.#reads.delete(requestId);
    this.readCount += 1;
    const { read, minIndex } = pending;
    // A waiting read is answered as soon as its entry is applied, before `applied` is reported.
    const index = Math.max(minIndex, this.appliedIndex);
    if (index > Math.min(this.decidedIndex, this.log.acknowledgedIndex)) {
      return this.#complain(`a read of index ${minIndex} was answered too early`);
    }
    this.advanceModel(index);
    if (this.model.isFenced(read.bucket) || this.#isFenceAhead(read.bucket)) return;
    const nowMs = Math.max(pending.nowMs, this.log.stampMsAt(index));
    if (result.kind === "error" && this.mayReadsFail()) return;
    this.#atSomePlace(index, (place) => judgeRead(this.model, read, result, place, nowMs));
  }

  /** The engine may know a fence before it reports it, and then its bucket is missing at every earlier index. */
  #isFenceAhead(bucket: number): boolean {
    if (this.#fencesLost.has(bucket)) return true;
    for (let index = this.model.lastIndex + 1; index <= this.decidedIndex; index++) {
      if (this.#fencesIn(index).includes(bucket)) return true;
    }
    return false;
  }

  /** Damage may remove a committed fence from the log again, after the tables have dropped its bucket. */
  #noteFencesLost(lastIndex: number): void {
    for (let index = lastIndex + 1; index <= this.decidedIndex; index++) {
      for (const bucket of this.#fencesIn(index)) this.#fencesLost.add(bucket);
    }
  }

  #fencesIn(index: number): number[] {
    const commands = this.log.sent[index - 1]?.commands ?? [];
    const fences = commands.filter(({ type }) => type === CommandType.fence);
    return fences.map(({ value }) => u32Of(value));
  }

  /** Reports a violation unless `judge` accepts the place after the entry, or one within the next committed entry. */
  #atSomePlace(index: number, judge: (place: number) => string | null): void {
    const committedNext = (): EngineEntry | undefined => {
      if (index >= Math.min(this.decidedIndex, this.log.acknowledgedIndex, this.log.lastIndex)) return undefined;
      this.advanceModel(index + 1);
      return this.log.sent[index];
    };
    const fault = judgeAround(index, committedNext, judge);
    if (fault !== null) this.#complain(`at index ${index}: ${fault}`);
  }

  #entriesRead(from: number, entries: readonly Uint8Array[]): void {
    const pending = this.#entryReads.shift();
    if (pending === undefined || pending.from !== from) return this.#complain("answered an entry read out of turn");
    let byteCount = 0;
    for (const [i, bytes] of entries.entries()) {
      byteCount += bytes.length;
      // The log may still have a superseded entry here, which Raft recognizes by its term.
      if (this.mayLag && from + i >= this.log.firstPendingIndex) continue;
      const sent = this.log.sent[from - 1 + i];
      if (sent === undefined || !equalBytes(bytes, sent.bytes)) {
        return this.#complain(`entry ${from + i} came back from the log as it was not sent`);
      }
    }
    if (entries.length > 1 && byteCount > pending.bytesMax) this.#complain("more entries than were asked for");
    const isThere = !this.mayLag && from >= this.#firstIndex && from <= this.log.lastIndex;
    if (entries.length === 0 && isThere && !this.mayReadsFail())
      this.#complain(`entry ${from} is missing from the log`);
  }

  #complain(what: string): void {
    if (this.#isBlind) return;
    this.violations.push(what);
  }
}

function isLike({ term, vote }: HardState): (other: HardState) => boolean {
  return (other) => other.term === term && other.vote === vote;
}
