/**
 * Creates and connects the parts of a node that serve quorum buckets (docs/internals/quorum-buckets.md). They do
 * nothing until the node has seen a ring. Main thread only.
 */
import { caught, EnvelopeError } from "../../core/errors.ts";
import { LOCAL_SHARD, type NodeId } from "../../core/ids.ts";
import { QUORUM_LIMITS, type QuorumLimits } from "../../core/levels.ts";
import {
  QUORUM_TOPIC,
  type QuorumCounts,
  type QuorumFigures,
  type QuorumStatus,
  type RepairStart,
  SWEEP_TOPIC,
} from "../../core/reports/quorum-report.ts";
import { CatalogCopy } from "../../cluster/catalog/catalog-copy.ts";
import { Hints } from "./node/hints.ts";
import { LocalDamage } from "./node/local-damage.ts";
import { LocalShard } from "./node/local-shard.ts";
import { OperationRunner, type QuorumParts } from "./node/operation-runner.ts";
import type { QuorumHost } from "./node/quorum-host.ts";
import { QuorumKeys } from "./node/quorum-keys.ts";
import { Replica } from "./node/replica.ts";
import { ReplicaLinks } from "./node/replica-links.ts";
import { RetiredBuckets } from "./node/retired-buckets.ts";
import { RingKeeper } from "./node/ring-keeper.ts";
import { Sweeps } from "./node/sweeps.ts";
import type { ModuleHost, NodeModule, NodePart, RingBuckets } from "../../cluster/node-module.ts";
import type { Frames } from "../../cluster/subsystem.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import { decodeRing } from "../../record/system/ring-format.ts";
import { beginRepair, flatQuorumFigures, quorumStatus } from "./node/quorum-status.ts";
import type { Waiting } from "../../core/waiting.ts";

/** A sweep begins this long after a peer has connected or was lost, so that hints and writes under way arrive first. */
const SWEEP_DELAY_MS = 1_000;
const DROPPED_HINT_DELAY_MS = 5_000;

export const QUORUM: NodeModule = { start: (host) => new NodeQuorum(host) };

export class NodeQuorum implements NodePart, RingBuckets, QuorumParts {
  readonly inRing = this;
  readonly frames: Frames = {
    [FrameType.replicaAsks]: (from, { body }, session) => this.links.asked(from, session, body),
    [FrameType.replicaAnswers]: (from, { body }) => this.links.answered(from, body),
    [FrameType.ring]: (from, { body }) => this.node.ring.heard(from, decodeRing(body)),
  };
  readonly node: QuorumHost;
  limits: QuorumLimits = QUORUM_LIMITS;
  valueBytesMax = Number.POSITIVE_INFINITY;
  readonly local: LocalShard;
  readonly replica: Replica;
  readonly links: ReplicaLinks;
  readonly hints: Hints;
  readonly keeper: RingKeeper;
  readonly retired: RetiredBuckets;
  readonly sweeps: Sweeps;
  readonly operations: OperationRunner;
  readonly keys: QuorumKeys;
  // biome-ignore format: a list
  readonly counts: QuorumCounts = {
    reads: 0, writes: 0, refusals: 0, hedges: 0, readRepairs: 0, restamps: 0, hintsStored: 0, hintsDelivered: 0,
    hintsDropped: 0, sweptKeys: 0, sentKeys: 0, cleanedKeys: 0, purgedKeys: 0,
  };
  readonly #tickMs: number;
  readonly #copy: CatalogCopy;
  readonly #damage: LocalDamage;

  constructor({ node, dispatcher, keyUse }: ModuleHost) {
    this.#tickMs = node.times.tickMs;
    this.node = node;
    this.local = new LocalShard(node.environment);
    this.replica = new Replica(node, this.local);
    this.links = new ReplicaLinks(node, this.replica);
    this.hints = new Hints(this);
    this.keeper = new RingKeeper(node, dispatcher);
    this.retired = new RetiredBuckets(node, this.local);
    this.sweeps = new Sweeps(this);
    this.operations = new OperationRunner(this);
    this.keys = new QuorumKeys(this.operations, keyUse);
    this.#copy = new CatalogCopy(node);
    this.#damage = new LocalDamage(this);
    node.ring.onChange = () => this.#ringChanged();
    node.questions.serve(QUORUM_TOPIC, () => this.report());
    node.questions.serve(SWEEP_TOPIC, () => {
      this.sweeps.request();
      return this.report();
    });
  }

  open(): void {
    if (this.node.ring.current === null) return;
    this.local.group ??= this.node.groups.openLocal(() => {
      this.#damage.noteOpen();
      this.operations.resume();
    });
  }

  get isBusy(): boolean {
    return this.operations.openCount > 0;
  }

  get unconfirmedDrops(): RingBuckets["unconfirmedDrops"] {
    return this.retired.unconfirmed;
  }

  flush(): void {
    this.links.flush();
  }

  repair(): Waiting<RepairStart> {
    return beginRepair(this);
  }

  status(): QuorumStatus | null {
    return quorumStatus(this);
  }

  figures(): Readonly<Record<string, number>> {
    return flatQuorumFigures(this);
  }

  tick(): void {
    const tickMs = this.#tickMs;
    const { ring } = this.node;
    ring.retry();
    this.links.tick(tickMs);
    this.operations.nowMs += tickMs;
    this.operations.resume();
    if (ring.current === null) return;
    this.local.group?.tick(this.node.settings.requestTimeoutMs, this.node.groups.hasOwnCaller());
    this.valueBytesMax = this.node.commonValueBytesMax;
    this.#copy.save();
    this.#damage.tick();
    this.retired.tick();
    this.replica.tick();
    this.hints.tick();
    this.sweeps.tick(ring.current.layout);
  }

  connected(): void {
    if (this.node.ring.current === null) return;
    this.links.tellRing();
    this.replica.tick();
    this.sweeps.dueIn(SWEEP_DELAY_MS);
  }

  /** The peer may have died after sending a write to only some of its owners. */
  lost(peer: NodeId): void {
    if (this.node.ring.current === null) return;
    this.links.lost(peer);
    this.replica.marks.lost(peer);
    this.sweeps.dueIn(SWEEP_DELAY_MS);
  }

  needsSweep(): void {
    this.sweeps.dueIn(DROPPED_HINT_DELAY_MS);
  }

  report(): QuorumFigures {
    const { ring, members } = this.node;
    return {
      epoch: ring.epoch,
      isStarting: ring.current !== null && this.local.isStarting,
      sweptLayout: this.sweeps.sweptLayout,
      counts: { ...this.counts },
      sentBytes: this.links.sentBytes,
      hints: [...this.hints.accounts].map(([id, { count, bytes }]) => ({
        node: members.nameOf(id) ?? String(id),
        count,
        bytes,
      })),
      hintBytesMax: this.limits.hintBytes,
      damage: this.#damage.figures,
      sweeps: this.sweeps.figures,
    };
  }

  /** The ring may come with a reply of another shard, which must not be interrupted by opening this one. */
  #ringChanged(): void {
    this.#copy.save();
    this.links.tellRing();
    this.node.environment.clock.soon(() => {
      if (this.node.turns.isStopped) return;
      const failure = caught(() => this.open());
      if (failure instanceof EnvelopeError) this.node.groups.failed(LOCAL_SHARD, failure);
      this.operations.resume();
    });
  }
}
