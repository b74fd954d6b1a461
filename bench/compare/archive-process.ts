/** A client of the archive in a process of its own: a neighbour of the measured client, or the client of one build. */
import { join } from "node:path";
import { ArchiveLoads, type ArchiveShape, type ArchiveWork } from "../shop/archive.ts";
import { runClients } from "../shop/loads.ts";
import { postgresArchive } from "../shop/sql-archive.ts";
import { createTypedArchive, TIMEOUT_MS, typedArchive } from "../shop/typed-archive.ts";
import { forSeconds } from "../support/application-loads.ts";
import { offer } from "../support/remote.ts";

/** A node with the checkout whose client speaks to it, or the URL of PostgreSQL. */
export type ArchiveServer = { readonly node: string; readonly checkout: string } | { readonly url: string };

/** Every hundredth order stays out of the tables. */
const RECENT_EVERY = 100;

let loads: ArchiveLoads;

const functions = {
  async connect({ server, shape, creates }: { server: ArchiveServer; shape: ArchiveShape; creates?: true }) {
    if ("url" in server) {
      loads = new ArchiveLoads(postgresArchive(new Bun.SQL(server.url, { max: 1 })), shape);
      return;
    }
    const { connect } = await import(join(server.checkout, "src/client.ts"));
    const db = await connect({ nodes: [server.node], timeoutMs: TIMEOUT_MS });
    loads = new ArchiveLoads(creates ? await createTypedArchive(db) : typedArchive(db), shape);
  },

  fill: (part: "old" | "recent") => loads.fill((at) => (at % RECENT_EVERY === 0) === (part === "recent")),

  meanMs: ({ work, seconds }: { work: ArchiveWork; seconds: number }) => loads.meanMs(work, seconds),

  /** Returns the number of pages, and the processor time of this process. */
  async readPages(seconds: number) {
    const before = process.cpuUsage();
    const { count } = await runClients(() => loads.page(), forSeconds(seconds));
    const { user, system } = process.cpuUsage(before);
    return { count, micros: user + system };
  },
};
export type ArchiveFunctions = typeof functions;
offer(functions);
