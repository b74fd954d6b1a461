/** Ways to break the promises of quorum buckets (see `planted-bugs.ts`). */

function bug(weather: "quorum" | "moves", file: string, text: string, replacement: string) {
  return {
    changes: [
      {
        file: file === "ring" ? "src/cluster/members/token-ring.ts" : `src/modules/quorum/node/${file}.ts`,
        text,
        replacement,
      },
    ],
    seedCount: 60,
    weather,
  } as const;
}

export const PLANTED_QUORUM_BUGS = {
  "a tombstone is purged before every owner has it": bug("quorum", "page-sweep", "#purge(confirmed);", "#purge(keys);"),
  // It is stamped with the time of its delivery.
  "a hint is applied over a newer version": bug(
    "quorum",
    "hints",
    "const answered = waiterOf(",
    "new DataView(version.buffer, version.byteOffset).setBigUint64(0, BigInt(node.environment.clock.wallMs()) << 16n);" +
      "const answered = waiterOf(",
  ),
  "a read repairs with the older value": bug("quorum", "key-operations", "if (order > 0 ||", "if (order < 0 ||"),
  "a read answers before its repair": bug("quorum", "key-operations", "if (!ownersDiffer ||", "if (true ||"),
  "a hint is counted as a replica": bug(
    "quorum",
    "poll",
    "if (!this.isOver) this.#end(this.#refusal(State.answered));",
    "const isHinted = this.ask.kind === AskKind.merge && this.#states.includes(State.answered);" +
      "if (!this.isOver) this.#end(isHinted ? null : this.#refusal(State.answered));",
  ),
  "a later write is hidden by a clock that is ahead": bug(
    "quorum",
    "key-operations",
    "if (this.noteLoss(rival) ||",
    "if (true ||",
  ),
  // A former owner deletes its keys when it has tried to send them, and not when the new ones have confirmed them.
  "a write is lost in a move": {
    seedCount: 60,
    weather: "moves",
    changes: [
      { file: "src/modules/quorum/node/page-sweep.ts", text: 'phase === "moving" ||', replacement: "" },
      {
        file: "src/modules/quorum/node/page-sweep.ts",
        text: "#clean(confirmed.filter(",
        replacement: "#clean(keys.filter(",
      },
    ],
  } as const,
  "a read in a move asks only the new owners": bug("moves", "ring", "...chosen(this.former).map(", "...[].map("),
  "a former owner brings keys back": bug("moves", "page-sweep", "yield* this.#clean(", "void ("),
};
