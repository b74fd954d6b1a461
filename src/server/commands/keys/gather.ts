/**
 * Waiters for commands on several keys: one result for each key, and one reply when all have arrived. The keys are one
 * transaction where that is possible, and otherwise single operations. Very many operations, or results of the
 * transaction, are taken in portions. So other clients get their turns in between, and few operations are under way:
 *
 *   run ─▶ portion ─▶ coordinator ──results──▶ more keys? ──turn──▶ next portion
 *                                                   └─ no, or an error ─▶ reply
 *
 * The keys stay in the parser meanwhile, because command-intake.ts takes no other command of the connection. Main
 * thread only.
 */
import { BULK_READ_BYTES_MAX } from "../../../cluster/commit/read-results.ts";
import type { Waiter } from "../../../cluster/api/request.ts";
import { Write } from "../../../cluster/api/write.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../record/command-format.ts";
import { type Result, ValueInPlace, type VersionResult } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { RespWriter } from "../../../wire/resp-writer.ts";
import type { CommandClient, Portions } from "../../command-api/command-client.ts";
import { errorReply } from "../../command-api/texts.ts";

/** A command with more arguments is answered before the next one of its connection is taken. */
export const ARGUMENTS_AT_ONCE = 1024;
/** Keys of one portion while other tenants are active. */
const PORTION_KEYS = 1024;
const PORTION_SHARED_KEYS = 256;
/** The first values show how large the others may be. */
const FIRST_VALUES = 64;
/** Largest expected size of a portion's values. */
const PORTION_BYTES = 4 * 1024 * 1024;

const WRITE = new Write();

abstract class Gather implements Waiter {
  protected readonly client: CommandClient;
  protected readonly portions: Portions;
  readonly #tag: number;
  readonly #count: number;
  readonly #isValue: boolean;
  /** Submitted keys, and those without a result. */
  #begun = 0;
  #missing = 0;
  #submit: ((place: number) => void) | null = null;
  #error: string | null = null;
  #isRead = false;

  constructor(client: CommandClient, count: number, isValue = false) {
    this.client = client;
    this.portions = client.portions();
    this.#tag = client.defer(isValue);
    this.#count = count;
    this.#isValue = isValue;
  }

