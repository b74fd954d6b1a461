/**
 * The members of one group, as seen by a node with a replica:
 *
 *   leader      moves the group one step at a time towards its placement (reconciler.ts), and sends a farewell to a
 *               removed replica that asks (farewell-format.ts)
 *   leaderless  asks the other nodes in turn whether it is still a member; if not, it deletes its data and frees the
 *               space
 *
 * A removed replica cannot learn of its removal from its own log, because it is sent nothing more. Three rules make the
 * deletion safe, although another node may still count on what this one has acknowledged:
 *
 *   1  A node that does not know the new configuration may still ask for this replica's vote, and may lack entries that
 *      the replica once acknowledged. So the replica votes, and campaigns, only after its log has reached that
 *      configuration (`votesFrom` in the hard state, durable before the deletion). Leaders of the farewell's term or a
 *      later one have the configuration, and ask only its members.
 *   2  A leader may have added the replica as a learner again, by an entry that has not arrived. What the replica
 *      acknowledged before that entry was committed without it, and a learner does not count. It becomes a voter only
 *      when it has that entry on disk, and a replica with that entry does not delete its data.
 *   3  A learner that refuses entries which it has acknowledged has deleted them: the leader resets its progress
 *      (Leadership.#hasGivenUp).
 *
 * Raft decides whether a step is possible (`proposeConfiguration`, `startGivingUp`). Main thread only.
 */
import type { ShardBoot } from "../../bridge/shard-protocol.ts";
import { type LogIndex, NO_NODE, type NodeId } from "../../core/ids.ts";
import type { Logger } from "../../env/environment.ts";
import { type Configuration, isMember } from "../../raft/configuration.ts";
import type { Raft } from "../../raft/raft.ts";
import { type ConfigurationMember, encodeConfiguration } from "../../record/configuration-format.ts";
import { configurationEntry } from "../../record/entry-format.ts";
import type { MemberRecord } from "../../record/system/member-format.ts";
import { FrameType } from "../../wire/peer-frame-format.ts";
import { type Farewell, FAREWELL } from "./farewell-format.ts";
import type { GroupContext, GroupEvents, GroupOptions } from "./group-events.ts";
import { type Aim, nextStep, type Standing } from "../members/reconciler.ts";
import type { ShardQuestions } from "../link/shard-questions.ts";

/** A learner that lacks at most this many entries has caught up. About as many are in flight to a follower. */
const CAUGHT_UP_ENTRIES = 256;
/** How often a leader compares the group with its placement. */
const RECONCILE_TICKS = 5;
/** After this many minimum election timeouts without a leader, a replica asks whether it is still a member. */
const ASK_ELECTIONS = 8;

const NO_VOTERS: readonly NodeId[] = [];

/** The other nodes, as this one knows them. */
export interface Neighbours {
  readonly members: readonly MemberRecord[];
  /** False also for a node whose disk hangs, because it can neither store entries nor lead. */
  isConnected(id: NodeId): boolean;
}

export class GroupMembers {
  /**
   * The caught-up voters to which this leader may hand over for the sake of balance. There are none while the group
   * changes, because each new leader waits before its first step, and begins every snapshot anew.
   */
  lastingVoters: readonly NodeId[] = NO_VOTERS;
  readonly #raft: Raft;
  readonly #options: GroupOptions;
  readonly #questions: ShardQuestions;
  readonly #log: Logger;
  readonly #events: GroupEvents;
  readonly #closesEntry: () => boolean;
  readonly #emptied: (boot: ShardBoot) => void;
  #ledTicks = 0;
  #unledTicks = 0;
  /** The member that was asked last. */
  #asked = 0;
  /** The node whose answer is awaited; NO_NODE if there was a leader since the last question. */
  #awaited: NodeId = NO_NODE;
  /** If the data may be deleted: the index that the log must reach before this node votes again. Otherwise null. */
  #votesFrom: LogIndex | null = null;

  /**
   * `closesEntry` proposes the entry being filled, because its writers already know its index; false if Raft refuses
   * it. `emptied` is called when the shard has deleted its data.
   */
  constructor(
    raft: Raft,
    { options, log, events }: GroupContext,
    questions: ShardQuestions,
    closesEntry: () => boolean,
    emptied: (boot: ShardBoot) => void,
  ) {
    this.#raft = raft;
    this.#options = options;
    this.#questions = questions;
    this.#log = log;
    this.#events = events;
    this.#closesEntry = closesEntry;
    this.#emptied = emptied;
  }

  /**
   * Called at every tick. `leads`: this node executes the shard's operations. Returns the node to hand over to, or
   * NO_NODE.
   */
  tick(leads: boolean, aim: Aim, neighbours: Neighbours): NodeId {
    this.#ask(neighbours);
    this.#ledTicks = leads ? this.#ledTicks + 1 : 0;
    if (!leads) this.lastingVoters = NO_VOTERS;
    // Wait a while after an election, because at first the leader has heard only from the voters that elected it.
    const isDue = this.#ledTicks >= 2 * this.#options.electionTicks && this.#ledTicks % RECONCILE_TICKS === 0;
    return isDue ? this.#reconcile(aim, neighbours) : NO_NODE;
  }

