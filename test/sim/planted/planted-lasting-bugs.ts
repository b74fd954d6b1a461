/** Mistakes that keep a cluster degraded while a fault lasts, which the weather `lasting` must find. */
const CHOICE = "src/cluster/members/leader-choice.ts";

/** Each kind of fault comes once in thirteen seeds. */
function bug(file: string, text: string, replacement: string) {
  return { changes: [{ file, text, replacement }], seedCount: 52, weather: "lasting" } as const;
}

export const PLANTED_LASTING_BUGS = {
  "followers keep a leader whose links are clogged": bug(CHOICE, "allies.length + 1 >=", "0 >="),
  "a leader stays behind a cut link": bug(CHOICE, "impairedCount < own.cutCount", "false"),
  "a member whose links keep failing is handed shards": bug(
    CHOICE,
    "a.impairedCount - b.impairedCount || a.doubtedCount - b.doubtedCount",
    "0",
  ),
  "a member that keeps restarting is handed shards": bug(
    "src/cluster/health/leader-keeper.ts",
    "this.#links.hasJustRestarted(node)",
    "false",
  ),
  "a leader releases the log that a member needs after its snapshot": bug(
    "src/cluster/catch-up/shard-lags.ts",
    "if (lag.keptIndex > 0)",
    "if (false)",
  ),
  "a follower with a full disk is sent its entries again and again": bug(
    "src/raft/leadership.ts",
    "peer.isFull = isFull(peer.id)",
    "peer.isFull = false",
  ),
};
