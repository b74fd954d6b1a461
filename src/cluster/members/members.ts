/**
 * The members of the cluster, as this node knows them: the newest list that its own replica of shard 0 has applied or
 * that another node has sent, and the address of each member. Stored in `node.meta`.
 *
 * Invariants: the version only grows, and lists of one version are equal on all nodes. A member that the catalog has
 * not bound to a data directory yet is bound here to the first directory that connects under its name, and this is on
 * disk before it takes effect.
 *
 * A member's address is that of this node's settings, unless the member has moved away from it. Otherwise it is the one
 * that the member reports, or that of the catalog. So settings that lead through a proxy are respected, and outdated
 * ones do no harm. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Logger } from "../../env/environment.ts";
import {
  type Census,
  CENSUS_KEY,
  decodeCensus,
  decodeMemberRecord,
  decodePlacement,
  MEMBER_PREFIX,
  type MemberList,
  type MemberRecord,
  ORIGIN_KEY,
  PLACEMENT_KEY,
  type StoredPlacement,
} from "../../record/system/member-format.ts";
import type { PeerAddress } from "../api/cluster-settings.ts";
import type { FormerAddress } from "./identity-format.ts";
import type { Identity } from "./identity.ts";
import {
  type AddedShards,
  decodeAddedShards,
  loggedCountOf,
  SHARDS_KEY,
} from "../../record/system/added-shards-format.ts";

/** The number of former addresses that are remembered for a member. */
const FORMER_ADDRESSES_MAX = 8;

export class Members {
  readonly #identity: Identity;
  readonly #addresses: ReadonlyMap<string, string>;
  readonly #log: Logger;
  readonly #listeners: (() => void)[] = [];
  #list: MemberList;
  #records: readonly MemberRecord[] = [];
  readonly #byId = new Map<number, MemberRecord>();
  /** The list that this node's own replica of shard 0 has applied; another node may have sent a newer one. */
  readonly #applied = new Map<string, MemberRecord>();
  #census: Census | null = null;
  #placement: StoredPlacement | null = null;
  #shards: AddedShards | null = null;
  #origin: string | null = null;
  /** Addresses that members report and the catalog does not have yet. */
  readonly #announced = new Map<number, string>();
  #former: readonly FormerAddress[];

  /** `peers`: the addresses of members in this node's settings. */
  constructor(identity: Identity, peers: readonly PeerAddress[], log: Logger) {
    this.#identity = identity;
    this.#addresses = new Map(peers.map(({ name, address }) => [name, address]));
    this.#log = log;
    this.#list = identity.members;
    this.#former = identity.formerAddresses;
    this.#look();
  }

  /** The number of changes in the catalog; 0 for the list of the initial members. */
  get version(): number {
    return this.#list.version;
  }

  /** The members, by ascending id. */
  list(): readonly MemberRecord[] {
    return this.#records;
  }

  get(id: NodeId): MemberRecord | null {
    return this.#byId.get(id) ?? null;
  }

  nameOf(id: number): string | null {
    return this.#byId.get(id)?.name ?? null;
  }

  /** The list as the catalog has it, without this node's own addresses and bindings. */
  get catalogList(): MemberList {
    return this.#list;
  }

  /** The number of shards in the list, including those that are not usable yet. */
  get shardCount(): number {
    const { shards } = this.#list;
    return shards === undefined ? this.#identity.shardCount : loggedCountOf(shards);
  }

  /** Whether this id belonged to a former member. */
  isForgotten(id: number): boolean {
    return id > 0 && id < this.#list.nextId && !this.#byId.has(id);
  }

  /** Runs after every change. */
  onChange(run: () => void): void {
    this.#listeners.push(run);
  }

