/** The records of shard 0 that a node keeps in memory. Main thread only. */
import type { SystemChange } from "../bridge/shard-protocol.ts";
import { type MasterHost, MasterName } from "./health/master-name.ts";
import type { KnownRing } from "./members/known-ring.ts";
import { AccessCatalog } from "./catalog/access-catalog.ts";
import type { SystemAccess } from "./catalog/system-access.ts";
import type { Catalog } from "./catalog/catalog.ts";
import { KeyCatalog } from "./catalog/key-catalog.ts";
import { SettingsCatalog } from "./catalog/settings-catalog.ts";

interface RecordsHost extends MasterHost {
  readonly catalog: Catalog;
  readonly ring: KnownRing;
}

export class NodeRecords {
  readonly access = new AccessCatalog();
  readonly keys = new KeyCatalog();
  readonly settings: SettingsCatalog;
  readonly master: MasterName;
  readonly #node: RecordsHost;

  /** `system` is not called before the node is complete. */
  constructor(node: RecordsHost, system: () => SystemAccess) {
    this.#node = node;
    this.settings = new SettingsCatalog(system);
    this.master = new MasterName(node, system);
  }

  /** Takes changes that this node's replica has applied. `isWhole`: the changes list every key that exists. */
  learn(changes: readonly SystemChange[], isWhole: boolean): void {
    const { catalog, ring, members } = this.#node;
    for (const change of changes) catalog.learn(change);
    if (isWhole) catalog.forgetAbsent(changes);
    for (const record of [ring, members, this.settings, this.keys, this.master, this.access])
      record.learn(changes, isWhole);
  }
}
