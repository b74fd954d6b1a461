/** The weather `indexes` checks only the code that it runs, so it must take each way that users' queries take. */
import { expect, spyOn, test } from "bun:test";
import { KeyBatch } from "../../src/indexing/key-batch.ts";
import { ShardIndexes } from "../../src/modules/query/shard/shard-indexes.ts";
import { StepTimer } from "../../src/shard/store/step-timer.ts";
import { runClusterSim } from "../../src/sim/cluster-sim.ts";
import { FIRST_SEED } from "../seed.ts";

const SEEDS_MAX = 12;
const TIMES_MIN = 3;

test("shards finish pages, nodes continue them, counts believe entries, and steps yield", async () => {
  const times = { finished: 0, continued: 0, believed: 0, yielded: 0 };
  const { answer, query } = ShardIndexes.prototype;
  using lookUps = spyOn(KeyBatch.prototype, "add");
  using pauses = spyOn(StepTimer.prototype, "mustPause");
  using _answers = spyOn(ShardIndexes.prototype, "answer").mockImplementation(function (bucket, read, nowMs) {
    const found = answer.call(this, bucket, read, nowMs);
    if (read.kind === "find" && "page" in found) times.finished += 1;
    if (read.kind === "find" && "rounds" in found) times.continued += 1;
    return found;
  });
  using _steps = spyOn(ShardIndexes.prototype, "query").mockImplementation(function (bucket, step, nowMs) {
    lookUps.mockClear();
    pauses.mockClear();
    const found = query.call(this, bucket, step, nowMs);
    if (step.scan.head !== "" && found.matchCount > lookUps.mock.calls.length) times.believed += 1;
    if (pauses.mock.results.at(-1)?.value === true && !pauses.mock.contexts.at(-1).hasEndedStep) times.yielded += 1;
    return found;
  });
  const rare = () => Object.keys(times).filter((way) => times[way] < TIMES_MIN);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS_MAX && rare().length > 0; seed++)
    expect((await runClusterSim(seed, "indexes")).violations, `seed ${seed}`).toEqual([]);
  expect(rare()).toEqual([]);
});
