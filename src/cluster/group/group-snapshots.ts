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
import { FrameType } from "../../wire/peer-frame-format.ts";
import type { GroupContext } from "./group-events.ts";
import { configurationIn } from "../peers/raft-message-format.ts";
import type { ShardQuestions } from "../link/shard-questions.ts";
import { SnapshotFetch } from "../catch-up/snapshot-fetch.ts";
import {
  SNAPSHOT_ASK,
  SNAPSHOT_GIVEN,
  type SnapshotAsk,
  type SnapshotGiven,
} from "../catch-up/snapshot-frame-format.ts";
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
    const { frame, wake } = events;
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
      give: (to, given) => {
        frame(to, FrameType.snapshotGiven, shard, (writer) => SNAPSHOT_GIVEN.write(given, writer));
        wake();
      },
    });
    this.#fetch = new SnapshotFetch(shard, clock, log, {
      ask: (question, done) => questions.ask(question, done),
      request: (to, ask) => {
        frame(to, FrameType.snapshotAsk, shard, (writer) => SNAPSHOT_ASK.write(ask, writer));
        wake();
      },
      startInstall: () => raft.startInstall(),
      installed,
      abandoned: () => raft.installAbandoned(),
    });
  }

  carryOut({ snapshotsWanted, install }: Ready): void {
    for (const to of snapshotsWanted) this.#source.wanted(to, this.#raft.firstIndex);
    if (install !== null) this.#fetch.begin(install);
  }

  asked(from: NodeId, ask: SnapshotAsk): void {
    this.#source.asked(from, ask);
  }

  given(from: NodeId, given: SnapshotGiven): void {
    this.#fetch.given(from, given);
  }

  tick(): void {
    this.#source.tick();
    this.#fetch.tick(this.#raft.isLed ? this.#raft.leader : NO_NODE);
  }

  #configurationOf({ configuration }: OfferedSnapshot): Configuration {
    return configuration.length === 0 ? this.#firstMembers : configurationIn(configuration, "a snapshot");
  }
}
