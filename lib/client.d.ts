import { Head, Proof, VerifiedHead, Trust } from './proof.js';
export { ProofError } from './proof.js';

/** The interface of a codec, which codec.ts, structured-codec.ts and programs implement. Types only. */
interface Codec<T> {
    /** The codec's name in error messages. */
    readonly name: string;
    encode(value: T): Uint8Array;
    /** `stored` may be a view of a larger buffer; parts of it that are returned must be copied. */
    decode(stored: Uint8Array): T;
}

/** Stores bytes unchanged. A long array with its own buffer is returned without a copy. */
declare const bytes: Codec<Uint8Array>;
/** Stores text as UTF-8. */
declare const text: Codec<string>;
/** Stores values as JSON text. Only a schema can check that a value is a T. */
declare function json<T>(): Codec<T> & {
    readonly name: "json";
};

type TuplePart = string | number | bigint | boolean | Uint8Array;
/** Parts of different types sort in the order bytes, string, bigint, number, boolean. So 1 and 1n are two keys. */
type Tuple = readonly TuplePart[];

/** The types of keys besides strings, by the names of Redis's TYPE. The order is persisted. Any thread. */
declare const COLLECTION_TYPES: readonly ["hash", "list", "set", "zset", "stream"];
type CollectionType = (typeof COLLECTION_TYPES)[number];

/** The types that database.ts shares with the interfaces in the subfolders. */

/** A tuple such as `["orders", 2026, id]` sorts as its parts do. */
type Key = string | Uint8Array | Tuple;
/** The keys that a bucket takes. If it names the parts of its tuples, it takes only those, or their `keyBytes`. */
type KeyFor<K> = Uint8Array | (K extends Tuple ? (Tuple extends Readonly<K> ? Key : Readonly<K>) : Key);
/** Like `KeyFor`, for a prefix or a bound, which may end after any part. */
type PrefixFor<K> = Uint8Array | (K extends Tuple ? (Tuple extends Readonly<K> ? Key : Readonly<Partial<K>> & Tuple) : Key);
/**
 * A value as JSON gives it back: a Date is a string, as is whatever else has such a `toJSON`. With `OrGiven`, each of
 * these parts may have either form.
 */
type AsJson<T, OrGiven = false> = unknown extends T ? T : T extends string | number | bigint | boolean | null | undefined | ((...parameters: never) => unknown) ? T : T extends {
    toJSON(): infer Json;
} ? Json | (OrGiven extends true ? T : never) : T extends readonly (infer Item)[] ? Item[] extends T ? T extends unknown[] ? AsJson<Item, OrGiven>[] : readonly AsJson<Item, OrGiven>[] : {
    [Place in keyof T]: AsJson<T[Place], OrGiven>;
} : {
    [Name in keyof T]: AsJson<T[Name], OrGiven>;
};
/** What a write takes for a read of `AsJson<T>`. */
type JsonInput<T> = T | AsJson<T, true>;
/** What a write takes with a schema. The input is unknown if the program names the type of the values itself. */
type SchemaInput<T, Input> = unknown extends Input ? T : T | Input;
/** The name in an overload that applies only if JSON changes a part of `T`. Generic code gets the next overload. */
type NameIfJsonChanges<T> = [T] extends [AsJson<T>] ? never : string;
/** Options with the codec `json` and without a schema, so nothing restores a Date. */
type PlainJson<Options> = Options & {
    readonly codec?: {
        readonly name: "json";
    };
    readonly schema?: never;
};
interface CallOptions {
    /** The longest time that the call may take, including retries. Then it rejects with DEADLINE_EXCEEDED. */
    readonly timeoutMs?: number;
    /** Cancels the call, which rejects with CANCELLED and has the signal's reason as `cause`. */
    readonly signal?: AbortSignal;
    /** A W3C `traceparent`: the node records its work for this call in that trace. */
    readonly traceparent?: string | undefined;
}
interface Entry<T, K = string> {
    readonly key: K;
    /** The exact key, which matters if it is not UTF-8. */
    readonly keyBytes: Uint8Array;
    /** Undefined for a collection. */
    readonly value: T;
    /** Only for a collection. */
    readonly keyType?: CollectionType;
    /** Null if the key does not expire. */
    readonly expiresAt: Date | null;
}
type KeyEntry<K = string> = Omit<Entry<never, K>, "value">;
interface Page<Item> {
    readonly entries: Item[];
    /** Pass this as `after` for the next page; null on the last one. It is safe in a URL, and does not expire. */
    readonly cursor: string | null;
}

/**
 * The types of `bucket.asHash(key)` and its relatives. Values go through the bucket's codec and schema. Fields and the
 * members of sets are text. Each call is atomic, and a write is executed once. A key of another type gives WRONGTYPE.
 */

interface BucketCollections<T, K = string, In = T> {
    /** A handle makes no request. The collection exists from its first write until its last member is removed. */
    asHash(key: KeyFor<K>, options?: CollectionOptions): Hash<T, In>;
    asList(key: KeyFor<K>, options?: CollectionOptions): List<T, In>;
    asSet(key: KeyFor<K>, options?: CollectionOptions): MemberSet;
    asSortedSet(key: KeyFor<K>, options?: CollectionOptions): SortedSet;
    /** A stream remains when it is empty. */
    asStream(key: KeyFor<K>, options?: CollectionOptions): Stream<T, In>;
}
/** They apply to each call of the handle. */
type CollectionOptions = CallOptions;
/** Each pop also has a form without arguments, so that it can serve as a callback. */
interface WaitOptions {
    /** How long to wait for an element: 0 (the default) to Infinity. Then the result is that of an empty collection. */
    readonly waitMs?: number;
    /** Ends the wait with CANCELLED. If an element is already being taken, the call returns it instead. */
    readonly signal?: AbortSignal;
}
/** An iteration reads page by page, so it shows no single moment. */
interface Collection<Item> extends AsyncIterable<Item> {
    size(): Promise<number>;
}
interface Hash<T, In = T> extends Collection<[field: string, value: T]> {
    get(field: string): Promise<T | undefined>;
    getMany(fields: readonly string[]): Promise<(T | undefined)[]>;
    getAll(): Promise<Map<string, T>>;
    has(field: string): Promise<boolean>;
    /** True if the field is new. */
    set(field: string, value: In): Promise<boolean>;
    /** Returns the number of new fields. */
    setMany(entries: Iterable<readonly [string, In]> | Readonly<Record<string, In>>): Promise<number>;
    /** Returns the number of fields that existed. */
    delete(...fields: string[]): Promise<number>;
    increment(field: string, by?: number): Promise<number>;
}
/** The methods are named like those of an array, and a negative index counts from the end. */
interface List<T, In = T> extends Collection<T> {
    /** These two return the new length. */
    push(...values: In[]): Promise<number>;
    unshift(...values: In[]): Promise<number>;
    pop(options?: WaitOptions): Promise<T | undefined>;
    pop(): Promise<T | undefined>;
    shift(options?: WaitOptions): Promise<T | undefined>;
    shift(): Promise<T | undefined>;
    at(index: number): Promise<T | undefined>;
    /** Rejects if the index does not exist. */
    set(index: number, value: In): Promise<void>;
    /** `end` is not included. */
    slice(start?: number, end?: number): Promise<T[]>;
    /** Keeps only what `slice` would return. */
    trim(start: number, end?: number): Promise<void>;
}
interface MemberSet extends Collection<string> {
    /** These two return the number of members that were added or removed. */
    add(...members: string[]): Promise<number>;
    delete(...members: string[]): Promise<number>;
    has(member: string): Promise<boolean>;
    members(): Promise<Set<string>>;
    /** Removes a random member. */
    pop(options?: WaitOptions): Promise<string | undefined>;
    pop(): Promise<string | undefined>;
}
interface ScoredMember {
    readonly member: string;
    readonly score: number;
}
interface ScoreRange {
    /** Both bounds are included. */
    readonly min?: number;
    readonly max?: number;
    /** From the highest score to the lowest. */
    readonly reverse?: boolean;
    readonly offset?: number;
    readonly limit?: number;
}
interface SortedSet extends Collection<ScoredMember> {
    /** True if the member is new. */
    set(member: string, score: number): Promise<boolean>;
    increment(member: string, by?: number): Promise<number>;
    delete(...members: string[]): Promise<number>;
    score(member: string): Promise<number | undefined>;
    /** From 0, at the lowest score, or with `reverse` at the highest. */
    rank(member: string, options?: Pick<ScoreRange, "reverse">): Promise<number | undefined>;
    range(range?: ScoreRange): Promise<ScoredMember[]>;
    count(range?: Pick<ScoreRange, "max" | "min">): Promise<number>;
    popMin(options?: WaitOptions): Promise<ScoredMember | undefined>;
    popMin(): Promise<ScoredMember | undefined>;
    popMax(options?: WaitOptions): Promise<ScoredMember | undefined>;
    popMax(): Promise<ScoredMember | undefined>;
}
interface StreamEntry<T> {
    /** Milliseconds and a sequence number, such as "1700000000000-0". */
    readonly id: string;
    readonly fields: Record<string, T>;
}
interface Stream<T, In = T> extends Collection<StreamEntry<T>> {
    /** Returns the id. With `maxLength` the oldest entries beyond it are removed. */
    add(fields: Readonly<Record<string, In>>, options?: {
        readonly maxLength?: number;
    }): Promise<string>;
    /** The entries after an id, or from the first on. With `reverse`, those before it, or from the last on. */
    range(range?: {
        readonly after?: string;
        readonly limit?: number;
        readonly reverse?: boolean;
    }): Promise<StreamEntry<T>[]>;
    delete(...ids: string[]): Promise<number>;
    /** Keeps the newest entries, and returns the number of the others. */
    trim(maxLength: number): Promise<number>;
    group(name: string): StreamGroup<T>;
}
/** Each entry goes to one consumer of a group, and is pending until it is acknowledged. */
interface StreamGroup<T> {
    /** False if the group exists. It gets the entries after this id: by default all, and with "$" only future ones. */
    create(after?: string): Promise<boolean>;
    read(consumer: string, limit?: number, options?: WaitOptions): Promise<StreamEntry<T>[]>;
    acknowledge(...ids: string[]): Promise<number>;
    /** Takes over entries that have been pending for at least `idleMs`, such as those of a consumer that has failed. */
    claim(consumer: string, idleMs: number, limit?: number): Promise<StreamEntry<T>[]>;
}

