/**
 * The libraries of the cluster as this node has loaded them, and their changes. A call uses this copy while its lease
 * lasts (node/library-catalog.ts), and otherwise waits for a read of the catalog. Main thread only.
 */
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { awaited, catching, run, type Waiting } from "../../../core/waiting.ts";
import { encodeLibraries, librariesIn } from "../../../record/rdb/value-format.ts";
import { LIBRARIES_BYTES_MAX, librariesHash } from "../../../record/system/library-format.ts";
import { DRIFT_MS, LEASE_MS, LibraryCatalog } from "../node/library-catalog.ts";
import { FUNCTIONS_MAX, type Library, type LibraryFunction, libraryName, loadLibrary, refusal } from "./library.ts";
import type { ScriptHost } from "./scheduler.ts";

const LIBRARIES_MAX = 256;
const HELD_BYTES_MAX = 64 * 1024 * 1024;
const CONFLICTS_MAX = 64;
/** The arguments of the FUNCTION commands that wait for their turn, for one client. */
const WAITING_BYTES_MAX = 8 * LIBRARIES_BYTES_MAX;
const TOO_MANY_WAITING = new EnvelopeError("OVERLOADED", "too many FUNCTION commands of this connection are waiting");

/** Returns the libraries that stay beside the added ones. Throws to refuse the change. */
export type Keeping = (present: readonly Library[], addedNames: readonly string[]) => readonly Library[];

export class Functions {
  libraries: readonly Library[] = [];
  readonly #host: ScriptHost;
  /** The functions by their names in lower case. */
  #named = new Map<string, LibraryFunction>();
  #hash = "";
  /** When this node first read the libraries with that hash. */
  #hashSeenMs = 0;
  /** The start of the read that gave the lease. */
  #readMs = Number.NEGATIVE_INFINITY;
  #changeCount = 0;
  /** Those who wait for the next read. Null while no read is under way. */
  #waiting: ((error: unknown) => void)[] | null = null;
  /** For each client with an unfinished FUNCTION command, the commands behind it. */
  readonly #turns = new Map<object, { readonly next: (() => void)[]; byteCount: number }>();
  #part: LibraryCatalog | null = null;

  constructor(host: ScriptHost) {
    this.#host = host;
  }

