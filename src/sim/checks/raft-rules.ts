/**
 * Checks the invariants of Raft (Ongaro and Ousterhout, 2014, Figure 3) on the data that the nodes of a run write to
 * their disks:
 *
 *   election safety         a term has at most one leader per shard
 *   leader append-only      the leader of a term supersedes no entry of its own log in that term
 *   log matching            entries with the same index and term have the same bytes, and follow entries of the same
 *                           term
 *   leader completeness     an entry that was committed in a term is in the log of the leader of every later term
 *   state machine safety    all nodes commit the same entry at an index
 *   membership              a log is given up only by a node that a committed configuration does not name, and a leader
 *                           changes the configuration only after a majority has an entry of its term
 *
 * The messages between a node and its shards are sufficient for this (node-log.ts), so production code is not involved.
 * state-watch.ts checks state machine safety for states, and committed-writes.ts checks the content of entries.
 */
import { crc32 } from "../../core/bytes/crc32.ts";
import { decodeConfiguration } from "../../record/configuration-format.ts";
import { ENTRY_HEADER_BYTES, isConfigurationEntry } from "../../record/entry-format.ts";
import { CommittedWrites } from "./committed-writes.ts";

interface Entry {
  readonly checksum: number;
  /** Null if unknown. */
  previousTerm: number | null;
  readonly by: string;
}

interface Committed {
  readonly term: number;
  /** The entry was committed in this term or an earlier one. */
  readonly committedIn: number;
  readonly by: string;
}

/** The known state of one node's log. */
export interface KnownLog {
  readonly firstIndex: number;
  termAt(index: number): number | undefined;
}

export class RaftRules {
  readonly violations: string[] = [];
  /** Checks the content of entries. */
  readonly writes = new CommittedWrites();
  /** The committed entries of each shard, by index. */
  readonly #committed = new Map<number, Committed[]>();
  /** All appended entries, by shard, index and term. */
  readonly #entries = new Map<string, Entry>();
  /** Names of the members of configurations, by shard, index and term. */
  readonly #configurations = new Map<string, readonly string[]>();
  /** The names of leaders, by shard and term. */
  readonly #leaders = new Map<string, string>();
  /** The nodes that have written an entry of a term, by shard and term; null once that term has a configuration. */
  readonly #writers = new Map<string, Set<string> | null>();

  /** True if the node was not known as the leader of this term. */
  elected(shard: number, term: number, name: string): boolean {
    const key = `${shard}/${term}`;
    const known = this.#leaders.get(key);
    if (known === name) return false;
    if (known !== undefined) this.violations.push(`${known} and ${name} both lead shard ${shard} in term ${term}`);
    else this.#leaders.set(key, name);
    return known === undefined;
  }

  leaderOf(shard: number, term: number): string | undefined {
    return this.#leaders.get(`${shard}/${term}`);
  }

  /** A node has written an entry to its disk. */
  appended(
    shard: number,
    index: number,
    term: number,
    previousTerm: number | undefined,
    bytes: Uint8Array,
    by: string,
  ): void {
    this.writes.appended(shard, bytes);
    this.#writers.getOrInsert(`${shard}/${term}`, new Set())?.add(by);
    const key = `${shard}/${index}/${term}`;
    if (isConfigurationEntry(bytes)) this.#configurations.set(key, namesIn(bytes));
    const checksum = crc32(bytes, 0);
    const known = this.#entries.get(key);
    if (known === undefined) {
      this.#entries.set(key, { checksum, previousTerm: previousTerm ?? null, by });
      return;
    }
    const which = `entry ${index} of term ${term} of shard ${shard}`;
    if (known.checksum !== checksum) {
      this.violations.push(`${which} is not the same at ${known.by} and at ${by}`);
    }
    known.previousTerm ??= previousTerm ?? null;
    if (previousTerm !== undefined && known.previousTerm !== previousTerm) {
      const terms = `term ${known.previousTerm} at ${known.by}, of term ${previousTerm} at ${by}`;
      this.violations.push(`${which} stands behind an entry of ${terms}`);
    }
  }

  /**
   * Call this before a configuration is appended; `voters` are those that it replaces. Without this rule, the changes
   * of two leaders can have majorities that do not overlap, but only rare schedules lose an entry by that.
   */
  checkChange(shard: number, term: number, voters: readonly string[]): void {
    const writers = this.#writers.get(`${shard}/${term}`);
    if (writers === null || voters.length === 0) return;
    this.#writers.set(`${shard}/${term}`, null);
    if (2 * voters.filter((name) => writers?.has(name)).length > voters.length) return;
    this.violations.push(`the members of shard ${shard} change in term ${term} before a majority has an entry of it`);
  }

  /** Whether a committed configuration at this index does not name the node. */
  isDismissed(shard: number, name: string, index: number): boolean {
    const committed = this.#committed.get(shard)?.[index];
    const names = this.#configurations.get(`${shard}/${index}/${committed?.term}`);
    return names !== undefined && !names.includes(name);
  }

  /** Whether such an entry was ever written. */
  knows(shard: number, index: number, term: number): boolean {
    return this.#entries.has(`${shard}/${index}/${term}`);
  }

  /** A node in term `nodeTerm` considers an entry committed. */
  committed(shard: number, index: number, term: number, nodeTerm: number, by: string): void {
    const ofShard = this.#committed.getOrInsert(shard, []);
    const known = ofShard[index];
    if (known === undefined) {
      ofShard[index] = { term, committedIn: nodeTerm, by };
      this.writes.committed(shard, index, term);
    } else if (known.term !== term) {
      const said = `entry ${index} of shard ${shard} was committed by ${known.by} in term ${known.term}`;
      this.violations.push(`${said}, and by ${by} in term ${term}`);
    }
  }

  /** Call this when a leader's first entry is in its log: then all earlier ones are too. */
  checkLeader(shard: number, leaderTerm: number, name: string, log: KnownLog): void {
    const ofShard = this.#committed.get(shard) ?? [];
    for (let index = Math.max(1, log.firstIndex); index < ofShard.length; index++) {
      const committed = ofShard[index];
      if (committed === undefined || committed.committedIn > leaderTerm) continue;
      const term = log.termAt(index);
      if (term === committed.term) continue;
      const said = `entry ${index} of shard ${shard}, committed by ${committed.by} in term ${committed.committedIn}`;
      const found = term === undefined ? "missing" : `of term ${term} instead of ${committed.term}`;
      this.violations.push(`${said}, is ${found} in the log of ${name}, who leads term ${leaderTerm}`);
    }
  }
}

function namesIn(entry: Uint8Array): readonly string[] {
  const members = decodeConfiguration(entry.subarray(ENTRY_HEADER_BYTES), "an entry");
  return members instanceof Error ? [] : members.map(({ name }) => name);
}
