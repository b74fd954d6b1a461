/** A simulated cluster with one member that falls behind, and a client that keeps writing. */
import { DistantCluster, setting } from "../distant-cluster.ts";

export const KIB = 1024;

export class LaggingCluster extends DistantCluster {
  /** The leader of all shards at the start, and the member that falls behind. */
  readonly first = this.#awaitSoleLeader();
  readonly late = this.followers[0];
  writtenBytes = 0;
  #writeCount = 0;
  readonly #searches = new Map();

  #awaitSoleLeader() {
    this.until(() => this.leader?.lanes.every(({ group }) => group.accepting));
    return this.leader;
  }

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

  get fetchCount() {
    return this.linesOf(this.late, "fetching a snapshot").length;
  }

  /** The length of the leader's log on disk. */
  get logBytes() {
    return this.call(this.first.name, (_, done) => this.first.lanes[0].group.stats(done)).segmentBytes;
  }

  /** The lag of the late member, as the leader and the third node show it. */
  get lags() {
    return this.running
      .filter((node) => node !== this.late)
      .map(({ coordinator }) => coordinator.members.list().find(({ name }) => name === this.late.name).lag);
  }

  get causes() {
    return this.lags.map((lag) => lag?.cause);
  }

  /** A wait calls this after each step of the simulation, so each line is searched only once. */
  linesOf(node, words) {
    const search = this.#searches.getOrInsert(`${node.name} ${words}`, { readCount: 0, found: [] });
    for (const line of this.lines.slice(search.readCount))
      if (line.includes(` ${node.name} `) && line.includes(words)) search.found.push(line);
    search.readCount = this.lines.length;
    return [...search.found];
  }
}

/** The late member returns over a link of 100 KB/s, and needs a snapshot of 400 KB in each shard. */
export function returning(shape = {}) {
  const cluster = new LaggingCluster({ sizeFactor: 2, logRetainBytes: 64 * KIB, ...shape });
  const { first, late, wire } = cluster;
  late.kill();
  cluster.write(50 * first.lanes.length, 8 * KIB, 5);
  cluster.settle(2_000);
  wire.narrow(first.name, late.name, 100);
  cluster.start(late.name);
  cluster.until(() => cluster.fetchCount >= first.lanes.length);
  return cluster;
}
