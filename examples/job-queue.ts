/**
 * A job queue on a stream. A job stays pending until its worker acknowledges it, so the job of a worker that has died
 * is taken over by another one. A job may therefore run twice, and must be safe to repeat.
 * For delays, priorities and schedules, use a library such as BullMQ on the Redis port.
 *
 *   bun job-queue.ts                              in this process, with its files in ./queue-data
 *   ENVELOPEDB=127.0.0.1:9001 bun job-queue.ts    on a server or cluster
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Database, open } from "envelopedb";

interface Mail {
  to: string;
}

/** A job that is pending for this long is taken for abandoned. Choose more than the longest job takes. */
const ABANDONED_MS = 500;
const POLL_MS = 50;

const address = process.env["ENVELOPEDB"];
await using db: Database = address ? await connect({ nodes: [address] }) : await open({ path: "./queue-data" });

await db.buckets.create("queues", { ifAbsent: true, placement: "single" });
const jobs = db.bucket<Mail>("queues").asStream("mail");
const workers = jobs.group("senders");
await workers.create();

// Each job is on disk when `add` returns.
for (const to of ["ann", "bob", "eve", "joe"]) await jobs.add({ mail: { to } });

/** Works until no job is left. A real worker would run for ever. */
async function work(name: string): Promise<void> {
  while ((await jobs.size()) > 0) {
    const job = (await workers.read(name))[0] ?? (await workers.claim(name, ABANDONED_MS))[0];
    if (job === undefined) await sleep(POLL_MS);
    else {
      console.log(`${name} sends mail to ${job.fields["mail"]?.to}`);
      // In this order, a crash in between leaves only a pending id, which the next claim removes.
      await jobs.delete(job.id);
      await workers.acknowledge(job.id);
    }
  }
}

// This worker takes the first job and dies.
await workers.read("worker 0");
await Promise.all([work("worker 1"), work("worker 2")]);
console.log("The queue is empty");