  /** Takes a list if it is newer; false if it is not, or belongs to another cluster. */
  adopt(list: MemberList): boolean {
    if (list.version <= this.#list.version || this.#contradicts(list)) return false;
    for (const { id, peerAddress } of list.members) {
      const known = this.#catalogAddress(id);
      if (known === peerAddress) continue;
      this.#moved(id, known, peerAddress);
      this.#announced.delete(id);
    }
    this.#list = list;
    this.#save();
    this.#changed();
    return true;
  }

  /** Takes the address that a member reports when it connects; it is empty if the member reports none. */
  announced(id: NodeId, address: string): void {
    const known = this.#announced.get(id) ?? this.#catalogAddress(id);
    if (address === "" || address === known) return;
    this.#announced.set(id, address);
    if (known !== "") {
      this.#log.info("a member has moved", { name: this.nameOf(id), from: known, to: address });
      this.#moved(id, known, address);
      this.#save();
    }
    this.#changed();
  }

  /** The members for the catalog, with the addresses that they report. */
  get announcedList(): readonly MemberRecord[] {
    return this.#records.map((record) => ({
      ...record,
      peerAddress: this.#announced.get(record.id) ?? record.peerAddress,
    }));
  }

  /** The address that this node reports to others: the one in `peers`, or else the one where it listens. */
  ownAddress(listening: string): string {
    return this.#addresses.get(this.#identity.nodeName) ?? listening;
  }

  #catalogAddress(id: number): string {
    return this.#list.members.find((member) => member.id === id)?.peerAddress ?? "";
  }

  /** Remembers that a member has left the address `from` (empty if it had none), so settings with it are outdated. */
  #moved(id: number, from: string, to: string): void {
    const others = this.#former.filter((one) => one.id !== id);
    const left = [...this.#former.filter((one) => one.id === id).map(({ address }) => address), from];
    const addresses = [...new Set(left)].filter((address) => address !== "" && address !== to);
    this.#former = [...others, ...addresses.slice(-FORMER_ADDRESSES_MAX).map((address) => ({ id, address }))];
  }

  #save(): void {
    const failure = caught(() => this.#identity.saveMembers(this.#list, this.#former));
    // A warning is enough: any member can send the list again, and after a restart it only says which nodes to dial.
    if (failure instanceof EnvelopeError)
      this.#log.warn("the list of members could not be saved", { why: failure.message });
  }

  /** Takes changes that this node's replica of shard 0 has applied. `isWhole`: they list every key that exists. */
  learn(changes: readonly SystemChange[], isWhole: boolean): void {
    if (isWhole) {
      this.#applied.clear();
      this.#census = this.#placement = this.#shards = this.#origin = null;
    }
    for (const { key, value } of changes) {
      const name = text(key);
      if (name === CENSUS_KEY && value !== null) this.#census = decodeCensus(value);
      if (name === PLACEMENT_KEY && value !== null) this.#placement = decodePlacement(value);
      if (name === SHARDS_KEY && value !== null) this.#shards = decodeAddedShards(value);
      if (name === ORIGIN_KEY && value !== null) this.#origin = text(value);
      if (!name.startsWith(MEMBER_PREFIX)) continue;
      if (value === null) this.#applied.delete(name.slice(MEMBER_PREFIX.length));
      else this.#applied.set(name.slice(MEMBER_PREFIX.length), decodeMemberRecord(value));
    }
    if (this.#census === null || this.#census.version <= this.version) return;
    const { stayingCount: _stayingCount, ...counts } = this.#census;
    const members = [...this.#applied.values()].sort((a, b) => a.id - b.id);
    this.adopt({
      ...counts,
      members,
      ...(this.#placement && { placement: this.#placement }),
      ...(this.#shards && { shards: this.#shards }),
      ...(this.#origin && { origin: this.#origin }),
    });
  }

  /**
   * Whether a member connects from the data directory to which it is bound. The first directory is bound durably, so a
   * wiped disk cannot return under its old name.
   */
  bind(id: number, incarnation: string): boolean {
    const member = this.#byId.get(id);
    if (member === undefined) return false;
    if (member.incarnation !== "") return member.incarnation === incarnation;
    this.#identity.saveHeard(id, incarnation);
    this.#changed();
    return true;
  }

  /** Whether a list has another data directory under this node's name: then it belongs to another cluster. */
  replacesOwnDirectory({ members }: MemberList): boolean {
    const { nodeName, incarnation } = this.#identity;
    const own = members.find(({ name }) => name === nodeName)?.incarnation ?? "";
    return own !== "" && own !== incarnation;
  }

  /**
   * Whether a list contradicts the known one: an id is given once, to one name, bound to one data directory, and never
   * again. This distinguishes clusters with the same name and initial members, whose cluster ids are equal.
   */
  #contradicts({ nextId, members }: MemberList): boolean {
    const { nodeId, nodeName, incarnation } = this.#identity;
    const own = { id: nodeId, name: nodeName, incarnation };
    const known = new Map([...this.#list.members, own].map((record) => [record.id, record]));
    const isOther = ({ id, name, incarnation: bound }: MemberRecord): boolean => {
      const here = known.get(id);
      if (here === undefined) return id < this.#list.nextId;
      return here.name !== name || (here.incarnation !== "" && bound !== "" && here.incarnation !== bound);
    };
    return nextId < this.#list.nextId || members.some(isOther);
  }

  #changed(): void {
    this.#look();
    for (const run of this.#listeners) run();
  }

  #look(): void {
    const { heard } = this.#identity;
    this.#records = this.#list.members.map((record) => ({
      ...record,
      incarnation: record.incarnation === "" ? (heard.get(record.id) ?? "") : record.incarnation,
      peerAddress: this.#addressOf(record),
    }));
    this.#byId.clear();
    for (const record of this.#records) this.#byId.set(record.id, record);
  }

  #addressOf({ id, name, peerAddress }: MemberRecord): string {
    const setting = this.#addresses.get(name);
    const isLeft = id !== this.#identity.nodeId && this.#former.some((one) => one.id === id && one.address === setting);
    return setting === undefined || isLeft ? (this.#announced.get(id) ?? peerAddress) : setting;
  }
}
