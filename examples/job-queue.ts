/**
 * A job queue with a delay, retries and two workers. The job of a worker that dies runs again after its lease, so a
 * handler must be safe to repeat. docs/guide/queues.md explains the rest.
 *
 *   bun job-queue.ts                              in this process, with its files in ./queue-data
 *   ENVELOPEDB=127.0.0.1:9001 bun job-queue.ts    on a server or cluster
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Database, type JobWorker, open, PermanentJobError } from "envelopedb";

interface Mail {
  to: string;
}

const address = process.env["ENVELOPEDB"];
await using db: Database = address ? await connect({ nodes: [address] }) : await open({ path: "./queue-data" });
const mail = db.queue<Mail>("mail", { attempts: 3, backoffMs: 50 });

// Each job is on disk when `add` returns.
for (const to of ["ann", "bob", "eve", "nobody"]) await mail.add({ to });
await mail.add({ to: "joe" }, { delayMs: 100 });

function startWorker(name: string): JobWorker {
  return mail.work(({ value: { to }, attempt }) => {
    if (to === "nobody") throw new PermanentJobError("no such address");
    if (to === "bob" && attempt === 1) throw new Error("no connection");
    console.log(`${name} sends mail to ${to} in attempt ${attempt}`);
  });
}

async function hasWork(): Promise<boolean> {
  const { waiting, delayed, running } = await mail.counts();
  return waiting + delayed + running > 0;
}

// Real workers would run for ever, usually in processes of their own.
const workers = [startWorker("worker 1"), startWorker("worker 2")];
while (await hasWork()) await sleep(50);
await Promise.all(workers.map((worker) => worker.close()));

for await (const { id, value, error } of mail.list("failed")) {
  console.log(`The mail to ${value?.to} has failed with ${error}`);
  await mail.remove(id);
}
console.log("The queue is empty");
