/** A simulated cluster with one member that falls behind, and a client that keeps writing. */
import { DistantCluster, setting } from "../distant-cluster.ts";

export const KIB = 1024;

export class LaggingCluster extends DistantCluster {
  /** The leader at the start, and the member that falls behind. */
  readonly first = this.leader;
  readonly late = this.followers[0];
  writtenBytes = 0;
  #writeCount = 0;

  /** Writes a value to a new key after each pause, and lets that time pass. */
  write(count, byteCount, pauseMs) {
    for (let i = 0; i < count; i++) this.send(this.first, setting(`k${this.#writeCount++}`, byteCount), i * pauseMs);
    this.writtenBytes += count * byteCount;
    this.settle(count * pauseMs);
  }

  /** The bytes between the leader and the late member, since they have connected. */
  get sentBytes() {
    return this.first.running.transport.trafficBytes(this.late.running.identity.nodeId);
  }

  get lagEntries() {
    return this.first.lanes[0].group.commitIndex - this.late.lanes[0].group.appliedIndex;
  }

  linesOf(node, words) {
    return this.lines.filter((line) => line.includes(` ${node.name} `) && line.includes(words));
  }
}