/** The values of a setting. The catalog stores a `Value`, replies contain a `Shown`, and programs pass a `Given`. */
interface SettingType<Value, Shown = Value, Given = Shown> {
    /** Decides the JSON schema, and the units in the console. */
    readonly form: "count" | "duration" | "size" | "text";
    /** The largest number that REST accepts. */
    readonly max?: number;
    /** The value of a setting that was never set, and the console's word for that. */
    readonly unset: Value;
    readonly unsetText: string;
    /** Completes the sentence "The setting is …". */
    readonly syntax: string;
    /** Null if the text is invalid. Every port turns numbers and booleans into text first. */
    parse(text: string): Value | null;
    /** `parse` accepts the result. */
    show(value: Value): Shown;
    /** For people, with a unit. */
    display(shown: Shown): string;
    /** Never set: it only declares the type. */
    readonly given?: Given;
}
declare const TABLE: readonly [{
    readonly field: "durability";
    readonly name: "durability";
    readonly word: "durability";
    readonly label: "Durability";
    readonly description: "When a write is acknowledged.";
    readonly type: SettingType<number, string, "sync" | "os" | `interval:${number}`>;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}, {
    readonly field: "quotaBytes";
    readonly name: "quotaBytes";
    readonly word: "quota";
    readonly label: "Size limit";
    readonly description: "The bytes of all keys and values.";
    readonly type: SettingType<number, number, string | number>;
    readonly right: "cluster";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "quotaKeys";
    readonly name: "quotaKeys";
    readonly word: "keys";
    readonly label: "Key limit";
    readonly description: "The number of keys.";
    readonly type: SettingType<number, number, number>;
    readonly right: "cluster";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "rate";
    readonly name: "rate";
    readonly word: "rate";
    readonly label: "Rate limit";
    readonly description: "Requests a second of clients without a login. Without a limit the node's setting applies.";
    readonly type: SettingType<number, number, number>;
    readonly right: "cluster";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "historyMs";
    readonly name: "history";
    readonly word: "history";
    readonly label: "History";
    readonly description: "How long replaced and deleted values stay readable.";
    readonly type: SettingType<number, number, string | number | boolean>;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: true;
}, {
    readonly field: "changesMs";
    readonly name: "changes";
    readonly word: "changes";
    readonly label: "Changes";
    readonly description: "How long changes are kept for watches.";
    readonly type: SettingType<number, number, string | number | boolean>;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: true;
}, {
    readonly field: "placement";
    readonly name: "placement";
    readonly word: "placement";
    readonly label: "Placement";
    readonly description: "Whether the keys are spread over all shards, or lie in a single one.";
    readonly type: SettingType<"single" | "spread", "single" | "spread", "single" | "spread">;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}, {
    readonly field: "integrity";
    readonly name: "integrity";
    readonly word: "integrity";
    readonly label: "Integrity";
    readonly description: "A ledger only takes new keys and chains their hashes. A state keeps a Merkle root of its keys.";
    readonly type: SettingType<"ledger" | "none" | "state", "ledger" | "none" | "state", "ledger" | "none" | "state">;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: true;
}, {
    readonly field: "batch";
    readonly name: "batch";
    readonly word: "batch";
    readonly label: "Batch";
    readonly description: "The number of records in each block of a ledger.";
    readonly type: SettingType<number, number, number>;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: true;
}, {
    readonly field: "consistency";
    readonly name: "consistency";
    readonly word: "consistency";
    readonly label: "Consistency";
    readonly description: "Raft gives all writes one order. A quorum bucket takes writes on any node, also without a majority.";
    readonly type: SettingType<"quorum" | "raft", "quorum" | "raft", "quorum" | "raft">;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}, {
    readonly field: "replicas";
    readonly name: "replicas";
    readonly word: "replicas";
    readonly label: "Replicas";
    readonly description: "The number of nodes that store each key of a quorum bucket.";
    readonly type: SettingType<number, number, number>;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}, {
    readonly field: "readLevel";
    readonly name: "readLevel";
    readonly word: "read";
    readonly label: "Read level";
    readonly description: "How many replicas of a quorum bucket answer a read that names no level.";
    readonly type: SettingType<"all" | "local_quorum" | "one" | "quorum", "all" | "local_quorum" | "one" | "quorum", "all" | "local_quorum" | "one" | "quorum">;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "writeLevel";
    readonly name: "writeLevel";
    readonly word: "write";
    readonly label: "Write level";
    readonly description: "How many replicas of a quorum bucket confirm a write that names no level.";
    readonly type: SettingType<"all" | "local_quorum" | "one" | "quorum", "all" | "local_quorum" | "one" | "quorum", "all" | "local_quorum" | "one" | "quorum">;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "evict";
    readonly name: "evict";
    readonly word: "evict";
    readonly label: "Eviction";
    readonly description: "Which keys make room when the quota is reached: none, any (lru), or those with an expiry.";
    readonly type: SettingType<"expiring" | "lru" | "none", "expiring" | "lru" | "none", "expiring" | "lru" | "none">;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "defaultTtlMs";
    readonly name: "defaultTtl";
    readonly word: "ttl";
    readonly label: "Default expiry";
    readonly description: "The time to live of each put and each new key that names no expiry.";
    readonly type: SettingType<number, number, string | number | boolean>;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: true;
}, {
    readonly field: "maxmemory";
    readonly name: "maxmemory";
    readonly word: "maxmemory";
    readonly label: "Redis's maxmemory";
    readonly description: "The size limit that CONFIG SET has set. It holds in addition to the quota.";
    readonly type: SettingType<number, number, string | number>;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "maxmemoryPolicy";
    readonly name: "maxmemoryPolicy";
    readonly word: "maxmemory-policy";
    readonly label: "Redis's maxmemory-policy";
    readonly description: "The policy that CONFIG SET has set. It evicts keys only under maxmemory.";
    readonly type: SettingType<"allkeys-lfu" | "allkeys-lru" | "allkeys-random" | "noeviction" | "volatile-lfu" | "volatile-lru" | "volatile-random" | "volatile-ttl", "allkeys-lfu" | "allkeys-lru" | "allkeys-random" | "noeviction" | "volatile-lfu" | "volatile-lru" | "volatile-random" | "volatile-ttl", "allkeys-lfu" | "allkeys-lru" | "allkeys-random" | "noeviction" | "volatile-lfu" | "volatile-lru" | "volatile-random" | "volatile-ttl">;
    readonly right: "admin";
    readonly isChangeable: true;
    readonly isCopiedToShards: false;
}, {
    readonly field: "queues";
    readonly name: "queues";
    readonly word: "queues";
    readonly label: "Queues";
    readonly description: "Whether the bucket holds the job queues of the typed client. It then lies in a single shard.";
    readonly type: SettingType<"off" | "on", "off" | "on", boolean | "off" | "on">;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}, {
    readonly field: "group";
    readonly name: "group";
    readonly word: "group";
    readonly label: "Group";
    readonly description: "A new bucket with a group lies in a single shard: that of the group's oldest bucket.";
    readonly type: SettingType<string, string, string>;
    readonly right: "admin";
    readonly isChangeable: false;
    readonly isCopiedToShards: false;
}];
type Row = (typeof TABLE)[number];
/** The settings as replies show them, by field or by name. */
type ShownSettings<Key extends "field" | "name"> = {
    readonly [Of in Row as Of[Key]]: ReturnType<Of["type"]["show"]>;
};
/** The options of the client for the settings that are changeable, or for those that are not. */
type SettingOptions<IsChangeable extends boolean> = {
    readonly [Of in Extract<Row, {
        isChangeable: IsChangeable;
    }> as Of["name" | "field"]]?: Required<Of["type"]>["given"];
};

/**
 * The levels of requests to quorum buckets, and the other facts about them that all layers share. Any thread, and the
 * client.
 */
/** The first one is the default. */
declare const LEVELS: readonly ["quorum", "one", "local_quorum", "all"];
type Level = (typeof LEVELS)[number];

/** The interface of indexes and queries. Types only. Where a bucket has a type, they check names and values by it. */

type Scalar = string | number | bigint | boolean | Date;
/** A path enters arrays without naming them. */
type Item<Value> = Value extends readonly (infer Inner)[] ? NonNullable<Inner> : NonNullable<Value>;
/** An object without its index signature, which would swallow the names of its fields. */
type Named<T> = {
    [Name in keyof T as string extends Name ? never : Name]: T[Name];
};
/** An object that allows further fields still has only the names that it declares. A record has any name. */
type NameIn<T> = [keyof Named<T> & string] extends [never] ? keyof T & string : keyof Named<T> & keyof T & string;
/** The paths of the fields of a value, such as "address.city". They are checked down to four levels. */
type FieldPath<T, Depth extends unknown[] = []> = unknown extends T ? string : T extends Scalar ? never : Depth["length"] extends 4 ? string : {
    [Name in NameIn<T>]: Name | `${Name}.${FieldPath<unknown extends T[Name] ? unknown : Item<T[Name]>, [...Depth, 0]>}`;
}[NameIn<T>];
type ValueAt<T, Path> = unknown extends T ? Scalar : T extends unknown ? Path extends `${infer Name extends keyof T & string}.${infer Rest}` ? ValueAt<unknown extends T[Name] ? unknown : Item<T[Name]>, Rest> : Path extends keyof T ? unknown extends T[Path] ? Scalar : Item<T[Path]> : never : never;
/** A bound need not be one of the values of a union, and a number beyond 2^53 is a bigint. */
type Bound<Value> = Value extends string | Date ? string | Date : Value extends number | bigint ? number | bigint : never;
/** All given operators must hold. In an array, one element that matches is enough. */
interface Operators<Value> {
    readonly eq?: Value | undefined;
    readonly ne?: Value | undefined;
    readonly in?: readonly Value[] | undefined;
    readonly gt?: Bound<Value> | undefined;
    readonly gte?: Bound<Value> | undefined;
    readonly lt?: Bound<Value> | undefined;
    readonly lte?: Bound<Value> | undefined;
    readonly startsWith?: (Value extends string ? string : never) | undefined;
    /** No index serves these two, so the query needs one for another condition or for its order, or else `scan`. */
    readonly endsWith?: (Value extends string ? string : never) | undefined;
    readonly contains?: (Value extends string ? string : never) | undefined;
    /**
     * With false, `eq`, `ne`, `in`, `startsWith`, `endsWith` and `contains` ignore case, as an index with this option
     * does. It is refused beside a range, and without one of these operators.
     */
    readonly caseSensitive?: (Value extends string ? boolean : never) | undefined;
    readonly exists?: boolean | undefined;
    /** The text has a word that begins with each term, whatever the case and accents. Without a term nothing matches. */
    readonly search?: (Value extends string ? string : never) | undefined;
    /** The text has all these words, or has them in this order, in any case. A star at the end completes a word. */
    readonly words?: (Value extends string ? string : never) | undefined;
    readonly phrase?: (Value extends string ? string : never) | undefined;
}
/** The type of the field checks the operands, where the condition is used. */
type AnyOperators = {
    readonly [Name in keyof Operators<never>]?: unknown;
};
/** What `is` and `trusted` add. The field exists only in the type, so the types of two copies of the package agree. */
interface Marked {
    readonly "~marked": "write is({ … })";
}
type OnlyEqual<Value> = {
    readonly eq: Value;
} & {
    readonly [Name in Exclude<keyof AnyOperators, "eq">]?: never;
};
/** A value means equality. `is({ exists: false })` finds a field that is null or missing. */
type FieldCondition<Value> = Value | OnlyEqual<Value> | (Operators<Value> & Marked);
/** What `is` takes. It refuses a name that is no operator, also where the argument is no literal. */
type OnlyOperators<Given> = Given & {
    readonly [Name in Exclude<keyof Named<Given>, keyof AnyOperators>]: never;
};
/** The result of `trusted`. It fits the filter of every bucket, whatever names it has. */
type Trusted = {
    readonly $and?: readonly never[];
};
/** A field that is read as a string may have been written as a Date. */
type Operand<Value> = Extract<Value, Scalar> | (string extends Value ? Date : never);
type Conditions<T> = {
    readonly [Path in FieldPath<T>]?: FieldCondition<Operand<ValueAt<T, Path>>>;
};
type CharactersOf<Text> = Text extends `${infer First}${infer Rest}` ? First | CharactersOf<Rest> : never;
type Letter = CharactersOf<"abcdefghijklmnopqrstuvwxyz">;
/** A signature for all names covers `$or` too, so only a second one for the usual names can refuse a plain object. */
type AnyConditions = {
    readonly [path: string]: NonNullable<unknown> | undefined;
} & {
    readonly [Path in `${Letter | Uppercase<Letter>}${string}`]: FieldCondition<Scalar> | undefined;
};
type Where<T> = unknown extends T ? {
    readonly [path: string]: unknown;
} : (string extends FieldPath<T> ? AnyConditions : Conditions<T>) & {
    readonly $and?: readonly Where<T>[];
    readonly $or?: readonly Where<T>[];
    readonly $not?: Where<T>;
    /** Like `search`, in all searchable fields of an index together. */
    readonly $search?: string;
};
interface FilterOptions<T, K = string> extends CallOptions {
    readonly where?: Where<T> | undefined;
    /** Finds only keys that begin with this prefix. */
    readonly prefix?: PrefixFor<K>;
    /** Uses only the index with this name. */
    readonly index?: string | undefined;
    /** Leaves out the values. The type of the result shows that only if the type of the options requires this field. */
    readonly keysOnly?: boolean | undefined;
}
type OrderField<T> = FieldPath<T> | {
    readonly field: FieldPath<T>;
    readonly reverse?: boolean | undefined;
};
interface FindOptions<T, K = string> extends FilterOptions<T, K> {
    /**
     * A field, or a list of up to eight. The ties of a list are sorted by key, in the direction of its first field.
     * "$relevance" puts the best hits of a search first.
     */
    readonly orderBy?: FieldPath<T> | "$relevance" | readonly OrderField<T>[] | undefined;
    /** Turns all fields of the order around. */
    readonly reverse?: boolean | undefined;
    /**
     * Values that lack a field of `orderBy` come last. With false they are left out, which is the default of `delete`.
     */
    readonly includeMissing?: boolean | undefined;
    /** The most entries of the page (default: 100), or of a loop (default: all). */
    readonly limit?: number | undefined;
    /** Skips so many matches, once. The node has to read them, so a cursor is cheaper. It is refused beside a cursor. */
    readonly offset?: number | undefined;
    /** The `cursor` of the previous page. Null and the empty text mean the first page. */
    readonly after?: string | null | undefined;
    /** The `previous` of the next page. It is refused beside `after` and `offset`, in a loop, and by `delete`. */
    readonly before?: string | null | undefined;
    /**
     * The `cursor` of a page. The result ends with that position, and the default limit does not apply. The new `cursor`
     * is null only if the page has reached the position. Null and "" set no end. It is refused beside `before`.
     */
    readonly until?: string | null | undefined;
    /** Lets the query run without a fitting index, so it may read all keys. */
    readonly scan?: boolean | undefined;
}
interface FoundPage<Found> extends Page<Found> {
    /** The option `before` of the previous page; null if this is the first. */
    readonly previous: string | null;
    /** The index that was used; null if the keys were scanned. */
    readonly index: string | null;
    /** The values that were read for this page. Far more than its entries show that an index is missing. */
    readonly examined: number;
}
/** The type of a field in a group. A path that the type does not describe may have any. */
type ResultAt<T, Path> = [ValueAt<T, Path>] extends [never] ? GroupValue : Stored<ValueAt<T, Path>>;
type Stored<Value> = Value extends Date ? string : Extract<Value, GroupValue>;
/** The types that the values declare for a field; never if the field may have any. */
type DeclaredAt<T, Path> = Scalar extends ValueAt<T, Path> ? never : Extract<ValueAt<T, Path>, Scalar>;
type SumAt<T, Path> = number | (bigint extends DeclaredAt<T, Path> ? bigint : never);
type ExtremeAt<T, Path> = ([DeclaredAt<T, Path>] extends [never] ? ResultAt<T, Path> : DeclaredAt<T, Path>) | null;
/** The paths that may lead to a number. */
type NumberPath<T, Path> = Path extends unknown ? [Extract<ResultAt<T, Path>, number | bigint>] extends [never] ? never : Path : never;
/**
 * Carries the type of a query's values, and has no field at run time. The methods infer that type from `this`. If they
 * named it directly, a `Bucket<T>` would not be assignable to a `Bucket<unknown>`.
 */