  /** Submits all keys: `submit` is called with the position of a key, which is the tag of its result. */
  #run(submit: (place: number) => void): void {
    this.#submit = submit;
    const isWhole = this.#count <= PORTION_KEYS || this.portions.areWhole;
    this.#handOn(isWhole ? this.#count : this.#portionKeys());
  }

  /** Reads the keys that are the arguments from the first on, at one moment. */
  read(request: RequestArguments, metadataOnly: boolean): void {
    this.#isRead = true;
    this.#expect(this.#count);
    if (this.portions.readAtOnce?.(request, this.#count, metadataOnly, this) === true) return;
    this.#begun = 0;
    if (this.#together((place) => ({ kind: "read", key: request.view(place + 1), metadataOnly }))) return;
    this.#run((place) => this.client.readFor(request, place + 1, metadataOnly, this, place));
  }

  /** Executes a command of this type on each key, atomically. The key of a put is followed by its value. */
  change(request: RequestArguments, type: typeof CommandType.put | typeof CommandType.delete): void {
    this.#expect(1);
    if (type === CommandType.put && this.portions.putAtOnce?.(request, this) === true) return;
    this.#begun = 0;
    const stride = type === CommandType.put ? 2 : 1;
    const keyAt = (place: number): Uint8Array => request.view(1 + stride * place);
    const valueAt = (place: number): Uint8Array => (stride === 1 ? EMPTY_BYTES : request.view(2 + stride * place));
    const operationAt = (place: number): TransactionOperation => {
      return { kind: "write", type, modifiers: 0, key: keyAt(place), value: valueAt(place), expiryMs: 0 };
    };
    if (this.#together(operationAt)) return;
    this.#run((place) =>
      this.client.writeFor(WRITE.set(type, rangeOf(keyAt(place)), rangeOf(valueAt(place))), this, place),
    );
  }

  /** All keys are submitted at once, and have so many results. */
  #expect(resultCount: number): void {
    this.#begun = this.#count;
    this.#missing = resultCount;
  }

  #together(operationAt: (place: number) => TransactionOperation): boolean {
    const done = (result: Result): void =>
      this.#run((place) => this.resolve(place, result.kind === "results" ? result.results[place]! : result));
    return this.portions.together?.({ count: this.#count, operationAt }, done) === true;
  }

  resolve(place: number, result: Result): void {
    if (this.#isRead) this.portions.noteLookUp?.(result);
    if (result.kind === "error" && result.code !== "WRONGTYPE") this.fail(errorReply(result.code, result.message));
    else this.take(place, result);
    this.#missing -= 1;
    if (this.#missing > 0) return;
    if (this.#count > PORTION_KEYS && this.#error === null) this.portionEnded(this.#begun);
    if (this.#begun === this.#count || this.#error !== null) this.#reply();
    else this.portions.later(() => this.#handOnNext());
  }

  /** Size of the values among the results. */
  protected get readBytes(): number {
    return 0;
  }

  /** Makes this error the reply, unless there is one already. No more keys are submitted. */
  protected fail(error: string): void {
    this.#error ??= error;
  }

  protected abstract take(place: number, result: Result): void;
  protected abstract write(reply: RespWriter): void;

  /** All keys before this position have results. */
  protected portionEnded(_end: number): void {}

  #handOnNext(): number {
    const count = Math.min(this.#portionKeys(), this.#count - this.#begun);
    this.#handOn(count);
    return count;
  }

  #handOn(count: number): void {
    const first = this.#begun;
    const end = first + count;
    // Results may come during the call.
    this.#begun = end;
    this.#missing = count;
    for (let place = first; place < end; place++) this.#submit!(place);
  }

  #portionKeys(): number {
    const most = this.portions.areShared ? PORTION_SHARED_KEYS : PORTION_KEYS;
    if (!this.#isValue) return most;
    if (this.#begun === 0) return FIRST_VALUES;
    const meanBytes = this.readBytes / this.#begun;
    return Math.min(most, Math.max(1, Math.floor(PORTION_BYTES / Math.max(1, meanBytes))));
  }

  #reply(): void {
    const write = (reply: RespWriter): void => {
      if (this.#error === null) this.write(reply);
      else reply.error(this.#error);
    };
    this.portions.end?.();
    this.client.answer(this.#tag, write, this.readBytes);
  }
}

/** Number of keys: adds up integers, and counts any other result except nil as one. */
export class GatherCount extends Gather {
  #total = 0n;

  protected override take(_place: number, result: Result): void {
    if (result.kind === "integer") this.#total += result.value;
    else if (result.kind !== "nil") this.#total += 1n;
  }

  protected override write(reply: RespWriter): void {
    reply.integer(this.#total);
  }
}

/** OK when all are done. */
export class GatherOk extends Gather {
  protected override take(): void {
    // The base class keeps errors. Every other result counts as OK.
  }

  protected override write(reply: RespWriter): void {
    reply.ok();
  }
}

type WriteValues = (reply: RespWriter, values: readonly (Uint8Array | null)[]) => void;

/** The values, null for missing keys and collections, and their conversion to the reply. */
export class GatherValues extends Gather {
  hasCollection = false;
  /** The values of the keys from `first` on. */
  protected values: (Uint8Array | null)[] = [];
  protected first = 0;
  readonly #write: WriteValues;
  #readBytes = 0;

  constructor(client: CommandClient, count: number, write: WriteValues) {
    super(client, count, true);
    this.#write = write;
  }

  protected override take(place: number, result: Result): void {
    this.hasCollection ||= result.kind === "error";
    if (result.kind !== "version") return this.keep(place, null);
    if (this.#readBytes > Math.max(BULK_READ_BYTES_MAX, this.client.limits.outputBytesMax))
      return this.fail(tooMuchRead(this.client.limits.outputBytesMax));
    this.keep(place, result);
    this.#readBytes += result.valueBytes;
    this.portions.noteValue(result.valueBytes);
  }

  protected keep(place: number, found: VersionResult | null): void {
    this.values[place - this.first] = found?.value.slice() ?? null;
  }

  protected override get readBytes(): number {
    return this.#readBytes;
  }

  protected override write(reply: RespWriter): void {
    this.#write(reply, this.values);
  }
}

/**
 * The values as an array. Those of a finished portion are stored in encoded form, because a million small arrays would
 * take far more memory. So are the first values of a short command, if memory has them at once.
 */
export class GatherArray extends GatherValues {
  readonly #count: number;
  #written: RespWriter | null = null;
  /** Whether `read` is running, and the values that were encoded in it if the reply comes later. */
  #isReading = false;
  #head: Uint8Array | null = null;

  constructor(client: CommandClient, count: number) {
    super(client, count, writeElements);
    this.#count = count;
  }

  override read(request: RequestArguments, metadataOnly: boolean): void {
    this.#isReading = this.#count <= PORTION_KEYS;
    super.read(request, metadataOnly);
    if (!this.#isReading) return;
    this.#isReading = false;
    // A writer takes 16 KiB, which is too much for each of many waiting commands.
    if (this.#written === null) return;
    this.#head = this.#written.bytes.slice(0, this.#written.length);
    this.#written.release();
    this.#written = null;
  }

  protected override keep(place: number, found: VersionResult | null): void {
    if (!this.#isReading || place !== this.first || this.values.length > 0) return super.keep(place, found);
    this.first += 1;
    this.#written ??= this.client.newWriter();
    if (found === null) this.#written.nil();
    else if (found instanceof ValueInPlace) this.#written.bulkRange(found.source, found.start, found.end);
    else this.#written.bulk(found.value);
  }

  protected override portionEnded(end: number): void {
    const { outputBytesMax } = this.client.limits;
    if (this.readBytes > outputBytesMax) this.fail(tooMuchRead(outputBytesMax));
    this.#written ??= this.client.newWriter();
    writeElements(this.#written, this.values);
    this.values = [];
    this.first = end;
  }

  protected override write(reply: RespWriter): void {
    reply.array(this.#count);
    if (this.#head !== null) reply.encoded(this.#head);
    if (this.#written !== null) {
      reply.takeFrom(this.#written);
      this.#written = null;
    }
    super.write(reply);
  }
}

function tooMuchRead(bytesMax: number): string {
  return `ERR the values take more than ${bytesMax} bytes together: ask for fewer keys at once`;
}

function writeElements(reply: RespWriter, values: readonly (Uint8Array | null)[]): void {
  for (const value of values) {
    if (value === null) reply.nil();
    else reply.bulk(value);
  }
}
