/**
 * Users, roles, token keys and revocations, as this node knows them: as applied by its own replica of shard 0, or, on a
 * node without one, as last read there (access-admin.ts), or as a peer knows them (catalog-relay.ts). The newest view
 * is used.
 *
 * Invariant: the version only grows, and two views of one version are equal. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { text } from "../../core/bytes/bytes.ts";
import {
  ACCESS_CENSUS_KEY,
  ACCESS_KINDS,
  type AccessCensus,
  accessKey,
  accessKeyOf,
  decodeAccessCensus,
  decodeAccessRecord,
  encodeAccessCensus,
  encodeAccessRecord,
  type Revocation,
  type RoleRecord,
  type TokenKeyRecord,
  type UserRecord,
} from "../../record/system/access-format.ts";

/** Entries by name. */
export class AccessContent {
  census: AccessCensus | null = null;
  readonly users = new Map<string, UserRecord>();
  readonly roles = new Map<string, RoleRecord>();
  readonly tokenKeys = new Map<string, TokenKeyRecord>();
  readonly revocations = new Map<string, Revocation>();

  get version(): number {
    return this.census?.version ?? 0;
  }

  clear(): void {
    this.census = null;
    for (const kind of [this.users, this.roles, this.tokenKeys, this.revocations]) kind.clear();
  }

  /** The content in the form that `set` takes. */
  *entries(): Generator<{ readonly key: string; readonly value: Uint8Array }> {
    if (this.census !== null) yield { key: ACCESS_CENSUS_KEY, value: encodeAccessCensus(this.census) };
    for (const kind of ACCESS_KINDS) {
      for (const [name, record] of this[kind])
        yield { key: accessKey(kind, name), value: encodeAccessRecord(kind, record) };
    }
  }

  /** Takes one entry of the system bucket of shard 0; ignores other keys. */
  set(key: string, value: Uint8Array | null): void {
    if (key === ACCESS_CENSUS_KEY) {
      this.census = value === null ? null : decodeAccessCensus(value);
      return;
    }
    const entry = accessKeyOf(key);
    if (entry === null) return;
    const { kind, name } = entry;
    if (value === null) this[kind].delete(name);
    else if (kind === "users") this.users.set(name, decodeAccessRecord("users", value));
    else if (kind === "roles") this.roles.set(name, decodeAccessRecord("roles", value));
    else if (kind === "tokenKeys") this.tokenKeys.set(name, decodeAccessRecord("tokenKeys", value));
    else this.revocations.set(name, decodeAccessRecord("revocations", value));
  }
}

export class AccessCatalog {
  readonly #applied = new AccessContent();
  #current = this.#applied;
  #toldVersion = 0;
  #expectedVersion = 0;
  readonly #listeners: (() => void)[] = [];

  get content(): AccessContent {
    return this.#current;
  }

  /** The view of this node's own replica, which may be older. */
  get applied(): AccessContent {
    return this.#applied;
  }

  /** The number of changes; 0 if this node has never known any users. */
  get version(): number {
    return this.#current.version;
  }

  /** Whether this view is older than users that are known to exist, or that are about to be created. */
  get isBehind(): boolean {
    return this.version < this.#expectedVersion;
  }

  get expectedVersion(): number {
    return this.#expectedVersion;
  }

  /** Notes that the users have reached this version, or soon will. */
  expect(version: number): void {
    if (version <= this.#expectedVersion) return;
    this.#expectedVersion = version;
    if (this.isBehind) for (const run of this.#listeners) run();
  }

  /** Runs after every change. */
  onChange(run: () => void): void {
    this.#listeners.push(run);
  }

  /** Takes changes that this node's replica of shard 0 has applied. `isWhole`: they list every key that exists. */
  learn(changes: readonly SystemChange[], isWhole: boolean): void {
    if (isWhole) {
      // Keep the known view until the new one is as recent.
      if (this.#current === this.#applied) this.#current = copyOf(this.#applied);
      this.#applied.clear();
    }
    for (const { key, value } of changes) this.#applied.set(text(key), value);
    this.#look(this.#applied);
  }

  /** Takes a complete, consistent view that was read from shard 0, by this process, an earlier one or a peer. */
  adopt(content: AccessContent): void {
    this.#look(content);
  }

  #look(content: AccessContent): void {
    if (content.version < this.#current.version) return;
    this.#current = content;
    if (content.version === this.#toldVersion) return;
    this.#toldVersion = content.version;
    for (const run of this.#listeners) run();
  }
}

function copyOf(content: AccessContent): AccessContent {
  const copy = new AccessContent();
  copy.census = content.census;
  for (const kind of ACCESS_KINDS) {
    const into: Map<string, unknown> = copy[kind];
    for (const [name, record] of content[kind]) into.set(name, record);
  }
  return copy;
}
