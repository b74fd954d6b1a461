/**
 * Decides whether this node is outside its cluster. Such a node gives clients no address, no slots and not the role of
 * a master, so that they turn to the other nodes.
 *
 *   - A removed member is outside.
 *   - A node with a new directory is outside once a peer refuses it, or if the founding takes too long.
 *   - Any other node may be the sound one when a peer refuses it. It is outside only if it leads no shard, and either
 *     most members refuse it or no member is connected.
 *
 * Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { Founding } from "../members/founding.ts";
import { isAboutDirectoryOf } from "../members/peer-refusals.ts";
import type { MasterHost } from "./master-name.ts";

/** Clients wait for the founding for so many election timeouts. */
const FOUNDING_ELECTIONS_MAX = 5;
const REMOVED = "this node has been removed from the cluster";

export type ExclusionHost = Pick<MasterHost, "identity" | "times" | "members" | "transport" | "lanes">;

export class Exclusion {
  /** Why this node is outside its cluster; null if it is not, or does not know yet. */
  reason: string | null = null;
  /** Whether peers refuse its new directory, or most members refuse it. Then it cannot serve quorum buckets either. */
  isRefused = false;
  readonly #host: ExclusionHost;
  readonly #founding: Founding;
  /** The last reason of each peer that has refused this node and has not welcomed it since, by name. */
  readonly #refusals = new Map<string, string>();
  readonly #waiters: (() => void)[] = [];
  #tickCount = 0;

  constructor(host: ExclusionHost, founding: Founding) {
    this.#founding = founding;
    this.#host = host;
  }

  /** Returns `reason`. It waits only in the first election timeouts of a new directory. */
  *find(): Waiting<string | null> {
    this.#review();
    if (this.#isUndecided) yield (resume) => this.#waiters.push(resume);
    return this.reason;
  }

  refusedBy(peerName: string, why: string): void {
    // A peer that has lost its own directory says nothing about this node.
    if (isAboutDirectoryOf(peerName, why)) this.#refusals.delete(peerName);
    else this.#refusals.set(peerName, why);
    this.#review();
  }

  welcomedBy(peer: NodeId): void {
    this.#refusals.delete(this.#host.members.nameOf(peer) ?? "");
    this.#review();
  }

  tick(): void {
    this.#tickCount += 1;
    this.#review();
  }

  get #isUndecided(): boolean {
    return this.reason === null && !this.#founding.isOver;
  }

  #review(): void {
    const { identity, members, times } = this.#host;
    const isRemoved = members.get(identity.nodeId) === null;
    const refusal = isRemoved ? null : this.#refusal;
    const isLate = this.#tickCount >= FOUNDING_ELECTIONS_MAX * times.electionTicks;
    this.isRefused = refusal !== null && (!this.#founding.isOver || this.#isRefusedByMost);
    this.reason = isRemoved ? REMOVED : (refusal ?? (isLate ? this.#founding.obstacle : null));
    if (this.#waiters.length > 0 && !this.#isUndecided) for (const resume of this.#waiters.splice(0)) resume();
  }

  get #isRefusedByMost(): boolean {
    const all = this.#host.members.list();
    return 2 * all.filter(({ name }) => this.#refusals.has(name)).length > all.length;
  }

  get #refusal(): string | null {
    const { members, transport, lanes } = this.#host;
    if (this.#refusals.size === 0) return null;
    if (!this.#founding.isOver) return this.#founding.obstacle;
    const all = members.list();
    const name = all.find((member) => this.#refusals.has(member.name))?.name;
    if (name === undefined || lanes.some(({ group }) => group.isLeading)) return null;
    const isOutside = this.#isRefusedByMost || !all.some(({ id }) => transport.connected(id));
    return isOutside ? `${name} refuses this node: ${this.#refusals.get(name)}` : null;
  }
}
