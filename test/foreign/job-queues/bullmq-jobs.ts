/** BullMQ's worker, or with the argument `produce` the producer that main.ts describes. */
import { appendFileSync } from "node:fs";
import { Queue, Worker } from "bullmq";

const { REDIS_URL, RUNS_FILE, PAUSE_SECONDS, FINISH_SECONDS, PATIENCE_SECONDS } = process.env;
const connection = { url: REDIS_URL };
const patience = PATIENCE_SECONDS === undefined ? {} : { lockDuration: 2_000 * Number(PATIENCE_SECONDS) };

if (process.argv[2] === "produce") await produce();
else
  new Worker("jobs", async ({ data }) => appendFileSync(RUNS_FILE, `${data}\n`), { connection, ...patience }).on(
    "error",
    console.error,
  );

async function produce(): Promise<void> {
  const queue = new Queue("jobs", { connection }).on("error", console.error);
  let isOver = false;
  void Bun.stdin.text().then(() => (isOver = true));
  for (let number = 1; !isOver; number++) {
    await queue.add("record", number).then(
      () => console.log(`added ${number}`),
      (error) => console.log(`error ${error.message}`),
    );
    await Bun.sleep(1000 * Number(PAUSE_SECONDS));
  }
  const count = (...states: string[]): Promise<number> => queue.getJobCountByTypes(...states);
  const deadlineMs = performance.now() + 1000 * Number(FINISH_SECONDS);
  while ((await count("waiting", "active")) > 0 && performance.now() < deadlineMs) await Bun.sleep(500);
  console.log(`unfinished ${await count("waiting", "active", "failed")}`);
  await queue.close();
}
