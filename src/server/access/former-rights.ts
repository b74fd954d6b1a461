/**
 * Rights name a bucket, but a snapshot reads the bucket that had the name at its moment. If that bucket has been
 * dropped or emptied since, the name may have gone to another tenant. So a user must also have had the right while the
 * old bucket existed: at the snapshot's moment, or by entries of the catalog that are older than the bucket's end.
 * Main thread only.
 */
import { bucketKey, decodeBucketEntry, FENCE_PREFIX, PENDING_PREFIX } from "../../record/system/catalog-format.ts";
import type { Moments, PastGuard, PinnedRead } from "../../cluster/moments/moments.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { isAbove, type Stamp, stampNumber, stampOf } from "../../core/stamp.ts";
import { promised } from "../../core/waiting.ts";
import {
  ACCESS_CENSUS_KEY,
  decodeAccessRecord,
  type Grant,
  Right,
  ROLE_PREFIX,
  type RoleRecord,
  USER_PREFIX,
} from "../../record/system/access-format.ts";
import { rangeOf } from "../../record/command-format.ts";
import { type Done, errorResult, OK, type StampedResult } from "../../record/result.ts";
import type { Access } from "./access.ts";
import { userIdOf } from "./connection-login.ts";
import { ANYBODY, NOBODY, Principal } from "./principal.ts";
import { allGrants } from "./roles.ts";

const REMEMBERED_MAX = 4_096;
const FORBIDDEN = errorResult(
  "FORBIDDEN",
  "the bucket was dropped or emptied after this snapshot, and this user could not read it before",
);

/** Reads the catalog in one of its states. */
type Entries = (key: string) => Promise<StampedResult | null>;

export class FormerRights implements PastGuard {
  readonly #access: Access;
  readonly #moments: Pick<Moments, "catalogEntry">;
  /**
   * Ids of buckets that still existed after the last change of users, so that the present rights were rights to them.
   */
  readonly #outliving = new Set<number>();
  /** By moment, bucket and user. */
  readonly #principals = new Map<string, Promise<Principal>>();

  constructor(access: Access, moments: Pick<Moments, "catalogEntry">) {
    this.#access = access;
    this.#moments = moments;
    access.admin.catalog.onChange(() => this.#forget());
  }

  check(read: PinnedRead, done: Done): void {
    if (this.#outliving.has(read.id)) return done(OK);
    const label = `${stampNumber(read.stamp)}/${read.id}/${read.owner}`;
    const known = this.#principals.get(label);
    if (known === undefined && this.#principals.size >= REMEMBERED_MAX) this.#forget();
    const principal = known ?? this.#principalFor(read);
    this.#principals.set(label, principal);
    principal.then(
      (former) => done(former.may(Right.read, read.name, rangeOf(read.key)) ? OK : FORBIDDEN),
      (cause: unknown) => {
        if (!(cause instanceof EnvelopeError)) throw cause;
        this.#principals.delete(label);
        done(errorResult(cause.code, cause.message));
      },
    );
  }

  #forget(): void {
    this.#outliving.clear();
    this.#principals.clear();
  }

  /** The rights that the user had while the bucket existed. The present rights have been checked before. */
  async #principalFor({ owner, stamp, name, id }: PinnedRead): Promise<Principal> {
    const { version, users } = this.#access.content;
    const userId = userIdOf(owner);
    const [user] = [...users].find(([, record]) => record.id === userId) ?? [];
    if (user === undefined) return NOBODY;
    // These rights open every snapshot through BACKUP READ too.
    if (this.#access.principalNamed(user)?.mayEverywhere(Right.cluster | Right.read) === true) return ANYBODY;
    const present = await this.#entry(bucketKey(name), null);
    if (decodeBucketEntry(name, present?.value ?? null)?.id === id) {
      if (this.#access.content.version === version) this.#outliving.add(id);
      return ANYBODY;
    }
    const atMoment: Entries = (key) => this.#entry(utf8(key), stamp);
    if ((await atMoment(ACCESS_CENSUS_KEY)) === null) return ANYBODY;
    const states = [atMoment, await this.#beforeEndOf(id)];
    const grants = await Promise.all(states.map((entries) => grantsIn(entries, user, userId)));
    return new Principal(user, true, grants.flat(), null);
  }

  /**
   * The present entries that have not changed since the bucket ended. The fence is written before the pending entry is
   * removed.
   */
  async #beforeEndOf(id: number): Promise<Entries> {
    const now: Entries = (key) => this.#entry(utf8(key), null);
    const end = (await now(`${PENDING_PREFIX}${id}`)) ?? (await now(`${FENCE_PREFIX}${id}`));
    return async (key) => {
      const entry = await now(key);
      return end !== null && entry !== null && isAbove(stampOf(end), stampOf(entry)) ? entry : null;
    };
  }

  #entry(key: Uint8Array, stamp: Stamp | null): Promise<StampedResult | null> {
    return promised(this.#moments.catalogEntry(key, stamp));
  }
}

async function grantsIn(entries: Entries, name: string, userId: number): Promise<readonly Grant[]> {
  const entry = await entries(`${USER_PREFIX}${name}`);
  const user = entry === null ? null : decodeAccessRecord("users", entry.value);
  if (user?.id !== userId) return [];
  const roles = new Map<string, RoleRecord>();
  for (const role of user.roles) {
    const found = await entries(`${ROLE_PREFIX}${role}`);
    if (found !== null) roles.set(role, decodeAccessRecord("roles", found.value));
  }
  return allGrants(user, roles);
}