  /** From the first call on, this node learns of changes at once, so it has the functions that followers forward. */
  follow(): LibraryCatalog {
    if (this.#part !== null) return this.#part;
    this.#part = this.#host.coordinator.partOf(LibraryCatalog);
    this.#part.onChange.push(() => {
      this.#changeCount += 1;
      this.#readMs = Number.NEGATIVE_INFINITY;
      this.#readSoon();
    });
    return this.#part;
  }

  /** The function for a client's call, or null if the call has to wait for `fetch`. */
  forCall(client: object, name: string): LibraryFunction | null {
    this.follow().counts.function_calls += 1;
    const ageMs = this.#host.clock.monotonicMs() - this.#readMs;
    if (ageMs >= LEASE_MS || this.#turns.has(client)) return null;
    if (ageMs > LEASE_MS / 2) this.#readSoon();
    return this.named(name);
  }

  named(name: string): LibraryFunction | null {
    return this.#named.get(name.toLowerCase()) ?? null;
  }

  /** The function that a follower has chosen. Its `sha` names the code, so it needs no lease. */
  withSha(sha: string): LibraryFunction | null {
    const found = this.named(sha.slice(sha.indexOf(":") + 1));
    if (found?.sha === sha) return found;
    this.#readSoon();
    return null;
  }

  /** Returns the libraries with all changes that were answered before, and with the client's own. */
  fetch(client: object): Waiting<readonly Library[]> {
    return this.#inTurn(client, 0, this.#current());
  }

  /** Adds libraries, and removes those that `keeping` leaves out. Either all of that happens, or nothing. */
  change(client: object, sources: readonly string[], keeping: Keeping): Waiting {
    const byteCount = sources.reduce((sum, { length }) => sum + length, 0);
    return this.#inTurn(client, byteCount, this.#change(sources, keeping));
  }

  /** Whether a library with exactly this text is stored. If so, every node runs it. It changes nothing. */
  confirm(client: object, source: string): Waiting<boolean> {
    return this.#inTurn(client, source.length, this.#confirm(source));
  }

  *#confirm(source: string): Waiting<boolean> {
    if (!(yield* this.#current()).some((stored) => stored.source === source)) return false;
    // The change that stored it may not have been answered yet, so a member may still have a lease on older code.
    if (this.#host.clock.monotonicMs() - this.#hashSeenMs < LEASE_MS + DRIFT_MS) yield* this.follow().endLeases();
    return true;
  }

  *#change(sources: readonly string[], keeping: Keeping): Waiting {
    checkLimit("libraries", sources.length, LIBRARIES_MAX);
    const names = sources.map(libraryName);
    const added: Library[] = [];
    for (let conflictCount = 0; ; conflictCount++) {
      yield* this.#current();
      const [hash, kept] = [this.#hash, keeping(this.libraries, names)];
      const all = [...kept.map(({ source }) => source), ...sources];
      const payload = all.length === 0 ? EMPTY_BYTES : encodeLibraries(all);
      checkLimit("bytes of code", payload.length, LIBRARIES_BYTES_MAX);
      for (const source of sources.slice(added.length)) {
        added.push(yield* loadLibrary(source, this.#host.clock));
        checkTogether(added);
      }
      checkTogether([...kept, ...added]);
      const error = yield* catching(this.follow().replace(hash, payload), "CONFLICT");
      if (error === undefined) return;
      if (conflictCount === CONFLICTS_MAX) throw error;
    }
  }

  /** A pipeline starts several commands at once, and each must see the effect of those before it. */
  *#inTurn<Value>(client: object, byteCount: number, work: Waiting<Value>): Waiting<Value> {
    const isFirst = !this.#turns.has(client);
    const turns = this.#turns.getOrInsert(client, { next: [], byteCount: 0 });
    if (!isFirst && turns.byteCount + byteCount > WAITING_BYTES_MAX) throw TOO_MANY_WAITING;
    turns.byteCount += byteCount;
    if (!isFirst) yield (resume) => turns.next.push(resume);
    try {
      return yield* work;
    } finally {
      turns.byteCount -= byteCount;
      const next = turns.next.shift();
      if (next === undefined) this.#turns.delete(client);
      else this.#host.clock.soon(next);
    }
  }

  /** Waits for a read that begins after this call. */
  *#current(): Waiting<readonly Library[]> {
    const error = yield* awaited<unknown>((done) => {
      if (this.#waiting === null) run(this.#readFor([done]));
      else this.#waiting.push(done);
    });
    if (error !== undefined) throw error;
    return this.libraries;
  }

  #readSoon(): void {
    if (this.#waiting === null) run(this.#readFor([]));
  }

  *#readFor(first: readonly ((error: unknown) => void)[]): Waiting {
    let served = first;
    do {
      this.#waiting = [];
      const error = yield* catching(this.#read());
      for (const done of served) done(error);
      served = this.#waiting;
    } while (served.length > 0);
    this.#waiting = null;
  }

  *#read(): Waiting {
    const { clock, log } = this.#host;
    const [beganMs, changeCount] = [clock.monotonicMs(), this.#changeCount];
    const payload = yield* this.follow().read(this.#hash);
    if (payload !== null) {
      const libraries: Library[] = [];
      for (const source of payload.length === 0 ? [] : librariesIn(payload, LIBRARIES_BYTES_MAX)) {
        const loaded =
          this.libraries.find((known) => known.source === source) ?? (yield* catching(loadLibrary(source, clock)));
        // A library that another release has accepted must not block the others, or its own removal.
        if (loaded instanceof EnvelopeError) {
          log.error("a stored library does not load", { library: libraryName(source), why: loaded.message });
          libraries.push({ name: libraryName(source), source, functions: [], heldBytes: 0 });
        } else libraries.push(loaded);
      }
      this.libraries = libraries;
      this.#named = new Map(
        libraries.flatMap(({ functions }) => functions.map((one) => [one.name.toLowerCase(), one])),
      );
      this.#hash = librariesHash(payload);
      this.#hashSeenMs = clock.monotonicMs();
    }
    if (changeCount === this.#changeCount) this.#readMs = beganMs;
  }
}

function checkTogether(libraries: readonly Library[]): void {
  const functions = libraries.flatMap((library) => library.functions);
  const heldBytes = libraries.reduce((sum, library) => sum + library.heldBytes, 0);
  checkLimit("libraries", libraries.length, LIBRARIES_MAX);
  checkLimit("functions", functions.length, FUNCTIONS_MAX);
  checkLimit("bytes of memory", heldBytes, HELD_BYTES_MAX);
  const [libraryNames, functionNames] = [new Set<string>(), new Set<string>()];
  for (const { name } of libraries)
    if (libraryNames.size === libraryNames.add(name).size) throw refusal(`Library ${name} already exists`);
  for (const { name } of functions)
    if (functionNames.size === functionNames.add(name.toLowerCase()).size)
      throw refusal(`Function ${name} already exists`);
}

function checkLimit(what: string, count: number, countMax: number): void {
  if (count > countMax)
    throw new EnvelopeError("TOO_LARGE", `there would be ${count} ${what} in all, and the limit is ${countMax}`);
}
