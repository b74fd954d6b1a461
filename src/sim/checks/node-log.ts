/**
 * The log of one shard of one node over all its lives, as seen in the requests to its disk and the replies: terms by
 * index, and what was reported durable. A start must find everything that was reported:
 *
 *   - no entry that was reported durable is missing or different, unless a later append superseded it
 *   - no entry exists that was never written
 *   - neither term nor vote is older than what was reported saved
 *   - the commit index is not below one in an entry that was reported durable (one in a message may be lost)
 *
 * Everything else is checked by raft-rules.ts.
 */
import type { ShardBoot, ShardLink, ShardReply, ShardRequest } from "../../bridge/shard-protocol.ts";
import { NO_NODE } from "../../core/ids.ts";
import { decodeConfiguration } from "../../record/configuration-format.ts";
import { ENTRY_HEADER_BYTES, entryIndex, entryTerm, isConfigurationEntry } from "../../record/entry-format.ts";
import type { KnownLog, RaftRules } from "./raft-rules.ts";

/** A link that shows each request to the log before it passes it on. */
export function watchedLink(inner: ShardLink, log: NodeLog): ShardLink {
  return {
    get congested() {
      return inner.congested;
    },
    send: (request) => {
      log.onRequest(request);
      inner.send(request);
    },
    flush: () => inner.flush(),
    applyCommitted: () => inner.applyCommitted(),
  };
}

/** An append that was not reported durable. */
interface Carried {
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly commitIndex: number;
}

export class NodeLog implements KnownLog {
  readonly #rules: RaftRules;
  readonly #shard: number;
  readonly #owner: string;
  readonly #firstVoters: readonly string[];
  /** Voters of the configurations in the log and of the one before it, ascending. */
  #configurations: { readonly index: number; readonly voters: readonly string[] }[] = [];
  #terms = new Map<number, number>();
  #firstIndex = 1;
  #lastIndex = 0;
  /** Term of the entry before the first. */
  #previousTerm = 0;
  #commitIndex = 0;
  #persistedIndex = 0;
  #persistedCommit = 0;
  #carried: Carried[] = [];
  /** The node's term, saved or not. */
  #term = 0;
  #saved: { readonly term: number; readonly vote: number } = { term: 0, vote: NO_NODE };
  /** The last report of the shard in this life; 0 if there is none. */
  appliedIndex = 0;
  /** Number of configurations appended. */
  changeCount = 0;
  /** The last entry that the shard has found in its tables, at a start or in a snapshot, instead of applying it. */
  bootIndex = 0;
  /** How often the log has been given up. */
  emptiedCount = 0;
  /** The log's RaftBoot.votesFrom after that. */
  #votesFrom = 0;

  /** `firstVoters`: the voters before the first configuration in the log. */
  constructor(rules: RaftRules, shard: number, owner: string, firstVoters: readonly string[]) {
    this.#firstVoters = firstVoters;
    this.#rules = rules;
    this.#shard = shard;
    this.#owner = owner;
  }

  get firstIndex(): number {
    return this.#firstIndex;
  }

  /** The last entry that the shard has got, and the last one that it knows to be committed. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  get isWriting(): boolean {
    return this.#persistedIndex < this.#lastIndex;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  termAt(index: number): number | undefined {
    if (index === this.#firstIndex - 1) return this.#previousTerm;
    return index <= this.#lastIndex ? this.#terms.get(index) : undefined;
  }

  /** The present voters, committed or not. */
  get voters(): readonly string[] {
    return this.votersAt(Number.POSITIVE_INFINITY);
  }

