/**
 * Lets a follower learn from its own log what has become of scripts whose leader was lost before it answered. The
 * follower opens a *trace* before it sends them. Each commit of theirs has a mark (record/system/mark-format.ts), and
 * only the leader of the trace's term proposes it (admission.ts).
 *
 * Terms never fall along a log. So when this replica has applied an entry of a later term, it has seen every such
 * commit that will ever take effect, and has its result. Main thread only.
 */
import type { RaftEntry } from "../../raft/messages.ts";
import { CommandReader, CommandType } from "../../record/command-format.ts";
import { ENTRY_HEADER_BYTES, entryCommandCount } from "../../record/entry-format.ts";
import type { Result } from "../../record/result.ts";
import { markIn, type TraceName } from "../../record/system/mark-format.ts";

/** A script of a trace in an entry that this replica has appended. */
interface Sighting {
  readonly index: number;
  readonly ordinal: number;
  readonly place: number;
  /** A commit that has conflicted is no longer a sighting. */
  hasSucceeded: boolean;
}

interface AppliedResult {
  readonly index: number;
  readonly ordinal: number;
  readonly result: Result;
}

export class CommitTrace implements TraceName {
  readonly shard: number;
  readonly term: number;
  readonly id: number;
  sightings: Sighting[] = [];
  /** "blind": this replica has missed entries. */
  state: "open" | "complete" | "blind" = "open";

  constructor({ shard, term, id }: TraceName) {
    this.shard = shard;
    this.term = term;
    this.id = id;
  }

  /** "dropped": the script has had no effect, and never will. */
  fateOf(place: number): "committed" | "dropped" | "unknown" {
    const seen = this.sightings.filter((one) => one.place === place);
    if (seen.some(({ hasSucceeded }) => hasSucceeded)) return "committed";
    return this.state === "complete" && seen.length === 0 ? "dropped" : "unknown";
  }
}

export class CommitTraces {
  readonly #open = new Map<number, CommitTrace>();
  readonly #reader = new CommandReader();

  open(name: TraceName): CommitTrace {
    const trace = new CommitTrace(name);
    this.#open.set(name.id, trace);
    return trace;
  }

  close({ id }: CommitTrace): void {
    this.#open.delete(id);
  }

  /** Takes the entries that go to the disk. Returns whether the results of their commands are needed. */
  appended(entries: readonly RaftEntry[]): boolean {
    if (this.#open.size === 0 || entries.length === 0) return false;
    // The entries replace those with the same and greater indexes.
    for (const trace of this.#open.values())
      trace.sightings = trace.sightings.filter(({ index }) => index < entries[0]!.index);
    return entries.filter((entry) => this.#search(entry)).length > 0;
  }

  /** `term`: that of the last applied entry. The results of a damaged replica may differ from those of the others. */
  applied(results: readonly AppliedResult[], term: number, isWhole: boolean): void {
    if (!isWhole) this.blind();
    for (const trace of this.#open.values()) {
      trace.sightings = trace.sightings.filter((one) => {
        const result = results.find(({ index, ordinal }) => index === one.index && ordinal === one.ordinal)?.result;
        one.hasSucceeded ||= result !== undefined && result.kind !== "error";
        return result?.kind !== "error" || result.code !== "CONFLICT";
      });
      if (term <= trace.term) continue;
      trace.state = "complete";
      this.close(trace);
    }
  }

  /** The log was replaced or deleted. */
  blind(): void {
    for (const trace of this.#open.values()) trace.state = "blind";
    this.#open.clear();
  }

  #search({ index, bytes }: RaftEntry): boolean {
    const command = this.#reader.over(bytes);
    const count = entryCommandCount(command.view);
    let isFound = false;
    for (let ordinal = 0, at = ENTRY_HEADER_BYTES; ordinal < count; ordinal++) {
      at = command.read(at, bytes.length);
      if (command.type !== CommandType.transaction) continue;
      for (const { id, place } of markIn({ bytes, start: command.valueStart, end: command.valueEnd })?.tickets ?? []) {
        this.#open.get(id)?.sightings.push({ index, ordinal, place, hasSucceeded: false });
        isFound ||= this.#open.has(id);
      }
    }
    return isFound;
  }
}
