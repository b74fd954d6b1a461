/** A node with a new data directory takes part only once every other first member has welcomed that directory. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Founding } from "../../../src/cluster/members/founding.ts";
import { Identity } from "../../../src/cluster/members/identity.ts";
import { Members } from "../../../src/cluster/members/members.ts";
import { otherDirectory } from "../../../src/cluster/members/peer-refusals.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { nodeId } from "../../../src/core/ids.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import type { MemberRecord } from "../../../src/record/system/member-format.ts";
import { QUIET } from "../leading-group.ts";

let directory = "";

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "edb-founding-"));
});

afterEach(() => rmSync(directory, { recursive: true }));

class FailingDisk extends RealDisk {
  failing = false;
  override syncDirectory(path: string): void {
    if (this.failing) throw new EnvelopeError("IO", "the sync failed");
    super.syncDirectory(path);
  }
}

/** The node n1, as if it had just been started. */
function start(memberNames: readonly string[] = ["n1", "n2", "n3"]) {
  const disk = new FailingDisk();
  const place = { directory, clusterName: "test", nodeName: "n1", memberNames, shardCount: 1, randomHex: "00" };
  const identity = Identity.claim(disk, { ...place, joins: false, areShardsSaid: true, adopts: false });
  const members = new Members(identity, [], QUIET);
  const told: string[] = [];
  const founding = new Founding(identity, members, QUIET, () => told.push("founded"));
  return { disk, members, founding, told };
}

const [N2, N3] = [nodeId(2), nodeId(3)];

test("a node that is alone is founded from the start", () => {
  expect(start(["n1"]).founding.isOver).toBe(true);
});

test("the last welcome founds the cluster, once and for good; until then the status names who is waited for", () => {
  const { founding, told } = start();
  expect(founding.obstacle).toEndWith("waiting for n2, n3");
  founding.welcomed(N3);
  expect([founding.isOver, founding.obstacle?.endsWith("waiting for n2")]).toEqual([false, true]);
  founding.welcomed(N2);
  founding.welcomed(N2);
  expect([founding.isOver, founding.obstacle, told]).toEqual([true, null, ["founded"]]);
  expect(start().founding.isOver).toBe(true);
});

test("a node that crashes on the way asks everybody again", () => {
  start().founding.welcomed(N2);
  const again = start().founding;
  again.welcomed(N3);
  expect(again.isOver).toBe(false);
  again.welcomed(N2);
  expect(again.isOver).toBe(true);
});

test("a refusal keeps the node out until that peer welcomes it, and says what to do", () => {
  const { founding } = start();
  founding.welcomed(N2);
  founding.refused("n2", otherDirectory("n1"));
  founding.welcomed(N3);
  expect(founding.isOver).toBe(false);
  expect(founding.obstacle).toContain('run "cluster remove n1" and start this node with --join');
  founding.refused("n2", "n1 has 2 shards, this cluster has 1");
  expect(founding.obstacle).toContain("correct its settings");
  founding.welcomed(N2);
  expect(founding.isOver).toBe(true);
});

test("a node that joined later and knows another directory of this name keeps it out as well", () => {
  const { founding } = start();
  founding.refused("n4", otherDirectory("n1"));
  founding.welcomed(N2);
  founding.welcomed(N3);
  expect(founding.isOver).toBe(false);
});

test("a first member that was removed meanwhile is not waited for; a node that was itself removed never takes part", () => {
  const record = (id: number): MemberRecord => {
    return { id: nodeId(id), name: `n${id}`, incarnation: "", peerAddress: `n${id}:1`, rack: "", state: "member" };
  };
  const { founding, members } = start();
  members.adopt({ version: 5, nextId: 5, members: [record(1), record(3), record(4)] });
  members.adopt({ version: 6, nextId: 5, members: [record(3), record(4)] });
  founding.welcomed(N3);
  expect(founding.isOver).toBe(false);
  rmSync(join(directory, "node.meta"));
  const other = start();
  other.members.adopt({ version: 5, nextId: 5, members: [record(1), record(3), record(4)] });
  other.founding.welcomed(N3);
  expect(other.founding.isOver).toBe(true);
});

test("nothing is founded before it is on disk; the node tries again", () => {
  const { disk, founding, told } = start();
  founding.welcomed(N2);
  disk.failing = true;
  founding.welcomed(N3);
  expect([founding.isOver, told]).toEqual([false, []]);
  disk.failing = false;
  founding.tick();
  expect([founding.isOver, told]).toEqual([true, ["founded"]]);
});
