/**
 * A full disk: writes are refused with DISKFULL, reads continue, nothing acknowledged is lost, and writes resume
 * by themselves when there is room. The disk is a small tmpfs, which takes root to mount.
 */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { SmallDisk, whyNoSmallDisk } from "./small-disk.ts";
import { TestCluster } from "../test-cluster.ts";
import { SIZE_UNIT, SMALL_FILES, VALUE_BYTES, WrittenRecords } from "../written-records.ts";
import { SCALE } from "../../scale.ts";

const PAGE_BYTES = 4096;
const DISK_BYTES = (SCALE === "full" ? 48 : 36) * SIZE_UNIT;
const FILLER_BYTES = 6 * SIZE_UNIT;
const FILLERS = 2;
/** The node with the small disk. */
const SMALL = 1;

const reasonToSkip = whyNoSmallDisk();
const mounted = describe.skipIf(reasonToSkip !== null);

let disk: SmallDisk;
let cluster: TestCluster | null = null;

beforeEach(() => {
  if (reasonToSkip !== null) return;
  disk = new SmallDisk(DISK_BYTES, FILLERS, FILLER_BYTES);
});

afterEach(async () => {
  if (reasonToSkip !== null) return;
  await cluster?.stop();
  cluster = null;
  disk.unmount();
});

mounted(`a full disk${reasonToSkip === null ? "" : ` (skipped: ${reasonToSkip})`}`, () => {
  test("refuses writes, answers reads, loses nothing, and takes writes again when there is room", async () => {
    const running = await TestCluster.start({ nodes: 1, shards: 1, workers: 1, flags: SMALL_FILES, under: disk.path });
    cluster = running;
    const client = await running.client([0]);
    const records = new WrittenRecords(client);
    await records.fill();
    expect(records.count).toBeGreaterThan(100);
    await records.expectAll();
    for (const command of [["DEL", "nothing"] as const, ["INCR", "counter"] as const]) {
      // Now and then there is a little room again, when a flush has let go of a piece of the log.
      for (let taken = 0; (await client.command(...command)).kind !== "error"; taken++) {
        expect(taken).toBeLessThan(20);
        await records.fill();
      }
    }
    await records.expectAll();
    disk.removeFiller(0);
    const before = records.count;
    await records.writeUntilTaken();
    await records.fill();
    expect(records.count).toBeGreaterThan(before + 20);
    await records.expectAll();
    client.close();
  });

  test("does not keep a node from starting, with everything that was acknowledged", async () => {
    const running = await TestCluster.start({ nodes: 1, shards: 1, workers: 1, flags: SMALL_FILES, under: disk.path });
    cluster = running;
    const records = new WrittenRecords(await running.client([0]));
    await records.fill();
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      await running.end(0, signal);
      await running.restart(0);
      records.client = await running.client([0]);
      await records.expectAll();
    }
    disk.removeFiller(0);
    await records.writeUntilTaken();
    await records.expectAll();
    await running.kill(0);
    // To the last page: the node starts, or says what it lacks.
    disk.fill(0, Math.max(0, disk.freeBytes - PAGE_BYTES));
    const whyNot = await running.restart(0).then(
      () => null,
      (cause: unknown) => String(cause),
    );
    if (whyNot === null) {
      records.client = await running.client([0]);
      await records.expectAll();
    } else expect(whyNot).toContain("envelopedb: DISKFULL: ");
    await running.kill(0);
    disk.removeFiller(0);
    await running.restart(0);
    records.client = await running.client([0]);
    await records.expectAll();
    await records.writeUntilTaken();
    records.client.close();
  });
});

mounted("one full disk of three", () => {
  test("a follower's: the others go on, and it catches up when there is room", async () => {
    const leader = 0;
    const running = await clusterWithSmallDisk(leader);
    const records = new WrittenRecords(await running.client([leader]));
    await records.write(DISK_BYTES / VALUE_BYTES);
    const [behind, ahead] = [await running.status(SMALL), await running.status(leader)];
    expect(behind?.shards[0]?.appliedIndex ?? 0).toBeLessThan(ahead?.shards[0]?.appliedIndex ?? 0);
    await records.expectAll();
    for (let i = 0; i < FILLERS; i++) disk.removeFiller(i);
    disk.enlarge(4 * DISK_BYTES);
    await running.caughtUp(leader);
    records.client.close();
    records.client = await running.client([SMALL]);
    await records.expectAll();
    records.client.close();
  });

  test("the leader's: it refuses writes for a moment, another leads, and writes go on though the disk stays full", async () => {
    const leader = SMALL;
    const running = await clusterWithSmallDisk(leader);
    const records = new WrittenRecords(await running.client([leader]));
    while ((await running.leader()) === leader) await records.writeOrBeRefused();
    expect(records.refusedCount).toBeGreaterThan(0);
    await records.write(100);
    await records.expectAll();
    expect((await running.status(leader))?.shards[0]?.role).toBe("follower");
    for (let i = 0; i < FILLERS; i++) disk.removeFiller(i);
    disk.enlarge(4 * DISK_BYTES);
    await running.caughtUp(await running.leader());
    await records.expectAll();
    records.client.close();
  });
});

/** Three nodes, of which one has its data on the small disk. */
async function clusterWithSmallDisk(leader: number): Promise<TestCluster> {
  const dataElsewhere = new Map([[SMALL, join(disk.path, "data")]]);
  const running = await TestCluster.start({ nodes: 3, shards: 1, workers: 1, flags: SMALL_FILES, dataElsewhere });
  cluster = running;
  await running.handOver(leader);
  return running;
}
