/**
 * The number of replicas of each shard. It is an entry of the catalog, so that all leaders agree. Its first value is the setting
 * of the node that leads shard 0; later differences of settings have no effect. Main thread only.
 */
import { EMPTY_BYTES, viewOf } from "../../core/bytes/bytes.ts";
import type { Logger } from "../../env/environment.ts";
import { CommandType } from "../../record/command-format.ts";
import { errorResult, type Result } from "../../record/result.ts";
import type { SystemAccess } from "../catalog/bucket-admin.ts";
import type { FeatureAgreement } from "./feature-agreement.ts";
import { Feature } from "../api/features.ts";
import type { Members } from "./members.ts";

const CATALOG_SHARD = 0;

export class ReplicationAdmin {
  readonly #members: Members;
  readonly #features: FeatureAgreement;
  readonly #access: SystemAccess;
  readonly #setting: number;
  readonly #log: Logger;
  #isBusy = false;
  /** The difference that was last logged. */
  #complaint = 0;

  constructor(members: Members, features: FeatureAgreement, access: SystemAccess, setting: number, log: Logger) {
    this.#members = members;
    this.#features = features;
    this.#access = access;
    this.#setting = setting;
    this.#log = log;
  }

  /** Called regularly. `leadsCatalog`: this node leads shard 0. */
  tend(leadsCatalog: boolean): void {
    const { version, replicationFactor } = this.#members.catalogList;
    if (replicationFactor !== undefined) return this.#compare(replicationFactor);
    if (!leadsCatalog || version === 0 || this.#isBusy || !this.#features.isAgreed(Feature.replicationChange)) return;
    this.#isBusy = true;
    this.#set(this.#setting, () => {
      this.#isBusy = false;
    });
  }

  /** ok when the catalog has the number; replicas are added or removed afterwards. */
  change(replicationFactor: number, done: (result: Result) => void): void {
    const missing = this.#features.missingOn(Feature.replicationChange);
    if (this.#features.isAgreed(Feature.replicationChange)) return this.#set(replicationFactor, done);
    const why = `these members have not said yet that their build knows this change: ${missing.join(", ")}`;
    done(errorResult("UNAVAILABLE", `${why}; upgrade or start them`));
  }

  #set(replicationFactor: number, done: (result: Result) => void): void {
    const value = new Uint8Array(4);
    viewOf(value).setUint32(0, replicationFactor, true);
    this.#access.command(CATALOG_SHARD, CommandType.setReplication, EMPTY_BYTES, value, done);
  }

  #compare(replicationFactor: number): void {
    if (replicationFactor === this.#setting || replicationFactor === this.#complaint) return;
    this.#complaint = replicationFactor;
    const advice = "the cluster's number counts; change it with MEMBER REPLICAS";
    this.#log.warn("replicationFactor differs from that of the cluster", {
      setting: this.#setting,
      cluster: replicationFactor,
      advice,
    });
  }
}