interface Of<T> {
    readonly "~value"?: T;
}
/** The groups of a total: the values of a field, its ranges, or its periods. A match without the field is in none. */
type GroupBy<Path> = Path | {
    readonly field: Path;
    /** Ascending bounds. The key of a range is its lower bound, which it includes, and -Infinity for the first. */
    readonly ranges: readonly (number | bigint)[] | readonly (Date | string)[];
    readonly unit?: never;
    readonly timeZone?: never;
} | {
    /** A date, or a number of milliseconds. The key of a period is its start, as in "2027-01-09T00:00:00+01:00". */
    readonly field: Path;
    /** A week begins on Monday. */
    readonly unit: "day" | "hour" | "month" | "week" | "year";
    /** Such as "Europe/Vienna". Default: "UTC". */
    readonly timeZone?: string | undefined;
    readonly ranges?: never;
};
type KeyOfGroup<T, By> = By extends {
    readonly ranges: readonly (infer Bound)[];
} ? number | (Bound extends string ? string : Bound extends bigint ? bigint : Bound) : By extends object ? string : ResultAt<T, By>;
/** Keeps only so many groups with the highest results, highest first. Ties are in the order of their keys. */
type Top = {
    readonly top?: number | undefined;
};
type NoGroups = {
    readonly by?: undefined;
    readonly top?: undefined;
};
type Ungrouped = CallOptions & NoGroups;
/** Gives a Map with one result for each group, in the order of the groups. */
type GroupedBy<By> = CallOptions & Top & {
    readonly by: By;
};
type Functions<T, Path> = {
    count: true;
    sum: NumberPath<T, Path>;
    average: NumberPath<T, Path>;
    min: Path;
    max: Path;
};
type OneOf<All> = {
    [Name in keyof All]: Readonly<Pick<All, Name> & {
        [Other in Exclude<keyof All, Name>]?: never;
    }>;
}[keyof All];
/** One of `count`, `sum`, `average`, `min` and `max`, with the options `by` and `top` of these methods. */
type TotalPart<T, Path = FieldPath<T>> = OneOf<Functions<T, Path>> & (NoGroups | (Top & {
    readonly by: GroupBy<Path>;
}));
/** Refuses a misspelt option, which the constraint of a type parameter would let pass. */
type OnlyKnown<Parts> = {
    readonly [Name in keyof Parts]: {
        readonly [Option in keyof NonNullable<Parts[Name]>]: Option extends keyof TotalPart<unknown> ? unknown : never;
    } | undefined;
};
type ValueOfPart<T, Part> = Part extends {
    readonly sum: infer Path;
} ? SumAt<T, Path> : Part extends {
    readonly min: infer Path;
} | {
    readonly max: infer Path;
} ? ExtremeAt<T, Path> : Part extends {
    readonly count: true;
} ? number : number | null;
type ResultOfPart<T, Part> = Part extends {
    readonly by: infer By extends string | object;
} ? Map<KeyOfGroup<T, By>, ValueOfPart<T, Part>> : Part extends undefined ? undefined : ValueOfPart<T, Part>;
/**
 * Await it for one page, iterate over it for all entries, or call one of its methods. It sends nothing before that.
 * `Path` are the fields that the methods take, and `T` is the type of the values.
 */
interface SnapshotQuery<Found, Path = string, T = unknown> extends Promise<FoundPage<Found>>, AsyncIterable<Found>, Of<T> {
    /**
     * Computes several totals in one pass and at one moment, and returns each under its name. Like the methods below, it
     * covers all matches, whatever the limit, the offset and the cursors are.
     */
    totals<V, const Parts extends {
        readonly [name: string]: TotalPart<V, Path> | undefined;
    }>(this: Of<V>, parts: Parts & OnlyKnown<Parts>, options?: CallOptions): Promise<{
        -readonly [Name in keyof Parts]: ResultOfPart<V, Parts[Name]>;
    }>;
    count<V, By extends GroupBy<Path>>(this: Of<V>, options: GroupedBy<By>): Promise<Map<KeyOfGroup<V, By>, number>>;
    /** Counts all matches. */
    count(): Promise<number>;
    /** Counts the matches of each group. One with an array counts for each distinct element. */
    countBy<V, By extends Path, Value extends ResultAt<V, By>>(this: Of<V>, field: By, options?: CallOptions & Top): Promise<Map<Value, number>>;
    countBy<V, By extends GroupBy<Path> & object>(this: Of<V>, by: By, options?: CallOptions & Top): Promise<Map<KeyOfGroup<V, By>, number>>;
    /** The program may name the type of the groups itself. */
    countBy<Value extends GroupValue = GroupValue>(field: Path, options?: CallOptions & Top): Promise<Map<Value, number>>;
    /**
     * Adds the numbers in a field exactly, also those in an array, and rounds once. It is 0 if there are none, and a
     * bigint if one of them is an integer beyond 2^53 that the codec `json` would not have written.
     */
    sum<V, Field extends Path = Path>(this: Of<V>, field: Field & NumberPath<V, Path>, options?: Ungrouped): Promise<SumAt<V, Field>>;
    sum<V, By extends GroupBy<Path>, Field extends Path = Path>(this: Of<V>, field: Field & NumberPath<V, Path>, options: GroupedBy<By>): Promise<Map<KeyOfGroup<V, By>, SumAt<V, Field>>>;
    /** The mean of the numbers that `sum` adds; null if there are none. */
    average<V>(this: Of<V>, field: NumberPath<V, Path>, options?: Ungrouped): Promise<number | null>;
    average<V, By extends GroupBy<Path>>(this: Of<V>, field: NumberPath<V, Path>, options: GroupedBy<By>): Promise<Map<KeyOfGroup<V, By>, number | null>>;
    /** The first value of a field in the order of `orderBy`; null if there is none. It is a Date if a read gives one. */
    min<V, Field extends Path>(this: Of<V>, field: Field, options?: Ungrouped): Promise<ExtremeAt<V, Field>>;
    min<V, Field extends Path, By extends GroupBy<Path>>(this: Of<V>, field: Field, options: GroupedBy<By>): Promise<Map<KeyOfGroup<V, By>, ExtremeAt<V, Field>>>;
    /** Like `min`, for the last value. */
    max<V, Field extends Path>(this: Of<V>, field: Field, options?: Ungrouped): Promise<ExtremeAt<V, Field>>;
    max<V, Field extends Path, By extends GroupBy<Path>>(this: Of<V>, field: Field, options: GroupedBy<By>): Promise<Map<KeyOfGroup<V, By>, ExtremeAt<V, Field>>>;
}
/** A query of the present state. */
interface Query<Found, Path = string, T = unknown> extends SnapshotQuery<Found, Path, T> {
    /**
     * Yields the current page, and then each page that differs. It may skip states that last only briefly. The bucket
     * needs the setting `changes`. Leaving the loop or closing the database ends it, and `signal` does with CANCELLED.
     * A page that cannot reach `until` ends it with TOO_LARGE.
     */
    live(options?: CallOptions): AsyncIterableIterator<FoundPage<Found>>;
    /** Tells how the page would be found, without reading it. The text is for people, and may change in any release. */
    explain(): Promise<string>;
    /**
     * Deletes the entries that a loop would give, and returns their number. It leaves a value alone that has stopped
     * matching. It works page by page, and is atomic only in a transaction.
     */
    delete(): Promise<number>;
}
/** A date is stored as a string. An integer beyond 2^53 is a bigint. */
type GroupValue = Exclude<Scalar, Date>;
interface NearestOptions<T, K = string> extends FilterOptions<T, K> {
    /** The number of hits (default: 10). */
    readonly k?: number | undefined;
    /** The candidates that the search considers. More are slower, and miss fewer neighbours. */
    readonly efSearch?: number | undefined;
}
/** Smaller is nearer: 1 − cosine, the squared L2 distance, or 1 − inner product. */
type Neighbour<Found> = Found & {
    readonly distance: number;
};
interface VectorField {
    readonly type: "vector";
    readonly dimensions: number;
    /** Default: "cosine". "ip" is the inner product. */
    readonly metric?: "cosine" | "ip" | "l2";
    /** Default: "hnsw". "flat" compares with every vector. */
    readonly algorithm?: "flat" | "hnsw";
    readonly m?: number;
    readonly efConstruction?: number;
    readonly efSearch?: number;
}
type Typed<Name extends string, More = unknown> = Name | `${Name}[]` | ({
    readonly type: Name;
} & More);
type StringOptions = {
    readonly caseSensitive?: boolean;
    readonly separator?: string;
};
type SearchableOptions = {
    /** Each word of the field counts so many times for "$relevance": from 1 (default) to 16. */
    readonly weight?: number;
};
/** A date is stored as a string. */
type FieldType<Value> = Value extends string | Date ? Typed<"string", StringOptions> | Typed<"searchable", SearchableOptions> | Typed<"words"> : Value extends number ? Typed<"number"> | VectorField : Value extends boolean ? Typed<"boolean"> : never;
interface IndexOptions<T> extends CallOptions {
    /** The fields in the order of the index. A query restricts the first, or sorts by it. */
    readonly fields: {
        readonly [Path in FieldPath<T>]?: FieldType<ValueAt<T, Path>>;
    };
    /** Refuses a write whose fields equal those of another key. The bucket must be new and empty, or in one shard. */
    readonly unique?: boolean;
    /** Covers only the keys that begin with this prefix. */
    readonly prefix?: Key;
    /** With false, `create` returns while the index is still being built. */
    readonly wait?: boolean;
    /** Called now and then during the wait, and at its end. */
    readonly onProgress?: (index: IndexInfo) => void;
}
interface IndexInfo {
    readonly name: string;
    readonly fields: readonly (Partial<Omit<VectorField, "type">> & {
        readonly name: string;
        readonly path: string;
        readonly type: string;
        readonly caseSensitive?: boolean;
        readonly separator?: string;
        /** Absent for 1. */
        readonly weight?: number;
    })[];
    readonly unique: boolean;
    /** Each field has entries of its own, as in an index of FT.CREATE. */
    readonly separate: boolean;
    /** Present if FT.CREATE has made it for hashes. */
    readonly on?: "hash";
    /** The index covers the keys that begin with one of these. */
    readonly prefixes: readonly Uint8Array[];
    readonly state: "building" | "failed" | "ready";
    /** The keys that the build has read so far. */
    readonly keysRead: number;
    readonly shardsReady: number;
    readonly shardCount: number;
    /** Why the build has failed. A ready index has an error while its vectors do not fit into `vectorBytes`. */
    readonly error: string | null;
    /** Present if most values have another type than a field declares. `create` also emits it as a warning. */
    readonly warning?: string;
}
interface IndexReport {
    /** Whether `missing`, `stale` and `duplicates` are all 0. */
    readonly ok: boolean;
    /** The keys that the index covers; those with JSON; and those without JSON or without a field in its type. */
    readonly keys: number;
    readonly documents: number;
    readonly notIndexed: number;
    readonly entries: number;
    /** Entries that a value should have, and entries that no value should have. */
    readonly missing: number;
    readonly stale: number;
    readonly duplicates: number;
    /** The first key with a fault. */
    readonly faultyKey: Uint8Array | null;
}
interface Indexes<T> {
    /**
     * Creates an index, and waits until it is built; `timeoutMs` applies to each request. An equal index is no error, and
     * another one of this name is a CONFLICT. Rejects with DUPLICATE if the stored values are not unique.
     */
    create(name: string, options: IndexOptions<T>): Promise<IndexInfo>;
    list(options?: CallOptions): Promise<readonly IndexInfo[]>;
    /** Rejects with NO_INDEX if it does not exist. */
    drop(name: string, options?: CallOptions): Promise<void>;
    /** Compares the index with all values. The default timeout is an hour. */
    verify(name: string, options?: CallOptions): Promise<IndexReport>;
}
/** An overload with these options keeps `find` assignable to a type whose `orderBy` takes no list. */
type ByOneField<T> = {
    readonly orderBy?: FieldPath<T> | undefined;
};
type MayBeKeysOnly = {
    readonly keysOnly?: boolean | undefined;
};
/** The overloads are those of `BucketQueries`. */
interface SnapshotQueries<T, K = string> {
    find(options: FindOptions<T, K> & {
        readonly keysOnly: false;
    }): SnapshotQuery<Entry<T, K>, FieldPath<T>, T>;
    find(options: FindOptions<T, K> & {
        readonly keysOnly: boolean;
    }): SnapshotQuery<KeyEntry<K>, FieldPath<T>, T>;
    find(options: FindOptions<T, K> & MayBeKeysOnly): SnapshotQuery<Entry<T, K>, FieldPath<T>, T>;
}
/** The calls that find JSON values by their content. */
interface BucketQueries<T, K = string> {
    readonly indexes: Indexes<T>;
    /** Finds values through an index. `timeoutMs` applies to each page. */
    find(options: FindOptions<T, K> & ByOneField<T> & {
        readonly keysOnly: false;
    }): Query<Entry<T, K>, FieldPath<T>, T>;
    find(options: FindOptions<T, K> & {
        readonly keysOnly: false;
    }): Query<Entry<T, K>, FieldPath<T>, T>;
    find(options: FindOptions<T, K> & {
        readonly keysOnly: boolean;
    }): Query<KeyEntry<K>, FieldPath<T>, T>;
    find(options: FindOptions<T, K> & MayBeKeysOnly): Query<Entry<T, K>, FieldPath<T>, T>;
    /** Finds the values whose vector in an indexed field is nearest, the nearest first. */
    nearest(field: FieldPath<T>, vector: ArrayLike<number>, options: NearestOptions<T, K> & {
        readonly keysOnly: false;
    }): Promise<Neighbour<Entry<T, K>>[]>;
    nearest(field: FieldPath<T>, vector: ArrayLike<number>, options: NearestOptions<T, K> & {
        readonly keysOnly: boolean;
    }): Promise<Neighbour<KeyEntry<K>>[]>;
    nearest(field: FieldPath<T>, vector: ArrayLike<number>, options?: NearestOptions<T, K> & MayBeKeysOnly): Promise<Neighbour<Entry<T, K>>[]>;
}

/** The interface of schemas and migrations. Types only. */

