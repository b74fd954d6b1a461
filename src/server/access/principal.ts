/**
 * The user of a connection and the user's rights, prepared for the check that every command makes. A principal never
 * changes. When rights change, the connections get a new one (client-port.ts).
 *
 * A right on a key comes from any grant whose pattern matches the bucket and whose prefix matches the key. A right on a
 * bucket as a whole (to list, count or empty its keys, to create or drop it) comes only from grants without a prefix.
 * Everything else is denied. Rights of several grants add up. The rights of a token are limited by both its user and
 * its own limits.
 */
import { byteString, utf8 } from "../../core/bytes/bytes.ts";
import { globMatches } from "../../core/text/glob.ts";
import { commonPrefixes, leastPrefixes } from "../../indexing/definition.ts";
import { ALL_RIGHTS, type Grant, Right } from "../../record/system/access-format.ts";
import { type ByteRange, rangeOf } from "../../record/command-format.ts";

const ALL_KEYS: readonly string[] = [""];

export class Principal {
  /** The user's name; empty before a login. */
  readonly name: string;
  readonly isLoggedIn: boolean;
  readonly grants: readonly Grant[];
  /** Rights on all keys of all buckets. */
  readonly #everywhere: number;
  readonly #limit: Principal | null;
  /** The grants for the bucket that was checked last. */
  #bucket: string | null = null;
  #inBucket: readonly Grant[] = [];

  constructor(name: string, isLoggedIn: boolean, grants: readonly Grant[], limit: Principal | null) {
    this.name = name;
    this.isLoggedIn = isLoggedIn;
    this.grants = grants;
    this.#limit = limit;
    let everywhere = 0;
    for (const { bucket, prefix, rights } of grants) if (bucket === "*" && prefix.length === 0) everywhere |= rights;
    this.#everywhere = everywhere;
  }

  /** The limits of the token with which the user has logged in; null if there are none. */
  get limits(): readonly Grant[] | null {
    return this.#limit?.grants ?? null;
  }

  /** Whether all of `rights` are granted on a key, or (null) on the whole bucket. */
  may(rights: number, bucket: string, key: ByteRange | null): boolean {
    if (this.#limit !== null && !this.#limit.may(rights, bucket, key)) return false;
    if ((this.#everywhere & rights) === rights) return true;
    let granted = this.#everywhere;
    for (const grant of this.#of(bucket)) if (reaches(grant.prefix, key)) granted |= grant.rights;
    return (granted & rights) === rights;
  }

  mayRead(bucket: string, key: Uint8Array): boolean {
    return this.may(Right.read, bucket, rangeOf(key));
  }

  /** The prefixes of the keys that the user may read in a bucket, as byte strings. */
  readablePrefixes(bucket: string): readonly string[] {
    if (this.mayEverywhere(Right.read)) return ALL_KEYS;
    const grants = this.#of(bucket).filter(({ rights }) => (rights & Right.read) !== 0);
    const own = leastPrefixes(grants.map(({ prefix }) => byteString(prefix)));
    return this.#limit === null ? own : commonPrefixes(own, this.#limit.readablePrefixes(bucket));
  }

  /** Whether all of `rights` are granted on every key of every bucket. */
  mayEverywhere(rights: number): boolean {
    return (this.#everywhere & rights) === rights && (this.#limit?.mayEverywhere(rights) ?? true);
  }

  /** Whether any of `rights` is granted anywhere. */
  hasAny(rights: number): boolean {
    if (this.#limit !== null && !this.#limit.hasAny(rights)) return false;
    return this.grants.some((grant) => (grant.rights & rights) !== 0);
  }

  /** A user without any right gets no share of common resources, such as snapshots and sessions. */
  get hasRights(): boolean {
    return this.hasAny(ALL_RIGHTS);
  }

  /** Whether the user has any right in this bucket. To others the bucket seems not to exist. */
  sees(bucket: string): boolean {
    if (this.#limit !== null && !this.#limit.sees(bucket)) return false;
    return this.#of(bucket).some((grant) => (grant.rights & ~Right.cluster) !== 0);
  }

  #of(bucket: string): readonly Grant[] {
    if (bucket !== this.#bucket) {
      const name = utf8(bucket);
      this.#inBucket = this.grants.filter((grant) => grant.bucket === bucket || globMatches(utf8(grant.bucket), name));
      this.#bucket = bucket;
    }
    return this.#inBucket;
  }
}

const EVERYTHING: Grant = { bucket: "*", prefix: new Uint8Array(0), rights: ALL_RIGHTS };

/** The principal of all connections to an open node. */
export const ANYBODY = new Principal("default", true, [EVERYTHING], null);

/** The principal before a login. */
export const NOBODY = new Principal("", false, [], null);

function reaches(prefix: Uint8Array, key: ByteRange | null): boolean {
  const { length } = prefix;
  if (length === 0) return true;
  if (key === null || key.end - key.start < length) return false;
  for (let i = 0; i < length; i++) if (prefix[i] !== key.bytes[key.start + i]) return false;
  return true;
}
