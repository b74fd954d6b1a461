/**
 * Announces what the use of one key will read (engine/cold-reads.ts): its version, and the pages of a collection. The
 * pages of a command are found by a *rehearsal*: it runs without effect until it misses a page, and again when that
 * has arrived. Earlier commands may still change the collection, which at worst makes the guess useless.
 *
 * An announcement invalidates the result of the store's last `find`. Shard thread.
 */
import { byteString } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { stampMs } from "../../core/stamp.ts";
import { type Announcement, together } from "../../engine/cold-reads.ts";
import { announceLookUp, type Need } from "../../engine/lsm/announce-tables.ts";
import { type Call, decodeCall, runCall } from "../../keys/collections/commands.ts";
import { type LeafSpan, subtreesOf } from "../../keys/collections/leaf-span.ts";
import type { KeyVersion, KeyVersions } from "../../keys/collections/versions.ts";
import { Refusal } from "../../keys/key-context.ts";
import { idOf } from "../../record/collections/head-format.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { ALL_RULES, rangeOf } from "../../record/command-format.ts";
import { errorResult } from "../../record/result.ts";
import { type CollectionKind, type FoundVersion, isCollection, VersionKind } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";

/** The `valueBytesMax` of a rehearsal, which ends long commands early. Those announce their leaves when they run. */
const REHEARSED_BYTES_MAX = 64 * 1024;
/** Enough for a path through both trees of a large collection, and a second one for a changed score. */
const REHEARSALS_MAX = 16;
const MEMBERS_MAX = 1024;
/** A page of a long read counts as so many look-ups, so that the read soon notices a cold collection. */
const PAGE_LOOK_UPS = 8;

const INTERRUPTED = new Refusal(errorResult("ABORTED", "the rehearsal cannot continue"));

/** Returns like `announceLookUp`. */
export function* announceKey(
  store: VersionStore,
  bucket: number,
  key: Uint8Array,
  need: Need,
): Announcement<Omit<FoundVersion, "value"> | null> {
  if (!store.cold.admitKey()) return null;
  const hash = murmur3(key, 0, key.length, bucket);
  const recent = store.memtables.find(bucket, key, 0, key.length, hash);
  return recent ?? (yield* announceLookUp(store.tree, bucket, key, hash, need));
}

/** For an encoded command on the collection of this key. */
export function* announceCall(store: VersionStore, bucket: number, key: Uint8Array, encoded: Uint8Array): Announcement {
  const found = yield* announceKey(store, bucket, key, "content");
  if (found === null || !isCollection(found.kind)) return;
  const head = found.valueBytes.slice(found.valueStart, found.valueEnd);
  const call = idOf(head) === "" ? null : decodeCall(rangeOf(encoded));
  if (call === null) return;
  const collection = { kind: found.kind as CollectionKind, head, pages: null, pageBytes: 0 };
  const version = { expiryMs: found.expiryMs, collection };
  const name = byteString(key);
  const calls = callsByMember(call).filter((_, at) => at === 0 || store.cold.admitBranch());
  yield* together(calls.map((one) => new Rehearsal(store, bucket, name, version).run(one)));
}

/** Implements `KeyVersions.announceLeaves` for a command that runs in the shard. */
export function announceLeaves(store: VersionStore, bucket: number, id: string, span: LeafSpan): boolean {
  const { cold } = store;
  cold.note(PAGE_LOOK_UPS);
  if (!cold.isCold) return false;
  cold.overlap([announceSpan(store, bucket, id, span)]);
  return true;
}

/** It takes one round for each level of the tree. */
function announceSpan(store: VersionStore, bucket: number, id: string, span: LeafSpan): Announcement {
  return together(
    subtreesOf(span).map(function* ({ number, from, to }): Announcement<unknown> {
      if (span.height === 1) return yield* announceKey(store, pageSpaceOf(bucket), pageKey(id, number), "metadata");
      const root = yield* announcePage(store, bucket, id, number);
      return root && (yield* announceSpan(store, bucket, id, { ...span, root, height: span.height - 1, from, to }));
    }),
  );
}

function* announcePage(
  store: VersionStore,
  bucket: number,
  id: string,
  number: number,
): Announcement<Uint8Array | null> {
  const found = yield* announceKey(store, pageSpaceOf(bucket), pageKey(id, number), "content");
  if (found?.kind !== VersionKind.value || !store.cold.admitBytes(found.valueEnd - found.valueStart)) return null;
  return found.valueBytes.slice(found.valueStart, found.valueEnd);
}

/** One call for each member of a list, so that their paths are followed together. Options precede the list. */
function callsByMember(call: Call): readonly Call[] {
  const { row, args } = call;
  const { memberArgs } = row;
  if (memberArgs === undefined) return [call];
  const calls: Call[] = [];
  for (let at = args.length - memberArgs; at >= 2 && calls.length < MEMBERS_MAX; at -= memberArgs)
    calls.push({ row, args: [args[0]!, args[1]!, ...args.slice(at, at + memberArgs)] });
  return calls;
}

/** The state below a command that sees one collection, and only those of its pages that have arrived. */
class Rehearsal implements KeyVersions {
  readonly clockMs: number;
  readonly valueBytesMax = REHEARSED_BYTES_MAX;
  readonly rules = ALL_RULES;
  readonly #store: VersionStore;
  readonly #bucket: number;
  readonly #name: string;
  readonly #version: KeyVersion;
  readonly #pages = new Map<number, Uint8Array | null>();
  /** The reads for which the last run was interrupted. They return whether another run can get further. */
  #missed: Announcement<boolean> | null = null;

  constructor(store: VersionStore, bucket: number, name: string, version: KeyVersion) {
    this.clockMs = stampMs(store.lastStamp);
    this.#store = store;
    this.#bucket = bucket;
    this.#name = name;
    this.#version = version;
  }

  *run(call: Call): Announcement {
    for (let count = 0; count < REHEARSALS_MAX; count++) {
      runCall(this, call);
      const missed = this.#missed;
      this.#missed = null;
      if (missed === null) return;
      yield;
      if (!(yield* missed)) return;
    }
  }

  page(_key: string, id: string, number: number): Uint8Array | null {
    if (!this.#pages.has(number)) this.#await(this.#fetchPage(id, number));
    return this.#pages.get(number) ?? null;
  }

  announceLeaves(id: string, span: LeafSpan): never {
    this.#await(this.#fetchLeaves(id, span));
    throw INTERRUPTED;
  }

  versionOf(key: string): KeyVersion | null {
    return key === this.#name ? this.#version : null;
  }

  nextSeed(): readonly [number, number, number] {
    return [0, 0, 0];
  }

  stringOf(): never {
    throw INTERRUPTED;
  }

  change(): void {}

  /** Interrupts the run, unless the reads end at once because a memtable has the page. */
  #await(reads: Announcement<boolean>): void {
    if (reads.next().done) return;
    this.#missed = reads;
    throw INTERRUPTED;
  }

  *#fetchPage(id: string, number: number): Announcement<boolean> {
    this.#pages.set(number, yield* announcePage(this.#store, this.#bucket, id, number));
    return true;
  }

  *#fetchLeaves(id: string, span: LeafSpan): Announcement<boolean> {
    yield* announceSpan(this.#store, this.#bucket, id, span);
    return false;
  }
}