/** A JSON Schema of draft 2020-12, such as the result of zod's `toJSONSchema`. */
type JsonSchema = object | boolean;
interface SchemaVersion {
    readonly version: number;
    readonly schema: JsonSchema;
    /** True for the newest version, unless it is disabled. */
    readonly enforced: boolean;
}
/** The first reason why a schema refuses a stored value. */
interface SchemaViolation<K = string> {
    readonly key: K;
    readonly keyBytes: Uint8Array;
    /** The part of the value, such as `$.tags[0]`. */
    readonly path: string;
    /** The keyword, or `json`, `size` or `budget` if the value could not be checked. */
    readonly rule: string;
    /** The keyword's place in the schema, such as `#/properties/tags/items/type`. */
    readonly schemaPath: string;
    readonly message: string;
}
/** Without `version` and `schema`, the newest version is used. `timeoutMs` applies to each page. */
interface SchemaCheckOptions extends CallOptions {
    readonly version?: number | undefined;
    /** A schema to try before it is added. */
    readonly schema?: JsonSchema | undefined;
}
/** The JSON Schema that the server enforces for every writer of a bucket. */
interface Schemas<K = string> {
    /**
     * Adds the next version and returns its number. From then on, a write that it refuses rejects with
     * SchemaViolationError. Stored values are not checked. Adding the enforced schema again changes nothing,
     * but an earlier one is enforced again.
     */
    add(schema: JsonSchema, options?: CallOptions): Promise<number>;
    /** Returns the newest 100 versions, oldest first. */
    list(options?: CallOptions): Promise<SchemaVersion[]>;
    /** Returns one version, by default the newest. */
    get(version?: number, options?: CallOptions): Promise<SchemaVersion | undefined>;
    /** Lets the bucket accept any value again, until the next `add`. */
    disable(options?: CallOptions): Promise<void>;
    /** Yields the stored values that a schema would refuse, in no particular order. */
    check(options?: SchemaCheckOptions): AsyncIterableIterator<SchemaViolation<K>>;
}
/**
 * Returns the new value of a key, or undefined to leave it. It may be called again for a key, also with a value that it
 * has returned. The old value has passed the bucket's codec, but not its option `schema`.
 */
type Migration<T, Old = unknown, K = string> = (value: Old, key: K) => T | undefined | Promise<T | undefined>;
interface MigrationProgress {
    /** With `where`, only the matches count. */
    readonly scanned: number;
    readonly changed: number;
    /**
     * The changed values that have left a unique index, because a field is gone or has another type now. Other keys may
     * take their values. Absent if the bucket has no unique index.
     */
    readonly leftUniqueIndex?: number;
    /** Pass it as `after` to continue from here. Null at the end. */
    readonly cursor: string | null;
}
/** `timeoutMs` applies to each request. */
interface MigrateOptions<Old = unknown, K = string> extends CallOptions {
    /** Changes only the values that match, as in `find`. It needs no index. */
    readonly where?: Where<Old>;
    readonly prefix?: PrefixFor<K>;
    readonly after?: string | null | undefined;
    /** Called after each page, when all keys up to the cursor are done. */
    readonly onProgress?: (progress: MigrationProgress) => unknown;
}

/**
 * The part of the Standard Schema interface (standardschema.dev, version 1) that the client uses. Validators like zod,
 * valibot and arktype implement it. Types only.
 */
interface StandardSchema<T, Input = unknown> {
    readonly "~standard": {
        readonly version: 1;
        readonly vendor: string;
        readonly validate: (value: unknown) => SchemaResult<T> | Promise<SchemaResult<T>>;
        readonly types?: {
            readonly input: Input;
            readonly output: T;
        } | undefined;
    };
}
type SchemaResult<T> = {
    readonly value: T;
    readonly issues?: undefined;
} | {
    readonly issues: readonly SchemaIssue[];
};
interface SchemaIssue {
    readonly message: string;
    readonly path?: readonly (PropertyKey | {
        readonly key: PropertyKey;
    })[] | undefined;
}

/** The plan of a growth, and the progress of moves. Any thread, and the portable client. */
/** Where a move takes a bucket. `spread` and `slots` use all shards. */
type MoveTarget = {
    readonly kind: "shard";
    readonly shard: number;
} | {
    readonly kind: "spread";
} | {
    readonly kind: "slots";
};
interface GrowthPlan {
    /** The number of shards that buckets can use now, and afterwards. */
    readonly shardCount: number;
    readonly wantedCount: number;
    /** The spread buckets that are moved over all shards, in this order. The counts are estimates. */
    readonly widened: readonly {
        readonly bucket: string;
        readonly width: number;
        readonly keyCount: number;
    }[];
    /** The other buckets. They keep working where they are. */
    readonly left: readonly LeftBucket[];
}
interface LeftBucket {
    readonly bucket: string;
    /** An estimate. */
    readonly keyCount: number;
    /** A clause that names the bucket. */
    readonly reason: string;
    /** The move that puts the bucket to use on the new shards; null if it cannot move. */
    readonly move: MoveTarget | null;
    /** Set if that move would end the bucket's history or stored changes, and so needs `forgetPast`. */
    readonly needsForgetPast?: true;
}
interface GrowthProgress {
    /** The number of shards that buckets can use. */
    readonly shardCount: number;
    /** The count that `cluster shards` has asked for; null if no growth is under way. */
    readonly wantedCount: number | null;
    /** The move that is under way. */
    readonly move: MoveProgress | null;
    /** The buckets whose moves follow. */
    readonly queued: readonly string[];
    /** What keeps the work from advancing at present, such as a member that is down. */
    readonly obstacle: string | null;
    /** For how long the work has not advanced. It is absent until that is unusually long. */
    readonly stalledMs?: number;
    /** The estimated time until all work is done; null while no rate is known. */
    readonly msLeft: number | null;
    /** The tickets of the growth and the moves that have not ended. That of the growth is the first. */
    readonly openTickets: readonly number[];
    /** The latest ones that have ended, oldest first. */
    readonly outcomes: readonly GrowthOutcome[];
}
interface MoveProgress {
    readonly bucket: string;
    /** `copying` is the first round, and `catching up` are the later ones. Writes wait while it is `switching`. */
    readonly phase: "copying" | "catching up" | "switching";
    readonly round: number;
    readonly keysCopied: number;
    /** An estimate. */
    readonly keysExpected: number;
}
interface GrowthOutcome {
    readonly ticket: number;
    /** Null for a growth. */
    readonly bucket: string | null;
    /** Why the work was cancelled or is incomplete; null if it is done. */
    readonly failure: string | null;
}

/** The calls that add shards and move buckets. Types only. */

/** One shard, all shards, or for database 0 all shards by the slots of Redis Cluster. */
type Destination = {
    readonly shard: number;
} | "slots" | "spread";
interface PlanOptions extends CallOptions {
    /** Permits moves that end a history, stored changes or the archive of the log. They begin anew afterwards. */
    readonly forgetPast?: boolean;
}
/**
 * `timeoutMs` applies to each request, not to the whole work. After a timeout, an abort or `close`, the call rejects
 * and the work continues.
 */
interface GrowOptions extends PlanOptions {
    /** Gets the progress of all moves, at least twice a second. */
    readonly onProgress?: (progress: GrowthProgress) => void;
}
interface Growth {
    /** Tells what `grow` would do, and rejects as it would. It changes nothing. */
    plan(shardCount: number, options?: PlanOptions): Promise<GrowthPlan>;
    status(options?: CallOptions): Promise<GrowthProgress>;
    /** Ends the growth. Added shards and moved buckets stay. Returns false if none is under way. */
    cancel(options?: CallOptions): Promise<boolean>;
}
interface DatabaseGrowth {
    /**
     * Adds shards until there are so many, widens the spread buckets over them, and resolves when all is done. It joins a
     * growth to the same number. Rejects with CONFLICT if the growth is cancelled or a bucket could not move.
     */
    grow(shardCount: number, options?: GrowOptions): Promise<void>;
    readonly growth: Growth;
}
interface BucketMoves {
    /**
     * Moves a bucket while it is in use, and resolves when it has arrived. Rejects with CONFLICT if the move is cancelled
     * or fails, and the bucket then stays where it was.
     */
    move(name: string, to: Destination, options?: GrowOptions): Promise<void>;
    /** Returns false if the bucket is not being moved, or if it is too late. */
    cancelMove(name: string, options?: CallOptions): Promise<boolean>;
}

/** The interface of ledgers, states and verified reads. Types only. */

interface TrustOptions {
    /** The file that `envelopedb trust` prints: parsed, as text, or as bytes. Verified reads need it. */
    readonly trust?: Trust | string | Uint8Array | undefined;
    /** The entries of an earlier `db.heads`. Verified reads then continue from these heads. */
    readonly heads?: Iterable<readonly [bucket: string, head: VerifiedHead]> | undefined;
}
interface VerifyOptions extends CallOptions {
    /**
     * Checks the node's answer against the trust file and the last verified head of the bucket, and rejects with
     * ProofError unless it holds. The read is always linearizable.
     */
    readonly verify?: boolean | undefined;
}
/** The calls of a bucket that was created with `integrity`. */
interface BucketIntegrity<T, K = string, In = T> {
    /**
     * Adds a new key to a ledger, and returns the number of its record, from 0. Rejects with APPEND_ONLY if the key
     * exists. The record is added once, even if the request has to be sent again.
     */
    add(key: KeyFor<K>, value: In, options?: CallOptions): Promise<number>;
    readonly ledger: Ledger<T, K>;
    /** Returns the signed head, which includes every acknowledged write. Anybody can keep it as JSON and verify it. */
    root(options?: VerifyOptions): Promise<Head>;
    /** Like `root`, with the value of a key and its path. Rejects with ProofError if a ledger lacks the key. */
    prove(key: KeyFor<K>, options?: VerifyOptions): Promise<Proof>;
    /**
     * Accepts the present origin of a bucket that has been restored. A ledger must still extend the last verified head.
     * Otherwise this rejects with ProofError, and only `db.heads.delete(name)` gives up that head.
     */
    acceptOrigin(options?: CallOptions): Promise<VerifiedHead>;
}
interface DatabaseIntegrity {
    /** Asks a node for the trust file. That node could lie, so keep a copy from a time when you trust it. */
    trust(options?: CallOptions): Promise<Trust>;
    /** The last verified head of each bucket. Save `JSON.stringify([...db.heads])` for the option `heads`. */
    readonly heads: Map<string, VerifiedHead>;
}
/** The contents of a ledger, as a node reports them without proofs. Hashes are SHA-256 in base64. */
interface Ledger<T, K = string> {
    info(options?: CallOptions): Promise<LedgerInfo>;
    /** Returns undefined until the block is complete. */
    block(number: number, options?: CallOptions): Promise<LedgerBlock | undefined>;
    records(options?: LedgerOptions): AsyncIterableIterator<LedgerRecord<T, K>>;
    /** Lists complete blocks. */
    blocks(options?: LedgerOptions): AsyncIterableIterator<LedgerBlock>;
}
/** `timeoutMs` applies to each page. `signal` ends the loop with CancelledError. */
interface LedgerOptions extends CallOptions {
    /** The first number (default: 0). */
    readonly from?: number | undefined;
    readonly limit?: number | undefined;
    /** Waits for new ones, across failovers and lost connections. Closing the database ends the loop. */
    readonly follow?: boolean | undefined;
}
interface LedgerInfo {
    readonly records: number;
    /** The number of complete blocks. */
    readonly blocks: number;
    readonly batch: number;
    readonly root: string;
    /** Null before the first block. */
    readonly lastBlockHash: string | null;
    /** The present origin, then those that a restored ledger had before. */
    readonly origins: readonly string[];
}
interface LedgerRecord<T, K = string> {
    readonly number: number;
    /** The leader's clock at the write. It need not rise from one record to the next. */
    readonly time: Date;
    readonly key: K;
    readonly keyBytes: Uint8Array;
    readonly value: T;
    readonly valueHash: string;
}
interface LedgerBlock {
    readonly number: number;
    /** The block has `count` records from the number `first` on. */
    readonly first: number;
    readonly count: number;
    readonly time: Date;
    /** The hash of the block before. */
    readonly previous: string;
    /** The root of the ledger up to the end of this block. */
    readonly root: string;
    readonly hash: string;
}

/** The interface of published messages. They use the channels of the Redis port. Types only. */

interface PublishOptions<T> extends CallOptions {
    /** For rights, the channel counts as a key of this bucket (default: "0"). All buckets share the channels. */
    readonly bucket?: string | {
        readonly name: string;
    };
    /** Converts values to bytes and back: `json()` (the default), `text`, `bytes`, or a codec of your own. */
    readonly codec?: Codec<T>;
}
/**
 * `timeoutMs` applies only to the start of the subscription. `signal` ends the loop with CancelledError. The loop calls
 * the callbacks between two messages and awaits them. If one throws, the loop ends with that error.
 */
interface SubscribeOptions<T> extends PublishOptions<T> {
    /**
     * Called when messages may have been lost: after a lost connection, a lost link between nodes, or because the loop
     * was too slow. The subscription is in place at that time, so this is the moment to read the present state.
     */
    readonly onMissed?: () => unknown;
    /** Gets each message that the codec refuses, which the loop skips. The default is one warning. */
    readonly onInvalid?: (error: unknown, payload: Uint8Array) => unknown;
}
interface Message<T> {
    readonly channel: string;
    readonly value: T;
}
interface Subscription<T> extends AsyncIterableIterator<Message<T>>, Disposable {
    /** Resolves once the subscription has begun. It receives the messages that are published after that. */
    readonly ready: Promise<void>;
    /** Ends the subscription and its loop. Leaving the loop or closing the database does the same. */
    close(): void;
}
interface DatabaseMessages {
    /**
     * Sends a message to the present subscribers of a channel on all nodes. It is not stored, and never sent twice: if
     * the connection is lost meanwhile, the call rejects with UNKNOWN_OUTCOME.
     */
    publish<T>(channel: string, value: T, options?: PublishOptions<T>): Promise<void>;
    /** With the codec `json`, a Date arrives as a string. */
    subscribe<T>(channel: NameIfJsonChanges<T>, options?: PlainJson<SubscribeOptions<T>>): Subscription<AsJson<T>>;
    /** Delivers the messages of a channel, each at most once. It returns by itself after a lost connection. */
    subscribe<T = unknown>(channel: string, options?: SubscribeOptions<T>): Subscription<T>;
}

