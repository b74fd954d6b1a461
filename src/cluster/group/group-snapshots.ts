/**
 * Transfers of snapshots between the members of one group: those that this node provides while it leads (snapshot-source.ts), and
 * the one that it fetches from its leader (snapshot-fetch.ts). This file connects them with Raft, the shard and the peers. Main
 * thread only.
 */
import type { ShardBoot, ShardLink } from "../../bridge/shard-protocol.ts";
import { NO_NODE, type NodeId } from "../../core/ids.ts";
import type { Configuration } from "../../raft/configuration.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Ready } from "../../raft/ready.ts";
import type { GroupContext } from "./group-events.ts";
import { configurationIn } from "../peers/raft-message-format.ts";
import type { ShardQuestions } from "../link/shard-questions.ts";
import { SnapshotFetch } from "../catch-up/snapshot-fetch.ts";
import type { SnapshotAsk, SnapshotGiven } from "../catch-up/snapshot-frame-format.ts";
import { type OfferedSnapshot, SnapshotSource } from "../catch-up/snapshot-source.ts";

export class GroupSnapshots {
  readonly #raft: Raft;
  readonly #firstMembers: Configuration;
  readonly #source: SnapshotSource;
  readonly #fetch: SnapshotFetch;

  /** `installed`: the state of the shard begins anew. */
  constructor(
    raft: Raft,
    { options: { shard, firstMembers }, clock, log, events }: GroupContext,
    questions: ShardQuestions,
    link: ShardLink,
    installed: (boot: ShardBoot) => void,
  ) {
    this.#raft = raft;
    this.#firstMembers = firstMembers;
    const { peerCalls, wake } = events;
    this.#source = new SnapshotSource(shard, clock, log, {
      ask: (question, done) => questions.ask(question, done),
      drop: (id) => {
        link.send({ type: "snapshotDrop", id });
        wake();
      },
      offer: (to, snapshot) => {
        raft.offerSnapshot(to, { ...snapshot, configuration: this.#configurationOf(snapshot) });
        wake();
      },
      failed: (to) => raft.snapshotFailed(to),
    });
    this.#fetch = new SnapshotFetch(shard, clock, log, {
      ask: (question, done) => questions.ask(question, done),
      peerCalls,
      leader: () => (raft.isLed ? raft.leader : NO_NODE),
      startInstall: () => raft.startInstall(),
      installed,
      abandoned: () => raft.installAbandoned(),
    });
  }

  carryOut({ snapshotsWanted, install }: Ready): void {
    for (const to of snapshotsWanted) this.#source.wanted(to, this.#raft.firstIndex);
    if (install !== null) this.#fetch.begin(install);
  }

  asked(from: NodeId, ask: SnapshotAsk, give: (given: SnapshotGiven) => void): void {
    this.#source.asked(from, ask, give);
  }

  tick(): void {
    this.#source.tick();
  }

  #configurationOf({ configuration }: OfferedSnapshot): Configuration {
    return configuration.length === 0 ? this.#firstMembers : configurationIn(configuration, "a snapshot");
  }
}
