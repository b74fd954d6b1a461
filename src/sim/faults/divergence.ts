/**
 * Tests the comparison of replicas (cluster/compare/). In every weather, a node that reports a difference fails the
 * run, because healthy replicas must never raise an alarm. The weather `divergence` changes one value in the tables of
 * one node and keeps their checksums valid. All replicas must then come to have the same value again.
 *
 * In a run with proofs the value is in a state bucket, and the node restarts, so that it builds its trie from the wrong
 * value. The roots of all replicas must then become equal again too.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import { isError } from "../../record/result.ts";
import { decodeBucketEntry } from "../../record/system/catalog-format.ts";
import type { RaftRules } from "../checks/raft-rules.ts";
import type { StateWatch } from "../checks/state-watch.ts";
import { type Auditor, rootsOf } from "../clients/auditor.ts";
import { write, writing } from "../requests.ts";
import type { SimNode } from "../sim-node.ts";
import type { Task, Tasks } from "../tasks.ts";
import type { Trace } from "../world/trace.ts";

/** Only the clients of collections use it too. */
const PLAIN_BUCKET = "9";
const STATE_BUCKET = "diverging";
/** The time for the roots to become equal after the faults. */
const AGREEMENT_MS = 10_000;
const VALUE = "a value that one replica will lose";
/** The generator polynomial of CRC-32. Adding it to any five bytes of a message leaves the checksum unchanged. */
const POLYNOMIAL = [0x41, 0x06, 0x71, 0xdb, 0x01];
const CHANGED_VALUE = utf8(VALUE).map((byte, place) => byte ^ (POLYNOMIAL[place] ?? 0));
const LOOK_MS = 250;
/** Refusals and alarms from before a repair may still arrive during this many looks. */
const REPAIRED_LOOKS = 8;

export class Divergence {
  readonly violations: string[] = [];
  readonly #trace: Trace;
  readonly #states: StateWatch;
  /** The node with the changed value, until it is repaired. */
  #victim: SimNode | null = null;
  #lookAtMs = 0;
  /** The number of consecutive looks that found the victim repaired. */
  #repairedLooks = 0;

  constructor(trace: Trace, states: StateWatch) {
    this.#trace = trace;
    this.#states = states;
    trace.onProblem = (node, message) => {
      if (this.#victim === null && /replica.* differ/.test(message))
        this.violations.push(`${node} reports: ${message}`);
    };
  }

  /** Notices the repair. From then on the changed value excuses no alarm and no error. */
  look(nowMs: number, nodes: readonly SimNode[]): void {
    const victim = this.#victim;
    if (victim === null || !victim.isUp || nowMs < this.#lookAtMs) return;
    this.#lookAtMs = nowMs + LOOK_MS;
    const isCalm = victim.lanes.every(({ group }) => group.quarantinedCount === 0);
    // A snapshot carries the changed value to other nodes.
    const isRepaired = isCalm && nodes.every((node) => findInTables(node, CHANGED_VALUE) === null);
    this.#repairedLooks = isRepaired ? this.#repairedLooks + 1 : 0;
    if (this.#repairedLooks <= REPAIRED_LOOKS) return;
    this.#trace.note(`${victim.name}: the changed value is gone`);
    victim.hasDiverged = false;
    this.#victim = null;
  }

  inPlainBucket(tasks: Tasks, victim: SimNode): Task {
    this.#states.ignored = decodeBucketEntry(PLAIN_BUCKET, null)!.id;
    return this.#diverge(tasks, victim, PLAIN_BUCKET);
  }

  *inStateBucket(auditor: Auditor, victim: SimNode): Task {
    const { tasks } = auditor;
    this.#states.ignored = yield* auditor.create(STATE_BUCKET, { integrity: "state" });
    yield* this.#diverge(tasks, victim, STATE_BUCKET);
    if (!tasks.isClosing) victim.onFailure("it is restarted with the changed value");
    while (!tasks.isClosing) yield* rootsOf(STATE_BUCKET);
    for (const endMs = tasks.nowMs + AGREEMENT_MS; tasks.nowMs < endMs; ) {
      const roots = yield* rootsOf(STATE_BUCKET);
      if (isError(roots)) continue;
      // A lost member may leave the others without a majority.
      if (roots.verdict === "equal" || roots.replicas.some(({ node }) => tasks.isRetired(node))) return;
    }
    this.violations.push("the roots of a state bucket did not become equal again");
  }

  /** Its later writes go to the same shard. They make a table, and a shard that has not changed is rarely compared. */
  *#diverge(tasks: Tasks, victim: SimNode, bucket: string): Task {
    const put = (key: string, value: string) => write(bucket, writing(CommandType.put, utf8(key), utf8(value)));
    // The checks of the log expect that no two writes have the same value.
    let count = 0;
    while ((yield put("{d}lost", `${VALUE} ${count++}`)).kind === "error");
    while (!tasks.isClosing && !this.#tamper(victim)) yield put("{d}other", String(count++).padEnd(500));
    while ((yield put("{d}other", String(count++))).kind === "error");
  }

  /** Whether all replicas have the same value. Call it when the cluster is at rest. */
  isOver(nodes: readonly SimNode[], shardCount: number, { writes }: RaftRules): boolean {
    const bucket = this.#states.ignored!;
    return Array.from({ length: shardCount }).every((_, shard) => {
      const values = nodes.map((node) => {
        const stamp = writes.stampAt(shard, node.logOf(shard).appliedIndex);
        if (stamp === null || node.coordinator?.status.shards()[shard]?.quarantined !== 0) return null;
        const state = node.state(shard, stamp, new Set([bucket]));
        return state && (state.get(`${bucket}/{d}lost`) ?? "");
      });
      // A lost member may leave the others without a majority. Then an alarm is all that they can give.
      const hasAlarm = nodes.every(
        (node) => node.coordinator?.status.shards()[shard]?.differing.length === nodes.length,
      );
      if (hasAlarm && nodes.length % 2 === 0) return true;
      return values.every((value) => value !== null && value === values[0]);
    });
  }

  /** False if no table has the value yet. */
  #tamper(victim: SimNode): boolean {
    const found = findInTables(victim, utf8(VALUE));
    if (found === null) return false;
    victim.disk.spare(() => {
      const file = victim.files.open(found.path, "write");
      file.write(CHANGED_VALUE.subarray(0, POLYNOMIAL.length), found.offset);
      file.sync();
    });
    this.#trace.note(`${victim.name}: a value in ${found.path} is changed, with valid checksums`);
    this.#victim = victim;
    victim.hasDiverged = true;
    return true;
  }
}

function findInTables({ disk, files }: SimNode, bytes: Uint8Array): { path: string; offset: number } | null {
  for (const path of disk.isDead ? [] : disk.files().filter((file) => file.endsWith(".sst"))) {
    const offset = Buffer.from(disk.spare(() => files.readWhole(path))).indexOf(bytes);
    if (offset >= 0) return { path, offset };
  }
  return null;
}