/**
 * The closed set of errors that disk, network and callers can cause. A code is part of the interface of every protocol
 * and never changes its meaning. `retry` tells the caller what it may do:
 *
 *   safe     nothing was executed; the same request may be sent again
 *   decide   nothing was executed, because the data is not as the request expects: read it, then decide what to send
 *   unknown  it may have been executed; only an idempotent request may be sent again
 *   never    sending the same request again gives the same error
 */
type Retry = "decide" | "never" | "safe" | "unknown";
declare const ERRORS: {
    readonly INVALID_ARGUMENT: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 400;
        readonly grpc: "InvalidArgument";
    };
    readonly PROTOCOL: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 400;
        readonly grpc: "InvalidArgument";
    };
    readonly CONFIG: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 400;
        readonly grpc: "InvalidArgument";
    };
    readonly CROSS_SHARD: {
        readonly retry: "never";
        readonly word: "CROSSSLOT";
        readonly http: 400;
        readonly grpc: "InvalidArgument";
    };
    readonly UNAUTHENTICATED: {
        readonly retry: "never";
        readonly word: "NOAUTH";
        readonly http: 401;
        readonly grpc: "Unauthenticated";
    };
    readonly BAD_CREDENTIALS: {
        readonly retry: "never";
        readonly word: "WRONGPASS";
        readonly http: 401;
        readonly grpc: "Unauthenticated";
    };
    readonly FORBIDDEN: {
        readonly retry: "never";
        readonly word: "NOPERM";
        readonly http: 403;
        readonly grpc: "PermissionDenied";
    };
    readonly NO_BUCKET: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 404;
        readonly grpc: "NotFound";
    };
    readonly NO_KEY: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 404;
        readonly grpc: "NotFound";
    };
    readonly NO_MEMBER: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 404;
        readonly grpc: "NotFound";
    };
    readonly NO_INDEX: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 404;
        readonly grpc: "NotFound";
    };
    readonly DUPLICATE: {
        readonly retry: "decide";
        readonly word: "DUPLICATE";
        readonly http: 409;
        readonly grpc: "AlreadyExists";
    };
    readonly BUCKET_EXISTS: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 409;
        readonly grpc: "AlreadyExists";
    };
    readonly MEMBER_EXISTS: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 409;
        readonly grpc: "AlreadyExists";
    };
    readonly CONFLICT: {
        readonly retry: "decide";
        readonly word: "CONFLICT";
        readonly http: 409;
        readonly grpc: "Aborted";
    };
    readonly WRONGTYPE: {
        readonly retry: "never";
        readonly word: "WRONGTYPE";
        readonly http: 409;
        readonly grpc: "FailedPrecondition";
    };
    readonly APPEND_ONLY: {
        readonly retry: "never";
        readonly word: "APPENDONLY";
        readonly http: 409;
        readonly grpc: "FailedPrecondition";
    };
    readonly DEADLOCK: {
        readonly retry: "decide";
        readonly word: "DEADLOCK";
        readonly http: 409;
        readonly grpc: "Aborted";
    };
    readonly ABORTED: {
        readonly retry: "decide";
        readonly word: "ABORTED";
        readonly http: 409;
        readonly grpc: "Aborted";
    };
    readonly HISTORY_GONE: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 410;
        readonly grpc: "OutOfRange";
    };
    readonly TOO_LARGE: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 413;
        readonly grpc: "ResourceExhausted";
    };
    readonly NOT_AN_INTEGER: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 422;
        readonly grpc: "FailedPrecondition";
    };
    readonly NOT_A_FLOAT: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 422;
        readonly grpc: "FailedPrecondition";
    };
    readonly NOT_JSON: {
        readonly retry: "never";
        readonly word: "NOTJSON";
        readonly http: 422;
        readonly grpc: "FailedPrecondition";
    };
    readonly SCHEMA_VIOLATION: {
        readonly retry: "never";
        readonly word: "SCHEMA";
        readonly http: 422;
        readonly grpc: "InvalidArgument";
    };
    readonly OVERFLOW: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 422;
        readonly grpc: "OutOfRange";
    };
    readonly RATE_LIMITED: {
        readonly retry: "safe";
        readonly word: "RATELIMIT";
        readonly http: 429;
        readonly grpc: "ResourceExhausted";
    };
    readonly CANCELLED: {
        readonly retry: "unknown";
        readonly word: "UNKNOWN";
        readonly http: 499;
        readonly grpc: "Canceled";
    };
    readonly CORRUPTION: {
        readonly retry: "never";
        readonly word: "IOERR";
        readonly http: 500;
        readonly grpc: "DataLoss";
    };
    readonly MISSING_FILE: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 500;
        readonly grpc: "DataLoss";
    };
    readonly IO: {
        readonly retry: "never";
        readonly word: "IOERR";
        readonly http: 500;
        readonly grpc: "Internal";
    };
    readonly DIRECTORY_IN_USE: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 500;
        readonly grpc: "Internal";
    };
    readonly FOREIGN_DIRECTORY: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 500;
        readonly grpc: "Internal";
    };
    readonly NEWER_FORMAT: {
        readonly retry: "never";
        readonly word: "ERR";
        readonly http: 500;
        readonly grpc: "Internal";
    };
    readonly UNAVAILABLE: {
        readonly retry: "safe";
        readonly word: "TRYAGAIN";
        readonly http: 503;
        readonly grpc: "Unavailable";
    };
    readonly OVERLOADED: {
        readonly retry: "safe";
        readonly word: "BUSY";
        readonly http: 503;
        readonly grpc: "Unavailable";
    };
    readonly SHUTTING_DOWN: {
        readonly retry: "safe";
        readonly word: "TRYAGAIN";
        readonly http: 503;
        readonly grpc: "Unavailable";
    };
    readonly FENCED: {
        readonly retry: "safe";
        readonly word: "TRYAGAIN";
        readonly http: 503;
        readonly grpc: "Unavailable";
    };
    readonly NO_QUORUM: {
        readonly retry: "safe";
        readonly word: "NOQUORUM";
        readonly http: 503;
        readonly grpc: "Unavailable";
    };
    readonly UNKNOWN_OUTCOME: {
        readonly retry: "unknown";
        readonly word: "UNKNOWN";
        readonly http: 504;
        readonly grpc: "Unknown";
    };
    readonly SESSION_GONE: {
        readonly retry: "unknown";
        readonly word: "UNKNOWN";
        readonly http: 504;
        readonly grpc: "Unknown";
    };
    readonly DEADLINE_EXCEEDED: {
        readonly retry: "unknown";
        readonly word: "UNKNOWN";
        readonly http: 504;
        readonly grpc: "DeadlineExceeded";
    };
    readonly DISKFULL: {
        readonly retry: "safe";
        readonly word: "DISKFULL";
        readonly http: 507;
        readonly grpc: "ResourceExhausted";
    };
    readonly QUOTA_EXCEEDED: {
        readonly retry: "safe";
        readonly word: "QUOTA";
        readonly http: 507;
        readonly grpc: "ResourceExhausted";
    };
};
type ErrorCode = keyof typeof ERRORS;
/** Place and kind of a damage. */
interface DamagePlace {
    readonly file: string;
    readonly offset: number;
    readonly what: string;
}
declare class EnvelopeError extends Error {
    readonly name: string;
    readonly code: ErrorCode;
    /** Only some CORRUPTION errors have a place. */
    readonly place: DamagePlace | null;
    constructor(code: ErrorCode, message: string, place?: DamagePlace | null);
    get retry(): Retry;
}

/**
 * The requests and replies of the binary protocol about job queues, and their limits. They are parts of the tables in
 * binary-request-format.ts and binary-reply-format.ts. Clients on other runtimes share this file.
 */

/** A waiting job is due, and a delayed one is not. */
declare const JOB_STATES: readonly ["waiting", "delayed", "running", "failed"];
type JobState = (typeof JOB_STATES)[number];
type JobCounts = Readonly<Record<JobState, number>>;

/** The interface of job queues. Types only. */

interface QueueOptions<T, Input = unknown> {
    /** The bucket of the queue, which decides the rights and the quota (default: `queues`). The first use creates it. */
    readonly bucket?: string;
    /** Default: JSON. */
    readonly codec?: Codec<T>;
    /** Validates each value when it is added, and again before its handler runs. */
    readonly schema?: StandardSchema<T, Input>;
    /** The most runs of a job (default: 5). A job keeps the number of its producer, if that has named one. */
    readonly attempts?: number;
    /**
     * The delay before the second run (default: 1,000). It doubles with each further one, up to an hour. A random time
     * is added to each delay: up to a quarter of it, and at most a minute.
     */
    readonly backoffMs?: number;
    /** The time after which the job of a dead worker runs again (default: 30,000). A live worker renews the lease. */
    readonly leaseMs?: number;
    /** A run that takes longer counts as failed, and its `signal` aborts (default: no limit). */
    readonly timeLimitMs?: number;
}
interface JobOptions {
    /** While the queue has a job with this id, also a failed one, nothing is added. */
    readonly id?: string;
    /** The job is due after this time, or else `at` that time of the database's clock. Default: at once. */
    readonly delayMs?: number;
    readonly at?: Date | number;
}
/** One run of a job. */
interface Job<T> {
    readonly id: string;
    readonly value: T;
    /** 1 in the first run. */
    readonly attempt: number;
    /** Aborts when this run must stop: its lease is lost, its time is over, or a close waits no longer for it. */
    readonly signal: AbortSignal;
}
/** A job as the database has it. */
interface JobInfo<T> {
    readonly id: string;
    readonly state: JobState;
    /** Undefined if the codec or the schema refuses it. */
    readonly value: T | undefined;
    /** The number of runs that have begun. */
    readonly attempt: number;
    /** When the job is due, when its lease ends, or when it has failed. */
    readonly time: Date;
    /** The error of the last run, unless the job is running. */
    readonly error: string | undefined;
}
interface WorkOptions<T> {
    /** The most handlers that run at once (default: 1). */
    readonly concurrency?: number;
    /**
     * Hears of each error: those of the database, after which the worker continues, and with their `job` those of
     * handlers and lost leases. Without it, an error of the database causes one warning, and so does the worker's first
     * job that fails for good.
     */
    readonly onError?: (error: Error, job?: Job<T>) => void;
}
interface WorkerCloseOptions {
    /**
     * After this time the signals of the running jobs abort (default: never). A handler that then throws or returns gives
     * its job back without losing an attempt, unless it has committed `finish`. The close waits up to two seconds for
     * that, and leaves the other jobs to their leases.
     */
    readonly timeoutMs?: number;
}
interface JobWorker extends AsyncDisposable, Disposable {
    /** Takes no further job, and waits for the running ones, for at most `timeoutMs`. */
    close(options: WorkerCloseOptions | undefined): Promise<void>;
    /** Takes no further job, and waits for the running ones. A handler must not await it. */
    close(): Promise<void>;
}
interface JobListOptions extends CallOptions {
    /** Default: all jobs. */
    readonly limit?: number;
}
/** A schedule has either `cron` or `everyMs`. */
interface ScheduleOptions extends CallOptions {
    /** The five fields minute, hour, day, month and weekday, such as `0 3 * * *`. */
    readonly cron?: string;
    /** The zone of `cron`, such as `Europe/Berlin` (default: UTC). */
    readonly timeZone?: string;
    /** The first job is due after this time. */
    readonly everyMs?: number;
}
interface ScheduleInfo<T> {
    readonly name: string;
    /** Undefined if the codec or the schema refuses it. */
    readonly value: T | undefined;
    readonly cron: string | undefined;
    readonly timeZone: string | undefined;
    readonly everyMs: number | undefined;
    /** When its next job is due. */
    readonly next: Date;
}
interface JobAdds<T, Options> {
    /** Returns the id of the new job, or null if a job with the chosen `id` exists. */
    add(value: T, options?: Options & {
        readonly id?: undefined;
    }): Promise<string>;
    add(value: T, options: Options): Promise<string | null>;
}
interface Queue<T, In = T> extends JobAdds<In, JobOptions & CallOptions> {
    readonly name: string;
    /**
     * Starts a worker. A job is done when its handler returns. If the handler throws, the job runs again after a delay,
     * unless that was its last attempt or the error is a `PermanentJobError`.
     */
    work(handler: (job: Job<T>) => unknown, options?: WorkOptions<T>): JobWorker;
    get(id: string, options?: CallOptions): Promise<JobInfo<T> | undefined>;
    /** The jobs in a state, in the order of their times; running ones in no order. Later jobs are left out. */
    list(state: JobState, options?: JobListOptions): AsyncIterableIterator<JobInfo<T>>;
    counts(options?: CallOptions): Promise<JobCounts>;
    /** Makes a failed job due, with all its attempts. False if no failed job has this id. */
    retry(id: string, options?: CallOptions): Promise<boolean>;
    /** Removes a job in any state; a running one loses its lease. False if no job has this id. */
    remove(id: string, options?: CallOptions): Promise<boolean>;
    /** Removes all jobs, a page at a time. Jobs that are added meanwhile may stay. */
    clear(options?: CallOptions): Promise<void>;
    /**
     * Adds a job with this value at each time, unless the last one is still waiting, delayed or running. The same
     * arguments change nothing, and others replace the schedule of this name.
     */
    schedule(name: string, value: In, options: ScheduleOptions): Promise<void>;
    /** Ends a schedule, and leaves its jobs. False if no schedule has this name. */
    unschedule(name: string, options?: CallOptions): Promise<boolean>;
    /** The schedules in the order of their names. */
    schedules(options?: CallOptions): Promise<ScheduleInfo<T>[]>;
}
/** A queue in a transaction. Its changes take effect exactly if the transaction commits. */
interface TransactionQueue<T, In = T> extends JobAdds<In, JobOptions> {
    /**
     * Finishes the job of a handler, so that the transaction's writes happen once. The transaction fails with
     * `LeaseLostError` if the lease is lost.
     */
    finish(job: Job<T>): Promise<void>;
    /**
     * Removes a job in any state; a running one loses its lease at the commit. False if no job has this id. The
     * transaction may then add the id again.
     */
    remove(id: string, options?: CallOptions): Promise<boolean>;
}
interface DatabaseQueues {
    /** Without a schema, a Date is read as a string. */
    queue<T>(name: NameIfJsonChanges<T>, options?: PlainJson<QueueOptions<T>>): Queue<AsJson<T>, JsonInput<T>>;
    /** Returns a handle to a job queue, without sending a request. */
    queue<T = unknown, Input = unknown>(name: string, options?: QueueOptions<T, Input>): Queue<T, SchemaInput<T, Input>>;
}
interface TransactionQueues {
    queue<T>(name: NameIfJsonChanges<T>, options?: PlainJson<QueueOptions<T>>): TransactionQueue<AsJson<T>, JsonInput<T>>;
    /** Opens a queue in the transaction. Pass its name, or a queue of the database to use its options. */
    queue<T = unknown, Input = unknown>(queue: string | Queue<T, Input>, options?: QueueOptions<T, Input>): TransactionQueue<T, SchemaInput<T, Input>>;
}

