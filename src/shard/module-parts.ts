/** The hooks by which modules take part in applying the log, and the calls of them. Shard thread. */
import type { SystemChange } from "../bridge/shard-protocol.ts";
import { assert } from "../core/assert.ts";
import { type PartClass, partIn } from "../core/parts.ts";
import type { Unready } from "../indexing/index-reads.ts";
import type { QueryAnswer, QueryStep } from "../indexing/query-step.ts";
import { CommandType } from "../record/command-format.ts";
import type { Result } from "../record/result.ts";
import type { CommandContext } from "./command-context.ts";
import type { CompanionWrites } from "./companion-writes.ts";

/** The log commands that modules apply. node/shard-modules.ts does not compile unless each has its function. */
const MODULE_COMMANDS = ["indexStep", "checkUnique"] as const;
export type ModuleCommand = (typeof MODULE_COMMANDS)[number];

/** Applies the present command. Null if it found no room: the next call continues. */
type ApplyCommand = () => Result | null;

/** A rule on the writes of some buckets. It needs a companion on them, so that their versions are staged. */
export interface Judge {
  readonly buckets: ReadonlySet<number>;
  /** Returns the result of the present command. A refusal discards its staged versions. Throws CORRUPTION. */
  judge(result: Result): Result;
}

/** A module's part of one generation of a shard. It has only the members that it needs. */
export interface ModulePart {
  readonly commands: Readonly<Partial<Record<ModuleCommand, ApplyCommand>>>;
  readonly judge?: Judge;
  /** Gets each record of the system bucket in the tables, before the replay. */
  learn?(change: SystemChange): void;
  /** One step of a query, for a caller on the shard's thread. Throws CORRUPTION. */
  query?(bucket: number, step: QueryStep, nowMs: number): QueryAnswer | Unready;
}

export interface ApplyHost {
  readonly context: CommandContext;
  readonly companions: CompanionWrites;
}

export interface ApplyModule {
  /** Runs before the replay of each generation, so the part can add companions and observers. */
  open(host: ApplyHost): ModulePart;
}

const NO_JUDGES: readonly Judge[] = [];

/** A replica that skipped a command would differ from the others without notice. */
function lacksModule(): null {
  assert(false, "this build knows every command in its log");
}

export class ModuleParts {
  /** By the type of a command; null for those of the core. */
  readonly functions = new Array<ApplyCommand | null>(256).fill(null);
  readonly #parts: readonly ModulePart[];
  /** A later module is nearer to the command, so it judges first. */
  readonly #judges: readonly Judge[];

  constructor(modules: readonly ApplyModule[], host: ApplyHost) {
    this.#parts = modules.map((module) => module.open(host));
    this.#judges = this.#parts.flatMap(({ judge }) => judge ?? []).reverse();
    for (const name of MODULE_COMMANDS)
      this.functions[CommandType[name]] = this.#parts.flatMap(({ commands }) => commands[name] ?? [])[0] ?? lacksModule;
  }

  partOf<Part>(kind: PartClass<Part>): Part {
    return partIn(this.#parts, kind);
  }

  judgesOf(bucket: number): readonly Judge[] {
    let found = NO_JUDGES;
    for (const judge of this.#judges)
      if (judge.buckets.size > 0 && judge.buckets.has(bucket)) found = [...found, judge];
    return found;
  }

  learn(change: SystemChange): void {
    for (const part of this.#parts) part.learn?.(change);
  }

  query(bucket: number, step: QueryStep, nowMs: number): QueryAnswer | Unready {
    for (const part of this.#parts) if (part.query !== undefined) return part.query(bucket, step, nowMs);
    return { unready: "absent" };
  }
}
