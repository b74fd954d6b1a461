/**
 * What a refusal for damage means on the only member of a shard. There are no others to diverge from, so a new command
 * that it refuses has simply not run. But a start applies the end of the log again, and a command there may have been
 * executed and acknowledged before the damage was known. If that command is refused now, its keys must not show their
 * older versions: they become undecided, as on any replica (quarantine.ts). Shard thread.
 */
import { LOCAL_SHARD, type LogIndex } from "../../core/ids.ts";
import { QuarantineKind } from "../../engine/wal/recovery/quarantine-format.ts";
import type { ShardOptions } from "../shard-options.ts";
import type { Quarantine } from "./quarantine.ts";

/** The position of the shard's applier (apply/apply.ts). */
interface Applier {
  readonly index: LogIndex;
  readonly commandMs: number | null;
  readonly configuration: { readonly index: number };
}

/** Whether a Raft shard has no other member, and never had one. */
export function isLone({ hasPeers, shard }: ShardOptions, applier: Applier): boolean {
  return !hasPeers && applier.configuration.index === 0 && shard !== LOCAL_SHARD;
}

export class LoneMember {
  readonly #options: ShardOptions;
  readonly #applier: Applier;
  readonly #quarantine: Quarantine;
  /** The last entry that an earlier process may have acknowledged. */
  readonly #oldIndex: number;
  /** The quarantine's `growthCount` at the start, and when its newest record was made. */
  readonly #knownCount: number;
  readonly #knownSinceMs: number;

  /** Call it before the log is replayed. */
  constructor(options: ShardOptions, lastIndex: LogIndex, applier: Applier, quarantine: Quarantine) {
    this.#options = options;
    this.#applier = applier;
    this.#quarantine = quarantine;
    this.#oldIndex = lastIndex;
    const { records } = quarantine;
    this.#knownCount = quarantine.growthCount;
    // A record that is damaged itself has lost its time.
    const timed = records.filter(({ kind }) => kind !== QuarantineKind.sessions);
    this.#knownSinceMs = Math.max(...timed.map(({ foundMs }) => foundMs || Number.POSITIVE_INFINITY));
  }

  /** Whether the present command can be refused without a record of its keys. */
  get mayJustRefuse(): boolean {
    // Other owners restore what the local shard of quorum buckets loses.
    return this.#options.shard === LOCAL_SHARD || (this.isAlone && !this.#mayHaveRun);
  }

  /**
   * Whether new damage should be followed by a flush, so that no start has to repeat commands without the file. It is
   * not while old entries are applied: their refusals are undone if the operator puts a copy of the file in place.
   */
  get flushesAtDamage(): boolean {
    return this.isAlone && this.#applier.index > this.#oldIndex;
  }

  get isAlone(): boolean {
    return isLone(this.#options, this.#applier);
  }

  /** The time of the present command if this member is alone and may have executed it before; otherwise null. */
  get repeatedMs(): number | null {
    return this.isAlone && this.#mayHaveRun ? this.#applier.commandMs : null;
  }

  get #mayHaveRun(): boolean {
    const { index, commandMs } = this.#applier;
    if (index > this.#oldIndex || commandMs === null) return false;
    return this.#quarantine.growthCount > this.#knownCount || commandMs <= this.#knownSinceMs;
  }
}