  /** The voters as of an entry. */
  votersAt(index: number): readonly string[] {
    const placed = this.#configurations.findLast((one) => one.index <= index);
    return placed?.voters ?? (this.emptiedCount > 0 ? [] : this.#firstVoters);
  }

  /** Whether this log has the first entry of this term's leader. */
  hasTerm(term: number): boolean {
    return this.#terms.get(this.#lastIndex) === term;
  }

  onReply(reply: ShardReply): void {
    switch (reply.type) {
      case "opened":
        return this.#boot(reply.boot);
      case "installed":
        return this.#installed(reply.boot);
      case "emptied":
        return this.#emptied(reply.boot);
      case "persisted":
        return this.#persisted(reply.lastIndex, reply.lastTerm);
      case "hardStateSaved":
        this.#saved = { term: reply.term, vote: reply.vote };
        return;
      case "applied":
        this.appliedIndex = reply.appliedIndex;
        // The shard of a single voter gets no commit index for the end of its log.
        return this.#commit(reply.appliedIndex);
      default:
    }
  }

  onRequest(request: ShardRequest): void {
    if (request.type === "saveHardState") this.#term = request.term;
    if (request.type === "commit") this.#commit(request.commitIndex);
    if (request.type !== "append") return;
    for (const entry of request.entries) this.#append(entry);
    this.#commit(request.commitIndex);
    const lastTerm = this.#terms.get(this.#lastIndex) ?? 0;
    this.#carried.push({ lastIndex: this.#lastIndex, lastTerm, commitIndex: request.commitIndex });
  }

  // ---- a start

  #boot(boot: ShardBoot): void {
    // The log was given up at the end of the last life.
    if (boot.lastIndex === 0 && boot.votesFrom > this.#votesFrom) return this.#emptied(boot);
    const found = termsOf(boot);
    this.#checkHardState(boot);
    if (boot.lostEnd !== null) this.#lose(boot, found);
    this.#checkEntries(boot, found);
    if (boot.commitIndex < this.#persistedCommit) {
      this.#complain(`starts with commit index ${boot.commitIndex}, though ${this.#persistedCommit} was on disk`);
    }
    this.#term = boot.hardTerm;
    this.#saved = { term: boot.hardTerm, vote: boot.hardVote };
    this.appliedIndex = 0;
    this.#begin(boot);
  }

  /**
   * The node reports that it has lost a part of its log, and the end of that log. It must have the rest, which may end
   * with entries of an earlier term that the lost part had superseded.
   */
  #lose({ lastIndex, commitIndex, lostEnd }: ShardBoot, found: ReadonlyMap<number, number>): void {
    const isBehind = lostEnd !== null && lostEnd.lastIndex > 0 && lostEnd.lastIndex < this.#persistedIndex;
    if (isBehind)
      this.#complain(`says that its log ended at ${lostEnd.lastIndex}, and ${this.#persistedIndex} was on disk`);
    for (const [index, term] of this.#terms) if ((found.get(index) ?? 0) < term) this.#terms.delete(index);
    this.#persistedIndex = Math.min(this.#persistedIndex, lastIndex);
    this.#persistedCommit = Math.min(this.#persistedCommit, commitIndex);
  }

  /** A snapshot has replaced the log; nothing committed may be missing. */
  #installed(boot: ShardBoot): void {
    this.#checkHardState(boot);
    if (boot.appliedIndex < Math.max(this.appliedIndex, this.#commitIndex)) {
      this.#complain(`installs a snapshot of entry ${boot.appliedIndex}, though ${this.#commitIndex} was committed`);
    }
    this.appliedIndex = boot.appliedIndex;
    this.#begin(boot);
  }

  /** The log has been given up, which only a removed replica may do. */
  #emptied(boot: ShardBoot): void {
    this.#checkHardState(boot);
    if (!this.#rules.isDismissed(this.#shard, this.#owner, boot.votesFrom)) {
      this.#complain(`gives up its log for entry ${boot.votesFrom}, which does not say that it may`);
    }
    if (boot.lastIndex > 0 || boot.appliedIndex > 0) this.#complain("is not empty when it should be");
    this.appliedIndex = 0;
    this.emptiedCount += 1;
    this.#votesFrom = boot.votesFrom;
    this.#term = boot.hardTerm;
    this.#saved = { term: boot.hardTerm, vote: boot.hardVote };
    this.#persistedCommit = 0;
    this.#begin(boot);
  }

