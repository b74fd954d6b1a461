/** The code of the threads that a node starts. A part of the composition root. */
import { threadFile } from "../env/threads/thread-file.ts";
import type { ThreadPlan } from "./resource-plan.ts";

/** Null if the node has no such threads. */
export interface ThreadCode {
  readonly shard: URL | null;
  readonly compactor: URL | null;
}

export async function threadCode({ workers, compactors }: ThreadPlan): Promise<ThreadCode> {
  const here = import.meta.url;
  const shard = () => import("../../dist/threads/shard.thread.js", { with: { type: "file" } });
  const compactor = () => import("../../dist/threads/compactor.thread.js", { with: { type: "file" } });
  return {
    shard: workers === 0 ? null : await threadFile(here, "../../workers/shard.worker.ts", shard),
    compactor: compactors === 0 ? null : await threadFile(here, "../../workers/compactor.worker.ts", compactor),
  };
}
