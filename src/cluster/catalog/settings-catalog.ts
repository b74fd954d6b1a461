/**
 * The settings that were changed for the whole cluster, as this node knows them: from its replica of shard 0, from the
 * result of its own change, or by asking. The highest revision applies. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { EMPTY_BYTES, text, utf8 } from "../../core/bytes/bytes.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { catching, type Waiting } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import {
  decodeSettings,
  encodeSettings,
  NO_SETTINGS,
  SETTINGS_KEY,
  type SettingChanges,
  type SettingsRecord,
} from "../../record/system/cluster-settings-format.ts";
import { awaitedOk } from "../api/request.ts";
import { catalogValue, type SystemAccess } from "./system-access.ts";

export class SettingsCatalog {
  onChange: (() => void) | null = null;
  readonly #system: () => SystemAccess;
  #record = NO_SETTINGS;

  /** `system` is not called before the node is complete. */
  constructor(system: () => SystemAccess) {
    this.#system = system;
  }

  get record(): SettingsRecord {
    return this.#record;
  }

  get values(): SettingChanges {
    return this.#record.values;
  }

  /** Takes changes that this node's replica of shard 0 has applied. */
  learn(changes: readonly SystemChange[]): void {
    for (const { key, value } of changes) {
      if (value !== null && key.length === SETTINGS_KEY.length && text(key) === SETTINGS_KEY) this.#adopt(value);
    }
  }

  /** After a success the changes are in `values`. */
  change(values: SettingChanges): Waiting {
    const changes = encodeSettings({ revision: 0, values });
    return awaitedOk((done) =>
      this.#system().command(CATALOG_SHARD, CommandType.changeSettings, EMPTY_BYTES, changes, (result) => {
        if (result.kind === "bytes") this.#adopt(result.bytes);
        done(result);
      }),
    );
  }

  /** Asks shard 0. After an error the known values stay. */
  *refresh(): Waiting {
    const value = yield* catching(catalogValue(this.#system(), utf8(SETTINGS_KEY)));
    if (value instanceof Uint8Array) this.#adopt(value);
  }

  #adopt(bytes: Uint8Array): void {
    const record = decodeSettings(bytes);
    if (record === null || record.revision <= this.#record.revision) return;
    this.#record = record;
    this.onChange?.();
  }
}