  #begin(boot: ShardBoot): void {
    this.bootIndex = Math.max(this.bootIndex, boot.appliedIndex);
    this.#terms = termsOf(boot);
    this.#configurations = boot.configurations.map(({ index, body }) => ({ index, voters: votersIn(body) }));
    this.#firstIndex = boot.firstIndex;
    this.#previousTerm = boot.previousTerm;
    this.#lastIndex = boot.lastIndex;
    this.#persistedIndex = boot.lastIndex;
    this.#carried = [];
    this.#commitIndex = boot.firstIndex - 1;
    this.#commit(boot.commitIndex);
  }

  #checkHardState({ hardTerm, hardVote }: ShardBoot): void {
    const { term, vote } = this.#saved;
    if (hardTerm > term || (hardTerm === term && (vote === NO_NODE || vote === hardVote))) return;
    this.#complain(`starts in term ${hardTerm} with vote ${hardVote}, though term ${term} with vote ${vote} was saved`);
  }

  #checkEntries(boot: ShardBoot, found: ReadonlyMap<number, number>): void {
    for (let index: number = boot.firstIndex; index <= this.#persistedIndex; index++) {
      const term = this.#terms.get(index);
      if (term === undefined || term === found.get(index)) continue;
      const there = found.has(index) ? `has term ${found.get(index)}` : "is missing";
      this.#complain(`starts, and entry ${index} of term ${term}, which was durable, ${there}`);
      break;
    }
    for (const [index, term] of found) {
      if (this.#rules.knows(this.#shard, index, term)) continue;
      this.#complain(`starts with entry ${index} of term ${term}, which nobody wrote`);
      break;
    }
  }

  // ---- a life

  /** An entry may supersede another one, but not a committed one, and not in the log of its term's leader. */
  #append(entry: Uint8Array): void {
    const index = entryIndex(entry);
    const term = entryTerm(entry);
    if (index <= this.#lastIndex) {
      // As a follower it may receive again what it wrote as a leader and lost.
      if (term === this.#term && this.#rules.leaderOf(this.#shard, term) === this.#owner) {
        this.#complain(`leads term ${term} and supersedes entry ${index} of its own log`);
      }
      for (let gone = index; gone <= this.#lastIndex; gone++) this.#terms.delete(gone);
      this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);
      this.#configurations = this.#configurations.filter((one) => one.index < index);
    }
    if (isConfigurationEntry(entry)) {
      this.changeCount += 1;
      this.#rules.checkChange(this.#shard, term, this.voters);
      this.#configurations.push({ index, voters: votersIn(entry.subarray(ENTRY_HEADER_BYTES)) });
    }
    const previousTerm = this.termAt(index - 1);
    this.#lastIndex = index;
    this.#terms.set(index, term);
    this.#rules.appended(this.#shard, index, term, previousTerm, entry, this.#owner);
    if (index <= this.#commitIndex) this.#rules.committed(this.#shard, index, term, this.#term, this.#owner);
  }

  #persisted(lastIndex: number, lastTerm: number): void {
    if (this.#terms.get(lastIndex) === lastTerm && lastIndex <= this.#lastIndex) {
      this.#persistedIndex = Math.max(this.#persistedIndex, lastIndex);
    }
    const reported = this.#carried.findIndex((one) => one.lastIndex === lastIndex && one.lastTerm === lastTerm);
    for (const { commitIndex } of this.#carried.splice(0, reported + 1)) {
      this.#persistedCommit = Math.max(this.#persistedCommit, Math.min(commitIndex, this.#persistedIndex));
    }
  }

  #commit(commitIndex: number): void {
    while (this.#commitIndex < commitIndex) {
      const index = ++this.#commitIndex;
      const term = this.#terms.get(index);
      if (term !== undefined) this.#rules.committed(this.#shard, index, term, this.#term, this.#owner);
    }
  }

  #complain(what: string): void {
    this.#rules.violations.push(`shard ${this.#shard} of ${this.#owner} ${what}`);
  }
}

function termsOf({ termRuns, lastIndex }: ShardBoot): Map<number, number> {
  const terms = new Map<number, number>();
  for (const [i, run] of termRuns.entries()) {
    const end = termRuns[i + 1]?.firstIndex ?? lastIndex + 1;
    for (let index: number = run.firstIndex; index < end; index++) terms.set(index, run.term);
  }
  return terms;
}

function votersIn(body: Uint8Array): readonly string[] {
  const members = decodeConfiguration(body, "an entry");
  return members instanceof Error ? [] : members.filter(({ role }) => role === "voter").map(({ name }) => name);
}
