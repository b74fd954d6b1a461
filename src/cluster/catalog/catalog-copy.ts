/**
 * Keeps the users, roles, token keys, revocations and cluster settings that this node knows in a file. With it a node
 * logs users in after a restart without a majority, even if it has no replica of shard 0. The file is written only in a
 * cluster that has a ring. Any newer state from the catalog replaces what was read from it. Main thread only.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../core/errors.ts";
import { encodeSettings, SETTINGS_KEY } from "../../record/system/cluster-settings-format.ts";
import { CATALOG_COPY_FILE, type CopiedCatalog } from "../../record/system/ring-format.ts";
import { AccessContent } from "./access-catalog.ts";
import type { NodeParts } from "../node-parts.ts";

/** The file is written as a whole, so a run of changes to many users may spend only a tenth of its time on it. */
const PAUSE_FACTOR = 9;
const PAUSE_MS_MAX = 1_000;

type Catalogs = Pick<NodeParts["records"], "access" | "settings">;
type CopyHost = Pick<NodeParts, "records" | "environment" | "ring" | "identity">;

export function copyOfCatalog({ access, settings }: Catalogs): CopiedCatalog {
  const stored = { key: SETTINGS_KEY, value: encodeSettings(settings.record) };
  return { expectedVersion: access.expectedVersion, entries: [...access.content.entries(), stored] };
}

/** Takes the users and the settings of a copy, unless the node knows newer ones. */
export function adoptCopy({ access, settings }: Catalogs, copy: CopiedCatalog): void {
  const content = new AccessContent();
  for (const { key, value } of copy.entries) content.set(key, value);
  access.adopt(content);
  access.expect(copy.expectedVersion);
  settings.learn(copy.entries.map(({ key, value }) => ({ key: utf8(key), value })));
}

export class CatalogCopy {
  readonly #node: CopyHost;
  /** The `#version` that is in the file. */
  #savedVersion = 0;
  #nextMs = 0;
  #hasFailed = false;

  /** Throws CORRUPTION if the file is damaged. */
  constructor(node: CopyHost) {
    const { identity, records } = node;
    this.#node = node;
    const saved = identity.readFile(CATALOG_COPY_FILE);
    if (saved !== null) {
      adoptCopy(records, saved);
      this.#savedVersion = this.#version;
    }
    records.access.onChange(() => this.save());
  }

  /** Writes the file if it is out of date. Called at every tick. */
  save(): void {
    const { ring, identity, environment } = this.#node;
    if (ring.current === null || this.#version === this.#savedVersion) return;
    const { clock, log } = environment;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#nextMs) return;
    const failure = caught(() => identity.saveFile(CATALOG_COPY_FILE, copyOfCatalog(this.#node.records)));
    if (!(failure instanceof EnvelopeError)) this.#savedVersion = this.#version;
    else if (!this.#hasFailed) log.error("the copy of the users could not be saved", { why: failure.message });
    this.#hasFailed = failure instanceof EnvelopeError;
    const endedMs = clock.monotonicMs();
    this.#nextMs = endedMs + Math.min(PAUSE_MS_MAX, this.#hasFailed ? Infinity : PAUSE_FACTOR * (endedMs - beganMs));
  }

  /** Each term only grows, so the sum changes whenever one of them does. */
  get #version(): number {
    const { access, settings } = this.#node.records;
    return access.version + access.expectedVersion + settings.record.revision;
  }
}
