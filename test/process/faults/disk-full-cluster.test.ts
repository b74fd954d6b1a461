/** Three nodes whose disks have all been filled, by writes alone: they keep answering reads, whichever node leads. */
import { afterEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { SmallDisk, whyNoSmallDisk } from "./small-disk.ts";
import { TestCluster } from "../test-cluster.ts";
import { SIZE_UNIT, SMALL_FILES, WrittenRecords } from "../written-records.ts";
import { atFullScale } from "../../scale.ts";

setDefaultTimeout(300_000);

const NODES = [0, 1, 2];
const DISK_BYTES = 32 * SIZE_UNIT;
const FILLER_BYTES = 8 * SIZE_UNIT;
const FLAGS = [...SMALL_FILES, "--request-timeout-ms", "2000"];
/** Of the records that are read back after each change of leader. */
const SAMPLE = 7;

const reasonToSkip = whyNoSmallDisk();
const mounted = describe.skipIf(reasonToSkip !== null);
let disks: SmallDisk[] = [];
let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
  for (const disk of disks) disk.unmount();
  disks = [];
});

mounted(`full disks of all three nodes${reasonToSkip === null ? "" : ` (skipped: ${reasonToSkip})`}`, () => {
  for (const shards of [...atFullScale(1), 4]) {
    test(`${shards} shards: reads go on after every change of leader, writes are refused until there is room`, async () => {
      disks = NODES.map(() => new SmallDisk(DISK_BYTES, 1, FILLER_BYTES));
      const dataElsewhere = new Map(disks.map(({ path }, node) => [node, join(path, "data")]));
      const running = await TestCluster.start({ nodes: 3, shards, workers: 1, flags: FLAGS, dataElsewhere });
      cluster = running;
      const records = new WrittenRecords(await running.client([0]), true);
      await records.fill();
      expect(records.count).toBeGreaterThan(100);

      const expectReads = async (): Promise<void> => {
        for (let shard = 0; shard < shards; shard++) await running.leader(shard);
        for (const node of NODES) {
          records.client.close();
          records.client = await running.client([node]);
          await records.expectAll(SAMPLE);
        }
        // A flush may have made a little room.
        await records.fill();
      };
      await expectReads();
      const leader = await running.leader();
      const successor = NODES.find((node) => node !== leader) ?? 0;
      await records.client.command("MEMBER", "TRANSFER", "0", `n${successor + 1}`);
      await expectReads();
      const killed = await running.leader();
      await running.kill(killed);
      await running.leader();
      await running.restart(killed);
      await expectReads();
      for (const node of NODES) await running.kill(node);
      await Promise.all(NODES.map((node) => running.restart(node)));
      await expectReads();

      for (const disk of disks) disk.removeFiller(0);
      // Each shard looks for itself.
      for (let i = 0; i < 4 * shards; i++) await records.writeUntilTaken();
      await records.expectAll();
      records.client.close();
    });
  }
});