/**
 * The interface of a database, the same over the network (`connect`) and inside the process. Types only; bucket.ts and
 * channel-database.ts implement it.
 *
 * Every call returns a promise. It rejects with one of the classes of errors.ts, whose `retry` says whether the call
 * may be repeated. A key is text, which is sent as UTF-8, bytes or a tuple. A missing value is `undefined`, never
 * `null`, which is a JSON value. `T` is the type of the values that reads return, `In` of those that writes take, and
 * `K` of the keys in results. Runs on Bun, Node and Deno.
 */

/** The version of a key. Every write of the key creates a greater one, even with the same value. */
type Version = bigint;
/**
 * The consistency of a read.
 *
 *   "linearizable"  sees every write that was answered before the read began; a majority confirms the leader
 *   "lease"         the same without asking the other nodes, as long as clocks run at about the same rate
 *   "follower"      linearizable, answered by any replica after it has reached the leader's commit index
 *   { stale: ms }   at most this many milliseconds old, answered by any replica
 */
type ReadMode = "linearizable" | "lease" | "follower" | {
    readonly stale: number;
};

interface KeyOptions extends CallOptions {
    /**
     * How many replicas of a quorum bucket must answer. Default: the level of the handle, or else the bucket's setting. A
     * Raft bucket always asks a majority, and refuses a write at "all".
     */
    readonly level?: Level | undefined;
}
interface ReadOptions extends KeyOptions {
    readonly read?: ReadMode;
}
interface GetOptions extends ReadOptions, VerifyOptions {
}
/**
 * The condition of a write. If it does not hold, the write rejects with CONFLICT and changes nothing. Give at most one
 * of the fields.
 */
interface Condition<T> {
    readonly ifAbsent?: boolean;
    readonly ifPresent?: boolean;
    /**
     * The version that the key must have, or null if the key must be absent. Undefined is refused, so write
     * `seen?.version ?? null`. A string is the decimal text that a version becomes in JSON.
     */
    readonly ifVersion?: Version | string | null;
    readonly ifValue?: T;
}
/** Milliseconds from now, or a date. Give at most one of the fields. */
interface Lifetime {
    readonly ttlMs?: number;
    readonly expiresAt?: Date;
}
/** When a key expires. Give at most one of the fields. Without any, the key never expires. */
interface Expiry extends Lifetime {
    /** Keeps the expiry of the previous value. */
    readonly keepTtl?: boolean;
}
/**
 * Computes a key's new value from its present one, which is undefined if the key is absent. It may be called several
 * times, so it should have no side effects.
 */
type Updater<T, In = T> = (value: T | undefined) => In | PromiseLike<In>;
interface PutOptions<T> extends KeyOptions, Condition<T>, Expiry {
}
interface DeleteOptions<T> extends KeyOptions, Condition<T> {
}
interface VersionedEntry<T, K = string> extends Entry<T, K> {
    readonly version: Version;
}
interface Versioned<T> {
    readonly value: T;
    readonly version: Version;
    readonly expiresAt: Date | null;
}
interface Metadata {
    readonly valueBytes: number;
    readonly version: Version;
    readonly expiresAt: Date | null;
}
interface ScanOptions<K = string> extends KeyOptions {
    /** Returns only the keys of this partition of a quorum bucket, from 0 to 63, so that workers can share a scan. */
    readonly partition?: number | undefined;
    /** Returns only keys that begin with this prefix. A tuple matches whole parts. */
    readonly prefix?: PrefixFor<K>;
    /** The lower bound of the keys, inclusive. */
    readonly start?: PrefixFor<K> | undefined;
    /** The upper bound of the keys, exclusive. */
    readonly end?: PrefixFor<K> | undefined;
    /** Returns the keys in descending order. */
    readonly reverse?: boolean;
    readonly limit?: number;
    readonly keysOnly?: boolean;
    /**
     * Also returns the version of each value, for a later `ifVersion`. This takes a second request for each page, and
     * cannot be combined with `keysOnly`.
     */
    readonly versions?: boolean;
}
interface PageOptions<K = string> extends Omit<ScanOptions<K>, "versions"> {
    /** The most entries of the page (default: 100). */
    readonly limit?: number;
    /** The `cursor` of the previous page. Null and the empty text mean the first page. */
    readonly after?: string | null | undefined;
}
/**
 * The result of one step of a batch: the value or the error of the method with the same name.
 *
 * `version` is the version that the step has written, for a later `ifVersion`. All steps of an atomic batch have the
 * same one. It is not enumerable, so copies and JSON leave it out. It is undefined for a `check`, which writes nothing.
 */
type StepResult = {
    readonly kind: "done";
    readonly version?: Version;
} | {
    readonly kind: "deleted";
    readonly existed: boolean;
}
/** An `increment` gives a value of the same type as its argument. An `append` gives the new length as a bigint. */
 | {
    readonly kind: "number";
    readonly value: number | bigint;
    readonly version?: Version;
} | {
    readonly kind: "failed";
    readonly error: Error;
};
/** A number is sent as decimal text. */
type CallArgument = string | number | bigint | Uint8Array;
/** `true` stands for OK, and null for a missing value. */
type CallResult = true | null | bigint | Uint8Array | readonly CallResult[];
interface CommitOptions extends KeyOptions {
    /** Executes all steps or none. No read sees only some of them. */
    readonly atomic?: boolean;
}
/** Writes that are sent together. Unless the batch is committed with `atomic`, each succeeds or fails by itself. */
interface Batch<In, K = string> {
    readonly size: number;
    put(key: KeyFor<K>, value: In, options?: Condition<In> & Expiry): this;
    delete(key: KeyFor<K>, options?: Condition<In>): this;
    increment(key: KeyFor<K>, by?: number | bigint, options?: Lifetime): this;
    append(key: KeyFor<K>, piece: string | Uint8Array): this;
    /** Adds a condition without a write. An atomic batch is executed only if this condition holds too. */
    check(key: KeyFor<K>, condition: Condition<In>): this;
    /**
     * Sends the batch, and returns a result for each step, in order. A batch can be committed only once. In a plain
     * batch, a condition that does not hold is a result, and any other failure rejects with a `BatchError`. If an atomic
     * batch fails, the whole call rejects.
     */
    commit(options?: CommitOptions): Promise<readonly StepResult[]>;
}
interface BucketOptions<T, K = string, Input = unknown> {
    /**
     * Gives the `key` of entries and events as a tuple; a key that is not one is then an error. Name the type of the keys
     * with it: `db.bucket<Order, Tuple>("orders", { keys: "tuple" })`.
     */
    readonly keys?: K extends Tuple ? "tuple" : never;
    /** Converts values to bytes and back: `json()` (the default), `text`, `bytes`, or a codec of your own. */
    readonly codec?: Codec<T>;
    /** Checks values before they are written and after they are read: zod, valibot, arktype, or any Standard Schema. */
    readonly schema?: StandardSchema<T, Input>;
    /** The default consistency of reads from this bucket. */
    readonly read?: ReadMode;
    /** The default level of the reads and writes of this handle. */
    readonly level?: Level | undefined;
}
interface Bucket<T, K = string, In = T> extends BucketIntegrity<T, K, In>, BucketQueries<T, K>, BucketCollections<T, K, In> {
    readonly name: string;
    get(key: KeyFor<K>, options?: GetOptions): Promise<T | undefined>;
    /** Returns the value with its version, for a later `ifVersion`. The read is always linearizable. */
    getVersioned(key: KeyFor<K>, options?: KeyOptions): Promise<Versioned<T> | undefined>;
    /** Returns the values in the order of the keys. Each key is read separately, so the result is not a snapshot. */
    getMany(keys: readonly KeyFor<K>[], options?: GetOptions): Promise<(T | undefined)[]>;
    /** Like `getMany`, with the version of each value for a later `ifVersion`. The reads are always linearizable. */
    getManyVersioned(keys: readonly KeyFor<K>[], options?: KeyOptions): Promise<(Versioned<T> | undefined)[]>;
    has(key: KeyFor<K>, options?: ReadOptions): Promise<boolean>;
    metadata(key: KeyFor<K>, options?: KeyOptions): Promise<Metadata | undefined>;
    /**
     * Returns one field of a JSON value, which the server extracts. Paths look like `address.city`, `tags[0]` or
     * `["any.name"]`. Rejects with NOT_JSON if the value is not JSON.
     */
    path<F = unknown>(key: KeyFor<K>, path: string, options?: ReadOptions): Promise<F | undefined>;
    /** Stores a value and returns its new version, for a later `ifVersion`. */
    put(key: KeyFor<K>, value: In, options?: PutOptions<In>): Promise<Version>;
    /**
     * Replaces the value with the result of `change`, and returns the new value. After a concurrent write, `change` is
     * called again with the newer value, until the timeout. The key keeps its expiry unless the options set one, and
     * the value keeps the fields that the schema does not know.
     */
    update(key: KeyFor<K>, change: Updater<T, In>, options?: KeyOptions & Expiry): Promise<T>;
    /** Stores a value and returns the previous one. */
    swap(key: KeyFor<K>, value: In, options?: PutOptions<In>): Promise<T | undefined>;
    /**
     * Stores many values, not atomically. If one fails, the call rejects with the first error, and others may have been
     * written. It copies only the list of an array, Map or Set, so leave the entries, keys and values unchanged until the
     * call ends. A generator is read as the writes proceed, and may reuse its objects.
     */
    putMany(entries: Iterable<readonly [KeyFor<K>, In]>, options?: PutOptions<In>): Promise<void>;
    /** Deletes a key, and returns whether it existed. */
    delete(key: KeyFor<K>, options?: DeleteOptions<In>): Promise<boolean>;
    /** Deletes a key, and returns its previous value. */
    take(key: KeyFor<K>, options?: DeleteOptions<In>): Promise<T | undefined>;
    /** Deletes many keys, not atomically. Returns the number of keys that existed. */
    deleteMany(keys: readonly KeyFor<K>[], options?: DeleteOptions<In>): Promise<number>;
    /**
     * Deletes the keys of a prefix or range, or all keys, in steps and not atomically. Returns how many it deleted.
     * `timeoutMs` applies to each step.
     */
    clear(options?: CountOptions<K>): Promise<number>;
    /** Appends to the value, and returns its new length in bytes. */
    append(key: KeyFor<K>, piece: string | Uint8Array, options?: KeyOptions): Promise<number>;
    /**
     * Adds to a 64-bit decimal integer, and returns the new value in the type of `by`. An absent key counts as 0. A
     * `bigint` result is exact. A `number` is rounded if the value is beyond `Number.MAX_SAFE_INTEGER` in either
     * direction. A counter that the call creates gets the expiry of the options. An existing one keeps its own, or none.
     */
    increment(key: KeyFor<K>, by?: number, options?: KeyOptions & Lifetime): Promise<number>;
    increment(key: KeyFor<K>, by: bigint, options?: KeyOptions & Lifetime): Promise<bigint>;
    /**
     * Sets one field of a JSON value atomically, and keeps the expiry and the bytes of all other fields. The path is
     * written as for `path`. Returns false if the key or the field's parent object is absent. With the option `schema`,
     * it locks and reads the key to validate the whole value.
     */
    setPath(key: KeyFor<K>, path: string, value: unknown, options?: KeyOptions): Promise<boolean>;
    readonly schemas: Schemas<K>;
    /** Rewrites all values with a function, and keeps their expiry. It never overwrites a write of another client. */
    migrate<Old = unknown>(change: Migration<In, Old, K>, options?: MigrateOptions<Old, K>): Promise<MigrationProgress>;
    /**
     * Runs a command on one key by its name, such as `setrange` or `bitcount`, with the arguments that follow the key in
     * RESP. It works on the stored bytes, without the bucket's codec and schema. A write is executed once, and a read is
     * linearizable.
     */
    call(name: string, key: KeyFor<K>, args?: readonly CallArgument[], options?: KeyOptions): Promise<CallResult>;
    batch(): Batch<In, K>;
    /** Delivers every committed change of a key, a prefix or, without a target, the bucket. `since: null` means now. */
    watch(target?: WatchTarget<K>, options?: WatchArguments): Watcher<T, K>;
    /**
     * Delivers every committed change of a key or prefix exactly once, in order for each key. It continues across
     * failovers and lost connections. The bucket needs the setting `changes`.
     */
    watch(target: WatchTarget<K>, options?: WatchOptions): Watcher<T, K>;
    /** Returns the bucket as it was at a past time, without sending a request. Needs the bucket setting `history`. */
    at(time: PastTime): PastBucket<T, K>;
    /** Lists the retained versions of a key, newest first. Needs the bucket setting `history`. */
    versions(key: KeyFor<K>, options?: VersionsOptions): AsyncIterableIterator<KeyVersion<T>>;
    /**
     * Lists the keys whose value or expiry differs between two moments, in key order. `to` defaults to now. Needs the
     * bucket setting `history`.
     */
    changes(from: PastTime, to?: PastTime, options?: DifferenceOptions<K>): AsyncIterableIterator<Difference<T, K>>;
    /** Sets the expiry, in milliseconds from now or as a date. Returns false if the key does not exist. */
    expire(key: KeyFor<K>, when: number | Date | Lifetime, options?: KeyOptions): Promise<boolean>;
    /** Removes the expiry. Returns false if the key does not exist or has no expiry. */
    persist(key: KeyFor<K>, options?: KeyOptions): Promise<boolean>;
    /** Returns the milliseconds until the key expires, or null if it never does. */
    ttl(key: KeyFor<K>, options?: ReadOptions): Promise<number | null | undefined>;
    /**
     * Lists the entries of all shards, in the byte order of their keys. Pages are fetched as they are consumed, and
     * `timeoutMs` applies to each page. Leaving the loop ends the scan at the server.
     *
     * On a single node the scan shows one moment. In a cluster it returns every key that exists throughout, and may or
     * may not see concurrent writes. Use `snapshot` to scan one moment there.
     */
    scan(options: ScanOptions<K> & {
        readonly keysOnly: true;
    }): AsyncIterableIterator<KeyEntry<K>>;
    scan(options: ScanOptions<K> & {
        readonly versions: true;
    }): AsyncIterableIterator<VersionedEntry<T, K>>;
    scan(options: ScanOptions<K> & {
        readonly keysOnly: false;
    }): AsyncIterableIterator<Entry<T, K>>;
    scan(options: ScanOptions<K> & {
        readonly keysOnly: boolean;
    }): AsyncIterableIterator<KeyEntry<K>>;
    scan(options?: ScanOptions<K>): AsyncIterableIterator<Entry<T, K>>;
    /** Returns one page of a scan, and a cursor with which any client can fetch the next one later. */
    scanPage(options: PageOptions<K> & {
        readonly keysOnly: false;
    }): Promise<Page<Entry<T, K>>>;
    scanPage(options: PageOptions<K> & {
        readonly keysOnly: boolean;
    }): Promise<Page<KeyEntry<K>>>;
    scanPage(options?: PageOptions<K>): Promise<Page<Entry<T, K>>>;
    /** Counts the keys of the bucket, or those of a prefix or range. The node walks over them, and sends the number. */
    count(options?: CountOptions<K>): Promise<number>;
}
type WatchTarget<K = string> = KeyFor<K> | {
    readonly prefix: PrefixFor<K>;
};
/** `WatchOptions` itself has no null, because programs read its `since` as a string. */
type WatchArguments = Omit<WatchOptions, "since"> & {
    readonly since?: string | null | undefined;
};
/** `timeoutMs` applies only to the start of the watch. `signal` ends the loop with CancelledError. */
interface WatchOptions extends CallOptions {
    /** The token after which the watch begins (default: now). */
    readonly since?: string | undefined;
    /** Whether events include the key's previous value (default: false). */
    readonly previous?: boolean;
}
type WatchEvent<T, K = string> = KeyEntry<K> & {
    readonly previous: T | undefined;
    readonly version: bigint;
    /** Pass this as `since` to resume after this event. */
    readonly token: string;
} & ({
    readonly type: "put";
    readonly value: T;
} | {
    readonly type: "delete" | "expire";
    readonly value: undefined;
});
interface Watcher<T, K = string> extends AsyncIterableIterator<WatchEvent<T, K>> {
    /** Resolves to the first token once the watch has begun. The watch misses no write that is sent after that. */
    readonly ready: Promise<string>;
    /** Pass this as `since` to resume after the last returned event. It also advances while the loop waits. */
    readonly token: string | undefined;
    /** Ends the watch and its loop. Leaving the loop or closing the database does the same. */
    close(): void;
}
/** A bucket inside a transaction. The timeout and the signal of the transaction replace those of single calls. */
interface TransactionBucket<T, K = string, In = T> extends Pick<Bucket<T, K, In>, "count" | "expire" | "find" | "get" | "getMany" | "has" | "name" | "path" | "persist" | "scanPage" | "ttl">, Pick<Bucket<T, K, In>, "append" | "call" | "clear" | "delete" | "deleteMany" | "increment" | "putMany" | "setPath" | "swap" | "take">, Pick<Bucket<T, K, In>, "update">, BucketCollections<T, K, In> {
    /** Adds a new key to a ledger. It has no result, because the record gets its number only at the commit. */
    add(key: KeyFor<K>, value: In): Promise<unknown>;
    put(key: KeyFor<K>, value: In, options?: Condition<In> & Expiry): Promise<void>;
    /** Each page includes the writes that the transaction had made when the page was fetched. */
    scan(options: TransactionScanOptions<K> & {
        readonly keysOnly: true;
    }): AsyncIterableIterator<KeyEntry<K>>;
    scan(options?: TransactionScanOptions<K> & {
        readonly keysOnly?: false;
    }): AsyncIterableIterator<Entry<T, K>>;
}
type TransactionScanOptions<K = string> = Pick<ScanOptions<K>, "end" | "limit" | "prefix" | "reverse" | "start">;
interface LockOptions {
    /** The bucket of the keys. It may be left out if the function has opened exactly one bucket. */
    readonly bucket?: string | {
        readonly name: string;
    };
    /** Takes shared locks, which other transactions may hold on the same keys. */
    readonly shared?: boolean;
}
interface Transaction extends TransactionQueues {
    /** 1 in the first run of the function, 2 in its first repetition, and so on. */
    readonly attempt: number;
    bucket<T, K = string>(name: NameIfJsonChanges<T>, options?: PlainJson<Omit<BucketOptions<T, K>, "level" | "read">>): TransactionBucket<AsJson<T>, K, JsonInput<T>>;
    /** Opens a bucket in the transaction. Pass its name, or a bucket of the database to use its codec and schema. */
    bucket<T = unknown, K = string, Input = unknown>(bucket: string | Bucket<T, K, Input>, options?: Omit<BucketOptions<T, K, Input>, "level" | "read">): TransactionBucket<T, K, SchemaInput<T, Input>>;
    /**
     * Waits for locks on the keys, and holds them until the transaction ends. Lock contended keys before you read them,
     * so that the function need not run again.
     */
    lock(keys: readonly Key[], options?: LockOptions): Promise<void>;
    /**
     * Runs calls through `db` that are meant to stand alone, such as a count of failed logins. Each attempt repeats them,
     * and no rollback undoes them.
     */
    outside<R>(work: () => R | PromiseLike<R>): Promise<R>;
}
/**
 * A moment of a history: a date, milliseconds since 1970, or a version. A time includes all writes of its millisecond.
 */
