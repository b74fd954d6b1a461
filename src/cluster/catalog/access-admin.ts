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
import { awaited, awaitedAll, run, type Waiting } from "../../core/waiting.ts";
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
    run(this.#refresh(), done);
  }

  /** A change is visible at once on the node where it was made. */
  #command(type: CommandType, kind: AccessKind, name: string, value: Uint8Array, done: Done): void {
    this.#access.command(CATALOG_SHARD, type, utf8(accessKey(kind, name)), value, (result) => {
      if (result.kind === "error") done(result);
      else this.refresh(() => done(OK));
    });
  }

  /** The entries are used only if the census is the same before and after they are read. */
  *#refresh(): Waiting<Result> {
    const content = new AccessContent();
    const before = yield* this.#readInto(content, [ACCESS_CENSUS_KEY]);
    if (before !== OK) return before;
    this.#isConfirmed = true;
    if (content.version <= this.catalog.version) return OK;
    for (const kind of ACCESS_KINDS.toReversed()) {
      const read = yield* this.#readKind(content, kind);
      if (read !== OK) return read;
    }
    const census = new AccessContent();
    const after = yield* this.#readInto(census, [ACCESS_CENSUS_KEY]);
    if (after === OK && census.version === content.version) this.catalog.adopt(content);
    return after;
  }

  *#readKind(content: AccessContent, kind: AccessKind): Waiting<Result> {
    const pattern = utf8(`${accessKey(kind, "")}*`);
    let after: Uint8Array | null = null;
    do {
      let keys: readonly string[] = [];
      const page = yield* awaited<Result>((done) =>
        this.#access.page(CATALOG_SHARD, after, pattern, (result) => {
          // The bytes are valid only during the callback.
          if (result.kind === "page") keys = result.keys.map((key) => text(key));
          if (result.kind === "page") after = result.next?.slice() ?? null;
          done(result);
        }),
      );
      const read = page.kind === "page" ? yield* this.#readInto(content, keys) : page;
      if (read !== OK) return read;
    } while (after !== null);
    return OK;
  }

  *#readInto(content: AccessContent, keys: readonly string[]): Waiting<Result> {
    const results = yield* awaitedAll(keys, (key, answer: Done) =>
      this.#access.get(CATALOG_SHARD, utf8(key), (result) => {
        if (result.kind === "version") content.set(key, result.value);
        answer(result);
      }),
    );
    return errorAmong(results) ?? OK;
  }
}
