/**
 * The loop of a compactor thread. It executes one order after another, each from start to end, and waits in the event
 * loop in between. Errors of disk or files fail the order and remove its output; a failed assertion ends the thread.
 * Compactor thread.
 */
import type { MessagePort } from "node:worker_threads";
import { collectIfDue, noteStored } from "../../core/bytes/allocation.ts";
import { MemtableReader } from "../../engine/memtable/memtable-reader.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Disk } from "../../env/disk.ts";
import type { VersionCursor } from "../../record/version.ts";
import { DirectFiles } from "../../engine/sstable/direct-files.ts";
import { dropRule } from "../../engine/lsm/compaction/job.ts";
import type { TableRecord } from "../../engine/manifest-format.ts";
import { MergeCursor } from "../../engine/lsm/cursors/merge-cursor.ts";
import { RewriteJob } from "../../engine/lsm/compaction/rewrite-job.ts";
import { RunCursor } from "../../engine/lsm/cursors/run-cursor.ts";
import { Table } from "../../engine/sstable/table.ts";
import { tableName } from "../../engine/sstable/table-format.ts";
import {
  type CompactorData,
  type CompactorOrder,
  type CompactorReply,
  CompactorState,
  JobControl,
} from "./compactor-protocol.ts";

/** Bytes between two checks whether the job was cancelled: some milliseconds of work. */
const STEP_BYTES = 1024 * 1024;

/** Accepts orders from all ports. The thread lives until `closeCompactor`. */
export function runCompactor(disk: Disk, data: CompactorData): void {
  const state = new Int32Array(data.state);
  for (const port of data.ports) {
    port.on("message", (order: CompactorOrder) => {
      answer(disk, order, port);
      Atomics.store(state, 0, CompactorState.idle);
    });
  }
}

/** No more orders will come. */
export function closeCompactor(data: CompactorData): void {
  for (const port of data.ports) port.close();
}

function answer(disk: Disk, order: CompactorOrder, port: MessagePort): void {
  const control = new Int32Array(order.control);
  const reply = carryOut(disk, order, () => {
    // Called after each step.
    noteStored(STEP_BYTES);
    collectIfDue();
    return Atomics.load(control, 0) === JobControl.cancelled;
  });
  if (reply !== null) port.postMessage(reply);
  Atomics.store(control, 0, JobControl.ended);
  Atomics.notify(control, 0);
}

/** There are more tables than reserved numbers. */
const OUTGROWN = Symbol("outgrown");

/**
 * Null if the job was cancelled. No files remain of a job that was cancelled, has failed, or has outgrown its numbers.
 */
export function carryOut(disk: Disk, order: CompactorOrder, isCancelled: () => boolean): CompactorReply | null {
  const { jobId } = order;
  const tables: Table[] = [];
  try {
    const finished = rewrite(disk, order, sourceOf(disk, order, tables), isCancelled);
    return finished === null ? null : { type: "finished", jobId, tables: finished };
  } catch (cause) {
    if (cause === OUTGROWN) return { type: "outgrown", jobId };
    if (!(cause instanceof EnvelopeError)) throw cause;
    return { type: "failed", jobId, code: cause.code, message: cause.message, place: cause.place };
  } finally {
    for (const table of tables) table.release();
  }
}

function sourceOf(disk: Disk, order: CompactorOrder, opened: Table[]): VersionCursor {
  const { source, directory, identity, options } = order;
  if (source.kind === "memtable") return new MemtableReader(source.arena).cursor(true);
  const direct = options.tableIo === "direct" ? new DirectFiles(disk) : null;
  const reading = { checks: "always", cache: null, direct, access: "through" } as const;
  const runs = source.runs.map((run) =>
    run.map((record) => {
      const table = Table.open(disk, `${directory}/${tableName(record.number)}`, record, identity, reading);
      table.retain();
      opened.push(table);
      return table;
    }),
  );
  return new MergeCursor(runs.map((run) => new RunCursor(run)));
}

function rewrite(
  disk: Disk,
  order: CompactorOrder,
  source: VersionCursor,
  isCancelled: () => boolean,
): readonly TableRecord[] | null {
  const { directory, options, identity, older } = order;
  const numbers = order.numbers.values();
  const takeFileNumber = () => {
    const { value } = numbers.next();
    if (value === undefined) throw OUTGROWN;
    return value;
  };
  let finished: readonly TableRecord[] = [];
  const job = new RewriteJob(
    { disk, directory, options, identity, takeFileNumber },
    {
      source,
      inputs: [],
      rule: dropRule(order.rule),
      older,
      publish: (tables) => {
        finished = tables;
      },
      mayBePublished: () => false,
      ended: () => undefined,
    },
  );
  try {
    while (job.step(STEP_BYTES)) {
      if (!isCancelled()) continue;
      job.abort();
      return null;
    }
  } catch (cause) {
    job.abort();
    throw cause;
  }
  return finished;
}
