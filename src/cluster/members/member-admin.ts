/**
 * Changes members by commands of the catalog. The leader of shard 0 stores the initial members and removes those that have left.
 * Every node keeps its own record current: its data directory, address and rack. Main thread only.
 */
import { utf8, viewOf } from "../../core/bytes/bytes.ts";
import type { Logger } from "../../env/environment.ts";
import { CommandType } from "../../record/command-format.ts";
import {
  type Admission,
  encodeAdmission,
  encodeMemberList,
  encodeRetirement,
  type MemberRecord,
} from "../../record/system/member-format.ts";
import type { Result } from "../../record/result.ts";
import type { SystemAccess } from "../catalog/bucket-admin.ts";
import type { Identity } from "./identity.ts";
import type { Members } from "./members.ts";

const CATALOG_SHARD = 0;

type Done = (result: Result) => void;

export class MemberAdmin {
  readonly #identity: Identity;
  readonly #members: Members;
  readonly #own: Admission;
  readonly #access: SystemAccess;
  readonly #log: Logger;
  #isBusy = false;
  #lastComplaint = "";

  /** `own`: this node's record as it should be. */
  constructor(identity: Identity, members: Members, own: Admission, access: SystemAccess, log: Logger) {
    this.#identity = identity;
    this.#members = members;
    this.#own = own;
    this.#access = access;
    this.#log = log;
  }

  /** Called regularly. `leadsCatalog`: this node leads shard 0. `departed`: leaving members without replicas. */
  tend(leadsCatalog: boolean, departed: readonly MemberRecord[]): void {
    if (this.#isBusy) return;
    const [gone] = departed;
    if (this.#members.version === 0) {
      if (leadsCatalog) this.#found();
    } else if (leadsCatalog && gone !== undefined) this.#forget(gone);
    else this.#tendOwn();
  }

  /** Admits a node, or changes the record of a member; integer: its id. */
  admit(name: string, admission: Admission, done: Done): void {
    this.#access.command(CATALOG_SHARD, CommandType.admitMember, utf8(name), encodeAdmission(admission), done);
  }

  /** Begins to remove a member: its replicas move, then it is forgotten. */
  retire({ id, name }: MemberRecord, forced: boolean, done: Done): void {
    const retirement = encodeRetirement({ id, forced });
    this.#access.command(CATALOG_SHARD, CommandType.retireMember, utf8(name), retirement, done);
  }

  /** A leaving member has no replicas any more. */
  #forget({ name, id }: MemberRecord): void {
    const value = new Uint8Array(4);
    viewOf(value).setUint32(0, id, true);
    this.#isBusy = true;
    this.#access.command(CATALOG_SHARD, CommandType.forgetMember, utf8(name), value, (result) => {
      if (result.kind !== "error") this.#log.info("a member has left the cluster", { name, id });
      this.#answered(result);
    });
  }

  #found(): void {
    const { nextId } = this.#members.catalogList;
    const list = encodeMemberList({ version: 0, nextId, members: this.#members.announcedList });
    this.#isBusy = true;
    this.#access.command(CATALOG_SHARD, CommandType.foundCluster, utf8("members"), list, (result) =>
      this.#answered(result),
    );
  }

  #tendOwn(): void {
    const { nodeId, nodeName } = this.#identity;
    const { incarnation, peerAddress, rack } = this.#own;
    const record = this.#members.catalogList.members.find(({ id }) => id === nodeId);
    if (record === undefined) return;
    if (record.incarnation === incarnation && record.peerAddress === peerAddress && record.rack === rack) return;
    this.#isBusy = true;
    this.admit(nodeName, this.#own, (result) => this.#answered(result));
  }

  #answered(result: Result): void {
    this.#isBusy = false;
    if (result.kind !== "error" || result.message === this.#lastComplaint) return;
    this.#lastComplaint = result.message;
    this.#log.warn("the catalog does not take what this node knows of members", { why: result.message });
  }
}