type PastTime = Date | number | Version;
type CountOptions<K = string> = KeyOptions & Pick<ScanOptions<K>, "end" | "prefix" | "start">;
/** A bucket at one moment. Expiry is judged as of that moment. Every call may reject with HISTORY_GONE. */
interface PastBucket<T, K = string> extends Pick<Bucket<T, K>, "call" | "get" | "getMany" | "getManyVersioned" | "getVersioned" | "has" | "metadata" | "name" | "path" | "scan" | "scanPage"> {
    count(options?: CountOptions<K>): Promise<number>;
}
/** Its queries use the indexes that were ready at the snapshot. */
interface SnapshotBucket<T, K = string> extends PastBucket<T, K>, SnapshotQueries<T, K> {
}
/**
 * All buckets at one moment. The database retains replaced values until the snapshot is closed or is older than the
 * setting `snapshotAgeMs`.
 */
interface Snapshot extends AsyncDisposable {
    /** The snapshot shows exactly the writes up to and including this version. */
    readonly version: Version;
    readonly time: Date;
    bucket<T, K = string>(name: NameIfJsonChanges<T>, options?: PlainJson<BucketOptions<T, K>>): SnapshotBucket<AsJson<T>, K>;
    bucket<T = unknown, K = string>(name: string, options?: BucketOptions<T, K>): SnapshotBucket<T, K>;
    /** Releases the snapshot. It never rejects: if no node answers, the snapshot ends when its lease expires. */
    close(): Promise<void>;
}
interface VersionsOptions extends CallOptions {
    readonly limit?: number;
    /** Returns only versions that are older than this one. */
    readonly before?: Version | string;
}
interface KeyVersion<T> {
    readonly version: Version;
    /** The time at which this version was written. */
    readonly time: Date;
    readonly deleted: boolean;
    /** Undefined for a deletion and for a collection. */
    readonly value: T | undefined;
    readonly keyType?: CollectionType;
    readonly expiresAt: Date | null;
}
/** A key that differs between two moments. */
interface Difference<T, K = string> {
    readonly type: "added" | "changed" | "deleted";
    readonly key: K;
    readonly keyBytes: Uint8Array;
    /** The values at the two moments; undefined where the key did not exist or was a collection. */
    readonly before: T | undefined;
    readonly after: T | undefined;
    /** Only if the key is a collection at the later moment, or was one until its deletion. */
    readonly keyType?: CollectionType;
}
type DifferenceOptions<K = string> = Omit<ScanOptions<K>, "keysOnly" | "level" | "partition" | "versions">;
/** A bucket with its settings. A setting that is not set is absent. */
interface BucketInfo extends Partial<ShownSettings<"field">> {
    readonly name: string;
    readonly durability: string;
    /** The shard of a bucket with the placement `single`. */
    readonly shard?: number;
    /** The number of shards over which its keys lie. */
    readonly width?: number;
    /** Whether the slots of Redis Cluster place its keys. */
    readonly slots?: boolean;
}
/** Milliseconds, or a number with a unit: "500ms", "90s", "15m", "12h", "7d", "2w". */
type Duration = number | string;
/**
 * The settings of a bucket that can be changed. A duration may be `true` (one day); `false` or 0 turns the setting off.
 * A size is a number of bytes, or a text such as "100MiB". A limit of 0 means no limit.
 */
interface AlterOptions extends CallOptions, SettingOptions<true> {
}
/** The settings of a new bucket, including those that cannot be changed later. */
interface CreateOptions extends AlterOptions, SettingOptions<false> {
    /**
     * If the bucket exists, leaves it unchanged. Rejects if it lacks a durability, default expiry, history, change feed,
     * integrity or consistency that the call asks for.
     */
    readonly ifAbsent?: boolean;
}
interface Buckets extends BucketMoves {
    /** Creates a bucket. Rejects with BUCKET_EXISTS if the name is taken. */
    create(name: string, options?: CreateOptions): Promise<void>;
    /** Changes the given settings. Rejects with NO_BUCKET if the bucket does not exist. */
    alter(name: string, options: AlterOptions): Promise<void>;
    /**
     * Deletes a bucket with all its keys. Rejects with NO_BUCKET if it does not exist. A ledger needs `force`. With
     * `confirmed`, it rejects with UNKNOWN_OUTCOME if a node may still serve the dropped quorum bucket.
     */
    drop(name: string, options?: CallOptions & {
        readonly force?: boolean;
        readonly confirmed?: boolean;
    }): Promise<void>;
    /** Removes all keys. */
    empty(name: string, options?: CallOptions): Promise<void>;
    /** Lists the buckets, sorted by name. */
    list(options?: CallOptions): Promise<readonly BucketInfo[]>;
    /** Counts the keys of a bucket by scanning all of them. Rejects with NO_BUCKET if it does not exist. */
    count(name: string, options?: CallOptions): Promise<number>;
}
interface Database extends AsyncDisposable, DatabaseIntegrity, DatabaseGrowth, DatabaseQueues, DatabaseMessages {
    /** Without a schema, JSON gives a Date back as a string. Writes take both. */
    bucket<T, K = string>(name: NameIfJsonChanges<T>, options?: PlainJson<BucketOptions<T, K>>): Bucket<AsJson<T>, K, JsonInput<T>>;
    /** Returns a handle to a bucket, without sending a request. If the bucket does not exist, the first call rejects. */
    bucket<T = unknown, K = string, Input = unknown>(name: string, options?: BucketOptions<T, K, Input>): Bucket<T, K, SchemaInput<T, Input>>;
    readonly buckets: Buckets;
    /** Takes a snapshot that includes every write acknowledged so far. Close it, or declare it with `await using`. */
    snapshot(options?: CallOptions): Promise<Snapshot>;
    status(options?: CallOptions): Promise<DatabaseStatus>;
    /**
     * Runs a function as one strictly serializable transaction, and returns its value. If it throws, nothing is written.
     * After a conflict or a failover it runs again, so it cannot write through `db`, nor to a bucket that it reads
     * through `db`. `timeoutMs` covers all attempts.
     */
    transaction<R>(work: (tx: Transaction) => R | PromiseLike<R>, options?: CallOptions): Promise<R>;
    /** Closes the database. Open calls finish all their steps within their timeouts, and later calls reject. */
    close(): Promise<void>;
}
/** The cluster as one node sees it. */
interface DatabaseStatus {
    readonly node: string;
    readonly members: readonly MemberInfo[];
    /** The name of each shard's leader; null if none is known. */
    readonly leaders: readonly (string | null)[];
    /** Statistics of that node. */
    readonly figures: ReadonlyMap<string, number>;
}
interface MemberInfo {
    readonly name: string;
    /** The `host:port` for clients; null if it is unknown. */
    readonly clientAddress: string | null;
    readonly isConnected: boolean;
}