  #ask({ members, isConnected }: Neighbours): void {
    const { id: self, shard, electionTicks } = this.#options;
    const isServed = this.#raft.isLed || this.#raft.lastIndex === 0;
    if (isServed) this.#awaited = NO_NODE;
    this.#unledTicks = isServed ? 0 : this.#unledTicks + 1;
    if (this.#unledTicks < ASK_ELECTIONS * electionTicks) return;
    this.#unledTicks = 0;
    const others = members.map(({ id }) => id).filter((id) => id !== self && isConnected(id));
    const next = others.find((id) => id > this.#asked) ?? others[0];
    if (next === undefined) return;
    this.#asked = next;
    this.#awaited = next;
    this.#events.frame(next, FrameType.membershipAsk, shard, () => undefined);
  }

  // ---- the leader

  #reconcile(aim: Aim, { members, isConnected }: Neighbours): NodeId {
    const raft = this.#raft;
    const { id: self, electionTicks } = this.#options;
    if (raft.configurationIndex > raft.commitIndex) return NO_NODE;
    const standingOf = (id: NodeId): Standing => {
      const progress = raft.progressOf(id);
      const { matchIndex, silentTicks } = progress ?? { matchIndex: -1, silentTicks: 0 };
      const isNear = matchIndex + CAUGHT_UP_ENTRIES >= raft.lastIndex;
      return {
        isHeard: isConnected(id) && silentTicks < electionTicks,
        // The node may have deleted its data before it was added as a learner (Raft.startGivingUp).
        hasCaughtUp: isNear && matchIndex >= raft.configurationIndex,
      };
    };
    const step = nextStep(self, raft.configuration, aim, standingOf);
    const { voters, learners } = raft.configuration;
    const isChanging = step !== null || learners.some((id) => standingOf(id).isHeard);
    const stays = (id: NodeId): boolean => aim.placed.length === 0 || aim.placed.includes(id);
    this.lastingVoters = isChanging ? NO_VOTERS : voters.filter((id) => stays(id) && standingOf(id).hasCaughtUp);
    if (step?.type === "configure") this.#configure(step.configuration, members);
    return step?.type === "handOver" ? step.to : NO_NODE;
  }

  #configure(configuration: Configuration, members: readonly MemberRecord[]): void {
    if (!this.#closesEntry()) return;
    const body = encodeConfiguration([
      ...configuration.voters.map((id) => memberOf(id, "voter", members)),
      ...configuration.learners.map((id) => memberOf(id, "learner", members)),
    ]);
    const proposed = this.#raft.proposeConfiguration(configuration, (index, term) =>
      configurationEntry(index, term, body),
    );
    if (typeof proposed === "string") return;
    const { shard } = this.#options;
    this.#log.info("the shard's members change", { shard, index: proposed.index, ...configuration });
    this.#events.wake();
  }

  /**
   * A replica asks whether it is still a member. Only a leader answers, because it knows which configuration is
   * committed.
   */
  asked(from: NodeId): void {
    const raft = this.#raft;
    const { configuration, configurationIndex: index } = raft;
    const isSure = raft.leads(raft.commitIndex) && raft.commitIndex >= index && index > 0;
    if (!isSure || isMember(configuration, from)) return;
    this.#events.frame(from, FrameType.farewell, this.#options.shard, (writer) =>
      FAREWELL.write({ index, term: raft.term }, writer),
    );
    this.#events.wake();
  }

  // ---- a replica that is not a member any more

  /** Ignores a farewell that this node has not asked for. */
  dismissed(from: NodeId, { index, term }: Farewell): void {
    if (from !== this.#awaited || !this.#raft.startGivingUp(index, term)) return;
    this.#awaited = NO_NODE;
    this.#votesFrom = index;
    this.#events.wake();
  }

  /** Called after Raft's work, including the term of the farewell, has been sent to the shard. */
  driven(): void {
    const votesFrom = this.#votesFrom;
    if (votesFrom === null) return;
    this.#votesFrom = null;
    const { shard } = this.#options;
    this.#log.info("the shard is no longer here and gives back its space", { shard, configuration: votesFrom });
    this.#questions.ask({ type: "empty", votesFrom }, (answer) => {
      if (answer.type === "emptied") return this.#emptied(answer.boot);
      this.#raft.installAbandoned();
    });
  }
}

/** Only the id is known of a member that has been removed from the list meanwhile. */
function memberOf(id: NodeId, role: ConfigurationMember["role"], members: readonly MemberRecord[]) {
  const { name, incarnation, peerAddress } = members.find((member) => member.id === id) ?? UNKNOWN;
  return { id, name, incarnation, peerAddress, role };
}

const UNKNOWN = { name: "", incarnation: "", peerAddress: "" };
