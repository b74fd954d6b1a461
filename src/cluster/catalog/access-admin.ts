/**
 * Changes users, roles, token keys and revocations, and keeps this node's view of them current: a node with a replica
 * of shard 0 sees every change as it is applied; another node asks once a second whether there was one. Before the
 * first answer the node does not know whether there are any users. Main thread only.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { encodeWhole, u32 } from "../../core/bytes/message-fields.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import {
  ACCESS_CENSUS_KEY,
  ACCESS_KINDS,
  accessKey,
  type AccessKind,
  type AccessRecord,
  encodeAccessChange,
  type UserRecord,
} from "../../record/system/access-format.ts";
import { gather } from "../../core/waiting.ts";
import { CommandType } from "../../record/command-format.ts";
import { type Done, errorAmong, OK, type Result } from "../../record/result.ts";
import { type AccessCatalog, AccessContent } from "./access-catalog.ts";
import type { SystemAccess } from "./bucket-admin.ts";
import type { Features } from "../api/features.ts";

export class AccessAdmin {
  readonly catalog: AccessCatalog;
  readonly features: Features;
  readonly #access: SystemAccess;
  #isConfirmed = false;

  constructor(catalog: AccessCatalog, access: SystemAccess, features: Features) {
    this.catalog = catalog;
    this.features = features;
    this.#access = access;
  }

  /** Whether shard 0 has answered since this node started. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Creates an entry, or changes the one with this revision (0: there is none). ok, or CONFLICT. */
  change(kind: AccessKind, name: string, expected: number, record: AccessRecord, done: Done): void {
    const value = encodeAccessChange(kind, expected, record);
    this.#command(CommandType.changeAccess, kind, name, value, done);
  }

  /** Creates the very first user; ok, or CONFLICT. */
  found(name: string, user: UserRecord, done: Done): void {
    this.#command(CommandType.foundAccess, "users", name, encodeAccessChange("users", 0, user), done);
  }

  remove(kind: AccessKind, name: string, revision: number, done: Done): void {
    this.#command(CommandType.removeAccess, kind, name, encodeWhole(u32, revision), done);
  }

  /** Reads the entries of shard 0 if they have changed; ok, or the error. */
  refresh(done: Done): void {
    this.#census((before) => {
      if (!(before instanceof AccessContent)) return done(before);
      this.#isConfirmed = true;
      if (before.version <= this.catalog.version) done(OK);
      else this.#readAll(before, done);
    });
  }

  /** A change is visible at once on the node where it was made. */
  #command(type: CommandType, kind: AccessKind, name: string, value: Uint8Array, done: Done): void {
    this.#access.command(CATALOG_SHARD, type, utf8(accessKey(kind, name)), value, (result) => {
      if (result.kind === "error") done(result);
      else this.refresh(() => done(OK));
    });
  }

  #census(done: (content: AccessContent | Result) => void): void {
    this.#access.get(CATALOG_SHARD, utf8(ACCESS_CENSUS_KEY), (result) => {
      if (result.kind === "error") return done(result);
      const content = new AccessContent();
      if (result.kind === "version") content.set(ACCESS_CENSUS_KEY, result.value);
      done(content);
    });
  }

  /** Reads all entries. The result is used only if the census is the same before and after. */
  #readAll(content: AccessContent, done: Done): void {
    const prefixes = ACCESS_KINDS.map((kind) => accessKey(kind, ""));
    const next = (): void => {
      const prefix = prefixes.pop();
      if (prefix !== undefined) return this.#readKind(prefix, null, content, (r) => (r === OK ? next() : done(r)));
      this.#census((after) => {
        if (!(after instanceof AccessContent)) return done(after);
        if (after.version === content.version) this.catalog.adopt(content);
        done(OK);
      });
    };
    next();
  }

  #readKind(prefix: string, after: Uint8Array | null, content: AccessContent, done: Done): void {
    this.#access.page(CATALOG_SHARD, after, utf8(`${prefix}*`), (result) => {
      if (result.kind !== "page") return done(result);
      const behind = result.next?.slice() ?? null;
      const keys = result.keys.map((key) => text(key));
      this.#readEach(keys, content, (read) => {
        if (read !== OK || behind === null) done(read);
        else this.#readKind(prefix, behind, content, done);
      });
    });
  }

  #readEach(keys: readonly string[], content: AccessContent, done: Done): void {
    const read = (place: number, answer: Done): void =>
      this.#access.get(CATALOG_SHARD, utf8(keys[place]!), (result) => {
        if (result.kind === "version") content.set(keys[place]!, result.value);
        answer(result);
      });
    gather(keys.length, read, (results) => done(errorAmong(results) ?? OK));
  }
}