interface TlsOptions {
    /** The trusted certificate authorities, as PEM (default: those of the system). */
    readonly ca?: string;
    /** The client's own certificate and key, as PEM, if the server requires one. */
    readonly cert?: string;
    readonly key?: string;
    /** The name that the server's certificate must contain; default: the host of the address. */
    readonly serverName?: string;
}
interface ConnectOptions extends TrustOptions {
    /** The `host:port` of one or more nodes. The client learns the others from them. */
    readonly nodes: readonly string[];
    readonly user?: string;
    readonly password?: string;
    /** A token to log in with, instead of a user and password. A function is called for each new connection. */
    readonly token?: string | (() => Promise<string>);
    readonly tls?: TlsOptions;
    /** Identifies this client in the nodes' lists of connections. */
    readonly clientName?: string;
    /** The default timeout of a call. */
    readonly timeoutMs?: number;
    /** Timeout for connecting to a node, including its greeting. */
    readonly connectTimeoutMs?: number;
    /** A connection is closed if it receives nothing for this long while requests are open. */
    readonly silenceMs?: number;
    readonly connectionsPerNode?: number;
    /** Compresses large requests and replies if both sides support it. */
    readonly compress?: boolean;
    /** The consistency of reads, unless the bucket or the call sets another. */
    readonly read?: ReadMode;
    /**
     * Executes each write exactly once, even if it must be sent several times. If this is off, a write whose connection
     * is lost is not repeated, and rejects with UNKNOWN_OUTCOME.
     */
    readonly exactlyOnce?: boolean;
    /** How long the cluster remembers the writes of an idle client, so that it can recognize their retries. */
    readonly sessionTtlMs?: number;
    /** The limits of open calls, and of the bytes of their keys and values. Further calls wait. */
    readonly pendingMax?: number;
    readonly pendingBytesMax?: number;
    /**
     * The limit of waiting calls. Further calls reject with OVERLOADED. With 0 no call waits; that is the default if
     * `pendingMax` or `pendingBytesMax` is set.
     */
    readonly waitingMax?: number;
}

/**
 * Connects to a cluster through any of its nodes. Rejects with UNAVAILABLE if none of the given nodes can be reached,
 * and with BAD_CREDENTIALS if they refuse the user.
 */
declare function connect(options: ConnectOptions): Promise<Database>;
/** Connects to `envelopedb://user:password@host:9001,host2:9001`, or with TLS to `envelopedbs://…`. */
declare function connect(url: string | URL, options?: Partial<ConnectOptions>): Promise<Database>;

/**
 * One class for each stable code (core/errors.ts), so that `catch` can distinguish errors by `instanceof` as well as by
 * `code`. The table at the end must list every code, or this file does not compile. Errors of the server and of the
 * client have the same classes.
 */

interface CodedError<Code extends ErrorCode> extends EnvelopeError {
    readonly code: Code;
}
declare const CorruptionError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"CORRUPTION">;
declare class CorruptionError extends CorruptionError_base {
}
declare const IoError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"IO">;
declare class IoError extends IoError_base {
}
declare const DiskFullError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"DISKFULL">;
declare class DiskFullError extends DiskFullError_base {
}
declare const UnavailableError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"UNAVAILABLE">;
declare class UnavailableError extends UnavailableError_base {
}
declare const OverloadedError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"OVERLOADED">;
declare class OverloadedError extends OverloadedError_base {
}
declare const UnknownOutcomeError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"UNKNOWN_OUTCOME">;
declare class UnknownOutcomeError extends UnknownOutcomeError_base {
}
declare const ShuttingDownError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"SHUTTING_DOWN">;
declare class ShuttingDownError extends ShuttingDownError_base {
}
declare const FencedError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"FENCED">;
declare class FencedError extends FencedError_base {
}
declare const InvalidArgumentError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"INVALID_ARGUMENT">;
declare class InvalidArgumentError extends InvalidArgumentError_base {
    /** The key, if the bucket's codec or schema cannot read a stored value. */
    readonly key?: string;
    readonly keyBytes?: Uint8Array;
}
declare const TooLargeError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"TOO_LARGE">;
declare class TooLargeError extends TooLargeError_base {
}
declare const NoBucketError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NO_BUCKET">;
declare class NoBucketError extends NoBucketError_base {
}
declare const BucketExistsError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"BUCKET_EXISTS">;
declare class BucketExistsError extends BucketExistsError_base {
}
declare const NotAnIntegerError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NOT_AN_INTEGER">;
declare class NotAnIntegerError extends NotAnIntegerError_base {
}
declare const OverflowError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"OVERFLOW">;
declare class OverflowError extends OverflowError_base {
}
declare const NotJsonError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NOT_JSON">;
declare class NotJsonError extends NotJsonError_base {
    /** The key, if the bucket's codec cannot read a stored value. */
    readonly key?: string;
    readonly keyBytes?: Uint8Array;
}
declare const ProtocolError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"PROTOCOL">;
declare class ProtocolError extends ProtocolError_base {
}
declare const ConfigError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"CONFIG">;
declare class ConfigError extends ConfigError_base {
}
declare const DirectoryInUseError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"DIRECTORY_IN_USE">;
declare class DirectoryInUseError extends DirectoryInUseError_base {
}
declare const ForeignDirectoryError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"FOREIGN_DIRECTORY">;
declare class ForeignDirectoryError extends ForeignDirectoryError_base {
}
declare const NewerFormatError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NEWER_FORMAT">;
declare class NewerFormatError extends NewerFormatError_base {
}
declare const MissingFileError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"MISSING_FILE">;
declare class MissingFileError extends MissingFileError_base {
}
declare const HistoryGoneError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"HISTORY_GONE">;
declare class HistoryGoneError extends HistoryGoneError_base {
}
declare const SessionGoneError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"SESSION_GONE">;
declare class SessionGoneError extends SessionGoneError_base {
}
declare const MemberExistsError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"MEMBER_EXISTS">;
declare class MemberExistsError extends MemberExistsError_base {
}
declare const NoMemberError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NO_MEMBER">;
declare class NoMemberError extends NoMemberError_base {
}
declare const NoQuorumError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NO_QUORUM">;
declare class NoQuorumError extends NoQuorumError_base {
}
declare const UnauthenticatedError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"UNAUTHENTICATED">;
declare class UnauthenticatedError extends UnauthenticatedError_base {
}
declare const BadCredentialsError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"BAD_CREDENTIALS">;
declare class BadCredentialsError extends BadCredentialsError_base {
}
declare const ForbiddenError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"FORBIDDEN">;
declare class ForbiddenError extends ForbiddenError_base {
}
declare const RateLimitedError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"RATE_LIMITED">;
declare class RateLimitedError extends RateLimitedError_base {
}
declare const QuotaExceededError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"QUOTA_EXCEEDED">;
declare class QuotaExceededError extends QuotaExceededError_base {
}
declare const CrossShardError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"CROSS_SHARD">;
declare class CrossShardError extends CrossShardError_base {
}
declare const ConflictError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"CONFLICT">;
/** A condition of a write does not hold. */
declare class ConflictError extends ConflictError_base {
    /** The key of the condition; null if unknown. */
    readonly key: string | null;
    /** The position in the batch, from 0; null outside of a batch. */
    readonly step: number | null;
    constructor(message: string, retry?: Retry, cause?: unknown, key?: string | null, step?: number | null);
}
declare const WrongTypeError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"WRONGTYPE">;
/** The key holds another type, such as a hash where a string was expected. Nothing was done. */
declare class WrongTypeError extends WrongTypeError_base {
}
declare const AppendOnlyError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"APPEND_ONLY">;
/** The write would change, delete or expire a record of a ledger. Nothing was done. */
declare class AppendOnlyError extends AppendOnlyError_base {
}
declare const DuplicateError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"DUPLICATE">;
/** Another key has the same values in a unique index. Nothing was done. */
declare class DuplicateError extends DuplicateError_base {
    /** The name of the index, which is cut after 64 characters, and the names of its fields. */
    readonly index: string;
    readonly fields: readonly string[];
    constructor(message: string, retry?: Retry, cause?: unknown);
}
declare const NoIndexError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NO_INDEX">;
declare class NoIndexError extends NoIndexError_base {
}
declare const SchemaViolationError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"SCHEMA_VIOLATION">;
/** The JSON Schema that the server has for the bucket refuses a value. Nothing was done. */
declare class SchemaViolationError extends SchemaViolationError_base {
}
declare const DeadlockError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"DEADLOCK">;
declare class DeadlockError extends DeadlockError_base {
}
declare const AbortedError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"ABORTED">;
declare class AbortedError extends AbortedError_base {
}
declare const NotAFloatError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NOT_A_FLOAT">;
declare class NotAFloatError extends NotAFloatError_base {
}
declare const NoKeyError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"NO_KEY">;
declare class NoKeyError extends NoKeyError_base {
}
declare const DeadlineExceededError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"DEADLINE_EXCEEDED">;
declare class DeadlineExceededError extends DeadlineExceededError_base {
}
declare const CancelledError_base: new (message: string, retry?: Retry, cause?: unknown) => CodedError<"CANCELLED">;
declare class CancelledError extends CancelledError_base {
}
/** A step of a batch that is not atomic has failed. The error has the class and the code of that failure. */
interface BatchError extends EnvelopeError {
    /** The result of every step, in order. The steps that are done stay done. */
    readonly results: readonly StepResult[];
}
/** The bucket's schema rejects a value that was written or read. */
declare class SchemaError extends InvalidArgumentError {
    readonly issues: readonly SchemaIssue[];
    constructor(message: string, issues: readonly SchemaIssue[]);
}
/** The lease of a job has ended, or the job was removed. Its worker can no longer finish it. */
declare class LeaseLostError extends AbortedError {
    constructor(message: string);
}
/** The handler of a job throws this to make the job fail without further attempts. */
declare class PermanentJobError extends Error {
    readonly name: string;
}
/**
 * Creates the error of a code.
 *
 * @deprecated for programs: it is internal to the client. To distinguish errors use `instanceof` or `code`.
 */
declare function errorOf(code: ErrorCode, message: string, retry?: Retry, cause?: unknown): EnvelopeError;

/** Makes a condition of operators, as in `{ population: is({ gte: 5 }) }`. Only its operands may come from outside. */
declare function is<const Given extends AnyOperators>(operators: OnlyOperators<Given>): Given & Marked;
/** Copies a stored filter, and marks each of its conditions. Never put a value from a request into its argument. */
declare function trusted(where: unknown): Trusted;

/** Converts keys, names, times and conditions of a caller to their form on the wire. */

/** Returns the bytes under which a tuple is stored, for other protocols. */
declare function encodeTuple(tuple: Tuple): Uint8Array;
/** Returns the tuple of a stored key. Throws INVALID_ARGUMENT if the key is not a tuple. */
declare function decodeTuple(key: Uint8Array): Tuple;

/**
 * Stores values as MessagePack. It preserves Date, Map, Set, BigInt and bytes, even nested. Undefined fields are
 * omitted, as in JSON.
 */
declare function structured<T>(): Codec<T>;

export { AbortedError, AppendOnlyError, BadCredentialsError, BucketExistsError, CancelledError, ConfigError, ConflictError, CorruptionError, CrossShardError, DeadlineExceededError, DeadlockError, DirectoryInUseError, DiskFullError, DuplicateError, EnvelopeError, FencedError, ForbiddenError, ForeignDirectoryError, Head, HistoryGoneError, InvalidArgumentError, IoError, LeaseLostError, MemberExistsError, MissingFileError, NewerFormatError, NoBucketError, NoIndexError, NoKeyError, NoMemberError, NoQuorumError, NotAFloatError, NotAnIntegerError, NotJsonError, OverflowError, OverloadedError, PermanentJobError, Proof, ProtocolError, QuotaExceededError, RateLimitedError, SchemaError, SchemaViolationError, SessionGoneError, ShuttingDownError, TooLargeError, Trust, UnauthenticatedError, UnavailableError, UnknownOutcomeError, VerifiedHead, WrongTypeError, bytes, connect, decodeTuple, encodeTuple, errorOf, is, json, structured, text, trusted };
export type { AlterOptions, AnyOperators, AsJson, Batch, BatchError, Bucket, BucketCollections, BucketInfo, BucketIntegrity, BucketMoves, BucketOptions, BucketQueries, Buckets, CallArgument, CallOptions, CallResult, Codec, Collection, CollectionOptions, CommitOptions, Condition, ConnectOptions, CountOptions, CreateOptions, DamagePlace, Database, DatabaseGrowth, DatabaseIntegrity, DatabaseMessages, DatabaseQueues, DatabaseStatus, DeleteOptions, Destination, Difference, DifferenceOptions, Duration, Entry, ErrorCode, Expiry, FieldCondition, FieldPath, FieldType, FilterOptions, FindOptions, FoundPage, GetOptions, GroupBy, GrowOptions, Growth, GrowthOutcome, GrowthPlan, GrowthProgress, Hash, IndexInfo, IndexOptions, IndexReport, Indexes, Job, JobAdds, JobCounts, JobInfo, JobListOptions, JobOptions, JobState, JobWorker, JsonInput, JsonSchema, Key, KeyEntry, KeyFor, KeyOptions, KeyVersion, Ledger, LedgerBlock, LedgerInfo, LedgerOptions, LedgerRecord, LeftBucket, Level, Lifetime, List, LockOptions, Marked, MemberInfo, MemberSet, Message, Metadata, MigrateOptions, Migration, MigrationProgress, MoveProgress, MoveTarget, NameIfJsonChanges, NearestOptions, Neighbour, OnlyOperators, Operators, OrderField, Page, PageOptions, PastBucket, PastTime, PlainJson, PlanOptions, PrefixFor, PublishOptions, PutOptions, Query, Queue, QueueOptions, ReadMode, ReadOptions, Retry, ScanOptions, ScheduleInfo, ScheduleOptions, SchemaCheckOptions, SchemaInput, SchemaIssue, SchemaVersion, SchemaViolation, Schemas, ScoreRange, ScoredMember, Snapshot, SnapshotBucket, SnapshotQueries, SnapshotQuery, SortedSet, StandardSchema, StepResult, Stream, StreamEntry, StreamGroup, SubscribeOptions, Subscription, TlsOptions, TotalPart, Transaction, TransactionBucket, TransactionQueue, TransactionQueues, TransactionScanOptions, TrustOptions, Trusted, Tuple, TuplePart, Updater, VectorField, VerifyOptions, Version, Versioned, VersionedEntry, VersionsOptions, WaitOptions, WatchArguments, WatchEvent, WatchOptions, WatchTarget, Watcher, Where, WorkOptions, WorkerCloseOptions };
