var __defProp = Object.defineProperty;
var __export = (target, all) => {
  for (var name in all)
    __defProp(target, name, {
      get: all[name],
      enumerable: true,
      configurable: true
    });
};
var __esm = (fn, res, err) => () => {
  if (fn)
    try {
      res = fn(fn = 0);
    } catch (e) {
      err = [e];
    }
  if (err)
    throw err[0];
  return res;
};

// src/core/progress.ts
var counter;
var init_progress = __esm(() => {
  counter = new Int32Array(1);
});

// src/core/bytes/allocation.ts
function noteAllocated(byteCount) {
  counts.allocatedBytes += byteCount;
  counts.uncollectedBytes += byteCount;
  if (counts.uncollectedBytes >= counts.overdueBytes)
    collect();
}
function collect(releasedBytes = 0) {
  counts.uncollectedBytes = 0;
  burst.collectionCount += 1;
  collector?.(releasedBytes);
}
var DUE_BYTES, OVERDUE_BYTES, LONG_VALUE_DISCOUNT, LONG_WRITE_SHARE, counts, burst, collector = null;
var init_allocation = __esm(() => {
  init_progress();
  DUE_BYTES = 12 * 1024 * 1024;
  OVERDUE_BYTES = 16 * 1024 * 1024;
  LONG_VALUE_DISCOUNT = 3 / 4;
  LONG_WRITE_SHARE = 1 / 4;
  counts = {
    allocatedBytes: 0,
    uncollectedBytes: 0,
    dueBytes: DUE_BYTES,
    overdueBytes: OVERDUE_BYTES
  };
  burst = { collectionCount: 0, seenCount: 0, endMs: 0 };
});

// src/core/bytes/bytes.ts
function utf8(text) {
  return ENCODER.encode(text);
}
function text(bytes) {
  return DECODER.decode(bytes);
}
function byteString(bytes, start = 0, end = bytes.length) {
  const length = end - start;
  if (length === 0 || length > RECENT_BYTES_MAX)
    return newByteString(bytes, start, end);
  const place = (31 * length + 7 * bytes[start] + bytes[end - 1]) % RECENT.length;
  const recent = RECENT[place];
  let differing = length - 1;
  if (recent.length === length)
    while (differing >= 0 && recent.charCodeAt(differing) === bytes[start + differing])
      differing--;
  if (differing < 0)
    return recent;
  RECENT[place] = newByteString(bytes, start, end);
  return RECENT[place];
}
function newByteString(bytes, start, end) {
  return Buffer.prototype.latin1Slice.call(bytes, start, end);
}
function writeLatin1(characters, target, offset) {
  if (characters.length > LOOP_BYTES_MAX)
    Buffer.prototype.latin1Write.call(target, characters, offset);
  else
    for (let i = 0;i < characters.length; i++)
      target[offset + i] = characters.charCodeAt(i);
}
function plainBytes(bytes) {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
function viewOf(bytes) {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
function setU64(view, offset, value) {
  view.setUint32(offset, value >>> 0, true);
  view.setUint32(offset + 4, Math.floor(value / TWO_32), true);
}
function compareBytes(a, b) {
  const shared = Math.min(a.length, b.length);
  for (let i = 0;i < shared; i++) {
    const difference = a[i] - b[i];
    if (difference !== 0)
      return difference;
  }
  return a.length - b.length;
}
function equalBytes(a, b) {
  return a.length === b.length && compareBytes(a, b) === 0;
}
function concatBytes(pieces) {
  let byteCount = 0;
  for (const piece of pieces)
    byteCount += piece.length;
  noteAllocated(byteCount);
  const whole = new Uint8Array(byteCount);
  let offset = 0;
  for (const piece of pieces) {
    whole.set(piece, offset);
    offset += piece.length;
  }
  return whole;
}
function readU32(bytes, offset) {
  return (bytes[offset] | bytes[offset + 1] << 8 | bytes[offset + 2] << 16 | bytes[offset + 3] << 24) >>> 0;
}
function copyBytes(source, start, end, target, offset) {
  if (end - start > LOOP_BYTES_MAX)
    copy.call(source, target, offset, start, end);
  else
    for (let from = start, to = offset;from < end; )
      target[to++] = source[from++];
}
function grown(numbers, length = 2 * numbers.length) {
  const larger = new Uint32Array(length);
  larger.set(numbers);
  return larger;
}
function copyWithRoom(bytes, byteCount) {
  noteAllocated(byteCount);
  const larger = new Uint8Array(byteCount);
  larger.set(bytes);
  return larger;
}
var ENCODER, DECODER, RECENT_BYTES_MAX = 64, RECENT, TWO_32 = 4294967296, EMPTY_BYTES, LOOP_BYTES_MAX = 24, copy;
var init_bytes = __esm(() => {
  init_allocation();
  ENCODER = new TextEncoder;
  DECODER = new TextDecoder;
  RECENT = new Array(256).fill("");
  EMPTY_BYTES = new Uint8Array(0);
  copy = Buffer.prototype.copy;
});

// src/core/errors.ts
function retryOf(code) {
  return ERRORS[code].retry;
}
function isErrorCode(code) {
  return Object.hasOwn(ERRORS, code);
}
function messageOf(cause) {
  return cause instanceof Error ? cause.message : String(cause);
}
var ERRORS, EnvelopeError;
var init_errors = __esm(() => {
  ERRORS = {
    INVALID_ARGUMENT: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
    PROTOCOL: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
    CONFIG: { retry: "never", word: "ERR", http: 400, grpc: "InvalidArgument" },
    CROSS_SHARD: { retry: "never", word: "CROSSSLOT", http: 400, grpc: "InvalidArgument" },
    UNAUTHENTICATED: { retry: "never", word: "NOAUTH", http: 401, grpc: "Unauthenticated" },
    BAD_CREDENTIALS: { retry: "never", word: "WRONGPASS", http: 401, grpc: "Unauthenticated" },
    FORBIDDEN: { retry: "never", word: "NOPERM", http: 403, grpc: "PermissionDenied" },
    NO_BUCKET: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
    NO_KEY: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
    NO_MEMBER: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
    NO_INDEX: { retry: "never", word: "ERR", http: 404, grpc: "NotFound" },
    DUPLICATE: { retry: "decide", word: "DUPLICATE", http: 409, grpc: "AlreadyExists" },
    BUCKET_EXISTS: { retry: "never", word: "ERR", http: 409, grpc: "AlreadyExists" },
    MEMBER_EXISTS: { retry: "never", word: "ERR", http: 409, grpc: "AlreadyExists" },
    CONFLICT: { retry: "decide", word: "CONFLICT", http: 409, grpc: "Aborted" },
    WRONGTYPE: { retry: "never", word: "WRONGTYPE", http: 409, grpc: "FailedPrecondition" },
    APPEND_ONLY: { retry: "never", word: "APPENDONLY", http: 409, grpc: "FailedPrecondition" },
    DEADLOCK: { retry: "decide", word: "DEADLOCK", http: 409, grpc: "Aborted" },
    ABORTED: { retry: "decide", word: "ABORTED", http: 409, grpc: "Aborted" },
    HISTORY_GONE: { retry: "never", word: "ERR", http: 410, grpc: "OutOfRange" },
    TOO_LARGE: { retry: "never", word: "ERR", http: 413, grpc: "ResourceExhausted" },
    NOT_AN_INTEGER: { retry: "never", word: "ERR", http: 422, grpc: "FailedPrecondition" },
    NOT_A_FLOAT: { retry: "never", word: "ERR", http: 422, grpc: "FailedPrecondition" },
    NOT_JSON: { retry: "never", word: "NOTJSON", http: 422, grpc: "FailedPrecondition" },
    SCHEMA_VIOLATION: { retry: "never", word: "SCHEMA", http: 422, grpc: "InvalidArgument" },
    OVERFLOW: { retry: "never", word: "ERR", http: 422, grpc: "OutOfRange" },
    RATE_LIMITED: { retry: "safe", word: "RATELIMIT", http: 429, grpc: "ResourceExhausted" },
    CANCELLED: { retry: "unknown", word: "UNKNOWN", http: 499, grpc: "Canceled" },
    CORRUPTION: { retry: "never", word: "IOERR", http: 500, grpc: "DataLoss" },
    MISSING_FILE: { retry: "never", word: "ERR", http: 500, grpc: "DataLoss" },
    IO: { retry: "never", word: "IOERR", http: 500, grpc: "Internal" },
    DIRECTORY_IN_USE: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
    FOREIGN_DIRECTORY: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
    NEWER_FORMAT: { retry: "never", word: "ERR", http: 500, grpc: "Internal" },
    UNAVAILABLE: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
    OVERLOADED: { retry: "safe", word: "BUSY", http: 503, grpc: "Unavailable" },
    SHUTTING_DOWN: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
    FENCED: { retry: "safe", word: "TRYAGAIN", http: 503, grpc: "Unavailable" },
    NO_QUORUM: { retry: "safe", word: "NOQUORUM", http: 503, grpc: "Unavailable" },
    UNKNOWN_OUTCOME: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "Unknown" },
    SESSION_GONE: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "Unknown" },
    DEADLINE_EXCEEDED: { retry: "unknown", word: "UNKNOWN", http: 504, grpc: "DeadlineExceeded" },
    DISKFULL: { retry: "safe", word: "DISKFULL", http: 507, grpc: "ResourceExhausted" },
    QUOTA_EXCEEDED: { retry: "safe", word: "QUOTA", http: 507, grpc: "ResourceExhausted" }
  };
  EnvelopeError = class EnvelopeError extends Error {
    name = "EnvelopeError";
    code;
    place;
    constructor(code, message, place = null) {
      super(message);
      this.code = code;
      this.place = place;
    }
    get retry() {
      return ERRORS[this.code]?.retry;
    }
  };
});

// src/core/text/exact-json.ts
function parseIfJson(text) {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (cause instanceof SyntaxError)
      return;
    throw cause;
  }
}
var init_exact_json = () => {};

// src/proofs/proof.ts
var ProofError;
var init_proof = __esm(() => {
  ProofError = class ProofError extends Error {
    name = "ProofError";
    static [Symbol.hasInstance](value) {
      return value instanceof Error && value.name === "ProofError";
    }
  };
});

// src/client/errors.ts
function withCode(code) {
  return class extends EnvelopeError {
    name;
    code = code;
    #retry;
    constructor(message, retry, cause) {
      super(code, message);
      this.name = new.target.name;
      this.#retry = retry ?? super.retry;
      if (cause !== undefined)
        this.cause = cause;
    }
    get retry() {
      return this.#retry;
    }
  };
}
function shareInstances() {
  const classes = { ...CLASSES, EnvelopeError, SchemaError, LeaseLostError, PermanentJobError };
  for (const [id, errorClass] of Object.entries(classes)) {
    let value = function(tested) {
      if (this !== errorClass)
        return Function.prototype[Symbol.hasInstance].call(this, tested);
      return typeof tested === "object" && tested !== null && mark in tested;
    };
    const mark = Symbol.for(`envelopedb.error.${id}`);
    Object.defineProperty(errorClass.prototype, mark, { value: true });
    Object.defineProperty(errorClass, Symbol.hasInstance, { value, configurable: true, writable: true });
  }
}
function newError(code, message, retry, cause) {
  return new CLASSES[code](message, retry, cause);
}
function errorOf(code, message, retry, cause) {
  return newError(code, message, retry, cause);
}
var CorruptionError, IoError, DiskFullError, UnavailableError, OverloadedError, UnknownOutcomeError, ShuttingDownError, FencedError, InvalidArgumentError, TooLargeError, NoBucketError, BucketExistsError, NotAnIntegerError, OverflowError, NotJsonError, ProtocolError, ConfigError, DirectoryInUseError, ForeignDirectoryError, NewerFormatError, MissingFileError, HistoryGoneError, SessionGoneError, MemberExistsError, NoMemberError, NoQuorumError, UnauthenticatedError, BadCredentialsError, ForbiddenError, RateLimitedError, QuotaExceededError, CrossShardError, ConflictError, WrongTypeError, AppendOnlyError, DuplicateError, NoIndexError, SchemaViolationError, DeadlockError, AbortedError, NotAFloatError, NoKeyError, DeadlineExceededError, CancelledError, SchemaError, LeaseLostError, PermanentJobError, CLASSES, FIRST_COPY, shareFirstCopy;
var init_errors2 = __esm(() => {
  init_errors();
  init_exact_json();
  init_errors();
  init_proof();
  CorruptionError = class CorruptionError extends withCode("CORRUPTION") {
  };
  IoError = class IoError extends withCode("IO") {
  };
  DiskFullError = class DiskFullError extends withCode("DISKFULL") {
  };
  UnavailableError = class UnavailableError extends withCode("UNAVAILABLE") {
  };
  OverloadedError = class OverloadedError extends withCode("OVERLOADED") {
  };
  UnknownOutcomeError = class UnknownOutcomeError extends withCode("UNKNOWN_OUTCOME") {
  };
  ShuttingDownError = class ShuttingDownError extends withCode("SHUTTING_DOWN") {
  };
  FencedError = class FencedError extends withCode("FENCED") {
  };
  InvalidArgumentError = class InvalidArgumentError extends withCode("INVALID_ARGUMENT") {
  };
  TooLargeError = class TooLargeError extends withCode("TOO_LARGE") {
  };
  NoBucketError = class NoBucketError extends withCode("NO_BUCKET") {
  };
  BucketExistsError = class BucketExistsError extends withCode("BUCKET_EXISTS") {
  };
  NotAnIntegerError = class NotAnIntegerError extends withCode("NOT_AN_INTEGER") {
  };
  OverflowError = class OverflowError extends withCode("OVERFLOW") {
  };
  NotJsonError = class NotJsonError extends withCode("NOT_JSON") {
  };
  ProtocolError = class ProtocolError extends withCode("PROTOCOL") {
  };
  ConfigError = class ConfigError extends withCode("CONFIG") {
  };
  DirectoryInUseError = class DirectoryInUseError extends withCode("DIRECTORY_IN_USE") {
  };
  ForeignDirectoryError = class ForeignDirectoryError extends withCode("FOREIGN_DIRECTORY") {
  };
  NewerFormatError = class NewerFormatError extends withCode("NEWER_FORMAT") {
  };
  MissingFileError = class MissingFileError extends withCode("MISSING_FILE") {
  };
  HistoryGoneError = class HistoryGoneError extends withCode("HISTORY_GONE") {
  };
  SessionGoneError = class SessionGoneError extends withCode("SESSION_GONE") {
  };
  MemberExistsError = class MemberExistsError extends withCode("MEMBER_EXISTS") {
  };
  NoMemberError = class NoMemberError extends withCode("NO_MEMBER") {
  };
  NoQuorumError = class NoQuorumError extends withCode("NO_QUORUM") {
  };
  UnauthenticatedError = class UnauthenticatedError extends withCode("UNAUTHENTICATED") {
  };
  BadCredentialsError = class BadCredentialsError extends withCode("BAD_CREDENTIALS") {
  };
  ForbiddenError = class ForbiddenError extends withCode("FORBIDDEN") {
  };
  RateLimitedError = class RateLimitedError extends withCode("RATE_LIMITED") {
  };
  QuotaExceededError = class QuotaExceededError extends withCode("QUOTA_EXCEEDED") {
  };
  CrossShardError = class CrossShardError extends withCode("CROSS_SHARD") {
  };
  ConflictError = class ConflictError extends withCode("CONFLICT") {
    key;
    step;
    constructor(message, retry, cause, key = null, step = null) {
      super(message, retry, cause);
      this.key = key;
      this.step = step;
    }
  };
  WrongTypeError = class WrongTypeError extends withCode("WRONGTYPE") {
  };
  AppendOnlyError = class AppendOnlyError extends withCode("APPEND_ONLY") {
  };
  DuplicateError = class DuplicateError extends withCode("DUPLICATE") {
    index;
    fields;
    constructor(message, retry, cause) {
      super(message, retry, cause);
      const [, fields, index = '""'] = /has the same (.*?) in the unique index ("(?:[^"\\]|\\.)*")/s.exec(message) ?? [];
      this.index = String(parseIfJson(index));
      this.fields = fields?.split(", ") ?? [];
    }
  };
  NoIndexError = class NoIndexError extends withCode("NO_INDEX") {
  };
  SchemaViolationError = class SchemaViolationError extends withCode("SCHEMA_VIOLATION") {
  };
  DeadlockError = class DeadlockError extends withCode("DEADLOCK") {
  };
  AbortedError = class AbortedError extends withCode("ABORTED") {
  };
  NotAFloatError = class NotAFloatError extends withCode("NOT_A_FLOAT") {
  };
  NoKeyError = class NoKeyError extends withCode("NO_KEY") {
  };
  DeadlineExceededError = class DeadlineExceededError extends withCode("DEADLINE_EXCEEDED") {
  };
  CancelledError = class CancelledError extends withCode("CANCELLED") {
  };
  SchemaError = class SchemaError extends InvalidArgumentError {
    issues;
    constructor(message, issues) {
      super(message);
      this.issues = issues;
    }
  };
  LeaseLostError = class LeaseLostError extends AbortedError {
    constructor(message) {
      super(message, "never");
    }
  };
  PermanentJobError = class PermanentJobError extends Error {
    name = "PermanentJobError";
  };
  CLASSES = {
    CORRUPTION: CorruptionError,
    IO: IoError,
    DISKFULL: DiskFullError,
    UNAVAILABLE: UnavailableError,
    OVERLOADED: OverloadedError,
    UNKNOWN_OUTCOME: UnknownOutcomeError,
    SHUTTING_DOWN: ShuttingDownError,
    FENCED: FencedError,
    INVALID_ARGUMENT: InvalidArgumentError,
    TOO_LARGE: TooLargeError,
    NO_BUCKET: NoBucketError,
    BUCKET_EXISTS: BucketExistsError,
    NOT_AN_INTEGER: NotAnIntegerError,
    OVERFLOW: OverflowError,
    NOT_JSON: NotJsonError,
    PROTOCOL: ProtocolError,
    CONFIG: ConfigError,
    DIRECTORY_IN_USE: DirectoryInUseError,
    FOREIGN_DIRECTORY: ForeignDirectoryError,
    NEWER_FORMAT: NewerFormatError,
    MISSING_FILE: MissingFileError,
    HISTORY_GONE: HistoryGoneError,
    SESSION_GONE: SessionGoneError,
    MEMBER_EXISTS: MemberExistsError,
    NO_MEMBER: NoMemberError,
    NO_QUORUM: NoQuorumError,
    UNAUTHENTICATED: UnauthenticatedError,
    BAD_CREDENTIALS: BadCredentialsError,
    FORBIDDEN: ForbiddenError,
    RATE_LIMITED: RateLimitedError,
    QUOTA_EXCEEDED: QuotaExceededError,
    CROSS_SHARD: CrossShardError,
    CONFLICT: ConflictError,
    DUPLICATE: DuplicateError,
    NO_INDEX: NoIndexError,
    WRONGTYPE: WrongTypeError,
    APPEND_ONLY: AppendOnlyError,
    SCHEMA_VIOLATION: SchemaViolationError,
    DEADLOCK: DeadlockError,
    ABORTED: AbortedError,
    NOT_A_FLOAT: NotAFloatError,
    NO_KEY: NoKeyError,
    DEADLINE_EXCEEDED: DeadlineExceededError,
    CANCELLED: CancelledError
  };
  FIRST_COPY = Symbol.for("envelopedb.errors");
  shareFirstCopy = Reflect.get(globalThis, FIRST_COPY);
  if (shareFirstCopy === undefined)
    Reflect.defineProperty(globalThis, FIRST_COPY, { value: shareInstances });
  else
    for (const share of [shareFirstCopy, shareInstances])
      share();
});

// src/client/lost-values.ts
function checkForJson(value) {
  const loss = findLoss(value, JSON_ENCODING);
  if (loss === null)
    return;
  const isKept = findLoss(value, STRUCTURED_ENCODING) === null;
  const other = isKept ? ", or use the codec `structured`, which keeps more but has no queries" : "";
  const advice = isThenable(value) ? "" : `; convert that part${other}`;
  throw new InvalidArgumentError(`JSON would lose ${loss}${advice}`);
}
function checkForStructured(value) {
  const loss = findLoss(value, STRUCTURED_ENCODING);
  if (loss !== null)
    throw new InvalidArgumentError(`the codec structured cannot hold ${loss}`);
}
function refusePromises(given, output) {
  const path = pathOfPromise(given, output, []);
  if (path !== null)
    throw new InvalidArgumentError(`the value has a Promise at $${path}; await it first`);
}
function pathOfPromise(given, output, outer) {
  if (typeof given !== "object" || given === null || output === undefined || given === output)
    return null;
  if (isThenable(given))
    return "";
  if (typeof output !== "object" || output === null || ArrayBuffer.isView(given) || outer.includes(given))
    return null;
  outer.push(given);
  const parts = given;
  for (const name of Array.isArray(given) ? given.keys() : Object.keys(given)) {
    const below = typeof parts[name] === "object" ? pathOfPromise(parts[name], Reflect.get(output, name), outer) : null;
    if (below !== null)
      return `.${name}${below}`;
  }
  outer.pop();
  return null;
}
function refusalOfYear(date) {
  const year = date.getUTCFullYear();
  return year < 0 || year > 9999 ? "the order of a Date outside the years 0 to 9999" : null;
}
function findLoss(value, encoding) {
  above.length = 0;
  const found = searched(value, encoding);
  if (found === null)
    return null;
  return `${found.what} at $${found.path}${isThenable(value) ? "; await it first" : ""}`;
}
function searched(value, encoding) {
  if (typeof value === "string" || typeof value === "boolean" || value === null)
    return null;
  if (typeof value !== "object")
    return lost(encoding.refusal(value));
  let items = Array.isArray(value) ? value : null;
  if (Object.getPrototypeOf(value) !== (items === null ? Object.prototype : Array.prototype)) {
    const refusal = encoding.refusal(value);
    const parts = refusal === null ? encoding.partsOf(value) : NO_PARTS;
    const what = parts === null ? refusalOfFields(value) : refusal;
    if (what !== null)
      return lost(what);
    items = parts ?? items;
  }
  if (above.includes(value))
    return lost("a value that contains itself");
  above.push(value);
  const found = items === null ? searchedFields(value, encoding) : searchedItems(items, encoding);
  above.pop();
  return found;
}
function searchedItems(items, encoding) {
  for (let i = 0;i < items.length; i++) {
    const found = searched(items[i], encoding);
    if (found !== null)
      return { what: found.what, path: `[${i}]${found.path}` };
  }
  return null;
}
function searchedFields(fields, encoding) {
  for (const name of Object.keys(fields)) {
    const found = searched(fields[name], encoding);
    if (found !== null)
      return { what: found.what, path: `${stepOf(name)}${found.path}` };
  }
  return null;
}
function refusalOfCode(value) {
  if (isDate(value) && Number.isNaN(value.getTime()))
    return "an invalid Date";
  return typeof value === "function" || typeof value === "symbol" ? `a ${typeof value}` : null;
}
function refusalOfFields(value) {
  return hasHiddenContent(value) || hasOnlyPrivateFields(value) ? `the content of ${classOf(value)}` : null;
}
function hasOnlyPrivateFields(value) {
  if (Array.isArray(value) || Object.keys(value).length > 0)
    return false;
  for (let base = Object.getPrototypeOf(value);base && Object.getPrototypeOf(base); base = Object.getPrototypeOf(base))
    if (Reflect.ownKeys(base).some((name) => name !== "constructor" || /#[\w$]/.test(String(base[name]))))
      return true;
  return false;
}
function hasHiddenContent(value) {
  if (isThenable(value))
    return true;
  if (value instanceof Error)
    return !Object.prototype.propertyIsEnumerable.call(value, "message");
  if (!(Symbol.toStringTag in value))
    return !isPlain(value) && !Array.isArray(value);
  for (let base = Object.getPrototypeOf(value);base !== null; base = Object.getPrototypeOf(base)) {
    const tag = Object.getOwnPropertyDescriptor(base, Symbol.toStringTag);
    if (tag?.writable === false && tag.configurable === true)
      return !TAGS_WITHOUT_HIDDEN_CONTENT.includes(tag.value);
  }
  return false;
}
function isDate(value) {
  return typeof value === "object" && Object.prototype.toString.call(value) === "[object Date]";
}
function hasToJson(value) {
  return typeof value === "object" && value !== null && "toJSON" in value && typeof value.toJSON === "function";
}
function isThenable(value) {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function";
}
function classOf(value) {
  const name = value.constructor?.name || Object.prototype.toString.call(value).slice("[object ".length, -1);
  return `${/^[AEIO]/.test(name) ? "an" : "a"} ${name}`;
}
function lost(what) {
  return what === null ? null : { what, path: "" };
}
function stepOf(name) {
  return /^[^.[\]"]+$/.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}
function isPlain(value) {
  return Object.prototype.toString.call(value) === "[object Object]";
}
var NO_PARTS, WRAPPERS, TAGS_WITHOUT_HIDDEN_CONTENT, JSON_ENCODING, STRUCTURED_ENCODING, above;
var init_lost_values = __esm(() => {
  init_errors2();
  NO_PARTS = [];
  WRAPPERS = [Number, String, Boolean];
  TAGS_WITHOUT_HIDDEN_CONTENT = ["EventTarget", "Dirent", "Stats", "BigIntStats", "StatFs", "BigIntStatFs"];
  JSON_ENCODING = {
    refusal: (value) => {
      if (typeof value === "number")
        return Number.isFinite(value) ? null : String(value);
      if (isDate(value))
        return refusalOfCode(value) ?? refusalOfYear(value);
      if (value instanceof Map || value instanceof Set)
        return classOf(value);
      return ArrayBuffer.isView(value) || value instanceof ArrayBuffer ? "bytes" : refusalOfCode(value);
    },
    partsOf: (value) => {
      if (isDate(value))
        return NO_PARTS;
      if (WRAPPERS.some((wrapper) => value instanceof wrapper))
        return [value.valueOf()];
      if (!hasToJson(value))
        return null;
      const written = value.toJSON("");
      return hasToJson(written) ? Object.values(written).filter((part) => typeof part !== "function") : [written];
    }
  };
  STRUCTURED_ENCODING = {
    refusal: (value) => {
      if (ArrayBuffer.isView(value))
        return value instanceof Uint8Array ? null : classOf(value);
      const isConverted = !(value instanceof Date || value instanceof Map || value instanceof Set) && hasToJson(value);
      return isConverted ? refusalOfFields(value) ?? `the toJSON of ${classOf(value)}` : refusalOfCode(value);
    },
    partsOf: (value) => {
      if (value instanceof Map || value instanceof Set)
        return [...value];
      return value instanceof Date || ArrayBuffer.isView(value) ? NO_PARTS : null;
    }
  };
  above = [];
});

// src/client/codec.ts
function isWholeBuffer(stored) {
  return stored.length > SHORT_BYTES_MAX && stored.length === stored.buffer.byteLength;
}
function json() {
  return { name: "json", encode: encodeJson, decode: decodeJson };
}
function encodeText(value) {
  if (typeof value !== "string" || value.length > SHORT_TEXT_MAX)
    return utf8(checkedText(value));
  const ascii = new Uint8Array(value.length);
  return writeAscii(value, ascii) ? ascii : utf8(checkedText(value));
}
function writeAscii(value, target) {
  let allBits = 0;
  for (let i = 0;i < value.length; i++) {
    const code = value.charCodeAt(i);
    target[i] = code;
    allBits |= code;
  }
  return allBits < 128;
}
function checkedText(value) {
  if (typeof value !== "string")
    throw new InvalidArgumentError(`text is needed, not ${typeof value}`);
  if (!value.isWellFormed())
    throw new InvalidArgumentError("the text has half a surrogate pair, which UTF-8 cannot hold");
  return value;
}
function checkedBytes(value) {
  if (!(value instanceof Uint8Array))
    throw new InvalidArgumentError(`bytes are needed, not ${typeof value}`);
  return value;
}
function decodeText(stored) {
  try {
    return DECODER2.decode(stored);
  } catch (cause) {
    if (cause instanceof TypeError)
      return null;
    throw cause;
  }
}
function encodeJson(value) {
  checkForJson(value);
  const written = toJson(value);
  if (written === undefined)
    throw new InvalidArgumentError(`JSON has no ${typeof value}; is a variable or a return missing?`);
  return utf8(written);
}
function toJson(value) {
  try {
    return JSON.stringify(value);
  } catch (cause) {
    if (cause instanceof TypeError)
      throw new InvalidArgumentError(`JSON has no such value: ${cause.message}`);
    throw cause;
  }
}
function decodeJson(stored) {
  const written = decodeText(stored);
  if (written === null)
    throw new NotJsonError("the value is not JSON");
  try {
    return JSON.parse(written);
  } catch (cause) {
    if (cause instanceof SyntaxError)
      throw new NotJsonError("the value is not JSON");
    throw cause;
  }
}
var DECODER2, SHORT_BYTES_MAX = 4096, SHORT_TEXT_MAX = 32, ALLOCATING_ENCODERS, bytes, text2;
var init_codec = __esm(() => {
  init_bytes();
  init_errors2();
  init_lost_values();
  DECODER2 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  ALLOCATING_ENCODERS = new Set([encodeText, encodeJson]);
  bytes = {
    name: "bytes",
    encode: checkedBytes,
    decode: (stored) => isWholeBuffer(stored) ? stored : plainBytes(stored).slice()
  };
  text2 = {
    name: "text",
    encode: encodeText,
    decode: (stored) => {
      const value = decodeText(stored);
      if (value === null)
        throw new InvalidArgumentError("the value is not UTF-8; read it with the codec `bytes`");
      return value;
    }
  };
});

// src/client/captured.ts
function captured(value) {
  try {
    return withHiddenFields(value, copyOf(value, null));
  } catch {
    return value;
  }
}
function hasOption(options, name) {
  if (name in options)
    return true;
  try {
    return Boolean(Reflect.get(options, name));
  } catch {
    return false;
  }
}
function withHiddenFields(value, copy) {
  if (Object.is(copy, value) || Array.isArray(value) || ArrayBuffer.isView(value))
    return copy;
  const fields = value;
  const narrowing = NARROWING_OPTIONS.filter((name) => hasOption(fields, name));
  for (const name of [...Object.getOwnPropertyNames(value), ...narrowing]) {
    if (Object.hasOwn(copy, name))
      continue;
    Object.defineProperty(copy, name, { value: copyOf(fields[name], null) });
  }
  return copy;
}
function copyOf(value, known) {
  if (typeof value !== "object" || value === null)
    return value;
  if (known?.has(value))
    return known.get(value);
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype)
    return withCopiedFields(value, { ...value }, known);
  if (prototype === null)
    return withCopiedFields(value, Object.assign(Object.create(null), value), known);
  if (Array.isArray(value))
    return withCopiedFields(value, value.slice(), known);
  if (prototype === Date.prototype)
    return new Date(value);
  if (ArrayBuffer.isView(value) && "length" in value)
    return Uint8Array.prototype.slice.call(value);
  if ("toJSON" in value)
    return value;
  if (prototype === Set.prototype)
    return new Set(copyOf([...value], known));
  if (prototype === Map.prototype)
    return new Map(copyOf([...value], known));
  return value;
}
function withCopiedFields(value, copy, known) {
  if ("addEventListener" in value || "toJSON" in value)
    return value;
  const fields = copy;
  let copies = known;
  for (const name of Array.isArray(copy) ? copy.keys() : Object.keys(copy)) {
    if (typeof fields[name] !== "object")
      continue;
    copies ??= new Map;
    fields[name] = copyOf(fields[name], copies.set(value, copy));
  }
  return copy;
}
var NARROWING_OPTIONS;
var init_captured = __esm(() => {
  NARROWING_OPTIONS = [
    "where",
    "prefix",
    "start",
    "end",
    "after",
    "ifAbsent",
    "ifPresent",
    "ifVersion",
    "ifValue"
  ];
});

// src/core/text/units.ts
function parseDuration(text) {
  const match = /^(\d{1,15}(?:\.\d{1,6})?) ?(ms|s|m|h|d|w)?$/.exec(text.toLowerCase());
  if (match === null)
    return null;
  const ms = Math.round(Number(match[1]) * UNIT_MS[match[2] ?? "ms"]);
  return Number.isSafeInteger(ms) ? ms : null;
}
function parseByteSize(text) {
  const match = /^(\d{1,16})\s*([a-z]*)$/i.exec(text);
  const unit = BYTES_OF_SUFFIX[match?.[2]?.toLowerCase() ?? "none"];
  if (match === null || unit === undefined)
    return null;
  const byteCount = Number(match[1]) * unit;
  return Number.isSafeInteger(byteCount) ? byteCount : null;
}
var UNIT_MS, KIB = 1024, BYTES_OF_SUFFIX, TIMER_MS_MAX;
var init_units = __esm(() => {
  UNIT_MS = {
    ms: 1,
    s: 1000,
    m: 60000,
    h: 3600000,
    d: 86400000,
    w: 604800000
  };
  BYTES_OF_SUFFIX = {
    "": 1,
    kib: KIB,
    mib: KIB * KIB,
    gib: KIB * KIB * KIB,
    tib: KIB * KIB * KIB * KIB
  };
  TIMER_MS_MAX = 2 ** 31 - 1;
});

// src/proofs/note-format.ts
function check(holds, reason) {
  if (!holds)
    throw new ProofError(reason);
}
function toBase64(bytes) {
  let binary = "";
  for (let at = 0;at < bytes.length; at += 4096)
    binary += String.fromCharCode(...bytes.subarray(at, at + 4096));
  return btoa(binary);
}
function fromBase64(text, what, length) {
  const reason = `${what} is not ${length === undefined ? "" : `${length} bytes in `}base64`;
  check(typeof text === "string" && text.length % 4 === 0 && !/[^A-Za-z0-9+/=]|=[^=]|===/.test(text), reason);
  const binary = atob(text);
  check(btoa(binary) === text && binary.length === (length ?? binary.length), reason);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0;at < bytes.length; at++)
    bytes[at] = binary.charCodeAt(at);
  return bytes;
}
function parseNote(note) {
  check(typeof note === "string", "a note is missing");
  check(note.length <= NOTE_CHARS_MAX, "a note is too large");
  const end = note.lastIndexOf(`

`) + 1;
  const lines = note.slice(end + 1).split(`
`);
  check(end > 0 && lines.pop() === "", "a note is cut or malformed");
  const signatures = lines.map((line) => {
    const [, name, signed] = /^\u2014 ([^\s+]+) (\S+)$/.exec(line) ?? [];
    check(name, "a note has a malformed signature");
    return { name, signed: fromBase64(signed, "a signature") };
  });
  return { text: note.slice(0, end), signatures };
}
function parseHeadText(text) {
  const [, origin, escaped = "", size, ledgerRoot, stamp = "0", stateRoot, noncesHash] = HEAD.exec(text) ?? [];
  check(origin, "the note is neither a checkpoint nor a state");
  const root = toBase64(fromBase64(ledgerRoot ?? stateRoot, "the root", 32));
  const integrity = size === undefined ? "state" : "ledger";
  const timeMs = Number(BigInt(stamp) >> 16n);
  return { head: { integrity, bucket: unescaped(escaped), origin, root, size: Number(size ?? 0), timeMs }, noncesHash };
}
function unescaped(bucket) {
  try {
    return decodeURIComponent(bucket);
  } catch (cause) {
    throw new ProofError("the origin is malformed", { cause });
  }
}
function parseKeyList(text) {
  const [, cluster, number, threshold, keys = ""] = KEY_LIST.exec(text) ?? [];
  check(cluster, "a list of keys is malformed");
  return { version: 1, cluster, number: Number(number), threshold: Number(threshold), keys: keys.split(`
`) };
}
function parseKey(key) {
  const [, name, hash, encoded] = typeof key === "string" && /^([^\s+]+)\+([0-9a-f]{8})\+(\S+)$/.exec(key) || [];
  check(name && hash, "a trusted key is malformed");
  const bytes = fromBase64(encoded, "a trusted key", 33);
  check(bytes[0] === ED25519, "a trusted key is not an Ed25519 key");
  return { name, hash, publicKey: bytes.subarray(1) };
}
function keyHashOf(bytes) {
  return Array.from(bytes.subarray(0, 4), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
var NOTE_CHARS_MAX, NONCE_BYTES = 16, ED25519 = 1, HEAD, KEY_LIST;
var init_note_format = __esm(() => {
  init_proof();
  NOTE_CHARS_MAX = 256 * 1024;
  HEAD = /^([^\s/]+\/([^\s/]+)\/[^\s/]+)\n(?:(0|[1-9]\d{0,14})\n(\S{44})|state (0|[1-9]\d{0,19})\n(\S{44})\n(\S{44}))\n$/;
  KEY_LIST = /^(\S+)\nkeys ([1-9]\d{0,8}) ([1-9]\d{0,8})\n(.+)\n$/s;
});

// src/proofs/trust-file.ts
function readTrust(given) {
  const text = given instanceof Uint8Array ? decoded(given) : given;
  const trust = typeof text === "string" ? parsed(text) : text;
  check(trust?.version === 1, "it is no document of version 1");
  const { cluster, number, threshold, keys } = trust;
  const isWhole = typeof cluster === "string" && Number.isSafeInteger(number) && Array.isArray(keys);
  check(isWhole, "it lacks its cluster, number or keys");
  const isReachable = Number.isInteger(threshold) && threshold >= 1 && threshold <= keys.length;
  check(isReachable, "its threshold is not between 1 and the number of its keys");
  for (const key of keys)
    parseKey(key);
  return { version: 1, cluster, number, threshold, keys: [...keys] };
}
function decoded(bytes) {
  if (bytes[0] !== 255 && bytes[0] !== 254)
    return new TextDecoder().decode(bytes);
  return new TextDecoder(bytes[0] === 255 ? "utf-16le" : "utf-16be").decode(bytes);
}
function parsed(text) {
  try {
    return JSON.parse(text.trim());
  } catch (cause) {
    throw new ProofError("it is not JSON", { cause });
  }
}
var init_trust_file = __esm(() => {
  init_note_format();
  init_proof();
});

// src/client/integrity/trust.ts
function trustStateOf({ trust, heads = [] }) {
  return {
    keys: trust === undefined ? null : checkedTrust(trust),
    keyLists: null,
    heads: checkedHeads(heads),
    advancing: new Map
  };
}
function savedKeyLists(heads, { cluster }) {
  const own = [...heads].filter(({ origin }) => origin.startsWith(`${cluster}/`));
  return own.map(({ keyLists = [] }) => keyLists).reduce((a, b) => lastListNumber(b) > lastListNumber(a) ? b : a, []);
}
function lastListNumber(keyLists) {
  return Array.isArray(keyLists) && keyLists.length > 0 ? parseKeyList(parseNote(keyLists.at(-1)).text).number : 0;
}
function checkedTrust(given) {
  try {
    return readTrust(given);
  } catch (cause) {
    if (!(cause instanceof ProofError))
      throw cause;
    throw new InvalidArgumentError(`trust must be the content of the file that "envelopedb trust" prints, but ${cause.message}`);
  }
}
function checkedHeads(given) {
  const isEntry = (entry) => {
    const { bucket, origin, root, size, timeMs, integrity, keyLists = [] } = entry?.[1] ?? {};
    const hasTexts = [bucket, origin, root, integrity].every((text) => typeof text === "string");
    return hasTexts && Array.isArray(keyLists) && bucket === entry[0] && Number.isSafeInteger(size) && Number.isFinite(timeMs);
  };
  const entries = typeof given?.[Symbol.iterator] === "function" ? [...given] : null;
  if (entries?.every(isEntry))
    return new Map(entries);
  throw new InvalidArgumentError("heads must be the entries of an earlier db.heads: [[bucket, head], …]");
}
var init_trust = __esm(() => {
  init_note_format();
  init_proof();
  init_trust_file();
  init_errors2();
});

// src/client/settings.ts
function settingsOf(options) {
  const hasOwnLimit = options.pendingMax !== undefined || options.pendingBytesMax !== undefined;
  const trust = trustStateOf(options);
  const given = captured({ ...options });
  const settings = { ...DEFAULTS, ...hasOwnLimit ? { waitingMax: 0 } : {}, ...given, trust };
  if (settings.nodes.length === 0)
    throw new InvalidArgumentError("at least one node is needed");
  if (settings.token !== undefined && settings.user !== undefined) {
    throw new InvalidArgumentError("either a token or a user, not both");
  }
  if (settings.user === undefined !== (settings.password === undefined)) {
    throw new InvalidArgumentError("a user needs a password, and a password a user");
  }
  const counts = ["timeoutMs", "connectTimeoutMs", "silenceMs", "connectionsPerNode", "sessionTtlMs"];
  for (const name of [...counts, "pendingMax", "pendingBytesMax"]) {
    const value = settings[name];
    if (!Number.isSafeInteger(value) || value < 1)
      throw new InvalidArgumentError(`${name} is a whole number from 1`);
  }
  if (!Number.isSafeInteger(settings.waitingMax) || settings.waitingMax < 0) {
    throw new InvalidArgumentError("waitingMax is a whole number from 0");
  }
  for (const name of ["timeoutMs", "connectTimeoutMs", "silenceMs"])
    refuseEndless(name, settings[name]);
  return settings;
}
function refuseEndless(name, ms) {
  if (typeof ms === "number" && ms >= 0 && ms <= TIMER_MS_MAX)
    return;
  throw new InvalidArgumentError(`${name} is ${ms}; it must be from 0 to ${TIMER_MS_MAX} (24 days)`);
}
var DEFAULTS;
var init_settings = __esm(() => {
  init_captured();
  init_units();
  init_errors2();
  init_trust();
  DEFAULTS = {
    clientName: "envelopedb-client",
    timeoutMs: 1e4,
    connectTimeoutMs: 5000,
    silenceMs: 3000,
    connectionsPerNode: 1,
    compress: false,
    read: "linearizable",
    exactlyOnce: true,
    sessionTtlMs: 120000,
    pendingMax: 16384,
    pendingBytesMax: 64 * 1024 * 1024,
    waitingMax: 131072
  };
});

// src/core/text/visible-text.ts
function visibleJson(json) {
  const codeUnit = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return escaped(json, IN_LINES, (letter) => letter.split("").map(codeUnit).join(""));
}
function escaped(text, pattern, toEscape) {
  return text.replace(pattern, (letter, shaping) => shaping ?? toEscape(letter));
}
var INVISIBLE, SHAPING, ANYWHERE, IN_LINES;
var init_visible_text = __esm(() => {
  INVISIBLE = String.raw`[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}\u2800]|(?! )\p{Zs}`;
  SHAPING = [
    String.raw`(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)[\u200d\ufe0f]`,
    String.raw`(?<=[0-9#*])\ufe0f(?=\u20e3)`,
    String.raw`(?<=(?!\p{sc=Latin}|\p{sc=Greek}|\p{sc=Cyrillic})[\p{L}\p{M}])[\u200c\u200d]`
  ].join("|");
  ANYWHERE = new RegExp(`(${SHAPING})|${INVISIBLE}`, "gu");
  IN_LINES = new RegExp(`(${SHAPING})|(?![\\n\\r\\t])(?:${INVISIBLE})`, "gu");
});

// src/core/text/tuple-format.ts
function packTuple(tuple) {
  const out = [];
  for (let i = 0;i < tuple.length; i++) {
    const problem = packPart(out, tuple[i]);
    if (problem !== null)
      return `part ${i} of the key ${problem}`;
  }
  return new Uint8Array(out);
}
function packPart(out, part) {
  if (typeof part === "string") {
    if (!part.isWellFormed())
      return "has half a surrogate pair, which UTF-8 cannot hold";
    packEscaped(out, Code.string, ENCODER2.encode(part));
  } else if (typeof part === "number") {
    if (Number.isNaN(part))
      return "is NaN, which has no place in an order";
    DOUBLE.setFloat64(0, part + 0);
    out.push(Code.number);
    for (let i = 0;i < 8; i++)
      out.push(DOUBLE.getUint8(i) ^ flippedBits(part < 0, i));
  } else if (typeof part === "bigint")
    return packInteger(out, part);
  else if (typeof part === "boolean")
    out.push(part ? Code.true : Code.false);
  else if (part instanceof Uint8Array)
    packEscaped(out, Code.bytes, part);
  else
    return `is a string, a number, a bigint, a boolean or bytes, not ${part === null ? "null" : typeof part}`;
  return null;
}
function flippedBits(isNegative, place) {
  return isNegative ? 255 : place === 0 ? 128 : 0;
}
function packEscaped(out, code, bytes) {
  out.push(code);
  for (const byte of bytes) {
    out.push(byte);
    if (byte === 0)
      out.push(TUPLE_ESCAPE);
  }
  out.push(0);
}
function packInteger(out, value) {
  const [sign, mask] = value < 0n ? [-1, 255] : [1, 0];
  const digits = [];
  for (let rest = value * BigInt(sign);rest > 0n; rest >>= 8n) {
    if (digits.push(Number(rest & 0xffn) ^ mask) > INTEGER_BYTES_MAX)
      return `has more than ${INTEGER_BYTES_MAX} bytes`;
  }
  out.push(Code.zero + sign * Math.min(digits.length, SHORT_INTEGER_BYTES_MAX + 1));
  if (digits.length > SHORT_INTEGER_BYTES_MAX)
    out.push(digits.length ^ mask);
  out.push(...digits.reverse());
  return null;
}
function unpackTuple(bytes) {
  const parts = [];
  for (let at = 0;at < bytes.length; ) {
    const code = bytes[at++];
    if (code === Code.bytes || code === Code.string) {
      const plain = [];
      for (;at < bytes.length && (bytes[at] !== 0 || bytes[at + 1] === TUPLE_ESCAPE); at += bytes[at] === 0 ? 2 : 1)
        plain.push(bytes[at]);
      at += 1;
      parts.push(code === Code.bytes ? new Uint8Array(plain) : DECODER3.decode(new Uint8Array(plain)));
    } else if (code === Code.number) {
      const isNegative = (bytes[at] ?? 0) < 128;
      for (let i = 0;i < 8; i++)
        DOUBLE.setUint8(i, (bytes[at++] ?? 0) ^ flippedBits(isNegative, i));
      parts.push(DOUBLE.getFloat64(0));
    } else if (Math.abs(code - Code.zero) <= SHORT_INTEGER_BYTES_MAX + 1) {
      const mask = code < Code.zero ? 255 : 0;
      let length = Math.abs(code - Code.zero);
      if (length > SHORT_INTEGER_BYTES_MAX)
        length = (bytes[at++] ?? 0) ^ mask;
      let magnitude = 0n;
      for (;length > 0; length--)
        magnitude = magnitude << 8n | BigInt((bytes[at++] ?? 0) ^ mask);
      parts.push(mask === 0 ? magnitude : -magnitude);
    } else if (code === Code.false || code === Code.true)
      parts.push(code === Code.true);
    else
      return null;
  }
  const again = packTuple(parts);
  if (typeof again === "string" || again.length !== bytes.length)
    return null;
  return again.every((byte, at) => byte === bytes[at]) ? parts : null;
}
function shownTuple(key) {
  const tuple = /[\p{Cc}\ufffd]/u.test(DECODER3.decode(key)) ? unpackTuple(key) : null;
  return tuple === null ? null : visibleJson(`[${tuple.map(shownPart).join(", ")}]`);
}
function shownPart(part) {
  if (part instanceof Uint8Array)
    return `bytes(${part.join(" ")})`;
  return typeof part === "string" ? JSON.stringify(part) : `${part}${typeof part === "bigint" ? "n" : ""}`;
}
var Code, TUPLE_ESCAPE = 255, SHORT_INTEGER_BYTES_MAX = 8, INTEGER_BYTES_MAX = 255, DOUBLE, ENCODER2, DECODER3;
var init_tuple_format = __esm(() => {
  init_exact_json();
  init_visible_text();
  Code = { bytes: 1, string: 2, zero: 20, number: 33, false: 38, true: 39 };
  DOUBLE = new DataView(new ArrayBuffer(8));
  ENCODER2 = new TextEncoder;
  DECODER3 = new TextDecoder("utf-8", { ignoreBOM: true });
});

// src/core/text/shown-bytes.ts
function quotedKey(key) {
  const cut = (whole) => whole.length > QUOTED_LENGTH_MAX ? `${whole.slice(0, QUOTED_LENGTH_MAX)}…` : whole;
  const tuple = shownTuple(key);
  return tuple === null ? JSON.stringify(cut(LENIENT.decode(key))) : cut(tuple);
}
var SHOWN_BYTES_MAX, INDENTED_LENGTH_MAX, QUOTED_LENGTH_MAX = 100, STRICT, LENIENT;
var init_shown_bytes = __esm(() => {
  init_exact_json();
  init_tuple_format();
  init_visible_text();
  SHOWN_BYTES_MAX = 64 * 1024;
  INDENTED_LENGTH_MAX = 4 * SHOWN_BYTES_MAX;
  STRICT = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  LENIENT = new TextDecoder("utf-8", { ignoreBOM: true });
});

// src/core/bucket-kinds.ts
var RAFT_BUCKET = "a bucket with the consistency raft", orRaft = (other) => `${other}, or ${RAFT_BUCKET}`, CAPABILITIES;
var init_bucket_kinds = __esm(() => {
  CAPABILITIES = {
    computedWrites: {
      refusedBy: ["quorum"],
      what: "a write that depends on the old value",
      instead: orRaft("GET, SET and DEL if a concurrent write may be lost")
    },
    transactions: { refusedBy: ["quorum"], what: "a transaction", instead: orRaft("single commands or a pipeline") },
    scripts: { refusedBy: ["quorum"], what: "a script", instead: orRaft("single commands") },
    past: { refusedBy: ["quorum"], what: "a snapshot or history", instead: orRaft("GET and scans of the present") },
    watches: { refusedBy: ["quorum"], what: "a watch of changes", instead: orRaft("scans") },
    notifications: { refusedBy: ["quorum"], what: "a keyspace notification", instead: orRaft("PUBLISH after each write") },
    tracking: { refusedBy: ["quorum"], what: "CLIENT TRACKING", instead: orRaft("a connection without a cache") },
    indexes: { refusedBy: ["quorum", "queues"], what: "an index, a query or a vector search" },
    schemas: { refusedBy: ["quorum", "queues"], what: "a schema" },
    orderedSettings: { refusedBy: ["quorum"], what: "the setting" },
    syncReads: { refusedBy: ["quorum"], what: "getSync or scanSync", instead: "get and scan" },
    collections: {
      refusedBy: ["quorum", "ledger", "state"],
      what: "a collection",
      because: "holds only strings",
      instead: orRaft("strings only")
    },
    caching: { refusedBy: ["quorum", "ledger", "queues"], what: "eviction or a default expiry", because: "keeps its records" },
    spreading: { refusedBy: ["queues"], what: "spreading over shards" },
    removals: { refusedBy: ["ledger"], what: "a removal", because: "keeps its records" },
    proofs: {
      refusedBy: ["plain", "single", "quorum", "queues"],
      what: "a root, a proof or a ledger (ROOT, PROVE, LEDGER)",
      because: "keeps no hashes for proofs: it was not created with INTEGRITY ledger or state",
      instead: "a bucket with the setting integrity"
    }
  };
});

// src/core/durability.ts
function durabilityLevel(durability) {
  if (durability === SYNC)
    return "sync";
  return durability === OS_DECIDES ? "os" : "interval";
}
function durabilityText(durability) {
  const level = durabilityLevel(durability);
  return level === "interval" ? `interval:${durability}` : level;
}
function parseDurability(text) {
  if (text === "sync")
    return SYNC;
  if (text === "os")
    return OS_DECIDES;
  const digits = /^interval:([1-9][0-9]{0,4})$/.exec(text)?.[1];
  const ms = Number(digits ?? Number.NaN);
  return ms <= INTERVAL_MS_MAX ? ms : null;
}
var SYNC = 0, OS_DECIDES = 65535, INTERVAL_MS_MAX = 60000;

// src/core/levels.ts
function parseLevel(text) {
  const word = text.toLowerCase().replace("-", "_");
  return LEVELS.find((level) => level === word) ?? null;
}
function unknownLevel(text) {
  return `unknown level ${JSON.stringify(text.slice(0, 32))}; a level is one, quorum, local_quorum or all`;
}
function levelProblem({
  level,
  partition
}) {
  if (level !== undefined && (typeof level !== "string" || parseLevel(level) === null))
    return unknownLevel(String(level));
  const isPartition = Number.isInteger(partition) && Number(partition) >= 0 && Number(partition) < PARTITION_COUNT;
  return partition === undefined || isPartition ? null : `a partition is a whole number from 0 to ${PARTITION_COUNT - 1}`;
}
var LEVELS, DEFAULT_REPLICAS = 3, REPLICAS_MAX = 9, PARTITION_COUNT = 64, QUORUM_LIMITS, NO_PARTITIONS = "only a quorum bucket has partitions; divide the scan by ranges of keys";
var init_levels = __esm(() => {
  LEVELS = ["quorum", "one", "local_quorum", "all"];
  QUORUM_LIMITS = {
    sweepBytesPerSecond: 16 * 1024 * 1024,
    sweepIntervalMs: 3600000,
    moveBytesPerSecond: 64 * 1024 * 1024,
    hintBytes: 256 * 1024 * 1024
  };
});

// src/core/text/quantities.ts
function scaled(value, scale) {
  if (value === null || !Number.isFinite(value))
    return UNKNOWN;
  const [size, unit] = scale.findLast(([least]) => Math.abs(value) >= least * 0.9995) ?? scale[0];
  const shown = value / size;
  return `${Number(shown.toFixed(Math.abs(shown) >= 100 ? 0 : Math.abs(shown) >= 10 ? 1 : 2))}${unit}`;
}
function showBytes(byteCount) {
  return scaled(byteCount, BYTES);
}
function showMs(ms) {
  return ms === 0 ? "0 ms" : scaled(ms, TIMES);
}
function showRate(perSecond, unit = "ops") {
  return perSecond === null ? UNKNOWN : `${scaled(perSecond, COUNTS)} ${unit}/s`;
}
function showCount(count, one, many = `${one}s`) {
  return count === null ? UNKNOWN : `${count.toLocaleString("en-US")} ${count === 1 ? one : many}`;
}
var UNKNOWN = "–", BYTES, COUNTS, TIMES;
var init_quantities = __esm(() => {
  BYTES = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"].map((unit, power) => [1024 ** power, ` ${unit}`]);
  COUNTS = ["", "k", "M", "G"].map((unit, power) => [1000 ** power, unit]);
  TIMES = [
    [0.001, " µs"],
    [1, " ms"],
    [1000, " s"],
    [60000, " min"],
    [3600000, " h"],
    [86400000, " d"]
  ];
});

// src/core/bucket-settings.ts
function limit(max, display) {
  const parse = (text) => /^\d{1,15}$/.test(text) && Number(text) <= max ? Number(text) : null;
  const syntax = `a whole number${max < COUNT_MAX ? ` up to ${max}` : ""}; 0 is no limit`;
  return { form: "count", max, unset: 0, unsetText: "none", syntax, parse, show: Number, display };
}
function choice(words) {
  return {
    form: "text",
    unset: words[0],
    unsetText: words[0],
    syntax: `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`,
    parse: (text) => words.find((word) => word === text.toLowerCase()) ?? null,
    show: (value) => value,
    display: String
  };
}
function isLimit({ right }) {
  return right === "cluster";
}
function whyFixed({ name }) {
  const remedy = name === "placement" ? ", except by a move (BUCKET MOVE, buckets.move)" : "";
  return `${name} cannot be changed after the bucket is created${remedy}`;
}
function parseSettings(given) {
  const settings = {};
  for (const [name, text] of Object.entries(given)) {
    if (text === undefined)
      continue;
    const row = BUCKET_SETTINGS.find((known) => known.name === name);
    if (row === undefined)
      return `this build has no bucket setting ${JSON.stringify(name)}`;
    const isText = typeof text !== "object" && (typeof text !== "boolean" || row.type !== GROUP);
    const value = isText ? row.type.parse(String(text)) : null;
    if (value === null)
      return `${name} is ${row.type.syntax}`;
    settings[row.field] = value;
  }
  return settings;
}
function settingsWhere(settings, test) {
  const kept = BUCKET_SETTINGS.filter((row) => settings[row.field] !== undefined && test(row, settings[row.field]));
  return Object.fromEntries(kept.map(({ field }) => [field, settings[field]]));
}
function isSet({ type }, value) {
  return value !== type.unset;
}
function showSettings(settings, key) {
  const present = BUCKET_SETTINGS.filter(({ field }) => settings[field] !== undefined);
  return Object.fromEntries(present.map((row) => [row[key], row.type.show(settings[row.field])]));
}
function settingTexts(settings) {
  return Object.entries(showSettings(settings, "name")).map(([name, shown]) => [name, String(shown)]);
}
var DEFAULT_BATCH = 1000, DAY_MS = 86400000, RETENTION_MS_MAX, COUNT_MAX, BYTE_LIMIT, RETENTION, DURABILITY, BATCH, REPLICAS, LEVEL, MAXMEMORY_POLICY, SWITCH, GROUP, TABLE, BUCKET_SETTINGS, CHANGEABLE_SETTINGS, UNSET, CACHE_FIELDS, ORDERED_FIELDS;
var init_bucket_settings = __esm(() => {
  init_bucket_kinds();
  init_levels();
  init_units();
  init_quantities();
  RETENTION_MS_MAX = 36500 * DAY_MS;
  COUNT_MAX = 10 ** 15 - 1;
  BYTE_LIMIT = {
    ...limit(COUNT_MAX, showBytes),
    form: "size",
    syntax: "a size like 4096 or 100MiB; 0 is no limit",
    parse: parseByteSize
  };
  RETENTION = {
    form: "duration",
    unset: 0,
    unsetText: "off",
    syntax: "a duration such as 90s, 15m, 12h or 7d, at most 36500d; 0 turns it off",
    parse(text) {
      if (/^(on|true|yes)$/i.test(text))
        return DAY_MS;
      const ms = /^(off|false|no)$/i.test(text) ? 0 : parseDuration(text);
      return ms === null || ms > RETENTION_MS_MAX ? null : ms;
    },
    show: Number,
    display: showMs
  };
  DURABILITY = {
    form: "text",
    unset: -1,
    unsetText: "as the node has it",
    syntax: "sync, os or interval:<milliseconds up to 60000>",
    parse: (text) => parseDurability(text.toLowerCase()),
    show: durabilityText,
    display: String
  };
  BATCH = {
    ...limit(1e6, (count) => showCount(count, "record")),
    syntax: `a whole number up to 1000000; 0 is the default, ${DEFAULT_BATCH}`
  };
  REPLICAS = {
    ...limit(REPLICAS_MAX, String),
    unsetText: String(DEFAULT_REPLICAS),
    syntax: `a whole number up to ${REPLICAS_MAX}; 0 is the default, ${DEFAULT_REPLICAS}`
  };
  LEVEL = { ...choice(LEVELS), parse: parseLevel };
  MAXMEMORY_POLICY = choice([
    "noeviction",
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl"
  ]);
  SWITCH = {
    ...choice(["off", "on"]),
    parse: (text) => /^(on|true|yes)$/i.test(text) ? "on" : /^(off|false|no)$/i.test(text) ? "off" : null
  };
  GROUP = {
    form: "text",
    unset: "",
    unsetText: "none",
    syntax: "a name of up to 64 ASCII letters, digits, hyphens and underscores",
    parse: (text) => /^[\w-]{0,64}$/.test(text) ? text : null,
    show: String,
    display: String
  };
  TABLE = [
    {
      field: "durability",
      name: "durability",
      word: "durability",
      label: "Durability",
      description: "When a write is acknowledged.",
      type: DURABILITY,
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    },
    {
      field: "quotaBytes",
      name: "quotaBytes",
      word: "quota",
      label: "Size limit",
      description: "The bytes of all keys and values.",
      type: BYTE_LIMIT,
      right: "cluster",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "quotaKeys",
      name: "quotaKeys",
      word: "keys",
      label: "Key limit",
      description: "The number of keys.",
      type: limit(COUNT_MAX, (count) => showCount(count, "key")),
      right: "cluster",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "rate",
      name: "rate",
      word: "rate",
      label: "Rate limit",
      description: "Requests a second of clients without a login. Without a limit the node's setting applies.",
      type: limit(1e7, showRate),
      right: "cluster",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "historyMs",
      name: "history",
      word: "history",
      label: "History",
      description: "How long replaced and deleted values stay readable.",
      type: RETENTION,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: true
    },
    {
      field: "changesMs",
      name: "changes",
      word: "changes",
      label: "Changes",
      description: "How long changes are kept for watches.",
      type: RETENTION,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: true
    },
    {
      field: "placement",
      name: "placement",
      word: "placement",
      label: "Placement",
      description: "Whether the keys are spread over all shards, or lie in a single one.",
      type: choice(["spread", "single"]),
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    },
    {
      field: "integrity",
      name: "integrity",
      word: "integrity",
      label: "Integrity",
      description: "A ledger only takes new keys and chains their hashes. A state keeps a Merkle root of its keys.",
      type: choice(["none", "ledger", "state"]),
      right: "admin",
      isChangeable: false,
      isCopiedToShards: true
    },
    {
      field: "batch",
      name: "batch",
      word: "batch",
      label: "Batch",
      description: "The number of records in each block of a ledger.",
      type: BATCH,
      right: "admin",
      isChangeable: false,
      isCopiedToShards: true
    },
    {
      field: "consistency",
      name: "consistency",
      word: "consistency",
      label: "Consistency",
      description: "Raft gives all writes one order. A quorum bucket takes writes on any node, also without a majority.",
      type: choice(["raft", "quorum"]),
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    },
    {
      field: "replicas",
      name: "replicas",
      word: "replicas",
      label: "Replicas",
      description: "The number of nodes that store each key of a quorum bucket.",
      type: REPLICAS,
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    },
    {
      field: "readLevel",
      name: "readLevel",
      word: "read",
      label: "Read level",
      description: "How many replicas of a quorum bucket answer a read that names no level.",
      type: LEVEL,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "writeLevel",
      name: "writeLevel",
      word: "write",
      label: "Write level",
      description: "How many replicas of a quorum bucket confirm a write that names no level.",
      type: LEVEL,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "evict",
      name: "evict",
      word: "evict",
      label: "Eviction",
      description: "Which keys make room when the quota is reached: none, any (lru), or those with an expiry.",
      type: choice(["none", "lru", "expiring"]),
      right: "admin",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "defaultTtlMs",
      name: "defaultTtl",
      word: "ttl",
      label: "Default expiry",
      description: "The time to live of each put and each new key that names no expiry.",
      type: RETENTION,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: true
    },
    {
      field: "maxmemory",
      name: "maxmemory",
      word: "maxmemory",
      label: "Redis's maxmemory",
      description: "The size limit that CONFIG SET has set. It holds in addition to the quota.",
      type: BYTE_LIMIT,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "maxmemoryPolicy",
      name: "maxmemoryPolicy",
      word: "maxmemory-policy",
      label: "Redis's maxmemory-policy",
      description: "The policy that CONFIG SET has set. It evicts keys only under maxmemory.",
      type: MAXMEMORY_POLICY,
      right: "admin",
      isChangeable: true,
      isCopiedToShards: false
    },
    {
      field: "queues",
      name: "queues",
      word: "queues",
      label: "Queues",
      description: "Whether the bucket holds the job queues of the typed client. It then lies in a single shard.",
      type: SWITCH,
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    },
    {
      field: "group",
      name: "group",
      word: "group",
      label: "Group",
      description: "A new bucket with a group lies in a single shard: that of the group's oldest bucket.",
      type: GROUP,
      right: "admin",
      isChangeable: false,
      isCopiedToShards: false
    }
  ];
  BUCKET_SETTINGS = TABLE;
  CHANGEABLE_SETTINGS = BUCKET_SETTINGS.filter(({ isChangeable }) => isChangeable);
  UNSET = Object.fromEntries(TABLE.map(({ field, type }) => [field, type.unset]));
  CACHE_FIELDS = ["evict", "defaultTtlMs", "maxmemory", "maxmemoryPolicy"];
  ORDERED_FIELDS = [
    "quotaBytes",
    "quotaKeys",
    "historyMs",
    "changesMs",
    "placement",
    "integrity",
    "queues",
    "group",
    ...CACHE_FIELDS
  ];
});

// src/client/narrowing.ts
function isReadable(options) {
  return Object.prototype.toString.call(options) === "[object Object]" && !hasOption(options, "then");
}
function refuseUnreadable(call, options) {
  if (!isReadable(options) || seemsEmpty(options) && !NARROWING_OPTIONS.some((name) => hasOption(options, name)))
    throw new InvalidArgumentError(`${call} takes options such as { prefix } in a plain object; if they are a promise, await it; nothing was changed`);
  if (hasOption(options, "where"))
    refuseWidening(call, Reflect.get(options, "where"), "where", 0);
}
function refuseWidening(call, where, place, depth) {
  if (typeof where !== "object" || where === null || depth > DEPTH_MAX)
    return;
  if (seemsEmpty(where))
    throw new InvalidArgumentError(`${call} cannot read ${place}, which has no enumerable field of its own; write it as { field: value }; nothing was changed`);
  for (const [name, given] of Object.entries(where)) {
    const inner = `${place}.${name.slice(0, 64)}`;
    const missing = isReadable(given) ? Object.entries(given).find(([, one]) => one === undefined) : undefined;
    if (missing !== undefined)
      throw new InvalidArgumentError(`${inner}.${missing[0].slice(0, 64)} is undefined, so ${call} might change too many keys; omit it, or give it a value; nothing was changed`);
    if (!LOGICAL_OPERATORS.includes(name))
      continue;
    if (!Array.isArray(given))
      refuseWidening(call, given, inner, depth + 1);
    else
      for (const [at, part] of given.entries())
        refuseWidening(call, part, `${inner}[${at}]`, depth + 1);
  }
}
function seemsEmpty(value) {
  if (Object.keys(value).length > 0)
    return false;
  const prototype = Object.getPrototypeOf(value);
  return Reflect.ownKeys(value).length > 0 || prototype !== null && Object.getPrototypeOf(prototype) !== null;
}
var DEPTH_MAX = 100, LOGICAL_OPERATORS;
var init_narrowing = __esm(() => {
  init_captured();
  init_errors2();
  LOGICAL_OPERATORS = ["$and", "$or", "$not"];
});

// src/client/known-options.ts
function shared(name) {
  const problem = (value) => levelProblem({ [name]: value });
  return { text: `a ${name}`, fits: (value) => problem(value) === null, problem };
}
function either(...types) {
  const fits = (value) => {
    for (let i = 0;i < types.length; i++)
      if (types[i].fits(value))
        return true;
    return false;
  };
  return { text: types.map(({ text }) => text).join(" or "), fits };
}
function having(method, text) {
  return { text, fits: (value) => typeof value?.[method] === "function" };
}
function hasOnly(value, field) {
  if (typeof value !== "object" || value === null || !(field in value))
    return false;
  for (const name in value)
    if (name !== field)
      return false;
  return true;
}
function checkOptions(of, given) {
  const known = OPTIONS[of];
  const options = plainOptions(given, known);
  for (const name in options) {
    const value = options[name];
    const type = Object.hasOwn(known, name) ? known[name] : undefined;
    if (value === undefined) {
      if (NEVER_UNDEFINED.has(name) || SWEEPING.has(of) && (type === undefined || FILTERS.has(name)))
        throw type === undefined ? unknownOption(of, name) : undefinedOption(name);
    } else if (type === undefined)
      throw unknownOption(of, name);
    else if (!type.fits(value))
      throw type.problem ? new InvalidArgumentError(type.problem(value)) : refusal(`${name} is ${type.text}, not ${kindOf(value, type)}`);
  }
  return options;
}
function plainOptions(given, known = {}) {
  const prototype = typeof given === "object" && given !== null ? Object.getPrototypeOf(given) : undefined;
  if ((prototype === Object.prototype || prototype === null) && !("then" in given))
    return given;
  if (!isReadable(given))
    throw refusal(`options are an object, not ${kindOf(given)}`);
  const options = {};
  for (const name in given)
    options[name] = given[name];
  for (let owner = given;owner !== null; owner = Object.getPrototypeOf(owner)) {
    for (const name of Object.getOwnPropertyNames(owner)) {
      if (name in options)
        continue;
      const value = Reflect.get(given, name);
      if (typeof value !== "function")
        options[name] = value;
      else if (Object.hasOwn(known, name))
        options[name] = value.bind(given);
    }
  }
  return options;
}
function mergedOptions(first, second) {
  const parts = second === undefined || typeof second === "number" ? [first] : [first, second];
  const entries = parts.flatMap((part) => Object.entries(plainOptions(part, OPTIONS.connect)));
  const missing = entries.find(([name, value]) => value === undefined && NEVER_UNDEFINED.has(name));
  if (missing !== undefined)
    throw undefinedOption(missing[0]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
function optionsOfCallback(argument) {
  return mayBeOptions(argument) ? argument : {};
}
function mayBeOptions(argument) {
  if (typeof argument !== "object" || argument === null)
    return false;
  return /^\[object (Object|Promise)\]$/.test(Object.prototype.toString.call(argument));
}
function refuseOptions(call, argument, advice = "leave them out") {
  if (mayBeOptions(argument) && Object.values(plainOptions(argument)).some((value) => value !== undefined))
    throw refusal(`${call} takes no options; ${advice}`);
}
function unknownOption(of, name) {
  const call = of === "call" || of === "key" || of === "read" ? "this call" : of;
  return refusal(`${call} has no option '${name}'; ${adviceFor(of, name)}`);
}
function adviceFor(of, name) {
  if (name === "verify")
    return "only get, getMany, root and prove take it";
  if (of === "the target of a watch")
    return "the options of a watch are its second argument";
  if (of === "a handle in a transaction")
    return "set it where db.bucket or db.queue makes the handle";
  if (of === "buckets.empty")
    return "it deletes all keys, and bucket.clear({ prefix }) deletes some";
  if (of === "buckets.create" && name === "shard")
    return "the cluster chooses it, and buckets.move changes it";
  const fixed = of === "buckets.alter" ? BUCKET_SETTINGS.find((row) => row.name === name) : undefined;
  if (fixed !== undefined)
    return whyFixed(fixed);
  const names = Object.keys(OPTIONS[of]);
  const spellings = [name, `${name}Ms`, `default${name}`].map((one) => one.replaceAll("_", "").toLowerCase());
  const meant = names.find((one) => one === SYNONYMS[name] || spellings.includes(one.toLowerCase()));
  return meant === undefined ? `it has ${names.join(", ")}` : `write ${meant}`;
}
function undefinedOption(name) {
  const advice = name === "ifVersion" ? "for a key that may be absent, write `seen?.version ?? null`" : "give it a value, or leave it out";
  return refusal(`${name} is undefined; ${advice}`);
}
function refusal(problem) {
  return new InvalidArgumentError(`${problem}; nothing was changed`);
}
function kindOf(value, type) {
  if (typeof value === "string" && (type === NUMBER || type === FLAG))
    return `the string ${JSON.stringify(value.slice(0, 32))}`;
  if (value === null || value === undefined)
    return String(value);
  if (typeof value.then === "function")
    return "a promise; await it first";
  return `this ${Object.prototype.toString.call(value).slice(8, -1).toLowerCase()}`;
}
function warnOnce(subject, text) {
  if (warned.has(subject) || warned.size >= WARNINGS_MAX)
    return;
  warned.add(subject);
  warn(text);
}
function warn(text) {
  if (typeof globalThis.process?.emitWarning === "function")
    globalThis.process.emitWarning(text);
  else
    console.warn(text);
}
var FLAG, NUMBER, TEXT, NULL, BIGINT, FUNCTION, BYTES2, ARRAY, OBJECT, ANY, DATE, SIGNAL, CODEC, KEY, CURSOR, BUCKET, PEM, LEVEL2, READ_MODE, CALL, ON_KEY, CONDITION, LIFETIME, EXPIRY, READ, BOUNDS, RANGE, SCAN, COUNT, FILTER, FIND, AGGREGATE, VALUES, PUBLISH, SECRET, SCORE, settingsOf2 = (rows) => Object.fromEntries(rows.flatMap(({ name, field }) => [name, field]).map((name) => [name, ANY])), OPTIONS, NEVER_UNDEFINED, SWEEPING, FILTERS, SYNONYMS, WARNINGS_MAX = 100, warned;
var init_known_options = __esm(() => {
  init_bucket_settings();
  init_levels();
  init_errors2();
  init_narrowing();
  FLAG = { text: "true or false", fits: (value) => typeof value === "boolean" };
  NUMBER = { text: "a number", fits: (value) => typeof value === "number" };
  TEXT = { text: "a string", fits: (value) => typeof value === "string" };
  NULL = { text: "null", fits: (value) => value === null };
  BIGINT = { text: "a bigint", fits: (value) => typeof value === "bigint" };
  FUNCTION = { text: "a function", fits: (value) => typeof value === "function" };
  BYTES2 = { text: "bytes", fits: ArrayBuffer.isView };
  ARRAY = { text: "an array", fits: Array.isArray };
  OBJECT = { text: "an object", fits: isReadable };
  ANY = { text: "a value", fits: () => true };
  DATE = having("getTime", "a Date");
  SIGNAL = having("addEventListener", "an AbortSignal");
  CODEC = having("encode", "a codec with the functions encode and decode");
  KEY = either(TEXT, BYTES2, ARRAY);
  CURSOR = either(TEXT, NULL);
  BUCKET = either(TEXT, OBJECT);
  PEM = either(TEXT, BYTES2, ARRAY);
  LEVEL2 = shared("level");
  READ_MODE = {
    text: "linearizable, lease, follower or { stale: ms }",
    fits: (mode) => mode === "linearizable" || mode === "lease" || mode === "follower" || hasOnly(mode, "stale")
  };
  CALL = { timeoutMs: NUMBER, signal: either(SIGNAL, NULL), traceparent: either(TEXT, NULL) };
  ON_KEY = { ...CALL, level: LEVEL2 };
  CONDITION = {
    ifAbsent: FLAG,
    ifPresent: FLAG,
    ifVersion: either(BIGINT, TEXT, NULL),
    ifValue: ANY
  };
  LIFETIME = { ttlMs: NUMBER, expiresAt: DATE };
  EXPIRY = { ...LIFETIME, keepTtl: FLAG };
  READ = { ...ON_KEY, read: READ_MODE };
  BOUNDS = { prefix: KEY, start: KEY, end: KEY };
  RANGE = { ...BOUNDS, reverse: FLAG, limit: NUMBER };
  SCAN = { ...ON_KEY, ...RANGE, keysOnly: FLAG, partition: shared("partition") };
  COUNT = { ...ON_KEY, ...BOUNDS };
  FILTER = { ...CALL, where: OBJECT, prefix: KEY, index: TEXT, keysOnly: FLAG };
  FIND = {
    ...FILTER,
    orderBy: either(TEXT, ARRAY),
    reverse: FLAG,
    includeMissing: FLAG,
    limit: NUMBER,
    offset: either(NUMBER, NULL),
    after: CURSOR,
    before: CURSOR,
    until: CURSOR,
    scan: FLAG
  };
  AGGREGATE = { ...CALL, by: either(TEXT, OBJECT), top: NUMBER };
  VALUES = { codec: CODEC, schema: ANY, keys: TEXT };
  PUBLISH = { ...CALL, bucket: BUCKET, codec: CODEC };
  SECRET = either(TEXT, BYTES2);
  SCORE = either(NUMBER, TEXT);
  OPTIONS = {
    call: CALL,
    key: ON_KEY,
    read: READ,
    get: { ...READ, verify: FLAG },
    prove: { ...CALL, verify: FLAG },
    ledger: { ...CALL, from: NUMBER, limit: NUMBER, follow: FLAG },
    put: { ...ON_KEY, ...CONDITION, ...EXPIRY },
    update: { ...ON_KEY, ...EXPIRY },
    increment: { ...ON_KEY, ...LIFETIME },
    "the time of expire": LIFETIME,
    delete: { ...ON_KEY, ...CONDITION },
    scan: { ...SCAN, versions: FLAG },
    scanPage: { ...SCAN, after: CURSOR },
    scanSync: { ...RANGE, keysOnly: FLAG, traceparent: CALL.traceparent },
    count: COUNT,
    clear: COUNT,
    changes: { ...CALL, ...RANGE },
    versions: { ...CALL, limit: NUMBER, before: either(BIGINT, TEXT) },
    find: FIND,
    "find(…).count": AGGREGATE,
    "find(…).sum": AGGREGATE,
    "find(…).min": AGGREGATE,
    "find(…).max": AGGREGATE,
    "find(…).average": AGGREGATE,
    "find(…).delete": { ...FIND, offset: NUMBER },
    nearest: { ...FILTER, k: NUMBER, efSearch: NUMBER },
    "indexes.create": {
      ...CALL,
      fields: either(OBJECT, ARRAY),
      unique: FLAG,
      prefix: KEY,
      wait: FLAG,
      onProgress: FUNCTION,
      separate: FLAG,
      on: TEXT
    },
    rank: { reverse: FLAG },
    "a range of scores": {
      min: SCORE,
      max: SCORE,
      reverse: FLAG,
      offset: NUMBER,
      limit: NUMBER
    },
    "a range of a stream": { after: TEXT, limit: NUMBER, reverse: FLAG },
    "stream.add": { maxLength: NUMBER },
    pop: { waitMs: NUMBER, signal: CALL.signal },
    watch: { ...CALL, since: CURSOR, previous: FLAG },
    "the target of a watch": { prefix: KEY },
    "the target of a move": { shard: NUMBER },
    publish: PUBLISH,
    subscribe: { ...PUBLISH, onMissed: FUNCTION, onInvalid: FUNCTION },
    migrate: { ...CALL, where: OBJECT, prefix: KEY, after: CURSOR, onProgress: FUNCTION },
    "schemas.check": { ...CALL, version: NUMBER, schema: either(OBJECT, FLAG) },
    "batch.put": { ...CONDITION, ...EXPIRY },
    "batch.increment": LIFETIME,
    "batch.delete": CONDITION,
    "batch.check": CONDITION,
    commit: { ...ON_KEY, atomic: FLAG },
    lock: { ...CALL, bucket: BUCKET, shared: FLAG },
    bucket: { ...VALUES, read: READ_MODE, level: LEVEL2 },
    "tx.bucket": VALUES,
    "a handle in a transaction": {},
    "buckets.alter": { ...CALL, ...settingsOf2(CHANGEABLE_SETTINGS) },
    "buckets.create": { ...CALL, ...settingsOf2(BUCKET_SETTINGS), ifAbsent: FLAG },
    "buckets.drop": { ...CALL, force: FLAG, confirmed: FLAG },
    "buckets.empty": CALL,
    grow: { ...CALL, forgetPast: FLAG, onProgress: FUNCTION },
    "growth.plan": { ...CALL, forgetPast: FLAG },
    queue: {
      bucket: TEXT,
      codec: CODEC,
      schema: ANY,
      attempts: NUMBER,
      backoffMs: NUMBER,
      leaseMs: NUMBER,
      timeLimitMs: NUMBER
    },
    "queue.add": {
      ...CALL,
      id: TEXT,
      delayMs: NUMBER,
      at: either(DATE, NUMBER)
    },
    "queue.list": { ...CALL, limit: NUMBER },
    "queue.work": { concurrency: NUMBER, onError: FUNCTION },
    "queue.schedule": { ...CALL, cron: TEXT, timeZone: TEXT, everyMs: NUMBER },
    "queue.clear": CALL,
    "worker.close": { timeoutMs: NUMBER },
    connect: {
      nodes: ARRAY,
      user: TEXT,
      password: TEXT,
      token: either(TEXT, FUNCTION),
      tls: OBJECT,
      clientName: TEXT,
      timeoutMs: NUMBER,
      connectTimeoutMs: NUMBER,
      silenceMs: NUMBER,
      connectionsPerNode: NUMBER,
      compress: FLAG,
      read: READ_MODE,
      exactlyOnce: FLAG,
      sessionTtlMs: NUMBER,
      pendingMax: NUMBER,
      pendingBytesMax: NUMBER,
      waitingMax: NUMBER,
      trust: ANY,
      heads: ANY
    },
    tls: { ca: PEM, cert: PEM, key: PEM, serverName: TEXT },
    open: { replace: FLAG, log: having("warn", "a logger with the functions debug, info, warn and error") },
    backup: {
      buckets: ARRAY,
      full: FLAG,
      signal: SIGNAL,
      onProgress: FUNCTION,
      s3Endpoint: TEXT,
      s3Region: TEXT,
      encryptionKey: either(SECRET, NULL)
    },
    salvage: { encryptionKey: SECRET, keepDoubtful: FLAG, report: TEXT, onProgress: FUNCTION }
  };
  NEVER_UNDEFINED = new Set(["prefix", "ifVersion", "ifValue", "encryptionKey"]);
  SWEEPING = new Set([
    "clear",
    "find(…).delete",
    "migrate",
    "buckets.empty",
    "queue.clear"
  ]);
  FILTERS = new Set(["where", "start", "end", "offset"]);
  SYNONYMS = {
    ifNotExists: "ifAbsent",
    nx: "ifAbsent",
    ifExists: "ifPresent",
    xx: "ifPresent",
    ex: "ttlMs",
    px: "ttlMs",
    expireIn: "ttlMs",
    expiresIn: "ttlMs",
    cursor: "after",
    filter: "where",
    skip: "offset",
    jobId: "id"
  };
  warned = new Set;
});

// src/client/keys.ts
function keyBytes(key) {
  if (typeof key === "string")
    return encodeText(key);
  if (key instanceof Uint8Array)
    return new Uint8Array(key);
  if (!Array.isArray(key))
    throw new InvalidArgumentError(`a key is a string, bytes or a tuple, not ${typeof key}`);
  if (key.length === 0)
    throw new InvalidArgumentError("a tuple that is a key has at least one part");
  return encodeTuple(key);
}
function rangeKey(key) {
  return Array.isArray(key) ? encodeTuple(key) : keyBytes(key);
}
function encodeTuple(tuple) {
  const packed = packTuple(checkedList(tuple, "the parts of a tuple"));
  if (typeof packed === "string")
    throw new InvalidArgumentError(packed);
  return packed;
}
function decodeTuple(key) {
  const tuple = unpackTuple(checkedBytes(key));
  if (tuple === null)
    throw new InvalidArgumentError(`the key ${quotedKey(key)} is not a tuple`);
  return tuple;
}
function pieceBytes(piece) {
  return typeof piece === "string" ? encodeText(piece) : new Uint8Array(checkedBytes(piece));
}
function keyText(key) {
  return KEY_DECODER.decode(key);
}
function wireMode(mode) {
  return typeof mode === "string" ? { mode, staleMs: 0 } : { mode: "stale", staleMs: milliseconds(mode.stale, "stale") };
}
function wireExpiry({ ttlMs, expiresAt, keepTtl }) {
  const count = Number(ttlMs !== undefined) + Number(expiresAt !== undefined) + Number(keepTtl === true);
  if (count > 1)
    throw new InvalidArgumentError("one of ttlMs, expiresAt and keepTtl, not several");
  if (ttlMs !== undefined)
    return { kind: "ttl", ms: milliseconds(ttlMs, "ttlMs") };
  if (expiresAt !== undefined)
    return { kind: "at", ms: instant(expiresAt) };
  return keepTtl === true ? { kind: "keep" } : NO_EXPIRY;
}
function wireEnd(when) {
  if (typeof when !== "object")
    return { kind: "ttl", ms: milliseconds(when, "ttlMs") };
  if (when === null || "getTime" in when)
    return { kind: "at", ms: instant(when) };
  const expiry = wireExpiry(checkOptions("the time of expire", when));
  if (expiry.kind === "none")
    throw new InvalidArgumentError("expire needs ttlMs or expiresAt");
  return expiry;
}
function wireIncrement(key, by, lifetime) {
  const operation = { type: "increment", key: keyBytes(key), by: integer(by) };
  const expiry = wireExpiry(lifetime);
  return expiry.kind === "ttl" || expiry.kind === "at" ? { ...operation, expiry } : operation;
}
function wireCondition(condition, values) {
  const { ifAbsent, ifPresent, ifVersion } = condition;
  const isValue = condition.ifValue !== undefined;
  const count = Number(ifAbsent === true) + Number(ifPresent === true) + Number(ifVersion !== undefined) + Number(isValue);
  if (count > 1)
    throw new InvalidArgumentError("one of ifAbsent, ifPresent, ifVersion and ifValue, not several");
  if (ifAbsent === true || ifVersion === null)
    return { kind: "absent" };
  if (ifPresent === true)
    return { kind: "present" };
  if (ifVersion !== undefined)
    return { kind: "version", version: checkedVersion(ifVersion, "ifVersion") };
  return condition.ifValue === undefined ? ALWAYS : { kind: "value", value: values.encodeUnchecked(condition.ifValue) };
}
function integer(value) {
  if (typeof value !== "bigint" && !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError("what is added is a whole number, a bigint if it is large");
  }
  const whole = BigInt(value);
  if (BigInt.asIntN(64, whole) === whole)
    return whole;
  throw new InvalidArgumentError(`${whole} does not fit into 64 bits`);
}
function checkedVersion(given, name) {
  const version = typeof given === "string" && /^\d{1,20}$/.test(given) ? BigInt(given) : given;
  if (typeof version === "bigint" && BigInt.asUintN(64, version) === version)
    return version;
  throw new InvalidArgumentError(`${name} is a version as \`getVersioned\` gives it: a bigint, or its decimal text`);
}
function checkedList(list, what) {
  if (Array.isArray(list))
    return list;
  throw new InvalidArgumentError(`${what} are an array, not ${typeof list}`);
}
function checkedEntries(entries) {
  if (/^\[object (Array|Map|Set)( Iterator)?\]$/.test(Object.prototype.toString.call(entries)))
    return [...entries];
  if (typeof entries?.[Symbol.iterator] === "function")
    return entries;
  throw new InvalidArgumentError("entries are an array, a Map or another iterable of [key, value]");
}
function checkedEntry(entry) {
  if (Array.isArray(entry))
    return entry;
  throw new InvalidArgumentError("an entry is [key, value]");
}
function sumLike(by, sum) {
  return typeof by === "bigint" ? sum : Number(sum);
}
function dateOf(expiryMs) {
  return expiryMs === 0 ? null : new Date(expiryMs);
}
function milliseconds(value, name) {
  if (!Number.isSafeInteger(value) || value < 1)
    throw new InvalidArgumentError(`${name} is a whole number from 1`);
  return checkedDuration(value, name);
}
function checkedDuration(ms, name) {
  if (!(ms > 1600000000000 && ms < 2500000000000))
    return ms;
  const advice = "leave out Date.now(), or pass a Date where the call takes one";
  throw new InvalidArgumentError(`${name} is a duration, but ${ms} looks like a time; ${advice}`);
}
function checkedInstant(ms) {
  if (!(ms > 1e9 && ms < 10000000000))
    return ms;
  throw new InvalidArgumentError(`the time ${ms} looks like seconds, but times are milliseconds; multiply it by 1000`);
}
function instant(date) {
  const ms = typeof date?.getTime === "function" ? date.getTime() : Number.NaN;
  if (!Number.isSafeInteger(ms) || ms < 1)
    throw new InvalidArgumentError("a Date after 1970 is needed");
  return checkedInstant(ms);
}
var KEY_DECODER, NO_EXPIRY, ALWAYS;
var init_keys = __esm(() => {
  init_shown_bytes();
  init_tuple_format();
  init_codec();
  init_errors2();
  init_known_options();
  KEY_DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
  NO_EXPIRY = { kind: "none" };
  ALWAYS = { kind: "always" };
});

// src/client/transport/connection-faults.ts
function foreignProtocolIn(chunk) {
  if (chunk[0] === TLS_ALERT && chunk[1] === 3 && chunk[3] === 0 && chunk[4] === 2)
    return "the port speaks TLS: connect with it (--tls, or the option tls)";
  return byteString(chunk.subarray(0, 5)) === "HTTP/" ? "the port speaks HTTP: use the client port" : null;
}
function socketFault({ message }) {
  const remedy = REMEDIES.find(([pattern]) => pattern.test(message))?.[1];
  return remedy === undefined ? message : `${remedy}: ${message}`;
}
function handshakeFault(error) {
  const isPlain = /ECONNRESET|EPIPE|wrong.version|disconnected before secure|socket hang up/i.test(error.message);
  if (!isPlain)
    return socketFault(error);
  return `no TLS handshake (${error.message}), as at a port without TLS: try it without --tls, or the option tls`;
}
var TLS_ALERT = 21, REMEDIES;
var init_connection_faults = __esm(() => {
  init_bytes();
  REMEDIES = [
    [
      /certificate.required/i,
      "the port is for peers, or needs a client certificate (--tls-certificate and --tls-key, or tls.cert and tls.key)"
    ],
    [
      /self.signed|unable to (verify|get)|unknown.?issuer/i,
      "the node's certificate is of an authority that is not trusted: name its file (--tls-authority, or tls.ca)"
    ],
    [/unknown.ca/i, "the node does not trust the authority of the client certificate"],
    [/key.values.mismatch/i, "the TLS key does not belong to the client certificate"]
  ];
});

// src/core/assert.ts
function assert(condition, promise) {
  if (!condition)
    throw new AssertionError(promise);
}
function unreachable(value) {
  throw new AssertionError(`unreachable variant: ${JSON.stringify(value)}`);
}
var AssertionError;
var init_assert = __esm(() => {
  AssertionError = class AssertionError extends Error {
    name = "AssertionError";
  };
});

// src/core/bytes/byte-writer.ts
class ByteWriter {
  bytes;
  length = 0;
  view;
  constructor(initialBytes = 256) {
    assert(initialBytes > 0, "a writer starts with room");
    this.bytes = new Uint8Array(initialBytes);
    this.view = new DataView(this.bytes.buffer);
  }
  reset(keepBytesMax = Number.POSITIVE_INFINITY) {
    this.length = 0;
    if (this.bytes.length > keepBytesMax)
      this.#replace(new Uint8Array(keepBytesMax));
  }
  expect(byteCount) {
    if (this.length + byteCount > this.bytes.length)
      this.#grow(this.length + byteCount + (byteCount >>> 4));
  }
  reserve(byteCount) {
    const start = this.length;
    const end = start + byteCount;
    if (end > this.bytes.length)
      this.#grow(end);
    this.length = end;
    return start;
  }
  u8(value) {
    const offset = this.reserve(1);
    this.bytes[offset] = value;
  }
  u16(value) {
    const offset = this.reserve(2);
    this.view.setUint16(offset, value, true);
  }
  u32(value) {
    const offset = this.reserve(4);
    this.view.setUint32(offset, value, true);
  }
  u64(value) {
    const offset = this.reserve(8);
    setU64(this.view, offset, value);
  }
  i64(value) {
    const offset = this.reserve(8);
    this.view.setBigInt64(offset, value, true);
  }
  raw(bytes) {
    const offset = this.reserve(bytes.length);
    this.bytes.set(bytes, offset);
  }
  ascii(value) {
    const offset = this.reserve(value.length);
    for (let i = 0;i < value.length; i++)
      this.bytes[offset + i] = value.charCodeAt(i);
  }
  blob(bytes) {
    const offset = this.reserve(4 + bytes.length);
    this.view.setUint32(offset, bytes.length, true);
    this.bytes.set(bytes, offset + 4);
  }
  latin1(value) {
    const offset = this.reserve(4 + value.length);
    this.view.setUint32(offset, value.length, true);
    writeLatin1(value, this.bytes, offset + 4);
  }
  blobs(items) {
    this.u32(items.length);
    for (const item of items)
      this.blob(item);
  }
  optionalBlob(bytes) {
    this.u8(bytes === null ? 0 : 1);
    if (bytes !== null)
      this.blob(bytes);
  }
  text(value) {
    this.blob(utf8(value));
  }
  patchU32(offset, value) {
    assert(offset + 4 <= this.length, "a patch lies inside what was written");
    this.view.setUint32(offset, value, true);
  }
  written() {
    return this.bytes.subarray(0, this.length);
  }
  copy() {
    noteAllocated(this.length);
    return this.bytes.slice(0, this.length);
  }
  #grow(needed) {
    this.#replace(copyWithRoom(this.bytes.subarray(0, this.length), Math.max(needed, this.bytes.length * 2)));
  }
  #replace(bytes) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
var init_byte_writer = __esm(() => {
  init_assert();
  init_allocation();
  init_bytes();
});

// src/core/reports/trace-context.ts
var TRACE_TEXT_LENGTH_MAX = 512;
var init_trace_context = () => {};

// src/wire/chunk-queue.ts
class ChunkQueue {
  byteCount = 0;
  #chunks = [];
  #first = 0;
  #joinedBytes = 0;
  push(chunk) {
    if (chunk.length === 0)
      return;
    const isJoined = chunk.length <= SMALL_BYTES_MAX && this.byteCount > 0;
    this.byteCount += chunk.length;
    if (isJoined)
      this.#join(chunk);
    else {
      this.#seal();
      this.#chunks.push(chunk);
    }
  }
  shift() {
    if (this.byteCount === 0)
      return null;
    if (this.#first === this.#chunks.length - 1)
      this.#seal();
    const chunk = this.#chunks[this.#first];
    this.#chunks[this.#first] = EMPTY_BYTES;
    this.#first += 1;
    this.byteCount -= chunk.length;
    if (this.byteCount === 0) {
      this.#chunks.length = 0;
      this.#first = 0;
    } else if (this.#first === LEFT_MAX) {
      this.#chunks.splice(0, LEFT_MAX);
      this.#first = 0;
    }
    return chunk;
  }
  #join(chunk) {
    if (this.#joinedBytes === 0 || this.#joinedBytes + chunk.length > JOINED_BYTES) {
      this.#seal();
      this.#chunks.push(new Uint8Array(JOINED_BYTES));
    }
    this.#chunks[this.#chunks.length - 1].set(chunk, this.#joinedBytes);
    this.#joinedBytes += chunk.length;
  }
  #seal() {
    if (this.#joinedBytes === 0)
      return;
    const last = this.#chunks.length - 1;
    this.#chunks[last] = this.#chunks[last].slice(0, this.#joinedBytes);
    this.#joinedBytes = 0;
  }
}
var SMALL_BYTES_MAX = 4096, JOINED_BYTES, LEFT_MAX = 1024;
var init_chunk_queue = __esm(() => {
  init_bytes();
  JOINED_BYTES = 32 * 1024;
});

// src/wire/binary-format.ts
function beginBinaryFrame(writer, type, requestId) {
  const start = writer.length;
  writer.u32(0);
  writer.u32(0);
  writer.u32(type);
  writer.u32(requestId);
  return start;
}
function endBinaryFrame(writer, start, checksum) {
  writer.patchU32(start, writer.length - start);
  writer.patchU32(start + 4, checksum(writer.bytes, start + LENGTH_AND_CRC_BYTES, writer.length));
}
function replaceBody(writer, start, compressed) {
  const expandedBytes = writer.length - start - BINARY_HEADER_BYTES;
  writer.length = start + BINARY_HEADER_BYTES;
  writer.bytes[start + 9] = FLAG_COMPRESSED;
  writer.u32(expandedBytes);
  writer.raw(compressed);
}
function compressedParts(body, expandedBytesMax) {
  if (body.length < 4)
    throw new EnvelopeError("PROTOCOL", "a compressed body without its length");
  const expandedBytes = readU32(body, 0);
  const compressed = body.subarray(4);
  if (expandedBytes > expandedBytesMax || expandedBytes > compressed.length * EXPANSION_MAX) {
    const grows = `a body of ${compressed.length} bytes that expands to ${expandedBytes}`;
    throw new EnvelopeError("TOO_LARGE", `${grows}; ${EXPANSION_MAX} times and ${expandedBytesMax} bytes are the limits`);
  }
  return { expandedBytes, compressed };
}

class BinaryFrameReader {
  frameBytesMax = GREETING_FRAME_BYTES_MAX;
  #checksum;
  #bytes = EMPTY_BYTES;
  #cursor = 0;
  #limit = 0;
  #isHeld = false;
  #chunks = new ChunkQueue;
  constructor(checksum) {
    this.#checksum = checksum;
  }
  feed(chunk) {
    this.#chunks.push(plainBytes(chunk));
  }
  get heldBytes() {
    return this.#chunks.byteCount + this.#bytes.length;
  }
  get insideFrame() {
    return this.#cursor < this.#limit;
  }
  get hasMore() {
    return this.insideFrame || this.#chunks.byteCount > 0;
  }
  get announcedBytes() {
    return this.#limit - this.#cursor < 4 ? 0 : Math.min(this.frameBytesMax, readU32(this.#bytes, this.#cursor));
  }
  next() {
    for (;; ) {
      const frameBytes = this.#frameBytes();
      if (frameBytes > 0 && this.#limit - this.#cursor >= frameBytes)
        return this.#take(frameBytes);
      if (!this.#refill(frameBytes))
        return null;
    }
  }
  #frameBytes() {
    if (this.#limit - this.#cursor < 4)
      return 0;
    const frameBytes = readU32(this.#bytes, this.#cursor);
    if (frameBytes < BINARY_HEADER_BYTES || frameBytes > this.frameBytesMax) {
      throw new EnvelopeError("PROTOCOL", `a frame of ${frameBytes} bytes; the limit is ${this.frameBytesMax}`);
    }
    return frameBytes;
  }
  #take(frameBytes) {
    const bytes = this.#bytes;
    const start = this.#cursor;
    const end = start + frameBytes;
    this.#cursor = end;
    if (this.#checksum(bytes, start + LENGTH_AND_CRC_BYTES, end) !== readU32(bytes, start + 4)) {
      throw new EnvelopeError("PROTOCOL", "a frame with a wrong checksum");
    }
    const flags = bytes[start + 9];
    if (flags > FLAG_COMPRESSED || bytes[start + 10] !== 0 || bytes[start + 11] !== 0) {
      throw new EnvelopeError("PROTOCOL", "a frame with unknown flags");
    }
    return {
      type: bytes[start + 8],
      requestId: readU32(bytes, start + 12),
      isCompressed: flags === FLAG_COMPRESSED,
      body: bytes.subarray(start + BINARY_HEADER_BYTES, end)
    };
  }
  #refill(frameBytes) {
    const chunk = this.#chunks.shift();
    const left = this.#limit - this.#cursor;
    if (chunk === null) {
      if (left === 0) {
        this.#bytes = EMPTY_BYTES;
        this.#cursor = 0;
        this.#limit = 0;
      }
      return false;
    }
    if (left === 0) {
      this.#bytes = chunk;
      this.#cursor = 0;
      this.#limit = chunk.length;
      this.#isHeld = false;
      return true;
    }
    this.#hold(left + chunk.length, frameBytes);
    this.#bytes.set(chunk, this.#limit);
    this.#limit += chunk.length;
    return true;
  }
  #hold(byteCount, frameBytes) {
    if (this.#isHeld && this.#cursor + byteCount <= this.#bytes.length)
      return;
    const room = Math.max(byteCount, Math.min(frameBytes, byteCount * 2));
    const held = new Uint8Array(room);
    held.set(this.#bytes.subarray(this.#cursor, this.#limit));
    this.#limit -= this.#cursor;
    this.#cursor = 0;
    this.#bytes = held;
    this.#isHeld = true;
  }
}
var BINARY_MAGIC, BINARY_VERSION_MIN = 1, BINARY_VERSION_MAX = 1, BINARY_HEADER_BYTES = 16, GREETING_FRAME_BYTES_MAX, COMPRESSED_BODY_BYTES_MIN = 1024, EXPANSION_MAX = 100, NO_REQUEST = 0, SCANS_OF_CONNECTION_MAX = 16, TRANSACTIONS_OF_CONNECTION_MAX = 256, STEP_OPERATIONS_MAX = 1024, TRANSACTION_LOCKS_MAX = 1e4, TRANSACTION_MS_MAX = 600000, LENGTH_AND_CRC_BYTES = 8, FLAG_COMPRESSED = 1, STARVED_BY_WRITES = "plain writes keep changing what it has queried or scanned, and do not wait for it; make them in transactions with the same query", CHANGED_MESSAGE = "something that the transaction has read was changed; nothing was done";
var init_binary_format = __esm(() => {
  init_bytes();
  init_errors();
  init_chunk_queue();
  BINARY_MAGIC = Uint8Array.of(237, 68, 66, 1);
  GREETING_FRAME_BYTES_MAX = 64 * 1024;
});

// src/wire/ascii-text.ts
function asciiText(bytes) {
  if (bytes.length > 24)
    return null;
  let made = "";
  for (let i = 0;i < bytes.length; i++) {
    const byte = bytes[i];
    if (byte >= 128)
      return null;
    made += String.fromCharCode(byte);
  }
  return made;
}
function isAsciiAt(text, bytes, start) {
  for (let i = 0;i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 128 || code !== bytes[start + i])
      return false;
  }
  return true;
}

// src/wire/message-pack.ts
function packNil(into) {
  into.u8(NIL);
}
function packBoolean(into, value) {
  into.u8(value ? TRUE : FALSE);
}
function packInteger2(into, value) {
  if (value >= 0 && value < 128)
    into.u8(value);
  else if (value >= -32 && value < 0)
    into.u8(value + 256);
  else if (value >= 0)
    packUnsigned(into, value);
  else
    packSigned(into, value);
}
function packWide(into, value) {
  if (value === 0n) {
    into.u8(0);
    return;
  }
  if (value <= WIDE_SAFE_MAX && value >= WIDE_SAFE_MIN) {
    packInteger2(into, Number(value));
    return;
  }
  into.u8(value < 0n ? INT64 : UINT64);
  const offset = into.reserve(8);
  into.view.setBigUint64(offset, value);
}
function packFloat(into, value) {
  const view = new DataView(new ArrayBuffer(8));
  view.setFloat64(0, value);
  into.u8(FLOAT64);
  into.raw(new Uint8Array(view.buffer));
}
function packText(into, value) {
  const bytes = SHORT_ASCII.test(value) ? null : ENCODER3.encode(value);
  const length = bytes === null ? value.length : bytes.length;
  if (length < 32)
    into.u8(FIXSTR | length);
  else
    lengthHead(into, STR8, length);
  if (bytes === null)
    into.ascii(value);
  else
    into.raw(bytes);
}
function packBytes(into, value) {
  const { length } = value;
  if (length >= 256) {
    lengthHead(into, BIN8, length);
    into.raw(value);
    return;
  }
  const offset = into.reserve(2 + length);
  into.bytes[offset] = BIN8;
  into.bytes[offset + 1] = length;
  into.bytes.set(value, offset + 2);
}
function packArray(into, count) {
  if (count < 16)
    into.u8(FIXARRAY | count);
  else {
    into.u8(count < 65536 ? ARRAY16 : ARRAY32);
    if (count < 65536)
      bigEndian16(into, count);
    else
      bigEndian32(into, count);
  }
}
function packUnsigned(into, value) {
  if (value < TWO_322) {
    lengthHead(into, UINT8, value);
    return;
  }
  into.u8(UINT64);
  bigEndian32(into, Math.floor(value / TWO_322));
  bigEndian32(into, value % TWO_322);
}
function packSigned(into, value) {
  if (value >= -128) {
    into.u8(INT8);
    into.u8(value + 256);
  } else if (value >= -32768) {
    into.u8(INT8 + 1);
    bigEndian16(into, value + 65536);
  } else if (value >= -2147483648) {
    into.u8(INT8 + 2);
    bigEndian32(into, value + TWO_322);
  } else {
    const high = Math.floor(value / TWO_322);
    into.u8(INT64);
    bigEndian32(into, high + TWO_322);
    bigEndian32(into, value - high * TWO_322);
  }
}
function lengthHead(into, first, length) {
  if (length < 256) {
    into.u8(first);
    into.u8(length);
  } else if (length < 65536) {
    into.u8(first + 1);
    bigEndian16(into, length);
  } else {
    into.u8(first + 2);
    bigEndian32(into, length);
  }
}
function bigEndian16(into, value) {
  into.u8(value >>> 8);
  into.u8(value & 255);
}
function bigEndian32(into, value) {
  const offset = into.reserve(4);
  const { bytes } = into;
  bytes[offset] = value >>> 24;
  bytes[offset + 1] = value >>> 16;
  bytes[offset + 2] = value >>> 8;
  bytes[offset + 3] = value;
}

class PackReader {
  #bytes = EMPTY_BYTES;
  #view = null;
  #offset = 0;
  #names = new Array(NAMES_KEPT).fill("");
  over(bytes) {
    this.#bytes = bytes;
    this.#view = null;
    this.#offset = 0;
    return this;
  }
  get remaining() {
    return this.#bytes.length - this.#offset;
  }
  nil() {
    if (this.#bytes[this.#offset] !== NIL)
      return false;
    this.#offset += 1;
    return true;
  }
  yes() {
    if (this.#bytes[this.#offset] !== TRUE)
      return false;
    this.#offset += 1;
    return true;
  }
  boolean() {
    const head = this.#head();
    if (head !== TRUE && head !== FALSE)
      throw this.invalid("no boolean");
    return head === TRUE;
  }
  integer() {
    const head = this.#head();
    if (head < 128)
      return head;
    if (head >= 224)
      return head - 256;
    const value = this.#number(head);
    if (!Number.isSafeInteger(value))
      throw this.invalid("no integer of 53 bits");
    return value;
  }
  count(max = Number.MAX_SAFE_INTEGER) {
    const value = this.integer();
    if (value < 0 || value > max)
      throw this.invalid(`${value}, which is not between 0 and ${max}`);
    return value;
  }
  signed() {
    const value = this.#wide();
    if (value >= I64_LIMIT)
      throw this.invalid("no signed integer of 64 bits");
    return value;
  }
  unsigned() {
    const value = this.#wide();
    if (value < 0n || value >= U64_LIMIT)
      throw this.invalid("no unsigned integer of 64 bits");
    return value;
  }
  optionalUnsigned() {
    const head = this.#bytes[this.#offset] ?? NIL;
    return head < 128 || head >= UINT8 && head <= UINT64 ? this.unsigned() : null;
  }
  float() {
    const head = this.#head();
    if (head < 128)
      return head;
    return head >= 224 ? head - 256 : this.#number(head);
  }
  get source() {
    return this.#bytes;
  }
  get offset() {
    return this.#offset;
  }
  bytes() {
    return this.#bytes.subarray(this.skipBytes(), this.#offset);
  }
  skipBytes() {
    const head = this.#head();
    if (head < BIN8 || head > BIN8 + 2)
      throw this.invalid("no bytes");
    return this.#advance(this.#length(head - BIN8));
  }
  text(bytesMax) {
    const head = this.#head();
    const isShort = head >= FIXSTR && head < NIL;
    if (!isShort && (head < STR8 || head > STR32))
      throw this.invalid("no text");
    const byteCount = isShort ? head - FIXSTR : this.#length(head - STR8);
    if (byteCount > bytesMax)
      throw this.invalid(`a text of ${byteCount} bytes; the limit is ${bytesMax}`);
    const bytes = this.#raw(byteCount);
    return asciiText(bytes) ?? this.#decoded(bytes);
  }
  name(bytesMax) {
    const names = this.#names;
    const length = this.#bytes[this.#offset] - FIXSTR;
    for (let i = 0;i < NAMES_KEPT && length < Math.min(NIL - FIXSTR, bytesMax); i++) {
      const name = names[i];
      if (name.length !== length || !isAsciiAt(name, this.#bytes, this.#offset + 1))
        continue;
      this.#offset += 1 + length;
      return name;
    }
    names.unshift(this.text(bytesMax));
    names.pop();
    return names[0];
  }
  array(countMax) {
    const head = this.#head();
    const isShort = head >= FIXARRAY && head < FIXSTR;
    if (!isShort && head !== ARRAY16 && head !== ARRAY32)
      throw this.invalid("no array");
    const count = isShort ? head - FIXARRAY : this.#length(head - ARRAY16 + 1);
    if (count > countMax || count > this.remaining)
      throw this.invalid(`an array of ${count}; the limit is ${countMax}`);
    return count;
  }
  skip(depth = 0) {
    if (depth > SKIP_DEPTH_MAX)
      throw this.invalid("values nested too deep");
    const head = this.#head();
    if (head < 128 || head >= 224 || head === NIL || head === TRUE || head === FALSE)
      return;
    if (head < FIXARRAY)
      this.#skipItems((head - 128) * 2, depth);
    else if (head < FIXSTR)
      this.#skipItems(head - FIXARRAY, depth);
    else if (head < NIL)
      this.#raw(head - FIXSTR);
    else if (head >= BIN8 && head <= BIN8 + 2)
      this.#raw(this.#length(head - BIN8));
    else if (head >= EXT8 && head <= EXT32)
      this.#raw(this.#length(head - EXT8) + 1);
    else if (head >= FLOAT32 && head <= INT64)
      this.#number(head);
    else if (head >= FIXEXT1 && head <= FIXEXT16)
      this.#raw(2 ** (head - FIXEXT1) + 1);
    else if (head >= STR8 && head <= STR32)
      this.#raw(this.#length(head - STR8));
    else if (head >= ARRAY16 && head <= ARRAY32)
      this.#skipItems(this.#length(head - ARRAY16 + 1), depth);
    else if (head >= MAP16)
      this.#skipItems(this.#length(head - MAP16 + 1) * 2, depth);
    else
      throw this.invalid("a byte that means nothing");
  }
  finish() {
    if (this.remaining !== 0)
      throw this.invalid(`${this.remaining} bytes too many`);
  }
  invalid(what) {
    return new EnvelopeError("PROTOCOL", `${what} in a message at offset ${this.#offset}`);
  }
  #skipItems(count, depth) {
    if (count > this.remaining)
      throw this.invalid("a message cut short");
    for (let i = 0;i < count; i++)
      this.skip(depth + 1);
  }
  #wide() {
    const head = this.#bytes[this.#offset];
    if (head !== INT64 && head !== UINT64)
      return BigInt(this.integer());
    const start = this.#advance(9) + 1;
    const view = this.#wideView();
    return head === INT64 ? view.getBigInt64(start) : view.getBigUint64(start);
  }
  #number(head) {
    if (head === UINT8)
      return this.#length(0);
    if (head === UINT8 + 1)
      return this.#length(1);
    if (head === UINT8 + 2)
      return this.#length(2);
    const view = this.#wideView();
    switch (head) {
      case FLOAT32:
        return view.getFloat32(this.#advance(4));
      case FLOAT64:
        return view.getFloat64(this.#advance(8));
      case UINT64:
        return view.getUint32(this.#advance(8)) * TWO_322 + view.getUint32(this.#offset - 4);
      case INT8:
        return view.getInt8(this.#advance(1));
      case INT8 + 1:
        return view.getInt16(this.#advance(2));
      case INT8 + 2:
        return view.getInt32(this.#advance(4));
      case INT64:
        return view.getInt32(this.#advance(8)) * TWO_322 + view.getUint32(this.#offset - 4);
      default:
        throw this.invalid("no number");
    }
  }
  #length(form) {
    const byteCount = 1 << form;
    let at = this.#advance(byteCount);
    const bytes = this.#bytes;
    let value = 0;
    for (const end = at + byteCount;at < end; at++)
      value = value << 8 | bytes[at];
    return value >>> 0;
  }
  #wideView() {
    this.#view ??= viewOf(this.#bytes);
    return this.#view;
  }
  #head() {
    return this.#bytes[this.#advance(1)];
  }
  #raw(byteCount) {
    const start = this.#advance(byteCount);
    return this.#bytes.subarray(start, this.#offset);
  }
  #advance(byteCount) {
    const start = this.#offset;
    if (start + byteCount > this.#bytes.length)
      throw this.invalid("a message cut short");
    this.#offset = start + byteCount;
    return start;
  }
  #decoded(bytes) {
    try {
      return DECODER4.decode(bytes);
    } catch (cause) {
      if (cause instanceof TypeError)
        throw this.invalid("a text that is not UTF-8");
      throw cause;
    }
  }
}
var NIL = 192, FALSE = 194, TRUE = 195, BIN8 = 196, EXT8 = 199, EXT32 = 201, FLOAT32 = 202, FLOAT64 = 203, UINT8 = 204, UINT64 = 207, INT8 = 208, INT64 = 211, FIXEXT1 = 212, FIXEXT16 = 216, STR8 = 217, STR32 = 219, ARRAY16 = 220, ARRAY32 = 221, MAP16 = 222, FIXARRAY = 144, FIXSTR = 160, TWO_322 = 4294967296, U64_LIMIT, I64_LIMIT, SKIP_DEPTH_MAX = 16, WIDE_SAFE_MIN, WIDE_SAFE_MAX, SHORT_ASCII, ENCODER3, DECODER4, NAMES_KEPT = 8;
var init_message_pack = __esm(() => {
  init_bytes();
  init_errors();
  U64_LIMIT = 1n << 64n;
  I64_LIMIT = 1n << 63n;
  WIDE_SAFE_MIN = BigInt(Number.MIN_SAFE_INTEGER);
  WIDE_SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
  SHORT_ASCII = /^[ -~]{0,127}$/;
  ENCODER3 = new TextEncoder;
  DECODER4 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
});

// src/wire/pack-fields.ts
function text3(bytesMax) {
  return { write: packText, read: (from) => from.text(bytesMax) };
}
function oneOf(values) {
  return {
    write: (into, value) => packInteger2(into, values.indexOf(value) + 1),
    read(from) {
      const place = from.integer();
      const value = values[place - 1];
      if (value === undefined)
        throw from.invalid(`${place}, which is not between 1 and ${values.length}`);
      return value;
    }
  };
}
function orNil(field) {
  return {
    write: (into, value) => value === null ? packNil(into) : field.write(into, value),
    read: (from) => from.nil() ? null : field.read(from)
  };
}
function optional(field) {
  return {
    isOptional: true,
    write: (into, value) => value === undefined ? packNil(into) : field.write(into, value),
    read: (from) => from.nil() ? undefined : field.read(from)
  };
}
function listOf(field, ownMax) {
  return {
    write(into, values) {
      packArray(into, values.length);
      for (const value of values)
        field.write(into, value);
    },
    read(from, itemsMax = U32_MAX) {
      const values = [];
      for (let left = from.array(ownMax ?? itemsMax);left > 0; left--)
        values.push(field.read(from));
      return values;
    }
  };
}
function struct(fields, type) {
  const names = Object.keys(fields);
  const packed = Object.values(fields);
  const requiredCount = packed.filter((field) => field.isOptional !== true).length;
  return {
    write(into, given) {
      const value = given;
      let count = names.length;
      while (count > requiredCount && value[names[count - 1]] === undefined)
        count--;
      packArray(into, count);
      for (let at = 0;at < count; at++)
        packed[at].write(into, value[names[at]]);
    },
    read(from, itemsMax) {
      let left = requiredCount + openFields(from, requiredCount);
      const value = type === undefined ? {} : { type };
      for (let at = 0;at < names.length; at++) {
        const item = left-- > 0 ? packed[at].read(from, itemsMax) : undefined;
        if (item !== undefined)
          value[names[at]] = item;
      }
      closeFields(from, left);
      return value;
    }
  };
}
function openFields(from, known) {
  const extra = from.array(FIELDS_MAX) - known;
  if (extra < 0)
    throw from.invalid(`an array of ${known + extra} fields, which has ${known}`);
  return extra;
}
function closeFields(from, extra) {
  for (let i = 0;i < extra; i++)
    from.skip();
}
function messages(table) {
  const numbers = {};
  const byType = new Map;
  const byNumber = new Map;
  for (const [type, [number, body]] of Object.entries(table)) {
    assert(!byNumber.has(number), "each message has its own number");
    const packed = isByHand(body) ? body : struct(body, type);
    numbers[type] = number;
    byType.set(type, packed);
    byNumber.set(number, packed);
  }
  return {
    numbers,
    write: (into, message) => byType.get(message.type).write(into, message),
    read: (number, from, itemsMax) => byNumber.get(number)?.read(from, itemsMax) ?? null
  };
}
function isByHand(body) {
  return typeof body.read === "function";
}
var FIELDS_MAX = 64, U32_MAX = 4294967295, bool, bytes2, float, integer2, count, count32, unsigned64;
var init_pack_fields = __esm(() => {
  init_assert();
  init_message_pack();
  bool = { write: packBoolean, read: (from) => from.boolean() };
  bytes2 = { write: packBytes, read: (from) => from.bytes() };
  float = { write: packFloat, read: (from) => from.float() };
  integer2 = { write: packInteger2, read: (from) => from.integer() };
  count = { write: packInteger2, read: (from) => from.count() };
  count32 = { write: packInteger2, read: (from) => from.count(U32_MAX) };
  unsigned64 = { write: packWide, read: (from) => from.unsigned() };
});

// src/wire/binary-operation-format.ts
function encodeOperation(into, operation) {
  const begin = (fields, code = OperationCode[operation.type]) => {
    packArray(into, fields + 2);
    packInteger2(into, code);
    packBytes(into, operation.key);
  };
  switch (operation.type) {
    case "get":
    case "metadata":
      begin(1);
      packBoolean(into, operation.versioned);
      return;
    case "getField":
      begin(1);
      packText(into, operation.path);
      return;
    case "put":
      begin(4);
      packBytes(into, operation.value);
      encodeExpiry(operation.expiry, into);
      encodeCondition(operation.condition, into);
      packBoolean(into, operation.returnOld);
      return;
    case "delete":
      begin(2);
      encodeCondition(operation.condition, into);
      packBoolean(into, operation.returnOld);
      return;
    case "increment":
      if (operation.expiry === undefined)
        begin(1);
      else
        begin(2, OperationCode.incrementExpiring);
      packWide(into, operation.by);
      if (operation.expiry !== undefined)
        encodeExpiry(operation.expiry, into);
      return;
    case "incrementFloat":
      begin(1);
      packFloat(into, operation.by);
      return;
    case "append":
      begin(1);
      packBytes(into, operation.value);
      return;
    case "expire":
      begin(2);
      encodeExpiry(operation.expiry, into);
      ONLY.write(into, operation.only);
      return;
    case "persist":
      begin(0);
      return;
    case "check":
      begin(1);
      encodeCondition(operation.condition, into);
      return;
    case "call":
      begin(2);
      packText(into, operation.name);
      ARGUMENTS.write(into, operation.arguments);
      return;
    default:
      unreachable(operation);
  }
}
function decodeOperation(from) {
  const extra = openFields(from, 2);
  const code = from.integer();
  const key = from.bytes();
  const fields = fieldsOf(code);
  if (fields < 0)
    throw from.invalid(`an operation of unknown code ${code}`);
  if (extra < fields)
    throw from.invalid(`an operation of code ${code} without its fields`);
  const operation = decodeFields(code, key, from);
  closeFields(from, extra - fields);
  return operation;
}
function fieldsOf(code) {
  switch (code) {
    case OperationCode.put:
      return 4;
    case OperationCode.delete:
    case OperationCode.expire:
    case OperationCode.call:
    case OperationCode.incrementExpiring:
      return 2;
    case OperationCode.persist:
      return 0;
    default:
      return code >= OperationCode.get && code <= OperationCode.check ? 1 : -1;
  }
}
function decodeFields(code, key, from) {
  switch (code) {
    case OperationCode.get:
      return { type: "get", key, versioned: from.boolean() };
    case OperationCode.metadata:
      return { type: "metadata", key, versioned: from.boolean() };
    case OperationCode.getField:
      return { type: "getField", key, path: from.text(PATH_BYTES_MAX) };
    case OperationCode.put:
      return {
        type: "put",
        key,
        value: from.bytes(),
        expiry: decodeExpiry(from),
        condition: decodeCondition(from),
        returnOld: from.boolean()
      };
    case OperationCode.delete:
      return { type: "delete", key, condition: decodeCondition(from), returnOld: from.boolean() };
    case OperationCode.increment:
      return { type: "increment", key, by: from.signed() };
    case OperationCode.incrementExpiring:
      return { type: "increment", key, by: from.signed(), expiry: decodeExpiry(from) };
    case OperationCode.incrementFloat:
      return { type: "incrementFloat", key, by: from.float() };
    case OperationCode.append:
      return { type: "append", key, value: from.bytes() };
    case OperationCode.expire:
      return { type: "expire", key, expiry: decodeExpiry(from), only: ONLY.read(from) };
    case OperationCode.check:
      return { type: "check", key, condition: decodeCondition(from) };
    case OperationCode.call:
      return { type: "call", key, name: from.text(NAME_BYTES_MAX), arguments: ARGUMENTS.read(from) };
    default:
      return { type: "persist", key };
  }
}
function encodeOnce(into, once) {
  if (once === null) {
    packNil(into);
    return;
  }
  packArray(into, 2);
  packInteger2(into, once.session);
  packInteger2(into, once.sequence);
}
function decodeOnce(from) {
  if (from.nil())
    return null;
  const extra = openFields(from, 2);
  const session = from.count();
  const sequence = from.count(SEQUENCE_MAX);
  if (sequence === 0)
    throw from.invalid("a sequence of 0");
  closeFields(from, extra);
  return { session, sequence };
}
function encodeExpiry(expiry, into) {
  switch (expiry.kind) {
    case "none":
      packNil(into);
      return;
    case "keep":
      packArray(into, 1);
      packInteger2(into, 1);
      return;
    case "ttl":
    case "at":
      packArray(into, 2);
      packInteger2(into, expiry.kind === "ttl" ? 2 : 3);
      packInteger2(into, expiry.ms);
      return;
    default:
      unreachable(expiry);
  }
}
function decodeExpiry(from) {
  if (from.nil())
    return NO_EXPIRY2;
  const fields = from.array(FIELDS_MAX);
  const code = fields === 0 ? 0 : from.integer();
  if (code === 1) {
    closeFields(from, fields - 1);
    return KEEP_EXPIRY;
  }
  if (code !== 2 && code !== 3 || fields < 2)
    throw from.invalid("no expiry");
  const ms = from.integer();
  closeFields(from, fields - 2);
  return code === 2 ? { kind: "ttl", ms } : { kind: "at", ms };
}
function encodeCondition(condition, into) {
  switch (condition.kind) {
    case "always":
      packNil(into);
      return;
    case "absent":
    case "present":
      packArray(into, 1);
      packInteger2(into, condition.kind === "absent" ? 1 : 2);
      return;
    case "version":
      packArray(into, 2);
      packInteger2(into, 3);
      packWide(into, condition.version);
      return;
    case "value":
      packArray(into, 2);
      packInteger2(into, 4);
      packBytes(into, condition.value);
      return;
    default:
      unreachable(condition);
  }
}
function decodeCondition(from) {
  if (from.nil())
    return ALWAYS2;
  const fields = from.array(FIELDS_MAX);
  const code = fields === 0 ? 0 : from.integer();
  if (code === 1 || code === 2) {
    closeFields(from, fields - 1);
    return code === 1 ? ABSENT : PRESENT;
  }
  if (code !== 3 && code !== 4 || fields < 2)
    throw from.invalid("no condition");
  const condition = code === 3 ? { kind: "version", version: from.unsigned() } : { kind: "value", value: from.bytes() };
  closeFields(from, fields - 2);
  return condition;
}
var OperationCode, PATH_BYTES_MAX, NAME_BYTES_MAX = 1024, ARGUMENTS_MAX = 65536, SEQUENCE_MAX = 4294967295, ARGUMENTS, ONLY, NO_EXPIRY2, KEEP_EXPIRY, ALWAYS2, ABSENT, PRESENT;
var init_binary_operation_format = __esm(() => {
  init_assert();
  init_message_pack();
  init_pack_fields();
  OperationCode = {
    get: 1,
    metadata: 2,
    getField: 3,
    put: 4,
    delete: 5,
    increment: 6,
    incrementFloat: 7,
    append: 8,
    expire: 9,
    persist: 10,
    check: 11,
    call: 12,
    incrementExpiring: 13
  };
  PATH_BYTES_MAX = 64 * 1024;
  ARGUMENTS = listOf(bytes2, ARGUMENTS_MAX);
  ONLY = oneOf(["all", "withoutExpiry", "withExpiry", "later", "earlier"]);
  NO_EXPIRY2 = { kind: "none" };
  KEEP_EXPIRY = { kind: "keep" };
  ALWAYS2 = { kind: "always" };
  ABSENT = { kind: "absent" };
  PRESENT = { kind: "present" };
});

// src/wire/draft-format.ts
function fields(fieldCount, { write, read }) {
  return {
    write(into, value) {
      packArray(into, fieldCount);
      write(into, value);
    },
    read(from) {
      const extra = openFields(from, fieldCount);
      const value = read(from);
      closeFields(from, extra);
      return value;
    }
  };
}
var DRAFT_READS_MAX = 16, DRAFT_WRITES_MAX = 64, DRAFT_BYTES_MAX, FETCHED_BYTES_MAX, Ttl, DRAFT_TTL_MS_MAX, NAME_BYTES_MAX2 = 1024, MARK, ANY_MARK, READ2, VERSION, WRITE, JOB, bucket, inheritedLocks, READS, KEYS, VERSIONS, WRITES, JOBS, draft, FETCH, FETCHED, SUBMIT, DRAFT_REQUESTS, DRAFT_REPLIES;
var init_draft_format = __esm(() => {
  init_binary_operation_format();
  init_message_pack();
  init_pack_fields();
  DRAFT_BYTES_MAX = 256 * 1024;
  FETCHED_BYTES_MAX = 60 * 1024;
  Ttl = { none: 0, kept: -1, passed: -2 };
  DRAFT_TTL_MS_MAX = 2 ** 50;
  MARK = fields(5, {
    write(into, { shard, term, epoch, arenaEpoch, isPending }) {
      packInteger2(into, shard);
      packInteger2(into, term);
      packInteger2(into, epoch);
      packInteger2(into, arenaEpoch);
      packBoolean(into, isPending);
    },
    read: (from) => ({
      shard: from.count(U32_MAX),
      term: from.count(),
      epoch: from.count(),
      arenaEpoch: from.count(),
      isPending: from.boolean()
    })
  });
  ANY_MARK = orNil(MARK);
  READ2 = fields(6, {
    write(into, { bucket, bucketId, key, high, low, expiryMs }) {
      packText(into, bucket);
      packInteger2(into, bucketId);
      packBytes(into, key);
      packInteger2(into, high);
      packInteger2(into, low);
      packInteger2(into, expiryMs);
    },
    read: (from) => ({
      bucket: from.name(NAME_BYTES_MAX2),
      bucketId: from.count(U32_MAX),
      key: from.bytes(),
      high: from.count(U32_MAX),
      low: from.count(U32_MAX),
      expiryMs: from.count()
    })
  });
  VERSION = fields(4, {
    write(into, { high, low, expiryMs, value }) {
      packInteger2(into, high);
      packInteger2(into, low);
      packInteger2(into, expiryMs);
      packBytes(into, value);
    },
    read: (from) => ({
      high: from.count(U32_MAX),
      low: from.count(U32_MAX),
      expiryMs: from.count(),
      value: from.bytes()
    })
  });
  WRITE = fields(4, {
    write(into, { bucket, key, value, ttlMs }) {
      packText(into, bucket);
      packBytes(into, key);
      if (value === null)
        packNil(into);
      else
        packBytes(into, value);
      packInteger2(into, ttlMs);
    },
    read(from) {
      const bucket = from.name(NAME_BYTES_MAX2);
      const key = from.bytes();
      const value = from.nil() ? null : from.bytes();
      const ttlMs = from.integer();
      if (ttlMs < Ttl.passed || ttlMs > DRAFT_TTL_MS_MAX)
        throw from.invalid(`a time to live of ${ttlMs} ms`);
      return { bucket, key, value, ttlMs };
    }
  });
  JOB = fields(8, {
    write(into, { bucket, queue, attempts, id, atMs, delayMs, order, value }) {
      packText(into, bucket);
      packBytes(into, queue);
      packInteger2(into, attempts);
      packBytes(into, id);
      if (atMs === null)
        packNil(into);
      else
        packInteger2(into, atMs);
      packInteger2(into, delayMs);
      packInteger2(into, order);
      packBytes(into, value);
    },
    read: (from) => ({
      bucket: from.name(NAME_BYTES_MAX2),
      queue: from.bytes(),
      attempts: from.count(U32_MAX),
      id: from.bytes(),
      atMs: from.nil() ? null : from.count(),
      delayMs: from.count(),
      order: from.count(),
      value: from.bytes()
    })
  });
  bucket = text3(NAME_BYTES_MAX2);
  inheritedLocks = listOf(struct({ bucket, key: bytes2, isExclusive: bool }), DRAFT_READS_MAX + DRAFT_WRITES_MAX);
  READS = listOf(READ2, DRAFT_READS_MAX);
  KEYS = listOf(bytes2, DRAFT_READS_MAX);
  VERSIONS = listOf(VERSION, DRAFT_READS_MAX);
  WRITES = listOf(WRITE, DRAFT_WRITES_MAX);
  JOBS = listOf(JOB, DRAFT_WRITES_MAX);
  draft = fields(3, {
    write(into, { mark, reads, writes }) {
      ANY_MARK.write(into, mark);
      READS.write(into, reads);
      WRITES.write(into, writes);
    },
    read: (from) => ({ mark: ANY_MARK.read(from), reads: READS.read(from), writes: WRITES.read(from) })
  });
  FETCH = fields(7, {
    write(into, { deadlineMs, transaction, mark, reads, bucket, keys, locks }) {
      packInteger2(into, deadlineMs);
      packInteger2(into, transaction);
      ANY_MARK.write(into, mark);
      READS.write(into, reads);
      packText(into, bucket);
      KEYS.write(into, keys);
      inheritedLocks.write(into, locks);
    },
    read: (from) => ({
      type: "fetch",
      deadlineMs: from.count(),
      transaction: from.count(),
      mark: ANY_MARK.read(from),
      reads: READS.read(from),
      bucket: from.name(NAME_BYTES_MAX2),
      keys: KEYS.read(from),
      locks: inheritedLocks.read(from)
    })
  });
  FETCHED = fields(4, {
    write(into, { mark, mustConfirm, bucketId, versions }) {
      MARK.write(into, mark);
      packBoolean(into, mustConfirm);
      packInteger2(into, bucketId);
      VERSIONS.write(into, versions);
    },
    read: (from) => ({
      type: "fetched",
      mark: MARK.read(from),
      mustConfirm: from.boolean(),
      bucketId: from.count(U32_MAX),
      versions: VERSIONS.read(from)
    })
  });
  SUBMIT = fields(6, {
    write(into, request) {
      packInteger2(into, request.deadlineMs);
      packInteger2(into, request.transaction);
      packInteger2(into, request.timeoutMs);
      encodeOnce(into, request.once);
      draft.write(into, request.draft);
      JOBS.write(into, request.jobs);
    },
    read: (from) => ({
      type: "submit",
      deadlineMs: from.count(),
      transaction: from.count(),
      timeoutMs: from.count(),
      once: decodeOnce(from),
      draft: draft.read(from),
      jobs: JOBS.read(from)
    })
  });
  DRAFT_REQUESTS = {
    permit: [101, { deadlineMs: count, bucket, key: bytes2 }],
    fetch: [102, FETCH],
    submit: [103, SUBMIT],
    confirm: [104, { deadlineMs: count, transaction: count, mark: MARK }]
  };
  DRAFT_REPLIES = {
    declined: [190, {}],
    permitted: [191, { prefixBytes: count32 }],
    fetched: [192, FETCHED],
    outrun: [193, {}]
  };
});

// src/wire/find-request-format.ts
function packVector(vector) {
  return new Uint8Array(new Float32Array(vector).buffer);
}
var deadlineMs, name, bucket2, OPTIONS2, QUERY, AGGREGATE_FUNCTIONS, AGGREGATE2, FIND_REQUESTS;
var init_find_request_format = __esm(() => {
  init_errors();
  init_pack_fields();
  deadlineMs = count;
  name = text3(1024);
  bucket2 = name;
  OPTIONS2 = { options: text3(U32_MAX), prefixes: listOf(bytes2, FIELDS_MAX) };
  QUERY = { ...OPTIONS2, takesMissing: optional(bool) };
  AGGREGATE_FUNCTIONS = ["sum", "min", "max", "average"];
  AGGREGATE2 = { function: oneOf(AGGREGATE_FUNCTIONS), field: name, by: orNil(name), ...OPTIONS2 };
  FIND_REQUESTS = {
    createIndex: [57, { deadlineMs, bucket: bucket2, name, ...OPTIONS2 }],
    dropIndex: [58, { deadlineMs, bucket: bucket2, name }],
    listIndexes: [59, { deadlineMs, bucket: bucket2 }],
    verifyIndex: [60, { deadlineMs, bucket: bucket2, name }],
    find: [61, { deadlineMs, bucket: bucket2, ...QUERY }],
    countFound: [62, { deadlineMs, bucket: bucket2, ...QUERY }],
    nearest: [63, { deadlineMs, bucket: bucket2, field: name, vector: bytes2, ...OPTIONS2 }],
    countFoundBy: [71, { deadlineMs, bucket: bucket2, field: name, ...QUERY }],
    aggregate: [105, { deadlineMs, bucket: bucket2, ...AGGREGATE2 }],
    explain: [111, { deadlineMs, bucket: bucket2, ...OPTIONS2 }],
    totals: [112, { deadlineMs, bucket: bucket2, parts: text3(U32_MAX), ...OPTIONS2 }],
    findIn: [98, { deadlineMs, transaction: count, bucket: bucket2, ...QUERY }],
    countFoundIn: [99, { deadlineMs, transaction: count, bucket: bucket2, ...QUERY }],
    countFoundByIn: [100, { deadlineMs, transaction: count, bucket: bucket2, field: name, ...QUERY }],
    aggregateIn: [106, { deadlineMs, transaction: count, bucket: bucket2, ...AGGREGATE2 }],
    totalsIn: [113, { deadlineMs, transaction: count, bucket: bucket2, parts: text3(U32_MAX), ...OPTIONS2 }],
    findAt: [114, { deadlineMs, snapshot: unsigned64, bucket: bucket2, ...OPTIONS2 }],
    countFoundAt: [115, { deadlineMs, snapshot: unsigned64, bucket: bucket2, ...OPTIONS2 }],
    totalsAt: [116, { deadlineMs, snapshot: unsigned64, bucket: bucket2, parts: text3(U32_MAX), ...OPTIONS2 }]
  };
});

// src/wire/queue-format.ts
function nextToken(token) {
  const next = token.slice();
  for (let at = next.length - 1;at >= 0; at--) {
    next[at] = next[at] + 1;
    if (next[at] !== 0)
      break;
  }
  return next;
}
function queueNameProblem(name) {
  const isValid = name.length > 0 && name.length <= QUEUE_NAME_BYTES_MAX && !name.includes(0);
  return isValid ? null : `the name of a queue has 1 to ${QUEUE_NAME_BYTES_MAX} bytes, and no zero byte`;
}
function jobIdProblem({ length }) {
  return length > 0 && length <= JOB_ID_BYTES_MAX ? null : `the id of a job has 1 to ${JOB_ID_BYTES_MAX} bytes`;
}
function scheduleNameProblem({ length }) {
  const isValid = length > 0 && length <= SCHEDULE_NAME_BYTES_MAX;
  return isValid ? null : `the name of a schedule has 1 to ${SCHEDULE_NAME_BYTES_MAX} bytes`;
}
var QUEUE_NAME_BYTES_MAX = 128, JOB_ID_BYTES_MAX = 256, SCHEDULE_NAME_BYTES_MAX = 200, SCHEDULE_VALUE_BYTES_MAX, EVERY_MS, JOB_ERROR_BYTES_MAX = 1024, ADDS_MAX = 32, JOBS_MAX = 256, JOBS_BYTES_MAX, LEASE_TOKEN_BYTES = 14, TAKE_NAME_BYTES = 12, JOB_STATES, NAME_BYTES_MAX3 = 1024, once, BUCKET2, QUEUE, newJob, job, report, RULE, schedule, QUEUE_REQUESTS, QUEUE_REPLIES;
var init_queue_format = __esm(() => {
  init_binary_operation_format();
  init_pack_fields();
  SCHEDULE_VALUE_BYTES_MAX = 64 * 1024;
  EVERY_MS = { min: 10, max: 100 * 365 * 86400000 };
  JOBS_BYTES_MAX = 1024 * 1024;
  JOB_STATES = ["waiting", "delayed", "running", "failed"];
  once = { write: encodeOnce, read: decodeOnce };
  BUCKET2 = { deadlineMs: count, bucket: text3(NAME_BYTES_MAX3) };
  QUEUE = { ...BUCKET2, queue: bytes2 };
  newJob = struct({ id: bytes2, isIdChosen: bool, atMs: orNil(count), delayMs: count, order: count, value: bytes2 });
  job = struct({
    id: bytes2,
    state: oneOf(JOB_STATES),
    attempt: count32,
    attempts: count32,
    timeMs: count,
    place: bytes2,
    error: bytes2,
    value: orNil(bytes2)
  });
  report = struct({
    outcome: oneOf(["running", "done", "repeated", "failed", "returned"]),
    id: bytes2,
    token: bytes2,
    attempt: count32,
    attempts: count32,
    valueBytes: count32,
    place: bytes2,
    delayMs: count,
    error: bytes2
  });
  RULE = { everyMs: count, cron: text3(NAME_BYTES_MAX3), timeZone: text3(NAME_BYTES_MAX3) };
  schedule = struct({ queue: bytes2, name: bytes2, ...RULE, nextMs: count, value: bytes2 });
  QUEUE_REQUESTS = {
    checkQueues: [85, BUCKET2],
    addJobs: [86, { ...QUEUE, once, transaction: orNil(count), attempts: count32, jobs: listOf(newJob, ADDS_MAX) }],
    workJobs: [
      87,
      {
        ...QUEUE,
        reports: listOf(report, JOBS_MAX),
        count: count32,
        bytesMax: count32,
        token: bytes2,
        leaseMs: count32,
        attempts: count32
      }
    ],
    awaitJobs: [88, { ...QUEUE, waitMs: count32 }],
    finishJob: [89, { ...QUEUE, transaction: count, id: bytes2, token: bytes2 }],
    findJob: [90, { ...QUEUE, id: bytes2 }],
    listJobs: [91, { ...QUEUE, state: oneOf(JOB_STATES), cursor: orNil(bytes2), count: count32 }],
    countJobs: [92, QUEUE],
    changeJob: [93, { ...QUEUE, once, id: bytes2, change: oneOf(["retry", "remove"]) }],
    clearJobs: [94, { ...QUEUE, cursor: orNil(bytes2) }],
    setSchedule: [95, { ...QUEUE, once, name: bytes2, ...RULE, attempts: count32, value: bytes2 }],
    removeSchedule: [96, { ...QUEUE, once, name: bytes2 }],
    listSchedules: [97, { ...QUEUE, cursor: orNil(bytes2), count: count32 }],
    removeJob: [110, { ...QUEUE, transaction: count, id: bytes2 }]
  };
  QUEUE_REPLIES = {
    jobs: [180, { jobs: listOf(job), flags: listOf(bool), cursor: orNil(bytes2) }],
    jobCounts: [181, { waiting: count, delayed: count, running: count, failed: count }],
    schedules: [182, { schedules: listOf(schedule), cursor: orNil(bytes2) }]
  };
});

// src/wire/binary-request-format.ts
function readBatch(from, countMax = 0) {
  const count = from.array(from.remaining);
  if (count > countMax)
    throw new EnvelopeError("TOO_LARGE", `a batch has ${count} operations; the limit is ${countMax}`);
  const batch = [];
  while (batch.length < count)
    batch.push(operation.read(from));
  return batch;
}
function packHead(into, fieldCount, request) {
  packArray(into, fieldCount + tailCount(request));
  packInteger2(into, request.deadlineMs);
  packText(into, request.bucket);
  mode.write(into, request.mode);
  packInteger2(into, request.staleMs);
  encodeOnce(into, request.once);
}
function tailCount(tail) {
  return tail.stamp !== undefined ? 3 : tail.level !== undefined ? 2 : Number(tail.tellsVersion === true);
}
function packTail(into, tail) {
  const fieldCount = tailCount(tail);
  if (fieldCount > 0)
    packBoolean(into, tail.tellsVersion === true);
  if (fieldCount > 1)
    level.write(into, tail.level);
  if (fieldCount > 2)
    stamp.write(into, tail.stamp);
}
function closeRequest(from, extra, request) {
  if (extra === 0)
    return request;
  const tail = request;
  if (from.yes())
    tail.tellsVersion = true;
  else
    from.skip();
  const knownCount = Math.min(extra, request.type === "batch" ? 3 : 2);
  if (knownCount > 1)
    tail.level = level.read(from);
  if (knownCount > 2)
    tail.stamp = stamp.read(from);
  closeFields(from, extra - knownCount);
  return request;
}
function encodeRequest(request, into) {
  if (request.type === "operation")
    OPERATION.write(into, request);
  else
    CODEC2.write(into, request);
}
function dropRequest(bucket, { force = false, confirmed = false }) {
  if (confirmed === true)
    return { type: "confirmedDropBucket", bucket, isForced: force === true };
  return { type: force === true ? "forceDropBucket" : "dropBucket", bucket };
}
var NAME_BYTES_MAX4 = 1024, TOKEN_BYTES_MAX, TRACE_BYTES_MAX, WATCH_TOKEN_BYTES_MAX, SETTING_BYTES_MAX = 4096, deadlineMs2, transaction, target, credits, name2, bucket3, schemaText, mode, level, stamp, once2, operation, operations, settingText, bound, point, RANGE2, SCAN2, PAGES, requiredOnce, credentials, names, compressions, setting, settingTexts2, OPERATION, BATCH2, TRANSACTION_REQUESTS, PAST_REQUESTS, SCHEMA_REQUESTS, BUCKET_REQUESTS, CHALLENGE, LEDGER_PAGE, INTEGRITY_REQUESTS, REQUESTS, CODEC2, RequestType;
var init_binary_request_format = __esm(() => {
  init_errors();
  init_binary_format();
  init_binary_operation_format();
  init_draft_format();
  init_find_request_format();
  init_message_pack();
  init_pack_fields();
  init_queue_format();
  TOKEN_BYTES_MAX = 16 * 1024;
  TRACE_BYTES_MAX = 16 * 1024;
  WATCH_TOKEN_BYTES_MAX = 1024 * 1024;
  deadlineMs2 = count;
  transaction = count;
  target = count32;
  credits = count32;
  name2 = text3(NAME_BYTES_MAX4);
  bucket3 = name2;
  schemaText = text3(4 * 1024 * 1024);
  mode = oneOf(["linearizable", "lease", "follower", "stale"]);
  level = optional(name2);
  stamp = optional(unsigned64);
  once2 = { write: encodeOnce, read: decodeOnce };
  operation = { write: encodeOperation, read: decodeOperation };
  operations = listOf(operation);
  settingText = text3(SETTING_BYTES_MAX);
  bound = struct({ key: bytes2, isInclusive: bool });
  point = struct({ kind: oneOf(["snapshot", "time", "version"]), value: unsigned64 });
  RANGE2 = { prefix: bytes2, lower: orNil(bound), upper: orNil(bound) };
  SCAN2 = { ...RANGE2, isReverse: bool, keysOnly: bool, limit: count };
  PAGES = { pageEntries: count32, credits };
  requiredOnce = {
    write: encodeOnce,
    read(from) {
      const value = decodeOnce(from);
      if (value === null)
        throw from.invalid("no session");
      return value;
    }
  };
  credentials = {
    write(into, value) {
      const texts = value.kind === "password" ? [value.user, value.password] : [value.token];
      packArray(into, 1 + texts.length);
      packInteger2(into, value.kind === "password" ? 1 : 2);
      for (const one of texts)
        packText(into, one);
    },
    read(from) {
      const fields = from.array(FIELDS_MAX);
      const code = fields === 0 ? 0 : from.integer();
      const known = code === 1 ? 3 : 2;
      if (code !== 1 && code !== 2 || fields < known)
        throw from.invalid("no credentials");
      const value = code === 1 ? { kind: "password", user: name2.read(from), password: name2.read(from) } : { kind: "token", token: from.text(TOKEN_BYTES_MAX) };
      closeFields(from, fields - known);
      return value;
    }
  };
  names = listOf(name2, FIELDS_MAX);
  compressions = {
    write: names.write,
    read: (from) => names.read(from).filter((one) => one === "zstd" || one === "deflate")
  };
  setting = {
    write: listOf(settingText).write,
    read(from) {
      if (from.array(2) !== 2)
        throw from.invalid("a setting without a name and a value");
      return [settingText.read(from), settingText.read(from)];
    }
  };
  settingTexts2 = listOf(setting, FIELDS_MAX);
  OPERATION = {
    write(into, request) {
      packHead(into, 6, request);
      encodeOperation(into, request.operation);
      packTail(into, request);
    },
    read(from) {
      const extra = openFields(from, 6);
      return closeRequest(from, extra, {
        type: "operation",
        deadlineMs: from.count(),
        bucket: from.name(NAME_BYTES_MAX4),
        mode: mode.read(from),
        staleMs: from.count(),
        once: decodeOnce(from),
        operation: decodeOperation(from)
      });
    }
  };
  BATCH2 = {
    write(into, request) {
      packHead(into, 7, request);
      packBoolean(into, request.isAtomic);
      operations.write(into, request.operations);
      packTail(into, request);
    },
    read(from, operationsMax) {
      const extra = openFields(from, 7);
      return closeRequest(from, extra, {
        type: "batch",
        deadlineMs: from.count(),
        bucket: from.text(NAME_BYTES_MAX4),
        mode: mode.read(from),
        staleMs: from.count(),
        once: decodeOnce(from),
        isAtomic: from.boolean(),
        operations: readBatch(from, operationsMax)
      });
    }
  };
  TRANSACTION_REQUESTS = {
    begin: [17, { deadlineMs: deadlineMs2, transaction, timeoutMs: count, draft: optional(draft), locks: optional(inheritedLocks) }],
    step: [18, { deadlineMs: deadlineMs2, transaction, bucket: bucket3, operations: listOf(operation, STEP_OPERATIONS_MAX) }],
    range: [19, { deadlineMs: deadlineMs2, transaction, bucket: bucket3, ...SCAN2 }],
    lock: [20, { deadlineMs: deadlineMs2, transaction, bucket: bucket3, isShared: bool, keys: listOf(bytes2) }],
    commit: [21, { deadlineMs: deadlineMs2, transaction, once: once2 }],
    rollback: [22, { deadlineMs: deadlineMs2, transaction }],
    settle: [23, { deadlineMs: deadlineMs2, once: requiredOnce }],
    ...DRAFT_REQUESTS
  };
  PAST_REQUESTS = {
    takeSnapshot: [26, { deadlineMs: deadlineMs2, leaseMs: count }],
    renewSnapshot: [27, { deadlineMs: deadlineMs2, version: unsigned64, id: count, leaseMs: count }],
    releaseSnapshot: [28, { deadlineMs: deadlineMs2, version: unsigned64, id: count }],
    countAt: [31, { deadlineMs: deadlineMs2, bucket: bucket3, at: point, ...RANGE2 }],
    versions: [32, { deadlineMs: deadlineMs2, bucket: bucket3, key: bytes2, before: unsigned64, limit: count }]
  };
  SCHEMA_REQUESTS = {
    addSchema: [51, { deadlineMs: deadlineMs2, bucket: bucket3, json: schemaText }],
    disableSchema: [52, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    listSchemas: [53, { deadlineMs: deadlineMs2, bucket: bucket3, version: orNil(count) }],
    checkSchema: [54, { deadlineMs: deadlineMs2, bucket: bucket3, version: count, json: orNil(schemaText), cursor: schemaText }]
  };
  BUCKET_REQUESTS = {
    createBucket: [8, { deadlineMs: deadlineMs2, bucket: bucket3, durability: settingText }],
    dropBucket: [9, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    forceDropBucket: [50, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    confirmedDropBucket: [64, { deadlineMs: deadlineMs2, bucket: bucket3, isForced: bool }],
    emptyBucket: [10, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    listBuckets: [11, { deadlineMs: deadlineMs2 }],
    describeBucket: [12, { deadlineMs: deadlineMs2, bucket: bucket3, countKeys: bool }],
    configureBucket: [
      25,
      { deadlineMs: deadlineMs2, bucket: bucket3, durability: orNil(settingText), historyMs: orNil(count), changesMs: orNil(count) }
    ],
    setBucket: [42, { deadlineMs: deadlineMs2, bucket: bucket3, creates: bool, settings: settingTexts2 }],
    ...SCHEMA_REQUESTS,
    moveBucket: [65, { deadlineMs: deadlineMs2, bucket: bucket3, to: oneOf(["shard", "spread", "slots"]), shard: count, forgetPast: bool }],
    cancelMove: [66, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    planGrowth: [67, { deadlineMs: deadlineMs2, shardCount: count, forgetPast: bool }],
    startGrowth: [68, { deadlineMs: deadlineMs2, shardCount: count, forgetPast: bool }],
    cancelGrowth: [69, { deadlineMs: deadlineMs2 }],
    growthStatus: [70, { deadlineMs: deadlineMs2 }]
  };
  CHALLENGE = { nonce: orNil(bytes2), since: count };
  LEDGER_PAGE = { from: count, limit: count };
  INTEGRITY_REQUESTS = {
    trust: [43, { deadlineMs: deadlineMs2 }],
    root: [44, { deadlineMs: deadlineMs2, bucket: bucket3, ...CHALLENGE }],
    prove: [45, { deadlineMs: deadlineMs2, bucket: bucket3, key: bytes2, ...CHALLENGE }],
    ledgerInfo: [46, { deadlineMs: deadlineMs2, bucket: bucket3 }],
    ledgerRecords: [47, { deadlineMs: deadlineMs2, bucket: bucket3, ...LEDGER_PAGE }],
    ledgerBlocks: [48, { deadlineMs: deadlineMs2, bucket: bucket3, ...LEDGER_PAGE }],
    ledgerWait: [49, { deadlineMs: deadlineMs2, bucket: bucket3, size: count, waitMs: count32 }]
  };
  REQUESTS = {
    hello: [
      1,
      {
        versionMin: count,
        versionMax: count,
        clientName: name2,
        clientVersion: name2,
        credentials: orNil(credentials),
        compression: compressions,
        watchesTopology: bool
      }
    ],
    ping: [2, { deadlineMs: deadlineMs2 }],
    operation: [3, OPERATION],
    batch: [4, BATCH2],
    scan: [5, { deadlineMs: deadlineMs2, bucket: bucket3, ...SCAN2, ...PAGES, level, partition: optional(count) }],
    count: [56, { deadlineMs: deadlineMs2, bucket: bucket3, ...RANGE2, level }],
    credit: [6, { target, credits }],
    cancel: [7, { target }],
    openSession: [13, { deadlineMs: deadlineMs2, ttlMs: count32 }],
    closeSession: [14, { deadlineMs: deadlineMs2, session: count }],
    topology: [15, { deadlineMs: deadlineMs2 }],
    status: [16, { deadlineMs: deadlineMs2 }],
    readAt: [29, { deadlineMs: deadlineMs2, bucket: bucket3, at: point, operations }],
    scanAt: [30, { deadlineMs: deadlineMs2, bucket: bucket3, at: point, ...SCAN2, ...PAGES, since: orNil(point) }],
    watch: [
      33,
      {
        deadlineMs: deadlineMs2,
        bucket: bucket3,
        key: bytes2,
        isPrefix: bool,
        since: orNil(text3(WATCH_TOKEN_BYTES_MAX)),
        withPrevious: bool,
        credits
      }
    ],
    awaitElement: [
      72,
      {
        deadlineMs: deadlineMs2,
        bucket: bucket3,
        key: bytes2,
        of: oneOf(["list", "set", "zset", "stream"]),
        group: bytes2,
        waitMs: count32,
        limit: optional(count)
      }
    ],
    publish: [73, { deadlineMs: deadlineMs2, bucket: bucket3, channel: bytes2, payload: bytes2 }],
    subscribe: [74, { deadlineMs: deadlineMs2, bucket: bucket3, channel: bytes2, credits, isReturn: optional(bool) }],
    trace: [39, { target, traceparent: text3(TRACE_BYTES_MAX), tracestate: text3(TRACE_BYTES_MAX) }],
    ...TRANSACTION_REQUESTS,
    ...PAST_REQUESTS,
    ...BUCKET_REQUESTS,
    ...INTEGRITY_REQUESTS,
    ...FIND_REQUESTS,
    ...QUEUE_REQUESTS
  };
  CODEC2 = messages(REQUESTS);
  RequestType = CODEC2.numbers;
});

// src/core/bytes/json-text.ts
var JSON_DEPTH_MAX = 512, COMMA = 44, OPEN_BRACKET = 91, CLOSE_BRACKET = 93, CLOSERS;
var init_json_text = __esm(() => {
  init_bytes();
  CLOSERS = new Uint8Array(JSON_DEPTH_MAX);
});

// src/core/bytes/slab-bytes.ts
function slabBytes(byteCount) {
  if (byteCount > SLAB_BYTES / 4) {
    noteAllocated(byteCount);
    return new Uint8Array(byteCount);
  }
  if (usedBytes + byteCount > slab.byteLength) {
    noteAllocated(SLAB_BYTES);
    slab = new ArrayBuffer(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += byteCount;
  return new Uint8Array(slab, usedBytes - byteCount, byteCount);
}
function unclearedBytes(byteCount) {
  if (byteCount <= SLAB_BYTES / 4)
    return slabBytes(byteCount);
  noteAllocated(byteCount);
  const { buffer, byteOffset } = Buffer.allocUnsafeSlow(byteCount);
  return new Uint8Array(buffer, byteOffset, byteCount);
}

class Scratch {
  leftBytes;
  #byteCount;
  #buffer = null;
  constructor(byteCount) {
    this.leftBytes = this.#byteCount = byteCount;
  }
  during(work, input) {
    assert(current === null, "work with scratch memory is not nested");
    current = this;
    try {
      return work(input);
    } finally {
      current = null;
    }
  }
  cut(byteCount) {
    this.#buffer ??= new ArrayBuffer(this.#byteCount);
    this.leftBytes -= byteCount;
    return new Uint8Array(this.#buffer, this.leftBytes, byteCount);
  }
  clear() {
    if (overwritesReused && this.#buffer !== null)
      new Uint8Array(this.#buffer).fill(OVERWRITTEN_BYTE, this.leftBytes);
    this.leftBytes = this.#byteCount;
  }
  keep() {
    this.#buffer = null;
  }
}
var SLAB_BYTES, slab, usedBytes = 0, OVERWRITTEN_BYTE = 219, overwritesReused = false, SCRATCH_BYTES, COMMAND_SCRATCH, current = null;
var init_slab_bytes = __esm(() => {
  init_assert();
  init_allocation();
  SLAB_BYTES = 16 * 1024;
  slab = new ArrayBuffer(0);
  SCRATCH_BYTES = 128 * 1024;
  COMMAND_SCRATCH = new Scratch(SCRATCH_BYTES);
});

// src/core/bytes/page-buffer.ts
class EntryInPlace {
  bytes;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  expiryMs = 0;
  constructor(bytes) {
    this.bytes = bytes;
  }
  get key() {
    return this.bytes.subarray(this.keyStart, this.keyEnd);
  }
  get value() {
    return this.bytes.subarray(this.valueStart, this.valueEnd);
  }
}

class PageBuffer {
  count = 0;
  clearCount = 0;
  keys = new Uint8Array(FIRST_BYTES);
  values = new Uint8Array(FIRST_BYTES);
  positionStarts = new Uint32Array(FIRST_HITS);
  valueStarts = new Uint32Array(FIRST_HITS).fill(1, 0, 1);
  keyStarts = new Uint32Array(FIRST_HITS);
  expiries = [];
  clear() {
    this.count = 0;
    this.clearCount = this.clearCount + 1 | 0;
    if (this.values.length > KEPT_BYTES_MAX)
      this.values = new Uint8Array(FIRST_BYTES);
    if (this.keys.length > KEPT_BYTES_MAX)
      this.keys = new Uint8Array(FIRST_BYTES);
    return this;
  }
  get byteCount() {
    return this.positionStarts[this.count] + this.valueStarts[this.count] - 1;
  }
  addPosition(bytes, start, keyStart, end) {
    const { count } = this;
    if (count + 1 === this.positionStarts.length) {
      this.positionStarts = grown(this.positionStarts);
      this.valueStarts = grown(this.valueStarts);
      this.keyStarts = grown(this.keyStarts);
    }
    const offset = this.positionStarts[count];
    const last = offset + end - start;
    if (last > this.keys.length)
      this.keys = copyWithRoom(this.keys, Math.max(last, 2 * offset));
    copyBytes(bytes, start, end, this.keys, offset);
    this.keyStarts[count] = offset + keyStart - start;
    this.positionStarts[count + 1] = last;
  }
  addValue(bytes, start, end, expiryMs) {
    const offset = this.valueStarts[this.count];
    const last = offset + end - start + 1;
    if (last > this.values.length)
      this.values = copyWithRoom(this.values, Math.max(last, 2 * offset));
    copyBytes(bytes, start, end, this.values, offset);
    this.values[last - 1] = 0;
    this.expiries[this.count] = expiryMs;
    this.valueStarts[++this.count] = last;
  }
  fill(hits) {
    this.clear();
    for (const hit of hits) {
      if (hit instanceof EntryInPlace) {
        this.addPosition(hit.bytes, hit.keyStart, hit.keyStart, hit.keyEnd);
        this.addValue(hit.bytes, hit.valueStart, hit.valueEnd, hit.expiryMs);
      } else {
        this.addPosition(hit.key, 0, 0, hit.key.length);
        this.addValue(hit.value, 0, hit.value.length, hit.expiryMs);
      }
    }
    return this;
  }
  joinValues() {
    const { count, values, valueStarts } = this;
    assert(count > 0, "an empty page has no room for two brackets");
    const end = valueStarts[count];
    values[0] = OPEN_BRACKET;
    for (let at = 1;at < count; at++)
      values[valueStarts[at] - 1] = COMMA;
    values[end - 1] = CLOSE_BRACKET;
    return values.subarray(0, end);
  }
  positionAt(at) {
    return byteString(this.keys, this.positionStarts[at], this.positionStarts[at + 1]);
  }
  keyAt(at) {
    const start = this.keyStarts[at];
    const key = new Uint8Array(this.positionStarts[at + 1] - start);
    copyBytes(this.keys, start, start + key.length, key, 0);
    return key;
  }
  entries() {
    const { count, valueStarts, expiries } = this;
    const values = unclearedBytes(valueStarts[count]);
    copyBytes(this.values, 0, values.length, values, 0);
    const entries = [];
    for (let at = 0;at < count; at++) {
      const end = valueStarts[at + 1] - 1;
      const value = valueStarts[at] === end ? EMPTY_BYTES : values.subarray(valueStarts[at], end);
      entries.push({ key: this.keyAt(at), value, expiryMs: expiries[at] });
    }
    return entries;
  }
}
var KEPT_BYTES_MAX, FIRST_BYTES = 4096, FIRST_HITS = 128;
var init_page_buffer = __esm(() => {
  init_assert();
  init_bytes();
  init_json_text();
  init_slab_bytes();
  KEPT_BYTES_MAX = 1024 * 1024;
});

// src/wire/found-format.ts
class PackedFound {
  type = "found";
  body;
  #decoded = null;
  constructor(body) {
    this.body = body;
  }
  get entries() {
    return this.#fields().entries;
  }
  get cursor() {
    return this.#fields().cursor;
  }
  get index() {
    return this.#fields().index;
  }
  get examined() {
    return this.#fields().examined;
  }
  get previous() {
    return this.#fields().previous;
  }
  #fields() {
    if (this.#decoded !== null)
      return this.#decoded;
    const from = new PackReader().over(this.body);
    const decoded = FOUND.read(from);
    from.finish();
    this.#decoded = decoded;
    return decoded;
  }
}
function fieldCountOf({ previous }) {
  return previous ? FIELD_COUNT_MAX : FIELD_COUNT_MIN;
}
function packEnd(into, { cursor, index, examined, previous }) {
  optionalText.write(into, cursor);
  optionalText.write(into, index);
  packInteger2(into, examined);
  if (previous)
    optionalText.write(into, previous);
}
function readHit(from) {
  const extra = openFields(from, HIT_FIELD_COUNT);
  const hit = readInPlace(from);
  closeFields(from, extra);
  return hit;
}
function readInPlace(from) {
  const hit = new EntryInPlace(from.source);
  hit.keyStart = from.skipBytes();
  hit.keyEnd = from.offset;
  hit.expiryMs = from.count();
  hit.valueStart = from.skipBytes();
  hit.valueEnd = from.offset;
  return hit;
}
var HIT_FIELD_COUNT = 3, FIELD_COUNT_MIN = 4, FIELD_COUNT_MAX = 5, optionalText, FOUND;
var init_found_format = __esm(() => {
  init_page_buffer();
  init_message_pack();
  init_pack_fields();
  optionalText = orNil(text3(1024 * 1024));
  FOUND = {
    write(into, reply) {
      if (reply instanceof PackedFound)
        return into.raw(reply.body);
      packArray(into, fieldCountOf(reply));
      packArray(into, reply.entries.length);
      for (const { key, expiryMs, value } of reply.entries) {
        packArray(into, HIT_FIELD_COUNT);
        packBytes(into, key);
        packInteger2(into, expiryMs);
        packBytes(into, value);
      }
      packEnd(into, reply);
    },
    read(from) {
      const extra = openFields(from, FIELD_COUNT_MIN);
      const entries = [];
      for (let left = from.array(U32_MAX);left > 0; left--)
        entries.push(readHit(from));
      const cursor = optionalText.read(from);
      const index = optionalText.read(from);
      const examined = from.count();
      const previous = extra > 0 ? optionalText.read(from) ?? undefined : undefined;
      closeFields(from, extra - 1);
      return { type: "found", entries, cursor, index, examined, previous };
    }
  };
});

// src/core/key-types.ts
function withKeyType(entry, keyType) {
  return keyType === undefined ? entry : { ...entry, keyType };
}
var COLLECTION_TYPES;
var init_key_types = __esm(() => {
  COLLECTION_TYPES = ["hash", "list", "set", "zset", "stream"];
});

// src/wire/binary-reply-format.ts
function closeVersioned(from, extra, reply) {
  const version = extra > 0 ? from.optionalUnsigned() : null;
  closeFields(from, version === null ? extra : extra - 1);
  return version === null ? reply : { ...reply, version };
}
function operationReplies(depth) {
  const items = depth < LIST_DEPTH_MAX ? listOf(resultAt(depth + 1)) : TOO_DEEP;
  return {
    done: [131, DONE],
    absent: [132, {}],
    value: [133, VALUE],
    metadata: [134, { valueBytes: count, expiryMs: count, version: unsigned64 }],
    integer: [135, INTEGER],
    flag: [136, { value: bool }],
    list: [160, { items }],
    error: [255, ERROR]
  };
}
function resultAt(depth) {
  const codec = messages(operationReplies(depth));
  return {
    write(into, reply) {
      packArray(into, 2);
      packInteger2(into, ReplyType[reply.type]);
      encodeReply(reply, into);
    },
    read(from) {
      const extra = openFields(from, 2);
      const type = from.integer();
      const reply = codec.read(type, from);
      if (reply === null) {
        openFields(from, 0);
        throw from.invalid(`a result of unknown type ${type}`);
      }
      closeFields(from, extra);
      return reply;
    }
  };
}
function readEntry(from, extra) {
  const plain = { key: from.bytes(), expiryMs: from.count(), value: from.bytes() };
  const past = extra >= 2 ? { version: from.unsigned(), change: CHANGES[from.count()] ?? null } : null;
  const keyType = extra >= 3 ? optional(collectionType).read(from) : undefined;
  closeFields(from, past === null ? extra : Math.max(0, extra - 3));
  return past === null ? plain : withKeyType({ ...plain, ...past }, keyType);
}
function encodeReply(reply, into) {
  if (reply.type === "value")
    VALUE.write(into, reply);
  else if (reply.type === "done")
    DONE.write(into, reply);
  else
    CODEC3.write(into, reply);
}
function decodeReply(type, from) {
  const reply = CODEC3.read(type, from);
  if (reply !== null)
    from.finish();
  return reply;
}
function isLastReply(reply) {
  return reply.type === "page" ? reply.isLast : reply.type !== "changes" && reply.type !== "message";
}
function messageCredits(payload) {
  return MESSAGE_CREDITS + payload.length;
}
var SHARDS_MAX = 65535, TEXT_BYTES_MAX, LIST_DEPTH_MAX = 8, CHANGES, CODE_FOR, words, durability, collectionType, retries, DONE, INTEGER, VALUE, errorFields, ERROR, TOO_DEEP, results, entry, entries, scannedEntries, bucket4, figureFields, figure, compression, shardCount, layout, member, topology, TOPOLOGY, limits, change, record, block, INTEGRITY_REPLIES, violation, index, FIND_REPLIES, REPLIES, CODEC3, ReplyType, MESSAGE_CREDITS = 64;
var init_binary_reply_format = __esm(() => {
  init_errors();
  init_binary_request_format();
  init_draft_format();
  init_found_format();
  init_message_pack();
  init_pack_fields();
  init_queue_format();
  init_key_types();
  TEXT_BYTES_MAX = 1024 * 1024;
  CHANGES = [null, "added", "changed", "deleted"];
  CODE_FOR = { safe: "UNAVAILABLE", unknown: "UNKNOWN_OUTCOME", never: "INVALID_ARGUMENT" };
  words = text3(TEXT_BYTES_MAX);
  durability = oneOf(["sync", "interval", "os"]);
  collectionType = oneOf(COLLECTION_TYPES);
  retries = oneOf(["safe", "unknown", "never"]);
  DONE = {
    write(into, reply) {
      packArray(into, reply.version === undefined ? 1 : 2);
      durability.write(into, reply.durability);
      if (reply.version !== undefined)
        packWide(into, reply.version);
    },
    read: (from) => closeVersioned(from, openFields(from, 1), { type: "done", durability: durability.read(from) })
  };
  INTEGER = {
    write(into, reply) {
      packArray(into, reply.version === undefined ? 1 : 2);
      packWide(into, reply.value);
      if (reply.version !== undefined)
        packWide(into, reply.version);
    },
    read: (from) => closeVersioned(from, openFields(from, 1), { type: "integer", value: from.signed() })
  };
  VALUE = {
    write(into, reply) {
      packArray(into, 3);
      packBytes(into, reply.value);
      packInteger2(into, reply.expiryMs);
      packWide(into, reply.version);
    },
    read(from) {
      const extra = openFields(from, 3);
      const reply = { type: "value", value: from.bytes(), expiryMs: from.count(), version: from.unsigned() };
      closeFields(from, extra);
      return reply;
    }
  };
  errorFields = struct({ code: words, message: words, retry: retries, version: optional(unsigned64) });
  ERROR = {
    write: (into, { code, message, retry, version }) => errorFields.write(into, {
      code,
      message,
      retry: retry !== "decide" ? retry : code === "DUPLICATE" ? "never" : "safe",
      version
    }),
    read(from) {
      const { code, message, retry, version } = errorFields.read(from);
      if (!isErrorCode(code))
        return { type: "error", code: CODE_FOR[retry], message: `${code}: ${message}`, retry };
      const isDecide = retryOf(code) === "decide" && retry === (code === "DUPLICATE" ? "never" : "safe");
      return {
        type: "error",
        code,
        message,
        retry: isDecide ? "decide" : retry,
        ...version !== undefined && { version }
      };
    }
  };
  TOO_DEEP = {
    write: (into, items) => results.write(into, items),
    read(from) {
      throw from.invalid(`lists that are nested more than ${LIST_DEPTH_MAX} deep`);
    }
  };
  results = listOf(resultAt(0));
  entry = {
    write(into, { key, expiryMs, value, version, change = null, keyType }) {
      packArray(into, keyType !== undefined ? 6 : version === undefined ? 3 : 5);
      packBytes(into, key);
      packInteger2(into, expiryMs);
      packBytes(into, value);
      if (version === undefined && keyType === undefined)
        return;
      packWide(into, version ?? 0n);
      packInteger2(into, CHANGES.indexOf(change));
      if (keyType !== undefined)
        collectionType.write(into, keyType);
    },
    read: (from) => readEntry(from, openFields(from, 3))
  };
  entries = listOf(entry);
  scannedEntries = listOf({
    write: entry.write,
    read(from) {
      const extra = openFields(from, 3);
      return extra === 0 ? readInPlace(from) : readEntry(from, extra);
    }
  });
  bucket4 = {
    write(into, { name, id, seed, durability, keyCount, historyMs, changesMs = 0, more, shard }) {
      const times = historyMs === undefined && more === undefined ? [] : [historyMs ?? 0, changesMs];
      packArray(into, more === undefined ? 5 + times.length : shard === undefined ? 8 : 9);
      packText(into, name);
      packInteger2(into, id);
      packInteger2(into, seed);
      packText(into, durability);
      for (const number of [keyCount, ...times])
        packInteger2(into, number);
      if (more === undefined)
        return;
      settingTexts2.write(into, more);
      if (shard !== undefined)
        packInteger2(into, shard);
    },
    read(from) {
      const extra = openFields(from, 5);
      const head = { name: settingText.read(from), id: from.count(U32_MAX), seed: from.count(U32_MAX) };
      const first = { ...head, durability: settingText.read(from), keyCount: from.integer() };
      const later = {
        ...extra >= 2 && { historyMs: from.count(), changesMs: from.count() },
        ...extra >= 3 && { more: settingTexts2.read(from) },
        ...extra >= 4 && { shard: from.count(U32_MAX) }
      };
      closeFields(from, extra - Object.keys(later).length);
      return { ...first, ...later };
    }
  };
  figureFields = struct({ name: words, value: float });
  figure = {
    write: (into, [name, value]) => figureFields.write(into, { name, value }),
    read(from) {
      const { name, value } = figureFields.read(from);
      return [name, value];
    }
  };
  compression = {
    write: packText,
    read(from) {
      const name = words.read(from);
      if (name !== "zstd" && name !== "deflate")
        throw from.invalid(`the compression '${name}'`);
      return name;
    }
  };
  shardCount = {
    write: packInteger2,
    read(from) {
      const value = from.count(SHARDS_MAX);
      if (value === 0)
        throw from.invalid("a cluster of no shards");
      return value;
    }
  };
  layout = struct({ width: shardCount, slots: bool });
  member = struct({ name: words, clientAddress: words, rack: words, isLeaving: bool, isConnected: bool });
  topology = struct({
    version: count,
    shardCount,
    pointsPerShard: count32,
    members: listOf(member),
    leaders: listOf(integer2),
    ring: struct({
      epoch: count,
      buckets: listOf(words),
      localReads: optional(listOf(words)),
      localWrites: optional(listOf(words))
    }),
    moveCount: optional(count),
    databaseId: optional(words),
    permitEpoch: optional(count)
  });
  TOPOLOGY = {
    write: (into, reply) => topology.write(into, reply.topology),
    read: (from) => ({ type: "topology", topology: topology.read(from) })
  };
  limits = struct({
    keyBytesMax: count,
    valueBytesMax: count,
    frameBytesMax: count,
    requestsInflightMax: count,
    operationsMax: count
  });
  change = struct({
    type: oneOf(["put", "delete", "expire"]),
    key: bytes2,
    value: orNil(bytes2),
    previous: orNil(bytes2),
    expiryMs: count,
    version: unsigned64,
    token: words,
    keyType: optional(collectionType)
  });
  record = struct({ number: count, timeMs: count, key: bytes2, value: bytes2, valueHash: bytes2 });
  block = struct({ number: count, first: count, count, timeMs: count, previous: bytes2, root: bytes2, hash: bytes2 });
  INTEGRITY_REPLIES = {
    document: [161, { json: bytes2 }],
    ledger: [
      162,
      { records: count, blocks: count, batch: count, root: bytes2, lastBlockHash: orNil(bytes2), origins: listOf(words) }
    ],
    records: [163, { size: count, records: listOf(record), bucketId: count }],
    blocks: [164, { size: count, batch: count, blocks: listOf(block), bucketId: count }]
  };
  violation = struct({ key: bytes2, path: words, rule: words, schemaPath: words, message: words });
  index = struct({
    name: words,
    definition: words,
    prefixes: listOf(bytes2),
    state: oneOf(["building", "ready", "failed"]),
    keysRead: count,
    shardsReady: count,
    shardCount: count,
    error: orNil(words),
    warning: optional(words)
  });
  FIND_REPLIES = {
    indexes: [168, { indexes: listOf(index) }],
    indexReport: [
      169,
      {
        ...{ keys: count, documents: count, notIndexed: count, entries: count },
        ...{ missing: count, stale: count, duplicates: count, faultyKey: orNil(bytes2) }
      }
    ],
    found: [170, FOUND],
    counted: [171, { count, index: orNil(words) }],
    neighbours: [
      172,
      { hits: listOf(struct({ key: bytes2, expiryMs: count, value: bytes2, distance: float })), index: words }
    ],
    grouped: [173, { groups: listOf(struct({ value: text3(U32_MAX), count })), index: orNil(words) }],
    aggregated: [
      175,
      {
        result: orNil(text3(U32_MAX)),
        groups: listOf(struct({ value: text3(U32_MAX), result: text3(U32_MAX) })),
        index: orNil(words)
      }
    ],
    totaled: [
      176,
      {
        parts: listOf(struct({ name: words, values: orNil(listOf(text3(U32_MAX))), results: listOf(text3(U32_MAX)) })),
        index: orNil(words)
      }
    ]
  };
  REPLIES = {
    welcome: [
      129,
      { version: count, serverVersion: words, node: words, compression: orNil(compression), limits, topology }
    ],
    pong: [130, {}],
    results: [137, { results }],
    page: [138, { isLast: bool, entries: scannedEntries }],
    buckets: [139, { buckets: listOf(bucket4), layouts: listOf(layout) }],
    session: [140, { session: count }],
    topology: [141, TOPOLOGY],
    status: [142, { node: words, figures: listOf(figure) }],
    entries: [143, { isCut: bool, entries }],
    snapshot: [148, { version: unsigned64, id: count, node: words }],
    versions: [149, { isLast: bool, entries }],
    changes: [153, { token: words, changes: listOf(change) }],
    message: [174, { event: oneOf(["begun", "published", "missed"]), payload: bytes2 }],
    schemas: [165, { versions: listOf(struct({ version: count, json: words, isEnforced: bool })) }],
    violations: [166, { violations: listOf(violation), checked: count, cursor: words }],
    ...INTEGRITY_REPLIES,
    ...FIND_REPLIES,
    ...QUEUE_REPLIES,
    ...DRAFT_REPLIES,
    ...operationReplies(0)
  };
  CODEC3 = messages(REPLIES);
  ReplyType = CODEC3.numbers;
});

// src/wire/body-compression.ts
import * as zlib from "node:zlib";
function compressedBody(name, body) {
  if (body.length < COMPRESSED_BODY_BYTES_MIN)
    return null;
  const compressed = compress(name, body);
  const isWorthwhile = compressed.length <= body.length * WORTHWHILE_SHARE;
  return isWorthwhile && body.length <= compressed.length * EXPANSION_MAX ? compressed : null;
}
function compress(name, body) {
  if (name === "deflate")
    return plainBytes(zlib.deflateSync(body, { level: LEVEL3 }));
  return plainBytes(zlib.zstdCompressSync(body, { params: { [zlib.constants.ZSTD_c_compressionLevel]: LEVEL3 } }));
}
function expand(name, compressed, expandedBytes) {
  const options = { maxOutputLength: Math.max(1, expandedBytes) };
  let expanded;
  try {
    expanded = plainBytes(name === "deflate" ? zlib.inflateSync(compressed, options) : zlib.zstdDecompressSync(compressed, options));
  } catch (cause) {
    throw new EnvelopeError("PROTOCOL", `a body that cannot be expanded: ${messageOf(cause)}`);
  }
  if (expanded.length === expandedBytes)
    return expanded;
  throw new EnvelopeError("PROTOCOL", `a body that expands to ${expanded.length} bytes and not to ${expandedBytes}`);
}
function hasZstd() {
  return typeof zlib.zstdCompressSync === "function" && typeof zlib.zstdDecompressSync === "function";
}
var WORTHWHILE_SHARE = 0.9, LEVEL3 = 1, COMPRESSIONS;
var init_body_compression = __esm(() => {
  init_bytes();
  init_errors();
  init_binary_format();
  COMPRESSIONS = hasZstd() ? ["zstd", "deflate"] : ["deflate"];
});

// src/client/transport/permits.ts
class Permits {
  epoch;
  #buckets = new Map;
  constructor(epoch) {
    this.epoch = epoch;
  }
  stateOf(bucket, key) {
    const known = this.#buckets.get(bucket);
    if (known === undefined)
      return "unknown";
    for (const prefix of known.prefixes)
      if (beginsWith(key, prefix))
        return "permitted";
    return performance.now() - known.refusedAt < REFUSAL_MS ? "refused" : "unknown";
  }
  learn(bucket, key, prefixBytes) {
    if (this.stateOf(bucket, key) === "permitted")
      return;
    if (this.#buckets.size === BUCKETS_MAX)
      this.clear();
    const known = this.#buckets.get(bucket) ?? { prefixes: [], refusedAt: Number.NEGATIVE_INFINITY };
    this.#buckets.set(bucket, known);
    if (prefixBytes === null)
      known.refusedAt = performance.now();
    else if (known.prefixes.push(key.slice(0, prefixBytes)) > PREFIXES_MAX)
      known.prefixes.shift();
  }
  clear() {
    this.#buckets.clear();
  }
}
function permitsIn(epoch, earlier) {
  return epoch === undefined ? null : epoch === earlier?.epoch ? earlier : new Permits(epoch);
}
function beginsWith(key, prefix) {
  for (let i = 0;i < prefix.length; i++)
    if (key[i] !== prefix[i])
      return false;
  return true;
}
var BUCKETS_MAX = 4096, PREFIXES_MAX = 64, REFUSAL_MS = 1000;

// src/client/remedies.ts
function withRemedy(code, message) {
  if (code === "BUCKET_EXISTS")
    return `${message}; to accept that, call db.buckets.create with { ifAbsent: true }`;
  if (code === "INVALID_ARGUMENT" && message.endsWith("`changes` is off"))
    return `${message}; to turn it on, call db.buckets.alter(name, { changes: "1h" })`;
  if (code !== "NO_BUCKET")
    return message;
  const name = missingBucketIn(message);
  return `${message}; to create it, call db.buckets.create(${name === undefined ? "name" : JSON.stringify(name)})`;
}
function missingBucketIn(message) {
  return /^(?:no such|there is no) bucket:? '?([^' ;]+)/.exec(message)?.[1];
}

// src/client/transport/retry-policy.ts
function judge(outcome, isRepeatable) {
  if (outcome.kind === "lost")
    return judgeLoss(outcome.reason, outcome.wasSent, isRepeatable);
  const { reply } = outcome;
  if (reply.type !== "error")
    return { kind: "done", reply };
  const error = errorFrom(reply);
  const { code, retry } = error;
  if (FINAL.has(code) || TOO_LATE.has(code) || retry === "never")
    return { kind: "failed", error };
  if (retry === "safe")
    return { kind: "again", inDoubt: false, error };
  return isRepeatable && code !== "SESSION_GONE" ? { kind: "again", inDoubt: true, error } : { kind: "failed", error };
}
function judgeLoss(reason, wasSent, isRepeatable) {
  if (!wasSent)
    return { kind: "again", inDoubt: false, error: new UnavailableError(reason) };
  const error = lostError(reason);
  return isRepeatable ? { kind: "again", inDoubt: true, error } : { kind: "failed", error };
}
function lostError(reason) {
  return new UnknownOutcomeError(`${reason}; it may have been executed`);
}
function isOutdated({ code, message }) {
  return code === "PROTOCOL" && /^a request of unknown type|an operation of unknown code/.test(message);
}
function errorFrom({ code, message, retry }) {
  if (isOutdated({ code, message }))
    return errorOf(code, `${message}: this call needs a newer build on every member`, retry);
  return errorOf(code, withRemedy(code, message), retry);
}
function lastError(error, doubt) {
  if (doubt === null || error.retry === "unknown" || OF_COMMAND.has(error.code))
    return error;
  return errorOf(error.code, `${error.message}; before that ${doubt.code} ${doubt.message}`, "unknown", error);
}
function deadlineError(deadline, inDoubt, last) {
  const fate = inDoubt ? "it may have been executed" : "it was not executed";
  const retry = inDoubt ? "unknown" : "safe";
  if (deadline.over === "abort") {
    return new CancelledError(`the call was aborted; ${fate}`, retry, deadline.signal?.reason);
  }
  const why = last === null ? "" : `; before that ${last.code} ${last.message}`;
  const outage = deadline.nodes?.outage ?? null;
  return new DeadlineExceededError(`no answer within ${deadline.timeoutMs} ms; ${fate}${why}${outage === null ? "" : `; ${outage}`}`, retry, last ?? undefined);
}
var FINAL, OF_COMMAND, TOO_LATE;
var init_retry_policy = __esm(() => {
  init_errors2();
  FINAL = new Set(["CONFLICT", "DUPLICATE", "DISKFULL", "QUOTA_EXCEEDED"]);
  OF_COMMAND = new Set([
    ...["CONFLICT", "NOT_AN_INTEGER", "NOT_A_FLOAT", "NOT_JSON", "NO_KEY", "OVERFLOW"],
    ...["INVALID_ARGUMENT", "CROSS_SHARD", "APPEND_ONLY", "DUPLICATE"]
  ]);
  TOO_LATE = new Set(["DEADLINE_EXCEEDED", "CANCELLED"]);
});

// src/client/transport/socket-channel.ts
import * as zlib2 from "node:zlib";
import crc322 from "crc-32";

class SocketChannel {
  permits = null;
  #address;
  #socket;
  #events;
  #greeting;
  #frames = new BinaryFrameReader(checksum);
  #pack = new PackReader;
  #writer = new ByteWriter(4096);
  #silenceMs;
  #watch = null;
  #welcome = null;
  #sent = new Map;
  #watches = new Set;
  #held = new Map;
  #lastId = 0;
  #silentLooks = 0;
  #isFlushDue = false;
  #isClosed = false;
  constructor(address, socket, events, { settings, credentials }, greeting) {
    this.#address = address;
    this.#socket = socket;
    this.#events = events;
    this.#greeting = greeting;
    this.#silenceMs = settings.silenceMs;
    socket.once("data", (chunk) => {
      const foreign = foreignProtocolIn(plainBytes(chunk));
      if (foreign !== null)
        this.#end(foreign);
    });
    socket.on("data", (chunk) => this.#receive(plainBytes(chunk)));
    socket.on("error", (error) => this.#end(socketFault(error)));
    socket.on("close", () => this.#end("the node closed the connection"));
    this.#writer.raw(BINARY_MAGIC);
    this.#encode(1, helloOf(settings, credentials));
    this.#lastId = 1;
  }
  get node() {
    return this.#greeted.node;
  }
  get limits() {
    return this.#greeted.limits;
  }
  get underway() {
    return this.#sent.size + this.#held.size;
  }
  pingIfSilent() {
    const isSilent = this.#silentLooks > 0 && this.#sent.size > 0;
    if (isSilent)
      this.#encode(this.#freeId(), { type: "ping", deadlineMs: 0 });
    return isSilent;
  }
  send(request, sink) {
    const id = this.#freeId();
    if (this.#isClosed)
      queueMicrotask(() => sink.lost("the connection is closed", false));
    else if (this.#isFull)
      this.#held.set(id, { request, sink });
    else
      this.#sendNow(id, request, sink);
    return id;
  }
  grant(id, credits) {
    if (this.#sent.has(id))
      this.#encode(this.#freeId(), { type: "credit", target: id, credits });
  }
  drop(id) {
    if (this.#held.delete(id))
      return false;
    if (!this.#sent.delete(id))
      return true;
    this.#watches.delete(id);
    this.#encode(this.#freeId(), { type: "cancel", target: id });
    this.#sendHeld();
    return true;
  }
  close(reason) {
    this.#flush();
    this.#end(reason);
  }
  get #isFull() {
    return this.#sent.size - this.#watches.size >= this.limits.requestsInflightMax;
  }
  get #greeted() {
    if (this.#welcome === null)
      throw new ProtocolError("the node has not greeted");
    return this.#welcome;
  }
  #sendNow(id, request, sink) {
    if (this.#sent.size === 0)
      this.#silentLooks = 0;
    const { traceparent } = sink;
    if (typeof traceparent === "string" && traceparent.length <= TRACE_TEXT_LENGTH_MAX) {
      this.#encode(this.#freeId(), { type: "trace", target: id, traceparent, tracestate: "" });
    }
    const frameBytes = this.#encode(id, request);
    const { frameBytesMax } = this.limits;
    if (frameBytes > frameBytesMax) {
      this.#writer.length -= frameBytes;
      const message = `a request of ${frameBytes} bytes; the node takes ${frameBytesMax}`;
      queueMicrotask(() => sink.replied({ type: "error", code: "TOO_LARGE", message, retry: "never" }));
      return;
    }
    this.#sent.set(id, sink);
    if (LASTING.has(request.type))
      this.#watches.add(id);
  }
  #sendHeld() {
    for (const [id, { request, sink }] of this.#held) {
      if (this.#isFull)
        return;
      this.#held.delete(id);
      this.#sendNow(id, request, sink);
    }
  }
  #encode(id, request) {
    const start = beginBinaryFrame(this.#writer, RequestType[request.type], id);
    encodeRequest(request, this.#writer);
    this.#compress(start);
    endBinaryFrame(this.#writer, start, checksum);
    if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      queueMicrotask(() => this.#flush());
    }
    return this.#writer.length - start;
  }
  #compress(start) {
    const name = this.#welcome?.compression ?? null;
    if (name === null)
      return;
    const writer = this.#writer;
    const compressed = compressedBody(name, writer.bytes.subarray(start + BINARY_HEADER_BYTES, writer.length));
    if (compressed !== null)
      replaceBody(writer, start, compressed);
  }
  #bodyOf({ isCompressed, body }) {
    if (!isCompressed)
      return body;
    const name = this.#welcome?.compression ?? null;
    if (name === null)
      throw new ProtocolError("the node compresses, which was not agreed upon");
    const { expandedBytes, compressed } = compressedParts(body, REPLY_BYTES_MAX);
    return expand(name, compressed, expandedBytes);
  }
  #flush() {
    this.#isFlushDue = false;
    if (this.#writer.length === 0 || this.#isClosed)
      return;
    this.#socket.write(this.#writer.copy());
    this.#writer.reset(WRITER_BYTES_KEPT);
  }
  #freeId() {
    do
      this.#lastId = this.#lastId === REQUEST_ID_MAX ? 1 : this.#lastId + 1;
    while (this.#sent.has(this.#lastId) || this.#held.has(this.#lastId));
    return this.#lastId;
  }
  #receive(chunk) {
    this.#silentLooks = 0;
    this.#frames.feed(chunk);
    try {
      for (let frame = this.#frames.next();frame !== null && !this.#isClosed; frame = this.#frames.next()) {
        this.#take(frame);
      }
    } catch (cause) {
      if (!(cause instanceof EnvelopeError))
        throw cause;
      this.#end(cause.message);
    }
  }
  #take(frame) {
    const reply = decodeReply(frame.type, this.#pack.over(this.#bodyOf(frame)));
    if (reply === null)
      return;
    if (this.#welcome === null)
      this.#greet(reply);
    else if (frame.requestId === NO_REQUEST)
      this.#hear(reply);
    else
      this.#answer(frame.requestId, reply);
  }
  #greet(reply) {
    if (reply.type === "error") {
      const { code, message, retry } = reply;
      this.#abandon();
      this.#greeting.refused(errorOf(code, `${this.#address}: ${message}`, retry));
      return;
    }
    if (reply.type !== "welcome")
      throw new ProtocolError(`the node greets with ${reply.type}`);
    this.#welcome = reply;
    this.#watch = setInterval(() => this.#look(), Math.max(1, this.#silenceMs / LOOKS_PER_SILENCE));
    this.#frames.frameBytesMax = REPLY_BYTES_MAX;
    this.#learn(reply.topology);
    this.#greeting.welcomed();
  }
  #hear(reply) {
    if (reply.type === "topology")
      this.#learn(reply.topology);
    else if (reply.type === "error")
      this.#end(errorFrom(reply).message, reply.code !== "UNAUTHENTICATED");
  }
  #learn(topology) {
    this.permits = permitsIn(topology.permitEpoch, this.permits);
    this.#events.learned(topology, this.node);
  }
  #answer(id, reply) {
    const sink = this.#sent.get(id);
    if (sink === undefined)
      return;
    if (isLastReply(reply)) {
      this.#sent.delete(id);
      this.#watches.delete(id);
      this.#sendHeld();
    }
    sink.replied(reply);
  }
  #look() {
    if (this.#sent.size === 0)
      return;
    const silentLooks = this.#silentLooks++;
    if (silentLooks === LOOKS_PER_SILENCE) {
      this.#events.silent?.();
      this.#end(`nothing has come for ${this.#silenceMs} ms`);
    } else if (silentLooks === LOOKS_PER_SILENCE / 2)
      this.#encode(this.#freeId(), { type: "ping", deadlineMs: 0 });
  }
  #abandon() {
    this.#isClosed = true;
    if (this.#watch !== null)
      clearInterval(this.#watch);
    this.#socket.destroy();
  }
  #end(why, mayBeExecuted = true) {
    if (this.#isClosed)
      return;
    this.#abandon();
    const reason = `${this.#address}: ${why}`;
    if (this.#welcome === null) {
      this.#greeting.refused(errorOf("UNAVAILABLE", reason));
      return;
    }
    for (const sink of this.#sent.values())
      sink.lost(reason, mayBeExecuted);
    for (const { sink } of this.#held.values())
      sink.lost(reason, false);
    this.#sent.clear();
    this.#held.clear();
    this.#events.closed(reason);
  }
}
function helloOf(settings, credentials) {
  return {
    type: "hello",
    versionMin: BINARY_VERSION_MIN,
    versionMax: BINARY_VERSION_MAX,
    clientName: settings.clientName,
    clientVersion: CLIENT_VERSION,
    credentials,
    compression: settings.compress ? COMPRESSIONS : [],
    watchesTopology: true
  };
}
var native, portableChecksum = (bytes, start, end) => crc322.buf(bytes.subarray(start, end)) >>> 0, checksum, CLIENT_VERSION = "0.11.0", LOOKS_PER_SILENCE = 4, REQUEST_ID_MAX = 4294967295, REPLY_BYTES_MAX, WRITER_BYTES_KEPT, LASTING;
var init_socket_channel = __esm(() => {
  init_bytes();
  init_byte_writer();
  init_errors();
  init_trace_context();
  init_binary_format();
  init_binary_reply_format();
  init_binary_request_format();
  init_body_compression();
  init_message_pack();
  init_connection_faults();
  init_errors2();
  init_retry_policy();
  native = zlib2.crc32;
  checksum = native === undefined ? portableChecksum : (bytes, start, end) => native(bytes.subarray(start, end));
  REPLY_BYTES_MAX = 256 * 1024 * 1024;
  WRITER_BYTES_KEPT = 256 * 1024;
  LASTING = new Set([
    "watch",
    "subscribe",
    "awaitElement",
    "awaitJobs"
  ]);
});

// src/client/target.ts
function parseTarget(address, login = null) {
  const match = /^(\[[0-9a-fA-F:.]+\]|[^:[\]\s]+):(\d{1,5})$/.exec(address);
  const port = Number(match?.[2] ?? 0);
  if (match === null || port < 1 || port > 65535) {
    throw new EnvelopeError("INVALID_ARGUMENT", `${JSON.stringify(address)} is not host:port`);
  }
  return { host: (match[1] ?? "").replace(/^\[|\]$/g, ""), port, address, tls: null, login };
}
var OWN_SERVERS;
var init_target = __esm(() => {
  init_errors();
  OWN_SERVERS = new Map;
});

// src/client/transport/open-socket.ts
var exports_open_socket = {};
__export(exports_open_socket, {
  openSocketChannel: () => openSocketChannel
});
import { connect as connectPlain, isIP } from "node:net";
import { connect as connectTls } from "node:tls";
async function openSocketChannel(settings, address, events) {
  const { closing } = events;
  const credentials = await inTime(credentialsOf(settings), settings.connectTimeoutMs, address, closing);
  if (closing?.aborted === true)
    throw new UnavailableError(`${address}: ${CLOSED}`);
  return new Promise((resolve, reject) => {
    const target = parseTarget(address);
    const socket = OWN_SERVERS.get(address)?.() ?? dial(target, settings);
    const fail = (error) => {
      endWait();
      socket.removeAllListeners();
      socket.on("error", () => {
        return;
      });
      socket.destroy();
      reject(error);
    };
    const unavailable = (reason) => fail(new UnavailableError(`${address}: ${reason}`));
    const { connectTimeoutMs } = settings;
    const endWait = limitWait("greeting", connectTimeoutMs, closing, unavailable);
    socket.once("error", (error) => unavailable(settings.tls === undefined ? error.message : handshakeFault(error)));
    socket.once("close", () => unavailable("the node closed the connection"));
    socket.once(settings.tls === undefined ? "connect" : "secureConnect", () => {
      socket.removeAllListeners();
      socket.setNoDelay(true);
      socket.setKeepAlive(true, KEEPALIVE_MS);
      const hello = { settings, credentials };
      const channel = new SocketChannel(address, socket, events, hello, {
        welcomed: () => {
          endWait();
          resolve(channel);
        },
        refused: fail
      });
    });
  });
}
async function inTime(credentials, ms, address, closing) {
  let endWait;
  const tooLate = new Promise((_, reject) => {
    endWait = limitWait("token", ms, closing, (reason) => reject(new UnavailableError(`${address}: ${reason}`)));
  });
  try {
    return await Promise.race([credentials, tooLate]);
  } finally {
    endWait?.();
  }
}
function limitWait(awaited, ms, closing, giveUp) {
  const timer = setTimeout(() => giveUp(`no ${awaited} within ${ms} ms`), ms);
  const onClosing = () => giveUp(CLOSED);
  closing?.addEventListener("abort", onClosing);
  return () => {
    clearTimeout(timer);
    closing?.removeEventListener("abort", onClosing);
  };
}
async function credentialsOf({ user, password, token }) {
  if (token === undefined) {
    return user === undefined || password === undefined ? null : { kind: "password", user, password };
  }
  try {
    return { kind: "token", token: typeof token === "string" ? token : await token() };
  } catch (cause) {
    throw new UnavailableError("there is no token to log in with", "safe", cause);
  }
}
function dial({ host, port }, { tls }) {
  if (tls === undefined)
    return connectPlain({ host, port });
  const { ca, cert, key, serverName } = tls;
  return connectTls({
    host,
    port,
    minVersion: "TLSv1.3",
    ...serverName === undefined && isIP(host) !== 0 ? {} : { servername: serverName ?? host },
    ...ca === undefined ? {} : { ca },
    ...cert === undefined ? {} : { cert },
    ...key === undefined ? {} : { key }
  });
}
var KEEPALIVE_MS = 4000, CLOSED = "the database was closed";
var init_open_socket = __esm(() => {
  init_connection_faults();
  init_errors2();
  init_socket_channel();
  init_target();
});

// src/client/transport/call-limiter.ts
class CallLimiter {
  #settings;
  #waiters = new Set;
  #waitingBytes = 0;
  #resumingCount = 0;
  #count = 0;
  #bytes = 0;
  #idle = null;
  constructor(settings) {
    this.#settings = settings;
  }
  get isQueueing() {
    return this.#waiters.size + this.#resumingCount > 0;
  }
  enters(byteCount) {
    if (this.#waiters.size > 0 || !this.#hasRoomFor(byteCount))
      return false;
    this.#add(byteCount);
    return true;
  }
  async waits(byteCount, deadline) {
    const { waitingMax, pendingBytesMax } = this.#settings;
    const waitingBytes = this.#waitingBytes + byteCount + CALL_BYTES;
    const isTooMuch = this.#waiters.size > 0 && waitingBytes > WAITING_BYTES_FACTOR * pendingBytesMax;
    if (this.#waiters.size >= waitingMax || isTooMuch) {
      throw new OverloadedError(`${this.#count} calls of ${this.#bytes} bytes are under way, and ${this.#waiters.size} wait for them`);
    }
    let waiter = null;
    const admitted = await deadline.until((finish) => {
      waiter = { byteCount, finish };
      this.#waiters.add(waiter);
      this.#waitingBytes = waitingBytes;
    });
    if (admitted === null && waiter !== null)
      this.#giveUp(waiter);
    if (admitted === true)
      this.#resumingCount -= 1;
    return admitted === true;
  }
  leave(byteCount) {
    this.#count -= 1;
    this.#bytes -= byteCount + CALL_BYTES;
    if (this.#waiters.size > 0)
      this.#admitWaiters();
    else if (this.#count === 0)
      this.#idle?.();
  }
  async drained() {
    while (!this.isIdle) {
      await new Promise((resolve) => {
        this.#idle = resolve;
      });
    }
  }
  get isIdle() {
    return this.#count === 0 && this.#waiters.size === 0;
  }
  #hasRoomFor(byteCount) {
    const { pendingMax, pendingBytesMax } = this.#settings;
    if (this.#count >= pendingMax)
      return false;
    return this.#count === 0 || this.#bytes + byteCount + CALL_BYTES <= pendingBytesMax;
  }
  #add(byteCount) {
    this.#count += 1;
    this.#bytes += byteCount + CALL_BYTES;
  }
  #giveUp(waiter) {
    this.#remove(waiter);
    this.#admitWaiters();
  }
  #remove(waiter) {
    if (this.#waiters.delete(waiter))
      this.#waitingBytes -= waiter.byteCount + CALL_BYTES;
  }
  #admitWaiters() {
    for (const waiter of this.#waiters) {
      if (!this.#hasRoomFor(waiter.byteCount))
        break;
      this.#remove(waiter);
      this.#add(waiter.byteCount);
      this.#resumingCount += 1;
      waiter.finish(true);
    }
    if (this.isIdle)
      this.#idle?.();
  }
}
var CALL_BYTES = 256, WAITING_BYTES_FACTOR = 16;
var init_call_limiter = __esm(() => {
  init_errors2();
});

// src/client/transport/held-pops.ts
import { AsyncResource } from "node:async_hooks";

class HeldPops {
  #sends = new Map;
  #isLooking = false;
  hold(key, pop) {
    const origin = new AsyncResource("HeldPop");
    const send = () => origin.runInAsyncScope(pop);
    const name = byteString(key);
    const sends = this.#sends.get(name) ?? new Set;
    this.#sends.set(name, sends.add(send));
    return () => {
      if (sends.delete(send) && sends.size === 0 && this.#sends.get(name) === sends)
        this.#sends.delete(name);
    };
  }
  look(start) {
    this.#isLooking = true;
    try {
      return start();
    } finally {
      this.#isLooking = false;
    }
  }
  release(key) {
    if (this.#sends.size === 0 || this.#isLooking)
      return;
    for (const name of key === undefined ? [...this.#sends.keys()] : [byteString(key)]) {
      const sends = this.#sends.get(name) ?? [];
      this.#sends.delete(name);
      for (const send of sends)
        send();
    }
  }
}
var init_held_pops = __esm(() => {
  init_bytes();
});

// src/core/random.ts
class Random {
  #a;
  #b;
  #c;
  #d;
  constructor(seed) {
    let state = seed >>> 0;
    const next = () => {
      state = state + 2654435769 >>> 0;
      let mixed = state ^ state >>> 16;
      mixed = Math.imul(mixed, 569420461);
      mixed ^= mixed >>> 15;
      mixed = Math.imul(mixed, 1935289751);
      return (mixed ^ mixed >>> 15) >>> 0;
    };
    this.#a = next();
    this.#b = next();
    this.#c = next();
    this.#d = next();
  }
  u32() {
    const scrambled = Math.imul(rotateLeft(Math.imul(this.#b, 5), 7), 9) >>> 0;
    const shifted = this.#b << 9;
    this.#c ^= this.#a;
    this.#d ^= this.#b;
    this.#b ^= this.#c;
    this.#a ^= this.#d;
    this.#c ^= shifted;
    this.#d = rotateLeft(this.#d, 11);
    return scrambled;
  }
  fraction() {
    return this.u32() / 4294967296;
  }
  below(bound) {
    assert(bound > 0, "a bound is positive");
    return Math.floor(this.fraction() * bound);
  }
  between(low, high) {
    return low + this.below(high - low + 1);
  }
  chance(probability) {
    return this.fraction() < probability;
  }
  pick(items) {
    return items[this.below(items.length)];
  }
  pickIfAny(items) {
    return items[this.below(Math.max(1, items.length))];
  }
  weighted(choices) {
    let rest = this.fraction() * choices.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, item] of choices) {
      rest -= weight;
      if (rest < 0)
        return item;
    }
    return choices.at(-1)[1];
  }
}
function rotateLeft(value, bits) {
  return value << bits | value >>> 32 - bits;
}
var init_random = __esm(() => {
  init_assert();
});

// src/client/transport/database-identity.ts
class DatabaseIdentity {
  #id;
  #reports = new Map;
  admits(link, id) {
    if (id === undefined)
      return true;
    this.#reports.set(link, id);
    const isConfirmed = [...this.#reports].some(([{ isGiven }, reported]) => isGiven && reported === this.#id);
    if (link.isGiven && !isConfirmed)
      this.#id = id;
    if (this.#id === undefined)
      return true;
    for (const [other, reported] of this.#reports)
      if (reported !== this.#id)
        other.close(FOREIGN);
    return id === this.#id;
  }
  forget(link) {
    this.#reports.delete(link);
  }
}
var FOREIGN = "the node belongs to another database than the given addresses; check the addresses that the nodes announce";

// src/client/transport/node-pool.ts
class NodePool {
  #host;
  address;
  name;
  failure = null;
  retryAt = 0;
  #channels = [];
  #probed = new Set;
  #opening = 0;
  #failures = 0;
  #closing = new AbortController;
  constructor(address, name, host) {
    this.#host = host;
    this.address = address;
    this.name = name;
  }
  get isOpen() {
    return this.#channels.length > 0;
  }
  get isUsable() {
    return this.#channels.length > this.#probed.size;
  }
  get isOpening() {
    return this.#opening > 0;
  }
  get #isClosed() {
    return this.#closing.signal.aborted;
  }
  has(channel) {
    return this.#channels.includes(channel);
  }
  pick() {
    this.tryToOpen();
    let best = null;
    for (const channel of this.#channels) {
      if (this.#probed.has(channel))
        continue;
      if (best === null || channel.underway < best.underway)
        best = channel;
    }
    return best;
  }
  probe() {
    for (const channel of this.#channels) {
      if (this.#probed.has(channel))
        continue;
      this.#probed.add(channel);
      const replied = () => {
        this.#probed.delete(channel);
        this.#host.events.probed(channel);
      };
      channel.send({ type: "ping", deadlineMs: 0 }, { replied, lost: () => {
        return;
      } });
    }
  }
  tryToOpen() {
    if (this.#channels.length >= this.#host.channelsMax)
      return;
    if (this.#isClosed || this.#opening > 0 || performance.now() < this.retryAt)
      return;
    this.#openOne();
  }
  close(reason) {
    this.#closing.abort();
    for (const channel of [...this.#channels])
      channel.close(reason);
  }
  async #openOne() {
    this.#opening += 1;
    let opened = null;
    let hasEnded = false;
    let refusal;
    const { identity, isGiven } = this.#host;
    const link = {
      isGiven,
      close(reason) {
        refusal = reason;
        opened?.close(reason);
      }
    };
    try {
      opened = await this.#host.open(this.address, {
        closing: this.#closing.signal,
        learned: (topology, node) => {
          if (identity.admits(link, topology.databaseId))
            this.#host.events.learned(topology, node);
        },
        silent: () => this.#host.events.silent(),
        closed: (reason) => {
          hasEnded = true;
          identity.forget(link);
          this.failure = new UnavailableError(reason);
          this.#ended(opened);
        }
      });
    } catch (cause) {
      identity.forget(link);
      this.#opening -= 1;
      this.#failed(cause);
      return;
    }
    this.#opening -= 1;
    if (this.#isClosed)
      opened.close("the database was closed");
    else if (refusal !== undefined)
      opened.close(refusal);
    if (this.#isClosed || hasEnded) {
      this.#host.events.failed(this);
      return;
    }
    this.#failures = 0;
    this.failure = null;
    this.name = opened.node;
    this.#channels.push(opened);
    this.#host.events.opened(this, opened);
  }
  #failed(error) {
    this.failure = error;
    this.#leaveAlone();
    this.#host.events.failed(this);
  }
  #ended(channel) {
    const place = channel === null ? -1 : this.#channels.indexOf(channel);
    if (place >= 0)
      this.#channels.splice(place, 1);
    this.#leaveAlone();
    if (channel !== null)
      this.#host.events.left(channel.node);
    if (channel !== null && this.#probed.delete(channel))
      this.#host.events.probed(null);
  }
  #leaveAlone() {
    const most = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** this.#failures);
    this.#failures += 1;
    this.retryAt = performance.now() + most * this.#host.random.fraction();
  }
}
var BACKOFF_MS_MIN = 25, BACKOFF_MS_MAX = 2000;
var init_node_pool = __esm(() => {
  init_errors2();
});

// src/client/transport/nodes.ts
class Nodes {
  #settings;
  #open;
  #events;
  #identity = new DatabaseIdentity;
  random = new Random(crypto.getRandomValues(new Uint32Array(1))[0] ?? 1);
  #pools = [];
  #waiters = new Set;
  #timer = null;
  #turn = 0;
  #members = [];
  #near = [];
  #closedError = null;
  constructor(settings, open, routes) {
    this.#settings = settings;
    this.#open = open;
    this.#events = {
      learned: (topology, node) => {
        this.#learn(topology);
        routes.learn(topology, node);
      },
      left: (node) => {
        if (!this.#pools.some((pool) => pool.name === node && pool.isOpen))
          routes.forget(node);
      },
      opened: (pool, channel) => this.#opened(pool, channel),
      failed: () => this.#failed(),
      silent: () => {
        for (const pool of this.#pools)
          pool.probe();
      },
      probed: (channel) => channel === null ? this.#tryLater() : this.#resolveWaiters(channel, () => true)
    };
    for (const address of settings.nodes)
      this.#add(address, null);
  }
  get outage() {
    if (this.#pools.some((pool) => pool.isOpen))
      return null;
    const reasons = this.#pools.map(({ failure, address }) => failure?.message ?? `${address} has not answered yet`);
    return `no node can be reached: ${reasons.join("; ")}`;
  }
  pauseMs(attempt) {
    return this.random.fraction() * Math.min(1000, 25 * 2 ** attempt);
  }
  channelTo(name, avoided) {
    const wanted = name === null ? undefined : this.#pools.find((pool) => pool.name === name);
    const channel = wanted?.pick() ?? null;
    if (channel !== null) {
      for (const pool of this.#pools)
        if (!pool.isOpen)
          pool.tryToOpen();
    }
    if (channel !== null && channel !== avoided)
      return channel;
    const other = this.channelThat((open) => open !== avoided);
    if (other !== null || avoided === null)
      return other;
    return this.has(avoided) ? avoided : null;
  }
  forQueries(leader) {
    if (leader === null || this.#near.length > 0 && !this.isNear(leader))
      return null;
    const channel = this.#pools.find((pool) => pool.name === leader)?.pick();
    return channel?.pingIfSilent?.() === true ? this.besides(leader) : leader;
  }
  besides(name) {
    return this.channelThat(({ node }) => node !== name)?.node ?? null;
  }
  has(channel) {
    return this.#pools.some((pool) => pool.has(channel));
  }
  nearNode(number = this.random.below(2 ** 30)) {
    for (let i = 0;i < this.#near.length; i++) {
      const channel = this.#near[(number + i) % this.#near.length].pick();
      if (channel !== null)
        return channel.node;
    }
    return null;
  }
  isNear(name) {
    return this.#near.some((pool) => pool.name === name);
  }
  async otherThan(names, deadline) {
    for (const endMs = performance.now() + OPENING_WAIT_MS;; await deadline.sleep(OPENING_LOOK_MS)) {
      const others = [...this.#near, ...this.#pools].filter(({ name }) => !names.has(name ?? ""));
      const found = others.find((pool) => pool.pick() !== null);
      if (found !== undefined)
        return found.name;
      if (deadline.over !== null || performance.now() > endMs || !others.some((pool) => pool.isOpening))
        return null;
    }
  }
  wait(deadline, isHasty) {
    if (this.#closedError !== null)
      return Promise.resolve(this.#closedError());
    let waiter = null;
    const found = deadline.until((finish) => {
      waiter = { finish, isHasty };
      this.#waiters.add(waiter);
      this.#tryAll();
    });
    return found.finally(() => {
      if (waiter !== null)
        this.#waiters.delete(waiter);
    });
  }
  close(closedError) {
    this.#closedError = closedError;
    if (this.#timer !== null)
      clearTimeout(this.#timer);
    for (const pool of this.#pools)
      pool.close("the database was closed");
    this.#resolveWaiters(closedError(), () => true);
  }
  channelThat(fits) {
    this.#turn += 1;
    for (let i = 0;i < this.#pools.length; i++) {
      const channel = this.#pools[(this.#turn + i) % this.#pools.length]?.pick() ?? null;
      if (channel !== null && fits(channel))
        return channel;
    }
    return null;
  }
  #add(address, name) {
    const { connectionsPerNode, nodes } = this.#settings;
    const host = { open: this.#open, events: this.#events, random: this.random, channelsMax: connectionsPerNode };
    this.#pools.push(new NodePool(address, name, { ...host, identity: this.#identity, isGiven: nodes.includes(address) }));
  }
  #learn({ members }) {
    for (const { name, clientAddress } of members) {
      if (clientAddress !== "")
        this.#forgetFormerAddress(name, clientAddress);
      if (clientAddress === "" || this.#pools.some((pool) => pool.name === name))
        continue;
      const sameAddress = this.#pools.find((pool) => pool.address === clientAddress);
      if (sameAddress === undefined)
        this.#add(clientAddress, name);
      else
        sameAddress.name = name;
    }
    const isMember = (pool) => members.some(({ name }) => name === pool.name);
    this.#pools = this.#pools.filter((pool) => pool.isOpen || pool.isOpening || this.#settings.nodes.includes(pool.address) || isMember(pool));
    this.#members = members;
    this.#findNear();
  }
  #forgetFormerAddress(name, present) {
    const former = this.#pools.find((pool) => pool.name === name && pool.address !== present);
    if (former === undefined || former.isOpen || this.#settings.nodes.includes(former.address))
      return;
    former.close("the node has another address");
    this.#pools = this.#pools.filter((pool) => pool !== former);
  }
  #findNear() {
    const rackOf = (pool) => this.#members.find(({ name }) => name === pool.name)?.rack;
    const racks = new Set(this.#pools.filter(({ address }) => this.#settings.nodes.includes(address)).map(rackOf));
    this.#near = this.#pools.filter((pool) => rackOf(pool) !== undefined && racks.has(rackOf(pool)));
  }
  #opened(pool, channel) {
    const isSpare = (other) => other.name === pool.name && !other.isOpen && !other.isOpening;
    for (const other of this.#pools)
      if (isSpare(other) && this.#settings.nodes.includes(other.address))
        other.name = null;
    this.#pools = this.#pools.filter((other) => !isSpare(other));
    this.#findNear();
    this.#resolveWaiters(channel, () => true);
  }
  #failed() {
    if (this.#waiters.size === 0 || this.#pools.some((pool) => pool.isOpening || pool.isUsable))
      return;
    if (this.#pools.some((pool) => pool.isOpen))
      return this.#tryLater();
    const refusal = this.#pools.flatMap((pool) => pool.failure ?? []).find((failure) => failure.retry === "never");
    if (refusal !== undefined) {
      this.#resolveWaiters(refusal, () => true);
      return;
    }
    this.#resolveWaiters(new UnavailableError(this.outage), (waiter) => waiter.isHasty);
    this.#tryLater();
  }
  #tryAll() {
    for (const pool of this.#pools)
      pool.tryToOpen();
    if (!this.#pools.some((pool) => pool.isOpening))
      this.#tryLater();
  }
  #tryLater() {
    if (this.#timer !== null || this.#closedError !== null || this.#waiters.size === 0)
      return;
    const soonest = Math.min(...this.#pools.map((pool) => pool.isOpen ? Infinity : pool.retryAt));
    if (soonest === Infinity)
      return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      if (this.#waiters.size > 0)
        this.#tryAll();
    }, Math.max(1, soonest - performance.now() + 1));
  }
  #resolveWaiters(found, isMeant) {
    for (const waiter of [...this.#waiters].filter(isMeant)) {
      this.#waiters.delete(waiter);
      waiter.finish(found);
    }
  }
}
var OPENING_WAIT_MS = 250, OPENING_LOOK_MS = 10;
var init_nodes = __esm(() => {
  init_random();
  init_errors2();
  init_node_pool();
});

// src/client/transport/open-calls.ts
import { AsyncLocalStorage } from "node:async_hooks";

class OpenCalls {
  #context = new AsyncLocalStorage;
  #calls = new Set;
  #timeoutMs;
  #isClosing = false;
  #onEmpty = null;
  constructor(timeoutMs) {
    this.#timeoutMs = timeoutMs;
  }
  get current() {
    if (this.#calls.size === 0)
      return;
    const call = this.#context.getStore();
    return call !== undefined && this.#calls.has(call) ? call : undefined;
  }
  get enclosing() {
    return enclosing(this.current);
  }
  get isIdle() {
    return this.#calls.size === 0;
  }
  get refusesRequests() {
    return this.#isClosing && this.current === undefined;
  }
  run(options, steps, scope = "request") {
    return this.refusesRequests ? steps() : this.resume(options, steps, scope);
  }
  async resume(options, steps, scope = "request") {
    const idleMsMax = options?.timeoutMs ?? this.#timeoutMs;
    const drainMsMax = scope === "call" ? idleMsMax : Number.POSITIVE_INFINITY;
    const parent = this.current;
    const call = { parent, drainMsMax, idleMsMax, idleMs: 0, requestCount: 0, onAbandoned: null };
    this.#calls.add(call);
    try {
      return await this.#context.run(call, steps);
    } finally {
      this.#remove(call);
    }
  }
  requesting(request) {
    const call = this.current;
    return call === undefined ? request : counted(call, request);
  }
  onAbandoned(release) {
    const call = this.current;
    if (call !== undefined)
      call.onAbandoned = release;
  }
  grantGrace(ms, onBegin) {
    const call = this.current;
    if (call !== undefined)
      call.grace = { ms, onBegin };
  }
  noteCloser() {
    for (const call of this.enclosing)
      call.idleMsMax = Math.min(call.idleMsMax, CLOSER_IDLE_MS);
  }
  async drained() {
    this.#isClosing = true;
    if (this.#calls.size === 0)
      return;
    let checkCount = 0;
    const timer = setInterval(() => this.#abandonOverdue(++checkCount * CHECK_MS), CHECK_MS);
    await new Promise((resolve) => {
      this.#onEmpty = resolve;
    });
    clearInterval(timer);
  }
  #abandonOverdue(drainMs) {
    for (const call of this.#calls) {
      if (call.requestCount === 0)
        call.idleMs += CHECK_MS;
      if (call.idleMs <= call.idleMsMax && drainMs <= call.drainMsMax)
        continue;
      const { grace } = call;
      if (grace === undefined) {
        call.onAbandoned?.();
        this.#remove(call);
      } else {
        Object.assign(call, { grace: undefined, drainMsMax: drainMs + grace.ms, idleMsMax: grace.ms, idleMs: 0 });
        this.#context.run(call, grace.onBegin);
      }
    }
  }
  #remove(call) {
    call.parent = undefined;
    call.onAbandoned = null;
    call.grace = undefined;
    if (!this.#calls.delete(call) || this.#calls.size > 0)
      return;
    if (!("Bun" in globalThis))
      this.#context.disable();
    this.#onEmpty?.();
  }
}
async function counted(call, request) {
  const calls = enclosing(call);
  countRequest(calls, 1);
  try {
    return await request;
  } finally {
    countRequest(calls, -1);
  }
}
function enclosing(innermost) {
  const calls = [];
  for (let call = innermost;call !== undefined; call = call.parent)
    calls.push(call);
  return calls;
}
function countRequest(calls, change) {
  for (const call of calls) {
    call.requestCount += change;
    call.idleMs = 0;
  }
}
var CHECK_MS = 50, CLOSER_IDLE_MS = 300;
var init_open_calls = () => {};

// src/client/transport/outer-calls.ts
import { AsyncLocalStorage as AsyncLocalStorage2 } from "node:async_hooks";

class OuterCalls {
  begin(onCall) {
    const guard = { owner: this, outer: innermost(), buckets: new Set, onCall };
    running.add(guard.buckets);
    return guard;
  }
  guard(guard, work) {
    return context.run(guard, work);
  }
  end(guard) {
    if (running.delete(guard.buckets) && running.size === 0 && !("Bun" in globalThis))
      context.disable();
  }
  outside(work) {
    return this.isGuarded ? context.run(this.#withoutOwn(innermost()), work) : work();
  }
  get isGuarded() {
    return this.#own !== undefined;
  }
  noteCall() {
    for (let guard = innermost();guard !== undefined; guard = runningFrom(guard.outer))
      guard.onCall();
  }
  noteRead(bucket) {
    if (running.size === 0)
      return;
    this.noteCall();
    this.#own?.buckets.add(bucket);
  }
  refuseWrite() {
    if (running.size === 0)
      return;
    if (this.isGuarded)
      throw outerWriteError();
    this.noteCall();
  }
  get isInFunction() {
    return innermost() !== undefined;
  }
  check(request, isRead) {
    const { type } = request;
    if (ON_KEYS.has(type) || isRead && OF_SETTINGS.has(type))
      return;
    if (!isRead || REPEATABLE_WRITES.has(type))
      this.refuseWrite();
    else if ("bucket" in request && !("queue" in request) && !OF_PAST.has(type))
      this.noteRead(request.bucket);
    else
      this.noteCall();
  }
  get #own() {
    let guard = innermost();
    while (guard !== undefined && guard.owner !== this)
      guard = runningFrom(guard.outer);
    return guard;
  }
  #withoutOwn(guard) {
    if (guard === undefined || guard.owner === this)
      return guard?.outer;
    return { ...guard, outer: this.#withoutOwn(runningFrom(guard.outer)) };
  }
}
function innermost() {
  return running.size === 0 ? undefined : runningFrom(context.getStore());
}
function runningFrom(first) {
  let guard = first;
  while (guard !== undefined && !running.has(guard.buckets))
    guard = guard.outer;
  return guard;
}
function outerWriteError() {
  return new InvalidArgumentError("a transaction's function cannot write through db, because each attempt would repeat the write and no rollback would undo it; use tx.bucket(…) or tx.queue(…), make the call after the transaction, or wrap it in tx.outside(() => …)");
}
var ON_KEYS, REPEATABLE_WRITES, OF_SETTINGS, OF_PAST, GUARDS, shared2, context, running;
var init_outer_calls = __esm(() => {
  init_errors2();
  ON_KEYS = new Set(["operation", "batch"]);
  REPEATABLE_WRITES = new Set(["createIndex", "clearJobs"]);
  OF_SETTINGS = new Set([
    "checkQueues",
    "setBucket",
    "listIndexes",
    "listSchemas",
    "explain"
  ]);
  OF_PAST = new Set(["readAt", "countAt"]);
  GUARDS = Symbol.for("envelopedb.guards");
  shared2 = globalThis;
  shared2[GUARDS] ??= { context: new AsyncLocalStorage2, running: new Set };
  ({ context, running } = shared2[GUARDS]);
});

// src/client/transport/call-deadline.ts
function onAbort(signal, run) {
  const listeners = known.get(signal) ?? listenTo(signal);
  listeners.runs.add(run);
  return () => {
    if (!listeners.runs.delete(run) || listeners.runs.size > 0)
      return;
    signal.removeEventListener("abort", listeners.heard);
    known.delete(signal);
  };
}
function listenTo(signal) {
  const runs = new Set;
  const heard = () => {
    for (const run of [...runs])
      run();
  };
  const listeners = { runs, heard };
  signal.addEventListener("abort", heard);
  known.set(signal, listeners);
  return listeners;
}

class CallDeadline {
  over = null;
  signal;
  timeoutMs;
  traceparent;
  nodes;
  #endsAt;
  #timer;
  #unlisten;
  onEnd = null;
  constructor(timeoutMs, signal, traceparent, nodes) {
    this.nodes = nodes;
    this.traceparent = traceparent;
    this.signal = signal;
    this.timeoutMs = timeoutMs;
    this.#endsAt = performance.now() + timeoutMs;
    this.#timer = setTimeout(() => this.#timeOut(), timeoutMs);
    this.#unlisten = signal === null ? NOTHING : onAbort(signal, () => this.#end("abort"));
    if (signal?.aborted === true)
      this.#end("abort");
  }
  get remainingMs() {
    return Math.max(1, Math.ceil(this.#endsAt - performance.now()));
  }
  until(start) {
    if (this.over !== null)
      return Promise.resolve(null);
    return new Promise((resolve) => {
      this.onEnd = () => resolve(null);
      start((value) => {
        this.onEnd = null;
        resolve(value);
      });
    });
  }
  race(promise) {
    if (this.over !== null)
      return Promise.race([promise, null]);
    return new Promise((resolve, reject) => {
      this.onEnd = () => resolve(null);
      promise.then(resolve, reject);
    });
  }
  async sleep(ms) {
    let timer;
    await this.until((finish) => {
      timer = setTimeout(() => finish(true), ms);
    });
    clearTimeout(timer);
  }
  release() {
    clearTimeout(this.#timer);
    this.#unlisten();
  }
  #timeOut() {
    const lateMs = performance.now() - this.#endsAt;
    if (lateMs < PAUSE_MS_MIN)
      this.#end("timeout");
    else
      this.#timer = setTimeout(() => this.#end("timeout"), Math.min(lateMs, GRACE_MS_MAX));
  }
  #end(why) {
    if (this.over !== null)
      return;
    this.over = why;
    const run = this.onEnd;
    this.onEnd = null;
    run?.();
  }
}
var known, PAUSE_MS_MIN = 100, GRACE_MS_MAX = 1000, NOTHING = () => {
  return;
};
var init_call_deadline = __esm(() => {
  known = new WeakMap;
});

// src/core/bytes/crc16.ts
function crc16(bytes, start, end) {
  let crc = 0;
  for (let i = start;i < end; i++)
    crc = crc << 8 & 65535 ^ TABLE2[crc >>> 8 ^ bytes[i]];
  return crc;
}
var POLYNOMIAL = 4129, TABLE2;
var init_crc16 = __esm(() => {
  TABLE2 = Uint16Array.from({ length: 256 }, (_, byte) => {
    let crc = byte << 8;
    for (let bit = 0;bit < 8; bit++)
      crc = (crc & 32768) === 0 ? crc << 1 : crc << 1 ^ POLYNOMIAL;
    return crc;
  });
});

// src/core/bytes/murmur3.ts
function murmur3(bytes, start, end, seed) {
  let hash = seed | 0;
  const blockEnd = start + (end - start & ~3);
  for (let i = start;i < blockEnd; i += 4) {
    let block = bytes[i] | bytes[i + 1] << 8 | bytes[i + 2] << 16 | bytes[i + 3] << 24;
    block = Math.imul(block, C1);
    block = block << 15 | block >>> 17;
    hash ^= Math.imul(block, C2);
    hash = hash << 13 | hash >>> 19;
    hash = Math.imul(hash, 5) + (3864292196 | 0) | 0;
  }
  const tail = end - start & 3;
  if (tail > 0) {
    let block = bytes[blockEnd];
    if (tail > 1)
      block |= bytes[blockEnd + 1] << 8;
    if (tail > 2)
      block |= bytes[blockEnd + 2] << 16;
    block = Math.imul(block, C1);
    block = block << 15 | block >>> 17;
    hash ^= Math.imul(block, C2);
  }
  hash ^= end - start;
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 2246822507);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 3266489909);
  return (hash ^ hash >>> 16) >>> 0;
}
var C1, C2 = 461845907;
var init_murmur3 = __esm(() => {
  C1 = 3432918353 | 0;
});

// src/core/token-table.ts
function slotOf(bytes, start, end) {
  const open = indexOf(OPEN_BRACE, bytes, start, end);
  if (open < end) {
    const close = indexOf(CLOSE_BRACE, bytes, open + 1, end);
    if (close < end && close > open + 1)
      return crc16(bytes, open + 1, close) & SLOT_COUNT - 1;
  }
  return crc16(bytes, start, end) & SLOT_COUNT - 1;
}
function shardOfSlot(slot, width) {
  return slot * width >>> SLOT_BITS;
}
function indexOf(byte, bytes, start, end) {
  let at = start;
  while (at < end && bytes[at] !== byte)
    at++;
  return at;
}

class TokenTable {
  pointsPerShard;
  #rings = [];
  constructor(pointsPerShard = POINTS_PER_SHARD) {
    this.pointsPerShard = pointsPerShard;
  }
  shardOf(place, bytes, start, end) {
    const { seed, shard, width } = place;
    if (shard !== null)
      return shard;
    if (width === 1)
      return 0;
    if (place.hasSlots)
      return shardOfSlot(slotOf(bytes, start, end), width);
    const ring = this.#rings[width] ?? this.#newRing(width);
    const open = indexOf(OPEN_BRACE, bytes, start, end);
    if (open < end) {
      const close = indexOf(CLOSE_BRACE, bytes, open + 1, end);
      if (close < end && close > open + 1)
        return ring.ownerOf(murmur3(bytes, open + 1, close, seed));
    }
    return ring.ownerOf(murmur3(bytes, start, end, seed));
  }
  #newRing(width) {
    const ring = new TokenRing(width, this.pointsPerShard);
    this.#rings[width] = ring;
    return ring;
  }
}

class TokenRing {
  #points;
  #owners;
  #firstPoints = new Uint32Array(1 << SECTOR_BITS);
  constructor(width, pointsPerShard) {
    assert(width >= 1 && pointsPerShard >= 1, "a ring has shards, and points of each");
    const points = [];
    for (let shard = 0;shard < width; shard++) {
      for (let point = 0;point < pointsPerShard; point++) {
        const name = utf8(`shard/${shard}/${point}`);
        points.push({ token: murmur3(name, 0, name.length, 0), shard });
      }
    }
    points.sort((a, b) => a.token - b.token || a.shard - b.shard);
    this.#points = Uint32Array.from(points, (point) => point.token);
    this.#owners = Uint16Array.from(points, (point) => point.shard);
    for (let sector = 0, point = 0;sector < this.#firstPoints.length; sector++) {
      while (point < points.length && this.#points[point] >>> 32 - SECTOR_BITS < sector)
        point++;
      this.#firstPoints[sector] = point;
    }
  }
  ownerOf(token) {
    const points = this.#points;
    let point = this.#firstPoints[token >>> 32 - SECTOR_BITS];
    while (point < points.length && points[point] < token)
      point++;
    return this.#owners[point === points.length ? 0 : point];
  }
}
var POINTS_PER_SHARD = 64, SECTOR_BITS = 12, SLOT_BITS = 14, SLOT_COUNT, OPEN_BRACE = 123, CLOSE_BRACE = 125;
var init_token_table = __esm(() => {
  init_assert();
  init_bytes();
  init_crc16();
  init_murmur3();
  SLOT_COUNT = 1 << SLOT_BITS;
});

// src/client/transport/routes.ts
class Routes {
  #ask;
  #places = new Map;
  #reports = new Map;
  #leaders = [];
  #topology = null;
  #tokens = null;
  #ringEpoch = 0;
  #quorumBuckets = new Set;
  #localReads = new Set;
  #localWrites = new Set;
  constructor(ask) {
    this.#ask = ask;
  }
  learn(topology, node) {
    if (topology.moveCount !== this.#topology?.moveCount)
      for (const known of this.#places.values())
        known.askedAt = Number.NEGATIVE_INFINITY;
    this.#topology = topology;
    const { shardCount, pointsPerShard, ring, members } = topology;
    const leaders = topology.leaders.map((position) => members[position]?.name);
    this.#reports.delete(node);
    this.#reports.set(node, leaders);
    this.#chooseLeaders();
    if (ring.epoch >= this.#ringEpoch) {
      this.#ringEpoch = ring.epoch;
      this.#quorumBuckets = new Set(ring.buckets);
      this.#localReads = new Set(ring.localReads);
      this.#localWrites = new Set(ring.localWrites);
    }
    const isDrawn = pointsPerShard >= 1 && shardCount * pointsPerShard <= POINTS_DRAWN_MAX;
    if (!isDrawn)
      this.#tokens = null;
    else if (this.#tokens?.pointsPerShard !== pointsPerShard)
      this.#tokens = new TokenTable(pointsPerShard);
  }
  forget(node) {
    if (this.#reports.delete(node))
      this.#chooseLeaders();
  }
  get shardCount() {
    return this.#topology?.shardCount ?? 1;
  }
  isQuorum(bucket) {
    return this.#quorumBuckets.size > 0 && this.#quorumBuckets.has(bucket);
  }
  isLocal(bucket, level, isWrite) {
    if (level !== undefined)
      return parseLevel(level) === "local_quorum";
    return (isWrite ? this.#localWrites : this.#localReads).has(bucket);
  }
  leaderOf(bucket, key) {
    const shard = this.shardOf(bucket, key);
    return shard === null ? null : this.leaderOfShard(shard);
  }
  leaderOfAll(bucket) {
    if (this.isQuorum(bucket))
      return null;
    if (this.shardCount === 1)
      return this.leaderOfShard(0);
    const place = this.#placeOf(bucket);
    return place === null || place.shard === null && place.width > 1 ? null : this.leaderOfShard(place.shard ?? 0);
  }
  shardOf(bucket, key) {
    if (this.#tokens === null)
      return null;
    if (this.shardCount === 1)
      return 0;
    const place = this.#placeOf(bucket);
    return place === null || place.width > this.shardCount ? null : this.#tokens.shardOf(place, key, 0, key.length);
  }
  leaderOfShard(shard) {
    return this.#leaders[shard] ?? null;
  }
  #chooseLeaders() {
    const members = new Set(this.#topology?.members.map(({ name }) => name));
    const reports = [...this.#reports].flatMap(([node, leaders]) => members.has(node) ? [leaders] : []).reverse();
    const shardCount = Math.max(0, ...reports.map(({ length }) => length));
    this.#leaders = Array.from({ length: shardCount }, (_, shard) => mostNamed(reports.flatMap((leaders) => leaders.slice(shard, shard + 1))));
  }
  #placeOf(bucket) {
    const now = performance.now();
    const known = this.#places.get(bucket);
    if (known !== undefined && now - known.askedAt < PLACE_AGE_MS_MAX)
      return known.place;
    const entry = known ?? { place: null, askedAt: now };
    entry.askedAt = now;
    this.#places.set(bucket, entry);
    this.#ask(bucket).then((place) => {
      if (entry.askedAt > now)
        return;
      entry.place = place;
      if (place === null)
        this.#places.delete(bucket);
    });
    return entry.place;
  }
}
function mostNamed(names) {
  const votes = new Map;
  for (const name of names)
    votes.set(name, (votes.get(name) ?? 0) + 1);
  const most = Math.max(...votes.values());
  return names.find((name) => name !== undefined && votes.get(name) === most);
}
var PLACE_AGE_MS_MAX = 60000, POINTS_DRAWN_MAX;
var init_routes = __esm(() => {
  init_levels();
  init_token_table();
  POINTS_DRAWN_MAX = 256 * 1024;
});

// src/core/sessions.ts
var SESSION_WINDOW = 128;

// src/client/transport/sessions.ts
class Sessions {
  #calls;
  #ttlMs;
  #sessions = [];
  #retired = new Set;
  #waiters = new Set;
  #isOpening = false;
  #refusal = null;
  constructor(calls, ttlMs) {
    this.#calls = calls;
    this.#ttlMs = ttlMs;
  }
  async acquire(deadline) {
    const claim = this.claim();
    if (claim !== null)
      return claim;
    let waiter = null;
    const outcome = await deadline.until((finish) => {
      waiter = finish;
      this.#waiters.add(waiter);
      this.#openAnother();
    });
    if (waiter !== null)
      this.#waiters.delete(waiter);
    return outcome;
  }
  lateError(deadline) {
    return deadlineError(deadline, false, this.#refusal);
  }
  release({ session, once }) {
    session.busy[once.sequence % SESSION_WINDOW] = 0;
    session.busyCount -= 1;
    if (this.#retired.has(session))
      this.#closeIfDone(session);
    this.#serve();
  }
  gone(session) {
    if (this.#sessions.includes(session))
      this.#retired.add(session);
    this.#sessions = this.#sessions.filter((other) => other !== session);
  }
  async close() {
    const sessions = [...this.#sessions, ...this.#retired];
    this.#sessions = [];
    this.#retired.clear();
    await Promise.all(sessions.map((session) => this.#calls.close(session.number)));
  }
  claim() {
    this.#retireOld();
    for (const session of this.#sessions) {
      const sequence = session.nextSequence;
      const place = sequence % SESSION_WINDOW;
      if (session.busy[place] !== 0)
        continue;
      session.busy[place] = 1;
      session.busyCount += 1;
      session.nextSequence += 1;
      return { session, once: { session: session.number, sequence } };
    }
    return null;
  }
  #retireOld() {
    const oldest = performance.now() - this.#ttlMs / 2;
    if (!this.#sessions.some((session) => session.openedAt < oldest))
      return;
    const old = this.#sessions.filter((session) => session.openedAt < oldest);
    this.#sessions = this.#sessions.filter((session) => session.openedAt >= oldest);
    for (const session of old) {
      this.#retired.add(session);
      this.#closeIfDone(session);
    }
  }
  #closeIfDone(session) {
    if (session.busyCount > 0)
      return;
    this.#retired.delete(session);
    this.#calls.close(session.number);
  }
  #serve() {
    for (const waiter of this.#waiters) {
      const claim = this.claim();
      if (claim === null) {
        this.#openAnother();
        return;
      }
      this.#waiters.delete(waiter);
      waiter(claim);
    }
  }
  #openAnother() {
    if (this.#isOpening || this.#sessions.length >= SESSIONS_MAX)
      return;
    this.#isOpening = true;
    const openedAt = performance.now();
    const onRetry = (error) => {
      if (error.retry === "safe")
        this.#refusal = error;
    };
    this.#calls.open(onRetry).then((number) => {
      this.#isOpening = false;
      this.#refusal = null;
      const endsAt = openedAt + this.#ttlMs;
      const busy = new Uint8Array(SESSION_WINDOW);
      this.#sessions.push({ number, openedAt, endsAt, nextSequence: 1, busy, busyCount: 0 });
      this.#serve();
    }, (error) => {
      this.#isOpening = false;
      if (error.code === "DEADLINE_EXCEEDED" && this.#waiters.size > 0)
        return this.#serve();
      this.#refusal = null;
      const waiters = [...this.#waiters];
      this.#waiters.clear();
      for (const waiter of waiters)
        waiter(error);
    });
  }
}
var SESSIONS_MAX = 16;
var init_sessions = __esm(() => {
  init_retry_policy();
});

// src/client/transport/retrying-caller.ts
var exports_retrying_caller = {};
__export(exports_retrying_caller, {
  RetryingCaller: () => RetryingCaller,
  bucketRead: () => bucketRead,
  expected: () => expected,
  plainCall: () => plainCall
});
function plainCall(kind, request, node = null) {
  return { kind, byteCount: 0, leader: () => node, request: (deadlineMs) => ({ ...request, deadlineMs }) };
}
function bucketRead({ nodes, routes }, request) {
  return { ...plainCall("read", request), leader: () => nodes.forQueries(routes.leaderOfAll(request.bucket)) };
}

class RetryingCaller {
  closedBy = null;
  heldPops = new HeldPops;
  outerCalls = new OuterCalls;
  writeCounts = new Map;
  settings;
  routes;
  nodes;
  sessions;
  admission;
  openCalls;
  #retrying;
  #closing = new AbortController;
  #closed = null;
  constructor(settings, open, retrying) {
    this.#retrying = retrying;
    this.settings = settings;
    this.admission = new CallLimiter(settings);
    this.openCalls = new OpenCalls(settings.timeoutMs);
    this.routes = new Routes((bucket) => this.#askPlace(bucket));
    this.nodes = new Nodes(settings, open, this.routes);
    this.sessions = new Sessions({ open: (onRetry) => this.#openSession(onRetry), close: (session) => this.#closeSession(session) }, settings.sessionTtlMs);
  }
  static async connect(settings, open, retrying) {
    const caller = new RetryingCaller(settings, open, retrying);
    const timeoutMs = settings.connectTimeoutMs;
    const deadline = caller.deadline({ timeoutMs });
    const found = await caller.nodes.wait(deadline, true).finally(() => deadline.release());
    if (found !== null && !(found instanceof Error))
      return caller;
    await caller.close();
    throw found ?? new UnavailableError(`no node has greeted within ${timeoutMs} ms`);
  }
  get isClosed() {
    return this.openCalls.refusesRequests;
  }
  get isClosing() {
    return this.#closed !== null;
  }
  closedError() {
    return new ShuttingDownError(`the database was closed ${CLOSINGS[this.closedBy ?? "close"]}`);
  }
  get closing() {
    return this.#closing.signal;
  }
  deadline({ timeoutMs, signal, traceparent }) {
    if (timeoutMs !== undefined)
      refuseEndless("timeoutMs", timeoutMs);
    if (signal != null && typeof signal.addEventListener !== "function") {
      throw new InvalidArgumentError("signal is an AbortSignal");
    }
    return new CallDeadline(timeoutMs ?? this.settings.timeoutMs, signal ?? null, traceparent, this.nodes);
  }
  perform(call, options, types) {
    return this.openCalls.requesting(this.#perform(call, options, types));
  }
  async #perform(call, options, types) {
    if (this.isClosed)
      throw this.closedError();
    if (this.outerCalls.isInFunction)
      this.outerCalls.check(call.request(0, null), call.kind === "read");
    if (call.kind === "admin")
      this.heldPops.release();
    const deadline = this.deadline(options);
    let isAdmitted = false;
    try {
      isAdmitted = this.admission.enters(call.byteCount) || await this.admission.waits(call.byteCount, deadline);
      if (!isAdmitted)
        throw deadlineError(deadline, false, null);
      const reply = await (call.kind === "write" && this.settings.exactlyOnce && call.isQuorum !== true ? this.#performOnce(call, deadline) : this.#attempts(call, null, deadline));
      return expected(reply, types);
    } finally {
      deadline.release();
      if (isAdmitted)
        this.admission.leave(call.byteCount);
    }
  }
  performWait(call, deadline) {
    return this.#attempts(call, null, deadline);
  }
  async channel(leader, avoided, deadline) {
    return this.nodes.channelTo(leader, avoided) ?? await this.#anyChannel(deadline, null);
  }
  leveledFor(channel, request, isWrite) {
    const { bucket, level } = request;
    if (!this.routes.isQuorum(bucket) || this.nodes.isNear(channel.node))
      return request;
    return this.routes.isLocal(bucket, level, isWrite) ? { ...request, level: "quorum" } : request;
  }
  close(last) {
    this.#closed ??= this.#close(last);
    return this.#closed;
  }
  async #close(last) {
    this.heldPops.release();
    this.#closing.abort();
    await this.openCalls.drained();
    await this.admission.drained();
    await last?.();
    await this.sessions.close();
    this.nodes.close(() => this.closedError());
  }
  async #performOnce(call, deadline) {
    for (;; ) {
      const claim = await this.sessions.acquire(deadline);
      if (claim === null)
        throw this.sessions.lateError(deadline);
      if (claim instanceof Error)
        throw claim;
      try {
        return await this.#attempts(call, claim, deadline);
      } catch (cause) {
        if (!(cause instanceof SessionLost))
          throw cause;
        this.sessions.gone(claim.session);
      } finally {
        this.sessions.release(claim);
      }
    }
  }
  async #attempts(call, claim, deadline) {
    const isRepeatable = call.kind === "read" || claim !== null;
    let avoided = null;
    let doubt = null;
    let last = null;
    let refusers;
    let next = null;
    for (let attempt = 0;; attempt++) {
      const channel = (attempt === 0 ? call.firstChannel : null) ?? this.nodes.channelTo(next ?? call.leader(), avoided) ?? await this.#anyChannel(deadline, doubt);
      let request = call.request(deadline.remainingMs, claim?.once ?? null);
      if (request.type === "operation" || request.type === "batch" || request.type === "count")
        request = this.leveledFor(channel, request, call.kind !== "read");
      const outcome = await exchange(call, channel, request, deadline);
      if (outcome.kind === "late") {
        const isLeftOpen = call.kind !== "read" && (doubt !== null || outcome.wasSent);
        throw deadlineError(deadline, isLeftOpen, last);
      }
      const verdict = judge(call.failsAsWhole === true ? asWhole(outcome) : outcome, isRepeatable);
      if (verdict.kind === "done")
        return verdict.reply;
      const { error } = verdict;
      if (error.code === "SESSION_GONE" && claim !== null && doubt === null)
        throw new SessionLost;
      if (verdict.kind === "failed")
        throw lastError(error, doubt);
      if (verdict.kind === "again" && verdict.inDoubt && call.kind !== "read")
        doubt = error;
      if (claim !== null && performance.now() > claim.session.endsAt)
        throw lastError(error, doubt);
      last = error;
      avoided = channel;
      this.#retrying?.(error, channel);
      call.onRetry?.(error);
      if (call.isQuorum === true && error.code === "NO_QUORUM") {
        refusers = (refusers ?? new Set).add(channel.node);
        next = await this.nodes.otherThan(refusers, deadline);
        if (next === null)
          throw error;
      } else
        await deadline.sleep(this.nodes.pauseMs(attempt));
      if (deadline.over !== null)
        throw deadlineError(deadline, doubt !== null, last);
    }
  }
  async #anyChannel(deadline, doubt) {
    const found = await this.nodes.wait(deadline, false);
    if (found === null)
      throw deadlineError(deadline, doubt !== null, doubt);
    if (!(found instanceof Error))
      return found;
    throw lastError(found, doubt);
  }
  async #askPlace(bucket) {
    try {
      const { buckets, layouts } = await this.#ask({ type: "describeBucket", bucket, countKeys: false }, this.settings.timeoutMs, "buckets");
      const [found] = buckets;
      if (found === undefined)
        return null;
      const { width, slots } = layouts[0];
      return { seed: found.seed, shard: found.shard ?? null, width, hasSlots: slots };
    } catch (cause) {
      if (cause instanceof EnvelopeError)
        return null;
      throw cause;
    }
  }
  async #openSession(onRetry) {
    const { sessionTtlMs: ttlMs, timeoutMs } = this.settings;
    return (await this.#ask({ type: "openSession", ttlMs }, timeoutMs, "session", onRetry)).session;
  }
  async #closeSession(session) {
    try {
      await this.#ask({ type: "closeSession", session }, SESSION_CLOSE_MS, "done");
    } catch (cause) {
      if (!(cause instanceof EnvelopeError))
        throw cause;
    }
  }
  async #ask(request, timeoutMs, type, onRetry) {
    const deadline = this.deadline({ timeoutMs });
    try {
      const reply = await this.#attempts({ ...plainCall("read", request), onRetry }, null, deadline);
      return expected(reply, [type]);
    } finally {
      deadline.release();
    }
  }
}
function asWhole(outcome) {
  if (outcome.kind !== "reply" || outcome.reply.type !== "results")
    return outcome;
  const reply = outcome.reply.results.find((one) => one.type === "error" && one.code !== "TOO_LARGE" && one.code !== "WRONGTYPE" && one.version === undefined);
  return reply === undefined ? outcome : { kind: "reply", reply };
}
async function exchange(call, channel, request, deadline) {
  if (deadline.over !== null)
    return { kind: "late", wasSent: false };
  let id = 0;
  const outcome = await deadline.until((finish) => {
    const sink = {
      traceparent: deadline.traceparent,
      replied: (reply) => finish({ kind: "reply", reply }),
      lost: (reason, wasSent) => finish({ kind: "lost", reason, wasSent })
    };
    id = call.send === undefined ? channel.send(request, sink) : call.send(channel, request, sink);
  });
  return outcome ?? { kind: "late", wasSent: channel.drop(id) };
}
function expected(reply, types) {
  if (types.some((type) => type === reply.type))
    return reply;
  throw new ProtocolError(`the node answers with ${reply.type}, where it should be ${types.join(" or ")}`);
}
var SESSION_CLOSE_MS = 1000, CLOSINGS, SessionLost;
var init_retrying_caller = __esm(() => {
  init_errors();
  init_call_limiter();
  init_errors2();
  init_held_pops();
  init_nodes();
  init_open_calls();
  init_outer_calls();
  init_call_deadline();
  init_retry_policy();
  init_routes();
  init_sessions();
  init_settings();
  CLOSINGS = {
    close: "by close(); finish all calls before that, or open or connect again",
    using: "at the end of the block or module that declares it with `await using`; if it is needed later, as by the handlers of a web server, declare it with `const`",
    replace: "by a later open with `replace: true`; use the database that this call has returned"
  };
  SessionLost = class SessionLost extends Error {
  };
});

// src/client/conflicts.ts
function locatedConflict(cause, key, step) {
  if (!(cause instanceof ConflictError))
    return cause;
  const of = step === null ? "" : `of step ${step} `;
  const message = `the condition ${of}on the key ${quotedKey(key)} does not hold; nothing was done`;
  return new ConflictError(message, cause.retry, cause.cause, keyText(key), step);
}
async function locatedBatchConflict(cause, calls, operations, options) {
  if (!(cause instanceof ConflictError))
    return cause;
  const guarded = operations.flatMap((operation, step) => "condition" in operation && operation.condition.kind !== "always" ? [{ key: operation.key, condition: operation.condition, step }] : []);
  const found = guarded.length === 1 ? guarded[0] : await firstUnmet(calls, guarded.slice(0, LOOKED_AT_MAX), options);
  return found === undefined ? cause : locatedConflict(cause, found.key, found.step);
}
async function firstUnmet(calls, guarded, options) {
  const looks = guarded.map(({ key, condition }) => {
    return { type: condition.kind === "value" ? "get" : "metadata", key, versioned: condition.kind === "version" };
  });
  try {
    const replies = await calls.batch(looks, false, { ...options, read: "linearizable" });
    return guarded.find(({ condition }, i) => !holds(condition, replies[i]));
  } catch (cause) {
    if (cause instanceof EnvelopeError)
      return;
    throw cause;
  }
}
function holds(condition, found) {
  if (found === undefined || found.type === "error")
    return true;
  switch (condition.kind) {
    case "always":
      return true;
    case "absent":
      return found.type === "absent";
    case "present":
      return found.type !== "absent";
    case "version":
      return found.type === "metadata" && found.version === condition.version;
    case "value":
      return found.type === "value" && compareBytes(found.value, condition.value) === 0;
  }
}
var LOOKED_AT_MAX = 64;
var init_conflicts = __esm(() => {
  init_bytes();
  init_errors();
  init_errors2();
  init_shown_bytes();
  init_keys();
});

// src/client/in-parallel.ts
async function inParallel(items, run) {
  const iterator = items[Symbol.iterator]();
  const failures = [];
  let isExhausted = false;
  const lane = async () => {
    while (failures.length === 0) {
      const next = iterator.next();
      isExhausted = next.done === true;
      if (next.done === true)
        return;
      try {
        await run(next.value);
      } catch (cause) {
        failures.push(cause);
      }
    }
  };
  const lanes = [];
  while (!isExhausted && lanes.length < PARALLEL_MAX)
    lanes.push(lane());
  await Promise.all(lanes);
  if (failures.length > 0)
    throw failures[0];
}
var PARALLEL_MAX = 256;

// src/client/stopped-midway.ts
function stoppedMidway(cause, retryIfSafe) {
  if (!(cause instanceof EnvelopeError))
    return cause;
  const message = cause.message.replace(NOTHING_DONE, "the earlier changes stay");
  return errorOf(cause.code, message, cause.retry === "safe" ? retryIfSafe : cause.retry, cause.cause);
}
var NOTHING_DONE;
var init_stopped_midway = __esm(() => {
  init_errors2();
  NOTHING_DONE = /(?<=[;,] )(?:nothing was \w+|it was not executed)/g;
});

// src/client/result-json.ts
function jsonFields(result) {
  return withToJson(result, fieldsAsJson);
}
function jsonItems(result) {
  if (!Array.isArray(result))
    return result;
  for (const item of result)
    jsonItems(item);
  return result.some((item) => typeof item === "bigint") ? withToJson(result, () => result.map(textIfBigint)) : result;
}
function jsonMap(map) {
  return withToJson(map, () => fieldsAsJson.call(Object.fromEntries(map)));
}
function jsonSet(set) {
  return withToJson(set, () => [...set]);
}
function jsonCounts(counts) {
  return withToJson(counts, () => {
    const sums = new Map;
    for (const [group, count] of counts)
      sums.set(nameOf(group), (sums.get(nameOf(group)) ?? 0) + count);
    return Object.fromEntries(sums);
  });
}
function jsonGroups(results) {
  return withToJson(results, () => {
    const fields = new Map;
    for (const [group, result] of results) {
      let name = nameOf(group);
      while (fields.has(name))
        name = JSON.stringify(name);
      fields.set(name, textIfBigint(result));
    }
    return Object.fromEntries(fields);
  });
}
function nameOf(group) {
  return group instanceof Date ? group.toJSON() : String(group);
}
function withToJson(result, value) {
  if (Array.isArray(result) || result.constructor === Object)
    Object.defineProperty(result, INSPECT, { value: plainCopy });
  return Object.defineProperty(result, "toJSON", { value, writable: true, configurable: true });
}
function plainCopy() {
  return Array.isArray(this) ? [...this] : { ...this };
}
function fieldsAsJson() {
  return Object.fromEntries(Object.entries(this).map(([name, value]) => [name, textIfBigint(value)]));
}
function textIfBigint(value) {
  return typeof value === "bigint" && !("toJSON" in BigInt.prototype) ? String(value) : value;
}
var INSPECT;
var init_result_json = __esm(() => {
  INSPECT = Symbol.for("nodejs.util.inspect.custom");
});

// src/client/batch.ts
class WriteBatch {
  #calls;
  #values;
  #steps = [];
  #amounts = [];
  #encodings = [];
  #isCommitted = false;
  constructor(calls, values) {
    this.#calls = calls;
    this.#values = values;
  }
  get size() {
    return this.#steps.length;
  }
  put(key, value, options = {}) {
    checkOptions("batch.put", options);
    const condition = wireCondition(options, this.#values);
    const expiry = wireExpiry(options);
    const put = { type: "put", key: keyBytes(key), value: EMPTY_BYTES, expiry, condition, returnOld: false };
    const operation = put;
    this.#add(put);
    try {
      const encoded = this.#values.encode(value);
      if (encoded instanceof Uint8Array)
        operation.value = encoded;
      else
        this.#awaitAtCommit(encoded.then((stored) => operation.value = stored));
    } catch (cause) {
      this.#awaitAtCommit(Promise.reject(cause));
    }
    return this;
  }
  delete(key, options = {}) {
    checkOptions("batch.delete", options);
    const condition = wireCondition(options, this.#values);
    const operation = { type: "delete", key: keyBytes(key), condition, returnOld: false };
    return this.#add(operation);
  }
  increment(key, by = 1, options = {}) {
    checkOptions("batch.increment", options);
    this.#refuseUnchecked("increment");
    this.#add(wireIncrement(key, by, options));
    this.#amounts[this.size - 1] = by;
    return this;
  }
  append(key, piece, unwanted) {
    refuseOptions("batch.append", unwanted);
    this.#refuseUnchecked("append");
    const value = pieceBytes(piece);
    const operation = { type: "append", key: keyBytes(key), value };
    return this.#add(operation);
  }
  check(key, condition) {
    checkOptions("batch.check", condition);
    const wire = wireCondition(condition, this.#values);
    if (wire.kind === "always")
      throw new InvalidArgumentError("a check needs a condition");
    const operation = { type: "check", key: keyBytes(key), condition: wire };
    return this.#add(operation);
  }
  async commit(given = {}) {
    const options = checkOptions("commit", given);
    const isAtomic = options.atomic === true;
    const results = await this.#calls.wholeWrite(options, (options) => this.#commit(options));
    if (!isAtomic && results.some(errorIn))
      throw batchError(results);
    return results;
  }
  async #commit({ atomic, ...options }) {
    if (this.#isCommitted)
      throw new InvalidArgumentError("the batch has been committed");
    this.#isCommitted = true;
    if (this.#encodings.length > 0)
      await Promise.all(this.#encodings);
    const operations = this.#steps;
    if (atomic === true) {
      const replies = await this.#atomically(operations, options);
      let last;
      return replies.map((reply, place) => {
        if (reply.type !== "done" || reply !== replies[place - 1])
          last = this.#resultOf(reply, place);
        return last;
      });
    }
    if (operations.some(({ type }) => type === "check")) {
      throw new InvalidArgumentError("a batch with a check is committed with `atomic: true`");
    }
    const keys = byKey(operations);
    if (keys.size === operations.length && this.#calls.mayGoTogether(operations))
      return this.#together(operations, options);
    const results = [];
    await inParallel(keys.values(), async (steps) => {
      for (const { operation, place } of steps)
        results[place] = await this.#alone(operation, place, options);
    });
    return results;
  }
  #refuseUnchecked(step) {
    if (!this.#values.hasSchema)
      return;
    throw new InvalidArgumentError(`the schema cannot check the result of ${step} in a batch; call bucket.${step}, also in db.transaction, or use a handle without the schema`);
  }
  #awaitAtCommit(encoding) {
    encoding.catch(() => {
      return;
    });
    this.#encodings.push(encoding);
  }
  #add(operation) {
    if (this.#isCommitted)
      throw new InvalidArgumentError("the batch has been committed");
    this.#steps.push(operation);
    return this;
  }
  async #atomically(operations, options) {
    try {
      return await this.#calls.batch(operations, true, options);
    } catch (cause) {
      throw await locatedBatchConflict(cause, this.#calls, operations, options);
    }
  }
  async #together(operations, options) {
    let replies;
    try {
      replies = await this.#calls.batch(operations, false, options, true);
    } catch (error) {
      if (error instanceof EnvelopeError)
        return operations.map(() => ({ kind: "failed", error }));
      throw error;
    }
    const results = replies.map((reply, place) => this.#resultOf(reply, place));
    const refused = [...replies.keys()].filter((place) => {
      const reply = replies[place];
      return reply.type === "error" && judge({ kind: "reply", reply }, false).kind !== "failed";
    });
    await inParallel(refused, async (place) => {
      results[place] = await this.#alone(operations[place], place, options);
    });
    return results;
  }
  async #alone(operation, place, options) {
    try {
      return this.#resultOf(await this.#calls.send(operation, true, options, ["done", "flag", "integer"]), place);
    } catch (cause) {
      const error = locatedConflict(cause, operation.key, place);
      if (error instanceof EnvelopeError)
        return { kind: "failed", error };
      throw error;
    }
  }
  #resultOf(reply, place) {
    switch (reply.type) {
      case "done":
        return withVersion({ kind: "done" }, reply.version);
      case "flag":
        return { kind: "deleted", existed: reply.value };
      case "integer": {
        const value = sumLike(this.#amounts[place] ?? 0n, reply.value);
        const result = withVersion({ kind: "number", value }, reply.version);
        return typeof value === "bigint" ? jsonFields(result) : result;
      }
      case "error":
        return { kind: "failed", error: errorFrom(reply) };
      default:
        throw new ProtocolError(`the node answers a write with ${reply.type}`);
    }
  }
}
function errorIn(result) {
  return result.kind === "failed" && !(result.error instanceof ConflictError) ? result.error : undefined;
}
function batchError(results) {
  const errors = results.map(errorIn);
  const cause = errors.find((error) => error?.retry === "unknown") ?? errors.find(Boolean);
  const doneCount = results.filter(({ kind }) => kind !== "failed").length;
  const problem = cause.message.replace(NOTHING_DONE, "this step changed nothing");
  const done = `${doneCount} of ${results.length} steps are done, as error.results shows`;
  const retry = cause.retry === "safe" && doneCount > 0 ? "unknown" : cause.retry;
  const message = `step ${errors.indexOf(cause)} of the batch failed: ${problem}; ${done}`;
  return Object.assign(errorOf(cause.code, message, retry, cause.cause), { results });
}
function withVersion(result, version) {
  return version === undefined ? result : Object.defineProperty(result, "version", { value: version });
}
function byKey(operations) {
  const keys = new Map;
  for (const [place, operation] of operations.entries()) {
    const name = murmur3(operation.key, 0, operation.key.length, 0);
    const known = keys.get(name);
    if (known === undefined)
      keys.set(name, [{ operation, place }]);
    else
      known.push({ operation, place });
  }
  return keys;
}
var init_batch = __esm(() => {
  init_bytes();
  init_murmur3();
  init_errors();
  init_conflicts();
  init_errors2();
  init_keys();
  init_known_options();
  init_retry_policy();
  init_stopped_midway();
  init_result_json();
});

// src/client/transport/caller-frames.ts
function callOrigin() {
  return mayCapture() ? new Error : null;
}
function mayCapture() {
  if (captures < 1) {
    if (++skippedCount % CALLS_PER_REFILL !== 1)
      return false;
    const nowMs = performance.now();
    captures = Math.min(CAPTURES_IN_BURST, captures + Math.max(0, nowMs - refilledMs) * CAPTURES_PER_MS);
    refilledMs = nowMs;
    if (captures < 1)
      return false;
    skippedCount = 0;
  }
  captures -= 1;
  return true;
}
function addCallerFrames(prototype, except = []) {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    const isAsync = value?.[Symbol.toStringTag] === "AsyncFunction";
    if (isAsync && !except.includes(name))
      addCallerFramesTo(prototype, name);
  }
}
function addCallerFramesTo(prototype, ...names) {
  for (const name of names) {
    const method = prototype[name];
    const value = function(...args) {
      const origin = callOrigin();
      const result = method.apply(this, args);
      if (result instanceof Promise)
        return awaited(result, origin);
      if (origin === null)
        return result;
      const other = result;
      return "then" in other ? framedQuery(other, origin) : framedItems(other, origin);
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}
async function* framedItems(items, origin) {
  try {
    yield* items;
  } catch (cause) {
    throw withFrames(cause, origin);
  }
}
async function awaited(result, origin) {
  try {
    return await result;
  } catch (cause) {
    throw withFrames(cause, origin);
  }
}
function framedQuery(query, origin) {
  const start = query.then.bind(query);
  const fail = (cause) => Promise.reject(withFrames(cause, origin));
  const value = (fulfilled, rejected) => start(null, fail).then(fulfilled, rejected);
  return Object.defineProperty(query, "then", { value, configurable: true });
}
function withFrames(cause, origin) {
  if (!(cause instanceof EnvelopeError))
    return cause;
  const { stack } = cause;
  if (typeof stack !== "string" || stack.length > STACK_LENGTH_MAX)
    return cause;
  const isFrame = (line) => FRAME.test(line);
  let frameCount = 0;
  const own = linesOf(stack).filter((line) => framed.has(cause) || !isFrame(line) || ++frameCount <= OWN_FRAMES_KEPT);
  const frames = linesOf(String((origin ?? new Error).stack)).filter(isFrame).slice(1);
  cause.stack = [...own, ...frames.filter((frame) => !own.includes(frame))].join(`
`);
  framed.add(cause);
  return cause;
}
function linesOf(stack) {
  return stack.split(`
`).map((line) => line.replace(/^(\s+at )([^()]+:\d+)$/, "$1<anonymous> ($2)"));
}
var CAPTURES_PER_MS = 0.5, CAPTURES_IN_BURST = 256, CALLS_PER_REFILL = 32, STACK_LENGTH_MAX = 8192, OWN_FRAMES_KEPT = 2, FRAME, framed, captures, refilledMs = 0, skippedCount = 0;
var init_caller_frames = __esm(() => {
  init_errors();
  FRAME = /^\s+at /;
  framed = new WeakSet;
  captures = CAPTURES_IN_BURST;
});

// src/core/pairs.ts
function pairsIn(items) {
  return Array.from({ length: items.length >> 1 }, (_, i) => [items[2 * i], items[2 * i + 1]]);
}

// src/core/text/scores.ts
function scoreOfText(text) {
  return text.trim() === "" ? Number.NaN : Number(text.replace(/^([+-]?)inf$/, "$1Infinity"));
}

// src/client/scan.ts
async function* scanPages(caller, request, options, decode) {
  const walk = new Walk(caller, request, options);
  try {
    for (let page = await walk.next();page !== null; page = await walk.next()) {
      yield decode?.(page.entries) ?? page.entries.map(withOwnKey);
    }
  } finally {
    walk.end();
  }
}
function withOwnKey(entry) {
  const { key, expiryMs, value, version, keyType } = entry;
  return (version ?? keyType) === undefined ? { key: key.slice(), expiryMs, value } : { ...entry, key: key.slice() };
}

class Walk {
  #caller;
  #options;
  #request;
  #stream = null;
  #isOver = false;
  constructor(caller, request, options) {
    this.#caller = caller;
    this.#request = request;
    this.#options = options;
  }
  async next() {
    if (this.#isOver)
      return null;
    const deadline = this.#caller.deadline(this.#options);
    try {
      const page = await this.#caller.openCalls.requesting(this.#page(deadline));
      this.#passed(page);
      return page;
    } finally {
      deadline.release();
    }
  }
  end() {
    this.#isOver = true;
    this.#stream?.end();
    this.#stream = null;
  }
  async #page(deadline) {
    let avoided = null;
    let last = null;
    const { nodes, routes } = this.#caller;
    const isQuorum = routes.isQuorum(this.#request.bucket);
    const refusers = new Set;
    let preferred = null;
    if (this.#stream === null)
      preferred = isQuorum ? nodes.nearNode() : nodes.forQueries(routes.leaderOfAll(this.#request.bucket));
    for (let attempt = 0;; attempt++) {
      const stream = this.#stream ?? await this.#open(preferred, avoided, deadline);
      const outcome = await stream.next(deadline);
      if (outcome === null)
        throw deadlineError(deadline, false, last);
      const verdict = judge(outcome, true);
      if (verdict.kind === "done")
        return pageOf(verdict.reply);
      this.#stream = null;
      if (verdict.kind === "failed")
        throw verdict.error;
      last = verdict.error;
      avoided = stream.channel;
      preferred = isQuorum ? nodes.nearNode() : null;
      if (isQuorum && last.code === "NO_QUORUM") {
        preferred = await nodes.otherThan(refusers.add(avoided.node), deadline);
        if (preferred === null)
          throw last;
      } else
        await deadline.sleep(nodes.pauseMs(attempt));
    }
  }
  async #open(preferred, avoided, deadline) {
    if (this.#caller.isClosed)
      throw this.#caller.closedError();
    const { nodes, settings } = this.#caller;
    const queue = ScanQueue.of(nodes);
    for (;; ) {
      const channel = (preferred === null ? null : nodes.channelThat((other) => other.node === preferred && hasRoom(other))) ?? nodes.channelThat((other) => other !== avoided && hasRoom(other)) ?? nodes.channelThat(hasRoom) ?? await this.#caller.channel(null, avoided, deadline).catch((cause) => {
        queue.wakeOne();
        throw cause;
      });
      const free = hasRoom(channel) ? channel : nodes.channelThat(hasRoom);
      if (free !== null) {
        const request = this.#caller.leveledFor(free, this.#request, false);
        this.#stream = new PageStream(free, request, deadline.traceparent, queue);
        return this.#stream;
      }
      await queue.wait(deadline, settings.waitingMax);
    }
  }
  #passed({ entries, isLast }) {
    const key = entries.at(-1)?.key.slice();
    const rest = key === undefined ? this.#request : restOfScan(this.#request, key, entries.length);
    if (isLast)
      this.#stream = null;
    if (isLast || rest === null)
      this.end();
    else
      this.#request = rest;
  }
}
function restOfScan(scan, lastKey, count) {
  if (lastKey === null || scan.limit > 0 && count >= scan.limit)
    return null;
  const bound = { key: lastKey, isInclusive: false };
  const limit = scan.limit === 0 ? 0 : scan.limit - count;
  return scan.isReverse ? { ...scan, limit, upper: bound } : { ...scan, limit, lower: bound };
}
function tooManyScans() {
  const limit = `${SCANS_OF_CONNECTION_MAX} scans are open, as many as a connection may have`;
  return new OverloadedError(`${limit}; leave a loop, or call \`return()\` of an iterator, before the next one`);
}
function hasRoom(channel) {
  return (openScans.get(channel) ?? 0) < SCANS_OF_CONNECTION_MAX;
}

class PageStream {
  channel;
  #id;
  #queue;
  #outcomes = [];
  #deliver = null;
  #isOwed = false;
  #isOver = false;
  constructor(channel, request, traceparent, queue) {
    this.#queue = queue;
    this.channel = channel;
    openScans.set(channel, (openScans.get(channel) ?? 0) + 1);
    this.#id = channel.send(request, {
      traceparent,
      replied: (reply) => this.#take({ kind: "reply", reply }),
      lost: (reason, wasSent) => this.#take({ kind: "lost", reason, wasSent })
    });
  }
  async next(deadline) {
    if (deadline.over !== null)
      return null;
    if (this.#isOwed)
      this.channel.grant(this.#id, 1);
    this.#isOwed = true;
    const ready = this.#outcomes.shift();
    if (ready !== undefined)
      return ready;
    const outcome = await deadline.until((finish) => {
      this.#deliver = finish;
    });
    this.#deliver = null;
    return outcome;
  }
  end() {
    this.channel.drop(this.#id);
    this.#over();
  }
  #over() {
    if (this.#isOver)
      return;
    this.#isOver = true;
    openScans.set(this.channel, (openScans.get(this.channel) ?? 1) - 1);
    this.#queue.wakeOne();
  }
  #take(outcome) {
    if (outcome.kind === "lost" || outcome.reply.type !== "page" || outcome.reply.isLast)
      this.#over();
    if (this.#deliver === null)
      this.#outcomes.push(outcome);
    else {
      this.#deliver(outcome);
      this.#deliver = null;
    }
  }
}
function pageOf(reply) {
  if (reply.type === "page")
    return reply;
  throw new ProtocolError(`the node answers a scan with ${reply.type}`);
}
function wireScan(bucket, options) {
  const { prefix, start, end, reverse, limit, keysOnly } = options;
  if (options.partition !== undefined)
    throw new InvalidArgumentError(NO_PARTITIONS);
  if (limit !== undefined && (!Number.isSafeInteger(limit) || limit < 1)) {
    throw new InvalidArgumentError("limit is a whole number from 1");
  }
  const first = prefix === undefined ? EMPTY_BYTES : rangeKey(prefix);
  const ends = Array.isArray(prefix) ? [concatBytes([first, Uint8Array.of(TUPLE_ESCAPE)])] : [];
  const [upper] = end === undefined ? ends : [rangeKey(end), ...ends].sort(compareBytes);
  return {
    type: "scan",
    deadlineMs: 0,
    bucket,
    prefix: first,
    lower: start === undefined ? null : { key: rangeKey(start), isInclusive: true },
    upper: upper === undefined ? null : { key: upper, isInclusive: false },
    isReverse: Boolean(reverse),
    keysOnly: Boolean(keysOnly),
    limit: limit ?? 0,
    pageEntries: 0,
    credits: PAGES_AHEAD
  };
}
var PAGES_AHEAD = 2, ScanQueue, openScans;
var init_scan = __esm(() => {
  init_bytes();
  init_levels();
  init_binary_format();
  init_tuple_format();
  init_errors2();
  init_keys();
  init_retry_policy();
  ScanQueue = class ScanQueue {
    static #ofOwner = new WeakMap;
    #waiters = new Set;
    static of(owner) {
      const queue = ScanQueue.#ofOwner.get(owner) ?? new ScanQueue;
      ScanQueue.#ofOwner.set(owner, queue);
      return queue;
    }
    async wait(deadline, waitingMax) {
      if (this.#waiters.size >= waitingMax)
        throw tooManyScans();
      let waiter = null;
      const isWoken = await deadline.until((finish) => {
        waiter = finish;
        this.#waiters.add(finish);
      });
      if (isWoken !== null)
        return;
      if (waiter === null || !this.#waiters.delete(waiter))
        this.wakeOne();
      throw deadline.over === "abort" ? deadlineError(deadline, false, null) : tooManyScans();
    }
    wakeOne() {
      const [first] = this.#waiters;
      if (first !== undefined && this.#waiters.delete(first))
        first(true);
    }
  };
  openScans = new WeakMap;
});

// src/client/key-calls.ts
class KeyCalls {
  bucket;
  caller;
  readMode;
  level;
  constructor(caller, bucket, { read, level } = {}) {
    this.caller = caller;
    this.bucket = checkedText(bucket);
    this.readMode = captured(read) ?? caller.settings.read;
    this.level = level;
  }
  get isQuorum() {
    return this.caller.routes.isQuorum(this.bucket);
  }
  get isInTransaction() {
    return false;
  }
  whole(given, steps) {
    const options = captured(given);
    return this.caller.openCalls.run(options, () => steps(options));
  }
  wholeWrite(given, steps) {
    return this.writing(() => this.whole(given, steps));
  }
  writing(steps) {
    return this.caller.outerCalls.isGuarded ? Promise.reject(outerWriteError()) : steps();
  }
  read(operation, options, ...types) {
    this.noteRead();
    this.caller.heldPops.release(operation.key);
    const { mode, staleMs } = wireMode(options.read ?? this.readMode);
    const { bucket, isQuorum } = this;
    const level = this.#levelOf(options);
    const isAnywhere = !isQuorum && (mode === "stale" || mode === "follower");
    const call = {
      kind: "read",
      isQuorum,
      byteCount: operation.key.length,
      leader: () => isAnywhere ? null : this.leaderOf(operation.key),
      request: (deadlineMs) => ({ type: "operation", deadlineMs, bucket, mode, staleMs, once: null, operation, level })
    };
    return this.caller.perform(call, options, types);
  }
  query(fields, options, type) {
    return this.caller.perform(bucketRead(this.caller, { bucket: this.bucket, ...fields }), options, [type]);
  }
  querySeries(run) {
    return run(this);
  }
  write(operation, options, ...types) {
    return this.send(operation, false, options, types);
  }
  send(operation, tellsVersion, options, types) {
    this.noteWrite();
    return this.transmit(operation, tellsVersion, options, types);
  }
  noteWrite() {
    this.guardWrite();
    const { writeCounts } = this.caller;
    writeCounts.set(this.bucket, (writeCounts.get(this.bucket) ?? 0) + 1);
  }
  guardWrite() {
    this.caller.outerCalls.refuseWrite();
  }
  noteRead() {
    this.caller.outerCalls.noteRead(this.bucket);
  }
  transmit(operation, tellsVersion, options, types) {
    this.caller.heldPops.release(operation.key);
    const { bucket, isQuorum } = this;
    const level = this.#levelOf(options);
    const call = {
      kind: "write",
      isQuorum,
      byteCount: bytesOf(operation),
      leader: () => this.leaderOf(operation.key),
      request: (deadlineMs, once) => ({
        type: "operation",
        deadlineMs,
        bucket,
        mode: "linearizable",
        staleMs: 0,
        once,
        operation,
        tellsVersion,
        level
      })
    };
    const reply = this.caller.perform(call, options, types);
    if (!isConditional(operation))
      return reply;
    return reply.catch((cause) => {
      throw locatedConflict(cause, operation.key, null);
    });
  }
  async batch(operations, isAtomic, options, tellsVersion = isAtomic) {
    const { mode, staleMs } = wireMode(options.read ?? this.readMode);
    const [first] = operations;
    if (first === undefined)
      return [];
    this.caller.heldPops.release();
    let byteCount = 0;
    for (const operation of operations)
      byteCount += bytesOf(operation);
    const { bucket, isQuorum } = this;
    const level = this.#levelOf(options);
    const kind = isAtomic || first.type === "put" ? "write" : "read";
    if (kind === "write")
      this.noteWrite();
    else
      this.noteRead();
    const call = {
      kind,
      isQuorum,
      ...kind === "read" && !isQuorum && { failsAsWhole: true },
      byteCount,
      leader: () => this.leaderOf(first.key),
      request: (deadlineMs, once) => {
        const batch = { type: "batch", deadlineMs, bucket, mode, staleMs, once, isAtomic, operations, level };
        return tellsVersion ? { ...batch, tellsVersion } : batch;
      }
    };
    return (await this.caller.perform(call, options, ["results"])).results;
  }
  mayGoTogether(_operations) {
    return false;
  }
  scanRequest(options) {
    this.noteRead();
    const { level = this.level, partition, ...range } = options;
    return { ...wireScan(this.bucket, range), level, partition };
  }
  requirePresent() {}
  readIntegrity(request, options, ...types) {
    this.requirePresent();
    const call = { ...plainCall("read", request), leader: () => this.leaderOf(EMPTY_BYTES) };
    return this.caller.perform(call, options, types);
  }
  leaderOf(key) {
    const { nodes, routes } = this.caller;
    return this.isQuorum ? nodes.nearNode(murmur3(key, 0, key.length, 0) >>> 0) : routes.leaderOf(this.bucket, key);
  }
  #levelOf({ level }) {
    return level ?? this.level;
  }
}
async function ask(caller, kind, request, options, type) {
  checkOptions("call", options);
  return caller.perform(plainCall(kind, request), options, [type]);
}
function argumentBytes(argument) {
  if (typeof argument === "number" || typeof argument === "bigint")
    return keyBytes(String(argument));
  if (typeof argument === "string" || argument instanceof Uint8Array)
    return keyBytes(argument);
  throw new InvalidArgumentError(`an argument is a string, a number, a bigint or bytes, not ${typeof argument}`);
}
function callResult(reply) {
  if (reply.type === "error")
    throw errorFrom(reply);
  if (reply.type === "list")
    return reply.items.map(callResult);
  if (reply.type === "value")
    return new Uint8Array(reply.value);
  return reply.type === "integer" ? reply.value : reply.type === "absent" ? null : true;
}
function isConditional(operation) {
  return "condition" in operation && operation.condition.kind !== "always";
}
function bytesOf(operation) {
  if (operation.type === "call")
    return operation.arguments.reduce((total, one) => total + one.length, operation.key.length);
  const isLong = operation.type === "put" || operation.type === "append";
  return operation.key.length + (isLong ? operation.value.length : 0);
}
var init_key_calls = __esm(() => {
  init_captured();
  init_bytes();
  init_murmur3();
  init_outer_calls();
  init_retry_policy();
  init_retrying_caller();
  init_codec();
  init_conflicts();
  init_errors2();
  init_keys();
  init_scan();
  init_known_options();
});

// src/client/collections/queue-taker.ts
function isFound(reply) {
  return reply.value === true;
}
function asOutcome(cause) {
  if (cause instanceof EnvelopeError)
    return cause;
  throw cause;
}
function unexecuted(cause) {
  if (!(cause instanceof EnvelopeError) || cause.retry !== "unknown")
    return cause;
  const code = cause.code === "UNKNOWN_OUTCOME" ? "UNAVAILABLE" : cause.code;
  const message = cause.message.replaceAll("; it may have been executed", "");
  return errorOf(code, `${message}; nothing was taken`, "safe", cause.cause);
}
var REQUEST_WAIT_MS = 30000, REPLY_MS = 1000, PAUSE_MS = 100, QueueTaker;
var init_queue_taker = __esm(() => {
  init_bytes();
  init_errors2();
  init_keys();
  init_known_options();
  init_call_deadline();
  init_caller_frames();
  QueueTaker = class QueueTaker {
    static {
      addCallerFrames(QueueTaker.prototype);
    }
    #place;
    #queue;
    #expected = 0;
    constructor(place, queue) {
      this.#place = place;
      this.#queue = queue;
    }
    async take(pop, given) {
      checkOptions("pop", given);
      const { calls, options } = this.#place;
      const { waitMs = 0, signal } = given;
      if (!(checkedDuration(waitMs, "waitMs") >= 0))
        throw new InvalidArgumentError("waitMs is a number from 0, or Infinity");
      if (calls.isInTransaction) {
        if (waitMs > 0)
          throw new InvalidArgumentError("a transaction cannot wait for an element");
        return this.#place.write(pop.name, pop.args ?? [], options);
      }
      if (waitMs === 0 && signal == null)
        return await this.#attempt(pop, options, options);
      const signals = [signal, options.signal].filter((one) => one != null);
      const ending = new AbortController;
      const stops = [...signals, calls.caller.closing].map((one) => {
        if (one.aborted)
          ending.abort(one.reason);
        return onAbort(one, () => ending.abort(one.reason));
      });
      try {
        return await this.#takeWithin(pop, performance.now() + waitMs, ending.signal);
      } finally {
        for (const stop of stops)
          stop();
      }
    }
    async #takeWithin(pop, endMs, signal) {
      const { caller } = this.#place.calls;
      const { signal: _, ...unabortable } = this.#place.options;
      while (!signal.aborted) {
        try {
          const taken = await this.#attempt(pop, { ...unabortable, signal }, unabortable);
          if (taken !== null || performance.now() >= endMs)
            return taken;
        } catch (cause) {
          if (!(cause instanceof EnvelopeError) || cause.retry !== "safe" || cause.code === "DISKFULL")
            throw cause;
          if (signal.aborted)
            break;
          if (performance.now() >= endMs)
            throw cause;
        }
        const waitMs = Math.max(1, Math.ceil(Math.min(endMs - performance.now(), REQUEST_WAIT_MS)));
        const deadline = caller.deadline({ timeoutMs: waitMs + REPLY_MS, signal });
        try {
          const outcome = await caller.performWait(this.#waitCall(pop), deadline).then(isFound, asOutcome);
          if (outcome === true)
            this.#expected = Math.max(this.#expected, 1);
          if (typeof outcome !== "boolean")
            await deadline.sleep(Math.min(PAUSE_MS, waitMs));
        } finally {
          deadline.release();
        }
      }
      if (caller.isClosing)
        throw caller.closedError();
      throw new CancelledError("the wait was aborted; nothing was taken", "safe", signal.reason);
    }
    #waitCall({ limit = 1 }) {
      const { calls, key } = this.#place;
      const { of, group = EMPTY_BYTES } = this.#queue;
      const announced = Number.isSafeInteger(limit) && limit > 0 ? limit : 0;
      const awaited = { type: "awaitElement", bucket: calls.bucket, key, of, group, limit: announced };
      return {
        kind: "read",
        byteCount: key.length,
        leader: () => calls.leaderOf(key),
        request: (deadlineMs) => ({ ...awaited, deadlineMs, waitMs: Math.max(1, deadlineMs - REPLY_MS) })
      };
    }
    async #attempt({ name, args = [], limit = 1 }, ofCount, ofPop) {
      const { calls, key, write } = this.#place;
      const { heldPops } = calls.caller;
      let popped = null;
      const send = () => {
        this.#expected -= limit;
        popped = write(name, args, ofPop);
        popped.catch(() => {
          return;
        });
      };
      if (this.#expected > 0 || !Number.isSafeInteger(limit) || limit < 0)
        send();
      else {
        const withdraw = heldPops.hold(key, send);
        const look = (command, words = []) => heldPops.look(() => write(command, words, ofCount));
        const count = await this.#queue.count(look).catch((cause) => ({ cause }));
        if (popped === null) {
          const isRefused = typeof count !== "number" && count.cause.retry === "never";
          this.#expected = typeof count === "number" ? count : 0;
          if (this.#expected > 0 || isRefused)
            heldPops.release(key);
          withdraw();
          if (popped === null && typeof count !== "number")
            throw unexecuted(count.cause);
        }
      }
      const taken = await popped;
      if (taken !== null && !(Array.isArray(taken) && taken.length === 0))
        return taken;
      this.#expected = 0;
      return null;
    }
  };
});

// src/client/collections/collections.ts
function refusingOptions(takingObjects, handle) {
  for (const name in handle) {
    if (takingObjects.includes(name))
      continue;
    const method = handle[name];
    const checked = async (...given) => {
      for (let i = method.length;i < given.length; i++)
        refuseOptions(name, given[i], OPTIONS_ADVICE);
      return await method(...given);
    };
    handle[name] = checked;
  }
  return handle;
}
function fieldsOf2(fields) {
  if (fields instanceof Promise)
    throw new InvalidArgumentError("the fields are a Promise; await it first");
  return Object.entries(fields);
}
function hashOf(calls) {
  const setMany = async (given) => {
    const entries = Symbol.iterator in given ? [...given] : fieldsOf2(given);
    const [names, values] = [entries.map(([name]) => name), entries.map(([, value]) => value)];
    return entries.length === 0 ? 0 : Number(await calls.writeValues("hset", [], values, names));
  };
  return refusingOptions([], {
    size: () => calls.read("hlen").then(Number),
    get: (field) => calls.read("hget", field).then(calls.decode),
    getMany: async (fields) => checkedList(fields, "fields").length === 0 ? [] : calls.read("hmget", ...fields).then(calls.decodeAll),
    getAll: async () => jsonMap(new Map(await calls.read("hgetall").then(calls.decodePairs))),
    has: (field) => calls.read("hexists", field).then(Boolean),
    set: (field, value) => setMany([[field, value]]).then(Boolean),
    setMany,
    delete: (...fields) => calls.writeEach("hdel", fields),
    increment: (field, by = 1) => calls.write("hincrbyfloat", [field, by]).then(numberOf),
    [Symbol.asyncIterator]: () => calls.scan("hscan", calls.decodePairs)
  });
}
function listOf2(calls) {
  const size = () => calls.read("llen").then(Number);
  const add = (name, values) => values.length === 0 ? size() : calls.writeValues(name, [], values).then(Number);
  const bounds = (start, end) => end === 0 ? [1, 0] : [start, (end ?? 0) - 1];
  const slice = (start = 0, end) => calls.read("lrange", ...bounds(start, end)).then(calls.decodeAll);
  const take = calls.pops(() => LIST);
  return refusingOptions(["push", "unshift", "pop", "shift"], {
    size,
    push: (...values) => add("rpush", values),
    unshift: (...values) => add("lpush", values.reverse()),
    pop: async (...given) => calls.decode(await take({ name: "rpop" }, given)),
    shift: async (...given) => calls.decode(await take({ name: "lpop" }, given)),
    at: (index) => calls.read("lindex", index).then(calls.decode),
    set: async (index, value) => void await calls.writeValues("lset", [index], [value]),
    slice,
    trim: async (start, end) => void await calls.write("ltrim", bounds(start, end)),
    [Symbol.asyncIterator]: () => paged((count) => slice(count, count + PAGE_MEMBERS))
  });
}
function setOf(calls) {
  const take = calls.pops(() => SET);
  return refusingOptions(["pop"], {
    size: () => calls.read("scard").then(Number),
    add: (...members) => calls.writeEach("sadd", members),
    delete: (...members) => calls.writeEach("srem", members),
    has: (member) => calls.read("sismember", member).then(Boolean),
    members: async () => jsonSet(new Set((await calls.read("smembers")).map(textOf))),
    pop: async (...given) => optional2(textOf)(await take({ name: "spop" }, given)),
    [Symbol.asyncIterator]: () => calls.scan("sscan", (items) => items.map(textOf))
  });
}
function sortedSetOf(calls) {
  const scored = (flat) => pairsIn(flat).map(([member, score]) => ({ member: textOf(member), score: numberOf(score) }));
  const take = calls.pops(() => SORTED_SET);
  return refusingOptions(["rank", "range", "count", "popMin", "popMax"], {
    size: () => calls.read("zcard").then(Number),
    set: (member, score) => calls.write("zadd", [score, member]).then(Boolean),
    increment: (member, by = 1) => calls.write("zincrby", [by, member]).then(numberOf),
    delete: (...members) => calls.writeEach("zrem", members),
    score: (member) => calls.read("zscore", member).then(optional2(numberOf)),
    async rank(member, options = {}) {
      checkOptions("rank", options);
      return calls.read(options.reverse ? "zrevrank" : "zrank", member).then(optional2(Number));
    },
    async range(options = {}) {
      checkOptions("a range of scores", options);
      const { min = "-inf", max = "inf", reverse, offset = 0, limit = -1 } = options;
      const order = reverse ? [max, min, "REV"] : [min, max];
      return calls.read("zrange", ...order, "BYSCORE", "LIMIT", offset, limit, "WITHSCORES").then(scored);
    },
    async count(options = {}) {
      checkOptions("a range of scores", options);
      return calls.read("zcount", options.min ?? "-inf", options.max ?? "inf").then(Number);
    },
    popMin: async (...given) => scored(await take({ name: "zpopmin" }, given) ?? [])[0],
    popMax: async (...given) => scored(await take({ name: "zpopmax" }, given) ?? [])[0],
    [Symbol.asyncIterator]: () => paged((count) => calls.read("zrange", count, count + PAGE_MEMBERS - 1, "WITHSCORES").then(scored))
  });
}
function streamOf(calls) {
  const range = async (options = {}) => {
    checkOptions("a range of a stream", options);
    const { after, limit, reverse } = options;
    const [first, last] = reverse ? ["+", "-"] : ["-", "+"];
    const args = [after === undefined ? first : `(${after}`, last, ...limit === undefined ? [] : ["COUNT", limit]];
    return calls.read(reverse ? "xrevrange" : "xrange", ...args).then((items) => streamEntries(calls, items));
  };
  return refusingOptions(["add", "range", "group"], {
    size: () => calls.read("xlen").then(Number),
    async add(fields, options = {}) {
      checkOptions("stream.add", options);
      const { maxLength } = options;
      const before = maxLength === undefined ? ["*"] : ["MAXLEN", maxLength, "*"];
      const values = fieldsOf2(fields).map(([, value]) => value);
      return textOf(await calls.writeValues("xadd", before, values, Object.keys(fields)));
    },
    range,
    delete: (...ids) => calls.writeEach("xdel", ids),
    trim: (maxLength) => calls.write("xtrim", ["MAXLEN", maxLength]).then(Number),
    group(name, unwanted) {
      refuseOptions("group", unwanted, OPTIONS_ADVICE);
      return groupOf(calls, name);
    },
    [Symbol.asyncIterator]: () => paged((_, last) => range({ limit: PAGE_MEMBERS, ...last && { after: last.id } }))
  });
}
function groupOf(calls, name) {
  const take = calls.pops(() => ({ of: "stream", group: argumentBytes(name), count: (send) => unread(send, name) }));
  return refusingOptions(["read"], {
    create: (after = "0") => calls.write("xgroup create", [name, after, "MKSTREAM"]).then(Boolean, (cause) => {
      if (cause instanceof InvalidArgumentError && cause.message.includes("BUSYGROUP"))
        return false;
      throw cause;
    }),
    async read(consumer, limit = 1, ...given) {
      const args = ["GROUP", name, argumentBytes(consumer), "COUNT", limit, "STREAMS", ">"];
      const streams = await take({ name: "xreadgroup", args, limit }, given);
      return streamEntries(calls, streams?.[1] ?? null);
    },
    acknowledge: (...ids) => calls.writeEach("xack", ids, name),
    claim: (consumer, idleMs, limit = 1) => calls.whole(async () => {
      checkedDuration(idleMs, "idleMs");
      for (let cursor = "0-0";; ) {
        const [next, claimed] = await calls.write("xautoclaim", [
          name,
          consumer,
          idleMs,
          cursor,
          "COUNT",
          limit
        ]);
        cursor = textOf(next);
        if (claimed.length > 0 || cursor === "0-0")
          return streamEntries(calls, claimed);
      }
    })
  });
}
async function unread(send, name) {
  const groups = (await send("xinfo groups")).map((flat) => new Map(pairsIn(flat).map(([field, value]) => [textOf(field), value])));
  const group = groups.find((one) => textOf(one.get("name")) === name);
  if (group === undefined)
    return 1;
  const next = await send("xrange", [`(${textOf(group.get("last-delivered-id"))}`, "+", "COUNT", 1]);
  return next.length === 0 ? 0 : Math.max(1, Number(group.get("lag")));
}
function streamEntries(calls, items) {
  const entryOf = async ([id, fields]) => ({
    id: textOf(id),
    fields: Object.fromEntries(await calls.decodePairs(fields, ` of entry ${textOf(id)}`))
  });
  return Promise.all((items ?? []).map(entryOf));
}
async function* paged(next) {
  for (let count = 0, page = [];count === 0 || page.length === PAGE_MEMBERS; count += PAGE_MEMBERS) {
    page = await next(count, page.at(-1));
    yield* page;
  }
}
function textOf(result) {
  return keyText(result);
}
function numberOf(result) {
  return scoreOfText(textOf(result));
}
function optional2(convert) {
  return (result) => result === null ? undefined : convert(result);
}
var PAGE_MEMBERS = 256, REPLIES2, CollectionCalls, OPTIONS_ADVICE = "pass timeoutMs and signal to the handle, and set an expiry with bucket.expire", LIST, SET, SORTED_SET;
var init_collections = __esm(() => {
  init_captured();
  init_codec();
  init_errors2();
  init_key_calls();
  init_keys();
  init_known_options();
  init_caller_frames();
  init_queue_taker();
  init_result_json();
  REPLIES2 = ["done", "absent", "integer", "value", "list"];
  CollectionCalls = class CollectionCalls {
    static {
      addCallerFramesTo(CollectionCalls.prototype, "read", "write", "writeValues");
    }
    #calls;
    #values;
    #key;
    #options;
    constructor(calls, values, key, options = {}) {
      this.#calls = calls;
      this.#values = values;
      this.#key = keyBytes(key);
      this.#options = captured(checkOptions("call", options));
    }
    async read(name, ...args) {
      return callResult(await this.#calls.read(this.#operation(name, args), this.#options, ...REPLIES2));
    }
    write(name, args = []) {
      return this.#write(name, args, this.#options);
    }
    async #write(name, args, options, encoded) {
      return callResult(await this.#calls.write(this.#operation(name, args, encoded), options, ...REPLIES2));
    }
    pops(queue) {
      let taker;
      return async (pop, given) => {
        taker ??= new QueueTaker({ calls: this.#calls, key: this.#key, options: this.#options, write: this.#write.bind(this) }, queue());
        return await taker.take(pop, optionsOfCallback(given.length === 1 ? given[0] : undefined));
      };
    }
    async writeEach(name, members, ...before) {
      return members.length === 0 ? 0 : Number(await this.write(name, [...before, ...members.map(checkedText)]));
    }
    async writeValues(name, before, values, names) {
      const encoded = values.map((value) => this.#values.encode(value));
      const send = (all) => {
        const args = all.flatMap((value, i) => names ? [encodeText(names[i]), value] : [value]);
        return this.#write(name, before, this.#options, args);
      };
      if (encoded.every((value) => value instanceof Uint8Array))
        return await send(encoded);
      return await this.#calls.wholeWrite(this.#options, async () => send(await Promise.all(encoded)));
    }
    whole(steps) {
      return this.#calls.whole(this.#options, steps);
    }
    decode = async (stored, place = "") => {
      try {
        return stored === null ? undefined : await this.#values.decode(stored, this.#key, true);
      } catch (cause) {
        throw Object.assign(cause, { stored, message: cause.message + place });
      }
    };
    decodeAll = (stored) => Promise.all(stored.map((one) => this.decode(one)));
    decodePairs = async (flat, within = "") => {
      const pairs = pairsIn(flat);
      const values = await Promise.all(pairs.map(([name, value]) => this.decode(value, ` in field ${JSON.stringify(textOf(name))}${within}`)));
      return pairs.map(([name], i) => [textOf(name), values[i]]);
    };
    async* scan(name, convert) {
      let cursor = "0";
      do {
        const [next, items] = await this.read(name, cursor, "COUNT", PAGE_MEMBERS);
        yield* await convert(items);
        cursor = textOf(next);
      } while (cursor !== "0");
    }
    #operation(name, args, encoded = []) {
      return { type: "call", key: this.#key, name, arguments: args.map(argumentBytes).concat(encoded) };
    }
  };
  LIST = { of: "list", count: (send) => send("llen").then(Number) };
  SET = { of: "set", count: (send) => send("scard").then(Number) };
  SORTED_SET = { of: "zset", count: (send) => send("zcard").then(Number) };
});

// src/client/find/query-json.ts
function refuseStructured(codecName) {
  if (codecName === "structured")
    throw new InvalidArgumentError("indexes and queries read JSON, so they would miss all values of the codec `structured`; use `json` with a schema");
}
function wireOptions(given) {
  const { prefix } = given;
  const isTuple = Array.isArray(prefix);
  const isSent = (name) => name === "prefix" ? isTuple : !NOT_SENT.has(name);
  const json = jsonOfFields(isTuple ? { ...given, prefix: true } : given, "", 0, isSent);
  return { options: json, prefixes: prefix === undefined ? [] : [rangeKey(prefix)] };
}
function jsonOf(value, place, depth) {
  if (value === null || typeof value === "string" || typeof value === "boolean")
    return JSON.stringify(value);
  if (typeof value === "bigint" || Number.isFinite(value))
    return String(value);
  if (typeof value === "number" && !Number.isNaN(value))
    return value < 0 ? "-1e9999" : "1e9999";
  if (value instanceof Date && !Number.isNaN(value.getTime()))
    return JSON.stringify(value);
  if (depth > DEPTH_MAX)
    throw new InvalidArgumentError(`${place.slice(1, 200)}… is nested too deeply`);
  if (Array.isArray(value))
    return `[${Array.from(value, (item, i) => jsonOf(item, `${place}[${i}]`, depth + 1))}]`;
  if (Object.prototype.toString.call(value) !== "[object Object]")
    throw new InvalidArgumentError(`${place.slice(1)} is ${String(value).slice(0, 64)}, which JSON cannot hold`);
  return jsonOfFields(value, place, depth);
}
function jsonOfFields(value, place, depth, isSent) {
  let json = "";
  for (const name of Object.keys(value)) {
    const field = value[name];
    const isLeftOut = field === undefined && !/^\.where(\.\$not|\.\$(and|or)\[\d+\])*$/.test(place);
    if (isLeftOut || isSent?.(name) === false)
      continue;
    json += `${json === "" ? "" : ","}${JSON.stringify(name)}:${jsonOf(field, `${place}.${name}`, depth + 1)}`;
  }
  return `{${json}}`;
}
var NOT_SENT;
var init_query_json = __esm(() => {
  init_errors2();
  init_keys();
  init_narrowing();
  NOT_SENT = new Set(["timeoutMs", "signal", "traceparent"]);
});

// src/client/find/bucket-indexes.ts
class BucketIndexes {
  #caller;
  #bucket;
  #codecName;
  constructor(caller, bucket, codecName = "json") {
    this.#codecName = codecName;
    this.#caller = caller;
    this.#bucket = bucket;
  }
  async create(name, options) {
    refuseStructured(this.#codecName);
    const given = checkOptions("indexes.create", options);
    const { wait: _, onProgress: __, ...definition } = given;
    const build = () => this.createFrom(checkedText(name), wireOptions(definition), captured(given));
    const index = await this.#caller.openCalls.run(given, build, "call");
    const subject = `the index ${JSON.stringify(name)} of bucket ${this.#bucket}`;
    if (index.warning !== undefined)
      warnOnce(subject, `EnvelopeDB: in ${subject}, ${index.warning}`);
    return index;
  }
  async createFrom(name, definition, options) {
    const call = plainCall("read", { type: "createIndex", bucket: this.#bucket, name, ...definition });
    let [index] = (await this.#caller.perform(call, options, ["indexes"])).indexes.map(infoOf);
    for (let pauseMs = 2;; pauseMs = Math.min(POLL_GROWTH * pauseMs, POLL_MS_MAX)) {
      if (index === undefined)
        throw new NoIndexError(`the index ${JSON.stringify(name)} was dropped during its build`);
      options.onProgress?.(index);
      if (index.state === "failed" && index.error !== null)
        throw new (/at most \d+ entries/.test(index.error) ? TooLargeError : DuplicateError)(index.error);
      if (index.state === "ready" || options.wait === false)
        return index;
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
      index = (await this.#list(options)).find((one) => one.name === name);
    }
  }
  async list(options = {}) {
    checkOptions("call", options);
    return this.#list(options);
  }
  async drop(name, options = {}) {
    const request = { type: "dropIndex", bucket: this.#bucket, name: checkedText(name) };
    await ask(this.#caller, "admin", request, options, "done");
  }
  async verify(name, options = {}) {
    const terms = { ...checkOptions("call", options), timeoutMs: options.timeoutMs ?? VERIFY_MS };
    const call = plainCall("read", { type: "verifyIndex", bucket: this.#bucket, name: checkedText(name) });
    const { type: _, ...report } = await this.#caller.perform(call, terms, ["indexReport"]);
    return { ok: report.missing + report.stale + report.duplicates === 0, ...report };
  }
  async #list(options) {
    const call = plainCall("read", { type: "listIndexes", bucket: this.#bucket });
    return (await this.#caller.perform(call, options, ["indexes"])).indexes.map(infoOf);
  }
}
function infoOf({ name, definition, prefixes, ...progress }) {
  return { name, ...JSON.parse(definition), prefixes: prefixes.map((prefix) => prefix.slice()), ...progress };
}
var POLL_MS_MAX = 500, POLL_GROWTH = 1.125, VERIFY_MS = 3600000;
var init_bucket_indexes = __esm(() => {
  init_captured();
  init_codec();
  init_errors2();
  init_known_options();
  init_retrying_caller();
  init_query_json();
  init_key_calls();
});

// src/client/find/stored-page.ts
function isFinished(page) {
  return page.entries.length === 0 || "keyBytes" in page.entries[0];
}
function keyOf(entry) {
  return "keyBytes" in entry ? entry.keyBytes : entry.key;
}
function receivedEntries(entries, values, keysOnly) {
  return storedEntries(PAGE.fill(entries), values, keysOnly);
}
function scannedJson(entries) {
  if (entries.some(({ keyType }) => keyType !== undefined))
    return null;
  const parsed = valuesOneByOne(PAGE.fill(entries));
  const finished = parsed && entriesWith(PAGE, parsed);
  PAGE.clear();
  return finished;
}
function storedEntries(page, values, keysOnly) {
  const parsed = values.isPlainJson && !keysOnly && page.count > 0 ? valuesAtOnce(page) : null;
  const entries = parsed === null ? page.entries() : entriesWith(page, parsed);
  page.clear();
  return entries;
}
function valuesAtOnce(page) {
  const text = decodeText(page.joinValues());
  const values = text === null ? undefined : parseIfJson(text);
  return Array.isArray(values) && values.length === page.count ? values : null;
}
function valuesOneByOne(page) {
  const text = decodeText(page.values.subarray(page.valueStarts[0], page.valueStarts[page.count]));
  if (text === null)
    return null;
  const values = [];
  let start = 0;
  while (values.length < page.count) {
    const end = text.indexOf("\x00", start);
    const value = parseIfJson(text.slice(start, end));
    if (value === undefined)
      return null;
    values.push(value);
    start = end + 1;
  }
  return start === text.length ? values : null;
}
function entriesWith(page, values) {
  const { keys, keyStarts, positionStarts, expiries, count } = page;
  const keysText = byteString(keys, 0, positionStarts[count]);
  for (let at = 0;at < count; at++) {
    const start = keyStarts[at];
    const keyBytes = new Uint8Array(positionStarts[at + 1] - start);
    let allBits = 0;
    for (let i = 0;i < keyBytes.length; i++) {
      keyBytes[i] = keys[start + i];
      allBits |= keys[start + i];
    }
    const key = allBits < 128 ? keysText.slice(start, start + keyBytes.length) : keyText(keyBytes);
    values[at] = { key, keyBytes, expiresAt: dateOf(expiries[at]), value: values[at] };
  }
  return values;
}
var PAGE;
var init_stored_page = __esm(() => {
  init_bytes();
  init_page_buffer();
  init_exact_json();
  init_codec();
  init_keys();
  PAGE = new PageBuffer;
});

// src/client/read-many.ts
async function readMany(calls, keys, versioned, options, decode, skipsCollections = false) {
  const items = keys.map(() => {
    return;
  });
  await inParallel(byLeader(calls, keys), async (group) => {
    const replies = await calls.batch(group.map(({ key }) => ({ type: "get", key, versioned })), false, options);
    for (const [i, { key, place }] of group.entries()) {
      let reply = replies[i];
      if (reply?.type === "error" && (reply.code === "TOO_LARGE" || calls.isQuorum && reply.retry === "safe")) {
        reply = await calls.read({ type: "get", key, versioned }, options, "value", "absent");
      }
      if (skipsCollections && reply?.type === "error" && reply.code === "WRONGTYPE")
        continue;
      if (reply?.type === "error")
        throw errorFrom(reply);
      if (reply?.type === "value")
        items[place] = await decode(reply, key);
      else if (reply?.type !== "absent")
        throw new ProtocolError("the node answers a read with something else");
    }
  });
  return items;
}
function* byLeader(calls, keys) {
  const groups = new Map;
  for (const [place, key] of keys.entries()) {
    const leader = calls.leaderOf(key);
    const group = groups.get(leader) ?? [];
    group.push({ key, place });
    if (group.length < KEYS_OF_REQUEST_MAX)
      groups.set(leader, group);
    else {
      groups.delete(leader);
      yield group;
    }
  }
  yield* groups.values();
}
var KEYS_OF_REQUEST_MAX = 64;
var init_read_many = __esm(() => {
  init_errors2();
  init_retry_policy();
});

// src/client/ranges.ts
function decoderFor(values, { keysOnly, versions }) {
  return values.isPlainJson && keysOnly !== true && versions !== true ? scannedJson : undefined;
}
function keyEntry(values, { key, expiryMs, keyType }) {
  return withKeyType({ key: values.keyOf(key), keyBytes: key, expiresAt: dateOf(expiryMs) }, keyType);
}
function valueEntry(values, { key, expiryMs, keyType }, value) {
  return withKeyType({ key: values.keyOf(key), keyBytes: key, expiresAt: dateOf(expiryMs), value }, keyType);
}
function decodedValue(values, { key, value, keyType, isOwned }) {
  return keyType === undefined ? values.decode(value, key, isOwned) : undefined;
}
function scanEntries(pages, values, given) {
  let options = captured(given);
  const origin = callOrigin();
  let page = [];
  let place = 0;
  let keysOnly = false;
  let versions = false;
  let queuedCount = 0;
  const entryOf = (stored, value) => {
    const entry = valueEntry(values, stored, value);
    return versions ? jsonFields(Object.assign(entry, { version: stored.version })) : entry;
  };
  const nextEntry = () => {
    const stored = page[place++];
    if ("keyBytes" in stored)
      return stored;
    if (keysOnly)
      return keyEntry(values, stored);
    const value = decodedValue(values, stored);
    if (!(value instanceof Promise))
      return entryOf(stored, value);
    queuedCount = Number.POSITIVE_INFINITY;
    return value.then((valid) => entryOf(stored, valid));
  };
  async function* walk() {
    options = checkOptions("scan", options);
    keysOnly = options.keysOnly === true;
    versions = options.versions === true;
    if (versions && keysOnly)
      throw new InvalidArgumentError("keysOnly or versions, not both");
    try {
      for await (page of pages(options, decoderFor(values, options)))
        for (place = 0;place < page.length; )
          yield nextEntry();
    } catch (cause) {
      throw withFrames(cause, origin);
    } finally {
      page = [];
    }
  }
  const generator = walk();
  if (values.mayBeAsynchronous)
    return generator;
  const { next, return: end, throw: fail } = generator;
  generator.next = () => {
    if (queuedCount > 0 || place >= page.length) {
      queuedCount += 1;
      return next.call(generator).finally(() => queuedCount--);
    }
    try {
      return Promise.resolve({ value: nextEntry(), done: false });
    } catch (cause) {
      return generator.throw(cause);
    }
  };
  generator.return = (value) => {
    queuedCount += 1;
    return end.call(generator, value);
  };
  generator.throw = (cause) => {
    queuedCount += 1;
    return fail.call(generator, cause);
  };
  return generator;
}
async function* versionedPages(calls, pages, options) {
  const reading = { ...options, read: "linearizable" };
  for await (const page of pages({ ...options, keysOnly: true })) {
    for (let start = 0;start < page.length; start += KEYS_OF_REQUEST_MAX) {
      const entries = page.slice(start, start + KEYS_OF_REQUEST_MAX);
      const keys = entries.map(({ key }) => key);
      const found = await readMany(calls, keys, true, reading, (reply, key) => ({ ...reply, key }), true);
      yield entries.flatMap((entry, at) => found[at] ?? (entry.keyType === undefined ? [] : entry));
    }
  }
}
async function scanPage(pages, values, given) {
  const { after, limit = PAGE_ENTRIES, ...options } = checkOptions("scanPage", given);
  const { lower, upper, isReverse } = wireScan("", { ...options, limit });
  const range = {};
  if (after !== undefined && after !== null && after !== "") {
    const last = keyOfCursor(after, isReverse);
    if (isReverse && (upper === null || compareBytes(last, upper.key) < 0))
      range.end = last;
    if (!isReverse && (lower === null || compareBytes(last, lower.key) >= 0))
      range.start = concatBytes([last, Uint8Array.of(0)]);
  }
  const entries = [];
  const scan = { ...options, ...range, limit: Math.min(limit + 1, Number.MAX_SAFE_INTEGER) };
  for await (const page of pages(scan, decoderFor(values, options))) {
    for (const entry of page) {
      if (entries.length === limit)
        return { entries, cursor: cursorOf(entries.at(-1).keyBytes, isReverse) };
      if ("keyBytes" in entry)
        entries.push(entry);
      else if (options.keysOnly === true)
        entries.push(keyEntry(values, entry));
      else {
        const value = decodedValue(values, entry);
        entries.push(valueEntry(values, entry, value instanceof Promise ? await value : value));
      }
    }
  }
  return { entries, cursor: null };
}
function cursorOf(key, isReverse) {
  const bytes = concatBytes([Uint8Array.of(isReverse ? 2 : 1), key, new Uint8Array(CHECKSUM_BYTES)]);
  viewOf(bytes).setUint32(1 + key.length, murmur3(bytes, 0, 1 + key.length, 0), true);
  return toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
function keyOfCursor(cursor, isReverse) {
  try {
    const base64 = String(cursor).replaceAll("-", "+").replaceAll("_", "/");
    const key = fromBase64(base64.padEnd(Math.ceil(base64.length / 4) * 4, "="), "").slice(1, -CHECKSUM_BYTES);
    if (cursorOf(key, isReverse) === cursor)
      return key;
  } catch (cause) {
    if (!(cause instanceof ProofError))
      throw cause;
  }
  throw new InvalidArgumentError("after is not the cursor of a page in this direction");
}
async function countKeys(calls, options) {
  const { bucket, prefix, lower, upper, level } = calls.scanRequest(checkOptions("count", options));
  const { caller } = calls;
  if (prefix.length === 0 && lower === null && upper === null && level === undefined && !calls.isQuorum) {
    const call = bucketRead(caller, { type: "describeBucket", bucket, countKeys: true });
    return (await caller.perform(call, options, ["buckets"])).buckets[0]?.keyCount ?? 0;
  }
  const request = { type: "count", bucket, prefix, lower, upper, level };
  const call = calls.isQuorum ? plainCall("read", request, caller.nodes.nearNode()) : bucketRead(caller, request);
  return Number((await caller.perform({ ...call, isQuorum: calls.isQuorum }, options, ["integer"])).value);
}
async function countByScan(pages, options) {
  let count = 0;
  for await (const page of pages({ ...options, keysOnly: true }))
    count += page.length;
  return count;
}
async function clearKeys(pages, bucket, given) {
  refuseUnreadable("clear", given);
  const options = checkOptions("clear", given);
  const { prefix: _prefix, start: _start, end: _end, ...ofDeletes } = options;
  const scan = { ...options, keysOnly: true, limit: CLEARED_OF_SCAN_MAX };
  const hidden = ["prefix", "start", "end"].find((name) => hasOption(given, name) && !(name in scan));
  if (hidden !== undefined)
    throw new InvalidArgumentError(`${hidden} must be an enumerable field; nothing was deleted`);
  let count = 0;
  for (let seenCount = scan.limit;seenCount === scan.limit; ) {
    seenCount = 0;
    for await (const page of pages({ ...scan })) {
      if (page.length === 0)
        continue;
      const keys = page.map(({ key }) => key);
      count += await bucket.deleteMany(keys, ofDeletes);
      seenCount += keys.length;
      scan.start = concatBytes([keys.at(-1), Uint8Array.of(0)]);
    }
  }
  return count;
}
var PAGE_ENTRIES = 100, CLEARED_OF_SCAN_MAX = 4096, CHECKSUM_BYTES = 4;
var init_ranges = __esm(() => {
  init_captured();
  init_bytes();
  init_murmur3();
  init_note_format();
  init_errors2();
  init_stored_page();
  init_keys();
  init_known_options();
  init_narrowing();
  init_read_many();
  init_scan();
  init_caller_frames();
  init_retrying_caller();
  init_key_types();
  init_result_json();
});

// src/client/date-places.ts
function mayContainDate(bytes) {
  for (let at = bytes.indexOf(LETTER_Z, 13);at >= 0; at = bytes.indexOf(LETTER_Z, at + 1))
    if (bytes[at - 4] === DOT && bytes[at - 7] === COLON && bytes[at - 13] === LETTER_T)
      return true;
  return false;
}
function placesIn(value) {
  const seen = new Set;
  const visit = (part, outer, name, field, depth) => {
    if (typeof part === "string")
      return candidateOf(part, { outer, name, depth, field });
    if (depth >= DEPTH_MAX2 || !isJsonContainer(part) || seen.has(part))
      return null;
    seen.add(part);
    const place = { outer, name, depth, inner: new Map, below: [] };
    for (const [key, item] of Object.entries(part)) {
      const found = visit(item, place, key, Array.isArray(part) ? field : `${field}\x00${key}`, depth + 1);
      if (found !== null)
        place.inner.set(key, found);
    }
    return place.inner.size === 0 ? null : place;
  };
  return visit(value, null, "", "", 0);
}
function candidateOf(text, where) {
  const date = JSON_DATE.test(text) ? new Date(text) : null;
  if (date?.toJSON() !== text)
    return null;
  const candidate = { ...where, inner: null, below: [], text, date };
  for (let place = candidate;place !== null; place = place.outer)
    place.below.push(candidate);
  return candidate;
}
function isJsonContainer(part) {
  return Array.isArray(part) || isObject(part) && Object.getPrototypeOf(part) === Object.prototype;
}
function isObject(part) {
  return typeof part === "object" && part !== null;
}
function replaced(part, { below, inner }, standIn) {
  if (inner === null)
    return standIn(below[0]);
  const copy = shallowCopy(part);
  for (const [name, place] of inner)
    copy[name] = replaced(copy[name], place, standIn);
  return copy;
}
function replacedOnRead(part, place, standIn, read = "") {
  if (place.inner === null)
    return standIn(place.below[0], read);
  const copy = shallowCopy(part);
  for (const [name, inner] of place.inner) {
    const item = copy[name];
    let count = 0;
    Object.defineProperty(copy, name, {
      get: () => replacedOnRead(item, inner, standIn, `${read} ${count++}`),
      set: (value) => Object.defineProperty(copy, name, { value, writable: true })
    });
  }
  return copy;
}
function shallowCopy(part) {
  return Array.isArray(part) ? part.slice() : { ...part };
}
function partAt(output, { outer, name }) {
  if (outer === null)
    return output;
  const container = partAt(output, outer);
  return isObject(container) ? container[name] : undefined;
}
function nearest(place, isWanted) {
  return place === null || isWanted(place) ? place : nearest(place.outer, isWanted);
}
function placesAround(places, found = new Set) {
  for (const start of places)
    for (let place = start;place !== null && !found.has(place); place = place.outer)
      found.add(place);
  return found;
}
function countParts(output) {
  const counts = new Map;
  for (const parts = [output];parts.length > 0; ) {
    const part = parts.pop();
    if (typeof part !== "string" && !isObject(part))
      continue;
    const count = counts.get(part) ?? 0;
    counts.set(part, count + 1);
    if (count > 0 || typeof part === "string" || ArrayBuffer.isView(part))
      continue;
    for (const item of part instanceof Map || part instanceof Set ? part : Object.values(part))
      parts.push(item);
  }
  return counts;
}
var JSON_DATE, LETTER_T, COLON, DOT, LETTER_Z, DEPTH_MAX2 = 100;
var init_date_places = __esm(() => {
  JSON_DATE = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
  [LETTER_T, COLON, DOT, LETTER_Z] = Array.from("T:.Z", (letter) => letter.charCodeAt(0));
});

// src/client/unseen-parts.ts
import { isDeepStrictEqual } from "node:util";
function hasUnseenParts(stored, seen, above = []) {
  if (stored === seen || typeof stored !== "object" || above.includes(stored))
    return false;
  above.push(stored);
  const hasAny = isPlain(stored) && isPlain(seen) ? inFields(stored, seen, above) : inItems(stored, seen, above);
  above.pop();
  return hasAny;
}
function inFields(stored, seen, above) {
  for (const name in stored)
    if (Object.hasOwn(seen, name) ? hasUnseenParts(stored[name], seen[name], above) : stored[name] !== undefined)
      return true;
  return false;
}
function inItems(stored, seen, above) {
  const all = itemsOf(stored);
  const known = itemsOf(seen);
  if (all === null || known === null)
    return false;
  if (all.length === known.length)
    return all.some((one, at) => hasUnseenParts(one, known[at], above));
  return all.length > 0 && known.some((kept) => all.every((one) => hasUnseenParts(one, kept, above)));
}
function itemsOf(value) {
  if (Array.isArray(value))
    return value;
  return value instanceof Map || value instanceof Set ? [...value] : null;
}
function withDigitsOf(stored, written) {
  if (!mayHaveLongNumber(stored) || !text(stored).match(LONG_NUMBERS)?.some(isRounded))
    return written;
  const [before, after] = [numbered(stored), numbered(written)];
  const unmoved = new Map;
  pairNumbers(before, after, before.tree, after.tree, unmoved);
  const sources = new Map;
  for (const one of before.numbers)
    sources.set(rounded(one), (sources.get(rounded(one)) ?? new Set).add(one));
  const restored = (number, at) => {
    const [source = number, ...others] = unmoved.has(at) ? [unmoved.get(at)] : sources.get(number) ?? [];
    if (![source, ...others].some(isRounded))
      return number;
    if (others.length === 0)
      return source;
    throw new InvalidArgumentError(`the change would round ${source} and ${others[0]} to one number`);
  };
  return utf8(replaceNumbers(written, restored));
}
function withIntegersOf(stored, written) {
  const floats = [...longNumbers(written, FLOAT_64)];
  if (floats.length === 0)
    return written;
  const sources = new Map(floats.map(({ value }) => [Number(value), []]));
  for (const mark of [FLOAT_64, UINT_64, INT_64])
    for (const one of longNumbers(stored, mark))
      sources.get(Number(one.value))?.push(one);
  for (const { at, value } of floats) {
    const [source, ...others] = sources.get(Number(value));
    const other = others.find((one) => one.value !== source?.value);
    if (other)
      throw new InvalidArgumentError(`the change would round ${source?.value} and ${other.value} to one number`);
    if (source)
      written.set(stored.subarray(source.at, source.at + 9), at);
  }
  return written;
}
function* longNumbers(packed, mark) {
  for (let at = packed.indexOf(mark);at >= 0 && at + 8 < packed.length; at = packed.indexOf(mark, at + 1)) {
    const value = viewOf(packed)[mark === FLOAT_64 ? "getFloat64" : mark === INT_64 ? "getBigInt64" : "getBigUint64"](at + 1);
    const size = Math.abs(Number(value));
    if (size >= 2 ** 53 && size <= 2 ** 64)
      yield { at, value: BigInt(value) };
  }
}
function numbered(json) {
  const numbers = [];
  return { tree: JSON.parse(replaceNumbers(json, (number) => String(numbers.push(number) - 1))), numbers };
}
function replaceNumbers(json, replace) {
  let count = 0;
  return text(json).replace(STRING_OR_NUMBER, (token) => token.startsWith('"') ? token : replace(token, count++));
}
function pairNumbers(before, after, old, next, found) {
  if (typeof old === "number" && typeof next === "number") {
    if (rounded(before.numbers[old]) === after.numbers[next])
      found.set(next, before.numbers[old]);
    return;
  }
  const isAlike = Array.isArray(old) ? isDeepStrictEqual(decoded3(before, old), decoded3(after, next)) : isPlain(old) && isPlain(next);
  if (!isAlike)
    return;
  for (const [name, part] of Object.entries(old))
    pairNumbers(before, after, part, Reflect.get(next, name), found);
}
function decoded3({ numbers }, part) {
  return JSON.parse(JSON.stringify(part ?? null, (_, one) => typeof one === "number" ? Number(numbers[one]) : one));
}
function rounded(number) {
  return JSON.stringify(Number(number));
}
function isRounded(number) {
  return number.replace(/\D/g, "").length >= LONG_DIGITS && rounded(number) !== number;
}
function mayHaveLongNumber(json) {
  const step = LONG_DIGITS / 2;
  const isOfNumber = (byte) => byte >= 46 && byte <= 57;
  for (let at = step;at < json.length; at += step)
    if (isOfNumber(json[at]) && isOfNumber(json[at - step]))
      return true;
  return false;
}
var STRING_OR_NUMBER, LONG_DIGITS = 16, LONG_NUMBERS, FLOAT_64 = 203, UINT_64 = 207, INT_64 = 211;
var init_unseen_parts = __esm(() => {
  init_bytes();
  init_errors2();
  init_lost_values();
  STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
  LONG_NUMBERS = /-?\d[\d.]{15}[\d.eE+-]*/g;
});

// src/client/object-origins.ts
import { isDeepStrictEqual as isDeepStrictEqual2 } from "node:util";

class ObjectOrigins {
  #root;
  #origins = new Map;
  #tags = new Map;
  #unwatchers = [];
  #copied = [];
  #copiedWith = new Map;
  constructor(value, stored, seen) {
    this.#root = this.#add(value, stored, seen, "$");
  }
  watch() {
    if (![...this.#root?.parts.values() ?? []].some(({ isPartial }) => isPartial))
      return this;
    const confusing = confusingNames(this.#origins.values());
    for (const [object, origin] of this.#origins) {
      if (!isPlain(object))
        continue;
      if (Object.keys(object).some((name) => confusing.has(name)))
        this.#tag(object, origin);
      this.#watch(object, origin.unread);
    }
    return this;
  }
  unwatch(result) {
    for (const unwatch of this.#unwatchers.splice(0))
      unwatch();
    const all = [...this.#origins.values()];
    this.#copied = all.filter(({ seen, unread }) => isPlain(seen) && unread.size === 0 && Object.keys(seen).length > 0);
    for (const origin of this.#copied)
      for (const text of fieldTexts(origin.seen)) {
        if (!this.#copiedWith.has(text))
          this.#copiedWith.set(text, []);
        this.#copiedWith.get(text).push(origin);
      }
    const formers = new Map([[result, this.#root]]);
    for (const [object, former] of formers) {
      const origin = this.#untag(object) ?? former;
      if (origin !== undefined)
        origin.isPresent = true;
      for (const [name, part] of partsOf(object))
        if (typeof part === "object" && part !== null)
          formers.set(part, origin?.parts.get(name));
    }
  }
  restored(result, next) {
    return this.#restored(result, next, this.#root, "$", []);
  }
  #add(value, stored, seen, path) {
    const isAlike = isPlain(stored) ? isPlain(seen) : itemsOf(stored) !== null && itemsOf(seen) !== null;
    if (!isAlike || this.#origins.has(value))
      return;
    const isPartial = hasUnseenParts(stored, seen);
    const origin = {
      stored,
      seen,
      path,
      isPartial,
      parts: new Map,
      unread: new Set,
      isKept: false,
      isPresent: false
    };
    this.#origins.set(typeof value === "object" && value !== null ? value : {}, origin);
    if (itemsOf(stored)?.length !== itemsOf(seen)?.length)
      return origin;
    const values = partsOf(value);
    const olds = partsOf(stored);
    for (const [name, part] of partsOf(seen)) {
      const found = this.#add(values.get(name), olds.get(name), part, pathOf(path, name));
      if (found !== undefined)
        origin.parts.set(name, found);
    }
    return origin;
  }
  #tag(object, origin) {
    const tag = Symbol(`unknown fields of ${origin.path}`);
    Reflect.set(object, tag, undefined);
    this.#tags.set(tag, origin);
    this.#unwatchers.push(() => Reflect.deleteProperty(object, tag));
  }
  #untag(object) {
    const tags = isPlain(object) ? Object.getOwnPropertySymbols(object).filter((tag) => this.#tags.has(tag)) : [];
    for (const tag of tags)
      Reflect.deleteProperty(object, tag);
    const all = [this.#origins.get(object), ...tags.map((tag) => this.#tags.get(tag))].filter((one) => !!one);
    if (all.length === 0)
      return;
    for (const one of all)
      one.isKept = one.isPresent = true;
    const origin = all.reduce(spreadOver);
    this.#origins.set(object, origin);
    return origin;
  }
  #watch(object, unread) {
    for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if (!field.configurable || !field.writable || !field.enumerable)
        continue;
      let isWatched = true;
      const set = (value) => {
        field.value = value;
      };
      const get = () => {
        if (isWatched)
          unread.delete(name);
        return field.value;
      };
      unread.add(name);
      Object.defineProperty(object, name, { get, set });
      this.#unwatchers.push(() => {
        isWatched = false;
        if (Object.getOwnPropertyDescriptor(object, name)?.get === get)
          Reflect.defineProperty(object, name, field);
      });
    }
  }
  #restored(given, next, former, path, above) {
    if (typeof next !== "object" || above.includes(next))
      return next;
    const own = this.#origins.get(given);
    const items = itemsOf(next);
    const givens = partsOf(given);
    const inside = [...above, next];
    const restoredIn = (origin, name, part) => this.#restored(givens.get(name), part, origin?.parts.get(name), pathOf(path, name), inside);
    if (items !== null) {
      const origin = own ?? former;
      const isSame = isDeepStrictEqual2(origin?.seen, next);
      if (isSame && itemsOf(origin.stored).length !== items.length)
        return origin.isPartial ? origin.stored : next;
      if (!isSame && origin?.isPartial && itemsOf(origin.seen) !== null && items.length > 0)
        throw new InvalidArgumentError(`the change would erase the parts of ${origin.path} that the schema leaves out; let it keep them, as z.looseObject does`);
      const all = items.map((item, at) => restoredIn(origin, at, item));
      if (all.every((item, at) => item === items[at]))
        return next;
      return next instanceof Map ? new Map(all) : next instanceof Set ? new Set(all) : all;
    }
    if (!isPlain(next))
      return next;
    const origin = own ?? this.#predecessor(next, isPlain(former?.seen) ? former : undefined, path);
    const fields = Object.entries(next).map(([name, part]) => [name, restoredIn(origin, name, part)]);
    const unseen = unseenFields(origin).filter(([name]) => !Object.hasOwn(next, name));
    const isSame = unseen.length === 0 && fields.every(([name, part]) => part === next[name]);
    return isSame ? next : Object.fromEntries([...fields, ...unseen]);
  }
  #predecessor(next, former, path) {
    const isCopied = former?.unread.size === 0;
    if (isCopied && isDeepStrictEqual2(former.seen, next))
      return former;
    const origin = former?.isKept && !isCopied ? undefined : former;
    const isRead = origin !== undefined && origin.unread.size < Object.keys(origin.seen).length;
    const likeness = isRead ? equalCount(origin.seen, next, origin.unread) : 0;
    const fieldCount = Object.keys(next).length;
    const unseen = unseenFields(origin);
    const equalCountMin = isRead ? likeness + 1 : Number(origin === undefined);
    const source = this.#candidates(next, equalCountMin).find((other) => {
      if (other === former || !(other.isPartial || origin?.isPartial))
        return false;
      const seen = other.seen;
      const count = equalCount(seen, next);
      if (count < equalCountMin)
        return false;
      const names = Object.keys(seen);
      if (origin === undefined && other.isPresent && count < names.length)
        return false;
      const isAlike = names.every((name) => Object.hasOwn(next, name)) || 2 * count > Math.min(names.length, fieldCount);
      return isAlike && !isDeepStrictEqual2(unseenFields(other), unseen);
    });
    if (source === undefined)
      return origin;
    throw new InvalidArgumentError(`${path} may be a copy of ${source.path}, so it is unclear which of the fields that the schema leaves out belong to it; move or change the object itself, or let the schema keep the fields, as z.looseObject does`);
  }
  #candidates(next, equalCountMin) {
    if (equalCountMin === 0)
      return this.#copied;
    const lists = fieldTexts(next).map((text) => this.#copiedWith.get(text) ?? []);
    return lists.sort((a, b) => a.length - b.length).slice(0, lists.length - equalCountMin + 1).flat();
  }
}
function confusingNames(origins) {
  const names = new Set;
  const firsts = new Map;
  for (const origin of origins) {
    const unseen = unseenFields(origin);
    for (const name of isPlain(origin.seen) ? Object.keys(origin.seen) : []) {
      if (!firsts.has(name))
        firsts.set(name, unseen);
      else if (!names.has(name) && !isDeepStrictEqual2(firsts.get(name), unseen))
        names.add(name);
    }
  }
  return names;
}
function spreadOver(first, last) {
  const both = (side) => ({ ...first[side], ...last[side] });
  return { ...last, stored: both("stored"), seen: both("seen"), parts: new Map([...first.parts, ...last.parts]) };
}
function fieldTexts(object) {
  return Object.entries(object).map(([name, value]) => `${name}:${typeof value === "object" ? "" : String(value)}`);
}
function unseenFields(origin) {
  if (origin === undefined || !isPlain(origin.stored))
    return [];
  return Object.entries(origin.stored).filter(([name]) => !Object.hasOwn(origin.seen, name));
}
function equalCount(one, other, unread) {
  let count = 0;
  for (const name in one) {
    if (unread?.has(name))
      continue;
    if (typeof one[name] === "object" ? isDeepStrictEqual2(one[name], other[name]) : one[name] === other[name])
      count++;
  }
  return count;
}
function partsOf(value) {
  return new Map(isPlain(value) ? Object.entries(value) : itemsOf(value)?.entries());
}
function pathOf(path, name) {
  return path + (typeof name === "number" ? `[${name}]` : stepOf(name));
}
var init_object_origins = __esm(() => {
  init_errors2();
  init_lost_values();
  init_unseen_parts();
});

// src/client/stored-dates.ts
import { isDeepStrictEqual as isDeepStrictEqual3 } from "node:util";
function verdictWithDates(schema, value, mayHaveDates = true, mayWait = true) {
  const first = attempt(schema, value);
  if (!mayHaveDates && !("then" in first) && first.issues === undefined)
    return first;
  return resultOf(experimentsOn(schema, value, first, mayHaveDates, mayWait));
}
function verdictOf(schema, value) {
  return schema["~standard"].validate(value) ?? { value };
}
function stepsOf({ path }) {
  return Array.from(path ?? [], (step) => String(typeof step === "object" ? step.key : step));
}

class Thrown {
  issues = [{ message: "" }];
  cause;
  constructor(cause) {
    this.cause = cause;
  }
}
function attempt(schema, value) {
  try {
    const verdict = verdictOf(schema, value);
    return "then" in verdict ? Promise.resolve(verdict).catch((cause) => new Thrown(cause)) : verdict;
  } catch (cause) {
    return new Thrown(cause);
  }
}
function resultOf(experiments, last) {
  for (let step = experiments.next(last);; step = experiments.next(step.value)) {
    if ("then" in step.value)
      return step.value.then((settled) => resultOf(experiments, settled));
    if (step.done !== true)
      continue;
    if (step.value instanceof Thrown)
      throw step.value.cause;
    return step.value;
  }
}
function* experimentsOn(schema, value, first, mayHaveDates, mayWait) {
  const stored = yield first;
  if (stored instanceof Thrown && !(stored.cause instanceof TypeError))
    return stored;
  const root = mayHaveDates || stored.issues !== undefined ? placesIn(value) : null;
  if (root === null || stored.issues === undefined && root.below.every((one) => isInPlace(stored.value, one)))
    return stored;
  const promises = "then" in first ? "expected" : mayWait ? "awaited" : "skipped";
  return yield* new DateSearch(schema, value, root, stored, promises).run();
}
function isInPlace(output, one) {
  const part = partAt(output, one);
  return part === one.text || part instanceof Date && part.getTime() === one.date.getTime();
}

class DateSearch {
  #schema;
  #value;
  #root;
  #stored;
  #promises;
  #skipped = null;
  #examined = new Set;
  #open = new Set;
  #refused = new Set;
  #followed = null;
  #dated = new Set;
  #outcome;
  constructor(schema, value, root, stored, promises) {
    this.#schema = schema;
    this.#value = value;
    this.#root = root;
    this.#stored = stored;
    this.#promises = promises;
    this.#outcome = stored;
  }
  *run() {
    const outcome = yield* this.#search();
    if (this.#skipped === null)
      return outcome;
    const isInDoubt = outcome.issues === undefined ? this.#lostIn(outcome.value).some((one) => this.#examined.has(one)) : this.#placesOf(outcome.issues).length > 0;
    return isInDoubt ? yield this.#skipped : outcome;
  }
  *#search() {
    yield* this.#watch();
    const outcome = yield* this.#decide(this.#examined);
    if (outcome.issues === undefined || this.#examined.size === this.#root.below.length)
      return outcome;
    const wider = yield* this.#decide(this.#root.below);
    return wider.issues === undefined ? wider : outcome;
  }
  *#decide(candidates) {
    let withOwnDates = null;
    for (this.#open = new Set(candidates);; ) {
      yield* this.#choose();
      if (this.#outcome.issues !== undefined)
        return withOwnDates ?? this.#outcome;
      if (this.#dated.size === 0)
        return this.#outcome;
      yield* this.#keepStrings();
      const parts = countParts(this.#outcome.value);
      const tolerated = yield* this.#tolerated(parts);
      if (tolerated.length === 0)
        return this.#outcome;
      if (tolerated.every((one) => parts.has(one.date)))
        withOwnDates ??= this.#outcome;
      for (const one of tolerated)
        this.#open.delete(one);
    }
  }
  *#watch() {
    const watched = new Map(this.#root.below.map((one) => [one, watchedDate(one, () => this.#examined.add(one))]));
    for (let size = 0;size !== watched.size && this.#examined.size < watched.size; ) {
      size = watched.size;
      const outcome = attempt(this.#schema, replaced(this.#value, this.#root, (one) => watched.get(one) ?? one.text));
      if ("then" in outcome && this.#promises !== "expected")
        return;
      for (const { inner, below } of this.#placesOf((yield outcome).issues ?? []))
        if (inner === null && !this.#examined.has(below[0]))
          watched.delete(below[0]);
    }
  }
  *#follow() {
    const asked = new Map(this.#root.below.map((one) => [one, new Set]));
    const dates = new Set;
    const noting = (one, read) => this.#examined.has(one) ? watchedDate(one, () => asked.get(one).add(read)) : one.text;
    const answering = (one, read) => {
      if (asked.get(one).has(read))
        dates.add(one);
      else
        dates.delete(one);
      return dates.has(one) ? one.date : one.text;
    };
    let last = this.#stored;
    this.#followed = { dates: this.#examined, isDropped: () => false };
    for (const standIn of [noting, answering]) {
      const outcome = attempt(this.#schema, replacedOnRead(this.#value, this.#root, standIn));
      if ("then" in outcome && this.#promises !== "expected")
        return;
      last = yield outcome;
    }
    const isDropped = (one) => last.issues === undefined && partAt(last.value, one) === undefined;
    this.#followed = { dates: new Set(dates), isDropped };
  }
  *#choose() {
    const choices = new Map;
    const advance = (place) => {
      if (!choices.has(place))
        choices.set(place, this.#choicesAt(place));
      return choices.get(place).next().done !== true;
    };
    let best = { rank: Number.POSITIVE_INFINITY, outcome: this.#stored, dated: new Set };
    this.#dated = new Set;
    for (let outcome = this.#stored;; outcome = yield this.#attempt()) {
      const troubled = outcome.issues === undefined ? this.#lostIn(outcome.value) : this.#refusedIn(outcome.issues);
      const rank = this.#rankOf(outcome, troubled.length);
      if (rank < best.rank)
        best = { rank, outcome, dated: new Set(this.#dated) };
      const isLarge = choices.size > 0 && troubled.length > 0 && this.#examined.size > COMBINED_MAX;
      if (isLarge && this.#followed === null)
        yield* this.#follow();
      if (changeInnermost(troubled, advance))
        continue;
      const around = placesAround(outcome.issues === undefined ? troubled : this.#placesOf(outcome.issues, true));
      const sizeMax = best.outcome.issues === undefined ? Number.POSITIVE_INFINITY : AROUND_REFUSAL_MAX;
      const small = [...around].filter(({ below }) => below.length <= sizeMax);
      if (!changeInnermost(small, advance))
        break;
    }
    this.#dated = best.dated;
    this.#outcome = best.outcome;
  }
  *#choicesAt({ below }) {
    const open = below.filter((one) => this.#open.has(one));
    if (open.length === 0)
      return;
    const found = open.filter((one) => !this.#dated.has(one));
    const fields = fieldsOf3(open);
    const singles = fields.length < open.length && open.length <= SINGLES_MAX ? open.map((one) => [one]) : [];
    const choose = (strings) => {
      for (const one of open)
        this.#dated.add(one);
      for (const one of strings)
        this.#dated.delete(one);
    };
    yield choose([]);
    const followed = this.#followed;
    if (followed !== null)
      yield choose(open.filter((one) => !followed.dates.has(one)));
    const isSettled = followed !== null && open.every(followed.isDropped);
    const triesAll = this.#stored.issues !== undefined && open.length <= COMBINED_MAX;
    const countMax = triesAll ? 2 ** COMBINED_MAX : COMBINATIONS_MAX;
    const others = isSettled ? [] : [...combinationsOf(fields, countMax), ...combinationsOf(singles, countMax)];
    for (const strings of [...others, [found]])
      yield choose(strings.flat());
  }
  #rankOf(outcome, lostCount) {
    const count = this.#root.below.length + 1;
    const tie = (count - 1 - this.#dated.size) / count;
    if (outcome.issues === undefined)
      return lostCount + tie - count;
    if (outcome instanceof Thrown)
      return outcome === this.#stored ? 0 : Number.MAX_VALUE;
    return outcome.issues.length + tie;
  }
  #refusedIn(issues) {
    const places = this.#placesOf(issues);
    for (const { below } of places)
      if (below.length === 1 && !this.#dated.has(below[0]))
        this.#refused.add(below[0]);
    return places;
  }
  #lostIn(output) {
    const isThere = (one) => this.#dated.has(one) ? this.#refused.has(one) || partAt(output, one) !== undefined : isInPlace(output, one);
    const absent = this.#root.below.filter((one) => !isThere(one));
    if (!absent.some((one) => this.#open.has(one)))
      return [];
    const counts = countParts(output);
    const take = (part) => counts.set(part, (counts.get(part) ?? 0) - 1).get(part) >= 0;
    for (const one of this.#root.below)
      if (partAt(output, one) === one.text)
        take(one.text);
    for (const one of absent)
      if (!this.#open.has(one))
        take(one.text);
    return absent.filter((one) => this.#open.has(one) && !take(this.#dated.has(one) ? one.date : one.text));
  }
  *#keepStrings() {
    for (const group of groupsOf([...this.#dated].filter((one) => !this.#refused.has(one)))) {
      const { value } = this.#outcome;
      const lost = new Set(this.#lostIn(value));
      const dated = this.#dated;
      for (let tried = new Set(group.filter((one) => dated.has(one)));tried.size > 0; this.#dated = dated) {
        this.#dated = new Set([...dated].filter((one) => !tried.has(one)));
        const outcome = yield this.#attempt();
        const troubled = outcome.issues === undefined ? this.#lostIn(outcome.value).filter((one) => tried.has(one) || !lost.has(one)) : this.#placesOf(outcome.issues, true);
        if (troubled.length === 0) {
          this.#outcome = outcome;
          break;
        }
        tried = without(tried, troubled);
      }
    }
  }
  *#tolerated(parts) {
    const { value } = this.#outcome;
    const doubtful = [...this.#dated].filter((one) => !this.#examined.has(one) || !parts.has(one.date));
    const asked = new Set;
    for (const group of groupsOf(doubtful)) {
      for (let tried = new Set(group.filter((one) => !asked.has(one)));tried.size > 0; ) {
        const outcome = yield this.#attempt((one) => tried.has(one) ? new LookAlike(one.date) : this.#chosen(one));
        const troubled = outcome.issues === undefined ? differing(tried, value, outcome.value) : this.#placesOf(outcome.issues, true);
        if (troubled.length === 0)
          return [...tried];
        if (outcome.issues !== undefined)
          for (const place of this.#placesOf(outcome.issues))
            asked.add(place);
        tried = without(tried, troubled);
      }
    }
    return [];
  }
  #attempt(standIn = (one) => this.#chosen(one)) {
    const outcome = attempt(this.#schema, replaced(this.#value, this.#root, standIn));
    if (!("then" in outcome) || this.#promises !== "skipped")
      return outcome;
    this.#skipped = outcome;
    return new Thrown(null);
  }
  #chosen(one) {
    return this.#dated.has(one) ? one.date : one.text;
  }
  #placesOf(issues, orAround = false) {
    const places = new Set;
    for (const issue of issues) {
      const way = [this.#root];
      for (const step of stepsOf(issue))
        way.push(way.at(-1)?.inner?.get(step));
      if (orAround || way.at(-1) !== undefined)
        places.add(way.findLast((place) => place !== undefined));
    }
    return [...places];
  }
}
function watchedDate(one, note) {
  const prototype = new Proxy(Object.create(Date.prototype), {
    getPrototypeOf: () => {
      note();
      return Date.prototype;
    },
    get: (target, key) => {
      if (key === Symbol.toStringTag || Object.hasOwn(Date.prototype, key) && !CONVERSIONS.includes(key))
        note();
      return target[key];
    }
  });
  return Object.setPrototypeOf(new Date(one.date), prototype);
}
function differing(tried, before, after) {
  const converted = [...tried].filter((one) => !(partAt(after, one) instanceof LookAlike));
  const changed = converted.filter((one) => !isDeepStrictEqual3(partAt(before, one), partAt(after, one)));
  return changed.length > 0 || converted.length < tried.size || isDeepStrictEqual3(before, after) ? changed : converted;
}
function changeInnermost(places, change) {
  const changed = new Set;
  for (const place of places.toSorted((a, b) => b.depth - a.depth))
    if (!changed.has(place) && change(place))
      placesAround([place], changed);
  return changed.size > 0;
}
function without(tried, troubled) {
  const rest = new Set(tried);
  const withTried = placesAround(tried);
  for (const place of new Set(troubled.map((start) => nearest(start, (outer) => withTried.has(outer)))))
    for (const one of place.below)
      rest.delete(one);
  return rest;
}
function fieldsOf3(candidates) {
  const fields = new Map;
  for (const one of candidates)
    fields.get(one.field)?.push(one) ?? fields.set(one.field, [one]);
  return [...fields.values()];
}
function groupsOf(candidates) {
  const parts = candidates.length <= SINGLES_MAX ? candidates.map((one) => [one]) : fieldsOf3(candidates);
  return [candidates, ...parts.length > 1 ? parts.slice(0, FIELDS_MAX2) : []];
}
function combinationsOf(items, countMax) {
  const found = [[]];
  for (const shorter of found)
    for (let next = (shorter.at(-1) ?? -1) + 1;next < items.length && found.length < countMax; next++)
      found.push([...shorter, next]);
  return found.slice(1).map((places) => places.map((place) => items[place]));
}
var COMBINED_MAX = 10, COMBINATIONS_MAX = 64, AROUND_REFUSAL_MAX = 6, SINGLES_MAX = 16, FIELDS_MAX2 = 64, CONVERSIONS, LookAlike;
var init_stored_dates = __esm(() => {
  init_date_places();
  CONVERSIONS = ["constructor", "toString", "toJSON", Symbol.toPrimitive];
  LookAlike = class LookAlike {
    #date;
    constructor(date) {
      this.#date = date;
    }
    [Symbol.toPrimitive](hint) {
      return this.#date[Symbol.toPrimitive](hint);
    }
    toJSON() {
      return this.#date.toJSON();
    }
  };
});

// src/client/values.ts
import { isDeepStrictEqual as isDeepStrictEqual4 } from "node:util";
function storedUse(remedies) {
  const remedy = `. A schema also checks reads, so it must accept its own stored output: ${remedies}, or \`migrate\` older values`;
  return { what: "the stored value", remedy };
}

class Values {
  #codec;
  #schema;
  #hasTuples;
  #allocates;
  #isSynchronous = null;
  #defaults = new Map;
  constructor(options) {
    checkOptions("bucket", options);
    const codec = options.codec ?? json();
    if (typeof codec.encode !== "function" || typeof codec.decode !== "function") {
      throw new InvalidArgumentError("a codec has the functions encode and decode");
    }
    if (options.schema !== undefined && typeof options.schema?.["~standard"]?.validate !== "function") {
      throw new InvalidArgumentError("the schema does not follow Standard Schema");
    }
    if (options.keys !== undefined && options.keys !== "tuple")
      throw new InvalidArgumentError('keys is "tuple" or absent');
    this.#hasTuples = options.keys === "tuple";
    this.#codec = codec;
    this.#allocates = ALLOCATING_ENCODERS.has(codec.encode);
    this.#schema = options.schema ?? null;
  }
  get codecName() {
    return this.#codec.name;
  }
  get mayHaveBigints() {
    return this.#codec.decode !== decodeJson;
  }
  get isPlainJson() {
    return this.#codec.decode === decodeJson && this.#schema === null && !this.#hasTuples;
  }
  get dateSource() {
    return this.#schema ?? (this.#allocates || this.#codec === bytes ? null : this.#codec);
  }
  get hasSchema() {
    return this.#schema !== null;
  }
  get mayBeAsynchronous() {
    return this.#schema !== null;
  }
  encode(value) {
    if (this.#schema === null)
      return this.encodeUnchecked(value);
    const valid = this.#validatedForWrite(this.#schema, value);
    return valid instanceof Promise ? valid.then((output) => this.#encodeOutput(value, output)) : this.#encodeOutput(value, valid);
  }
  #encodeOutput(given, output) {
    if (given instanceof Promise && this.#isSynchronous === false)
      return this.#encodeAwaited(given, output);
    const encoded = this.encodeUnchecked(output);
    if (isSameData(given, output, 0, this.#defaults))
      return encoded;
    refusePromises(given, output);
    const again = this.#isSynchronous === true ? attempt(this.#schema, output) : null;
    if (again !== null && "value" in again && again.issues === undefined && isSameData(again.value, output, 0)) {
      if (isPlain(given) && isPlain(output) && this.#defaults.size < DEFAULTS_MAX) {
        for (const name in output)
          if (!(name in given))
            this.#defaults.set(name, output[name]);
      }
      return encoded;
    }
    return this.#ifReadAs(encoded, encoded, READ_BACK);
  }
  async #encodeAwaited(given, output) {
    const content = await given;
    const verdict = await attempt(this.#schema, content);
    if (!("value" in verdict) || !isDeepStrictEqual4(verdict.value, output))
      refusePromises(given, output);
    return this.#encodeOutput(content, output);
  }
  #ifReadAs(stored, expected, use) {
    const judged = (read) => {
      if (isDeepStrictEqual4(this.#plain(this.encodeUnchecked(read)), this.#plain(expected)))
        return stored;
      throw new SchemaError(`${use.what} is changed by the schema once more${use.remedy}`, []);
    };
    const read = outputOf(verdictWithDates(this.#schema, this.#plain(stored)), use);
    return read instanceof Promise ? read.then(judged) : judged(read);
  }
  #plain(encoded) {
    return this.#codec.decode(this.#allocates ? encoded : encoded.slice());
  }
  encodeUnchecked(value) {
    const encoded = this.#codec.encode(value);
    return this.#allocates ? encoded : new Uint8Array(checkedBytes(encoded));
  }
  encodeBorrowed(value) {
    const isRaw = this.#codec.encode === checkedBytes && this.#schema === null;
    return isRaw ? plainBytes(checkedBytes(value)) : this.encode(value);
  }
  #validatedForWrite(schema, value) {
    const isCopied = this.#isSynchronous !== true;
    const input = isCopied ? captured(value) : value;
    const valid = outputOf(verdictOf(schema, input), WRITTEN);
    if (valid instanceof Promise)
      this.#isSynchronous = false;
    else if (this.#isSynchronous === null && isDeepStrictEqual4(input, value))
      this.#isSynchronous = true;
    if (isCopied || !(valid instanceof Promise))
      return valid;
    valid.catch(() => {
      return;
    });
    return this.#validatedForWrite(schema, value);
  }
  keyOf(key) {
    return this.#hasTuples ? jsonItems(decodeTuple(key)) : keyText(key);
  }
  decode(stored, key, isOwned = false, mayWait = true) {
    try {
      const value = isOwned && this.#codec === bytes ? stored : this.#codec.decode(stored);
      if (this.#schema === null)
        return value;
      const mayHaveDates = !this.#allocates || mayContainDate(stored);
      const use = mayHaveDates && this.#codec.name !== "structured" ? STORED_WITH_DATES : STORED;
      const valid = outputOf(verdictWithDates(this.#schema, value, mayHaveDates, mayWait), use);
      return valid instanceof Promise ? valid.catch((cause) => Promise.reject(withKey(cause, key))) : valid;
    } catch (cause) {
      throw withKey(cause, key);
    }
  }
  decodeUnchecked(stored, key) {
    try {
      return this.#codec.decode(stored);
    } catch (cause) {
      throw withKey(cause, key);
    }
  }
  async decodeOld(bytes, key) {
    const value = await this.decode(this.#allocates ? bytes : bytes.slice(), key);
    const stored = this.#schema === null ? value : this.#plain(bytes);
    if (!hasUnseenParts(stored, value))
      return { bytes, value, origins: null };
    return {
      bytes,
      value,
      origins: new ObjectOrigins(value, stored, this.#plain(this.encodeUnchecked(value))).watch()
    };
  }
  async encodeUpdated(given, old) {
    if (this.#schema === null) {
      const bytes = this.encodeUnchecked(given);
      const value = this.codecName === "json" && mayContainDate(bytes) ? this.#plain(bytes) : given;
      return { bytes: this.withDigitsOf(old?.bytes, bytes), value };
    }
    old?.origins?.unwatch(given);
    const value = await this.#validatedForWrite(this.#schema, given);
    let bytes = await this.#encodeOutput(given, value);
    if (old?.origins)
      bytes = await this.#withUnseen(old.origins, given, bytes);
    return { bytes: this.withDigitsOf(old?.bytes, bytes), value };
  }
  async encodeMigrated(value) {
    if (this.#schema === null)
      return this.encodeUnchecked(value);
    const output = await outputOf(verdictWithDates(this.#schema, value), WRITTEN);
    const bytes = await this.#encodeOutput(value, output);
    if (!hasUnseenParts(value, output))
      return bytes;
    const seen = this.#plain(bytes);
    return this.#withUnseen(new ObjectOrigins(seen, value, seen), seen, bytes);
  }
  #withUnseen(origins, given, next) {
    const merged = origins.restored(given, this.#plain(next));
    return this.#ifReadAs(this.encodeUnchecked(merged), next, WITH_UNSEEN);
  }
  withDigitsOf(old, next) {
    if (old === undefined)
      return next;
    if (this.codecName === "structured")
      return withIntegersOf(old, next);
    return this.#codec.decode === decodeJson ? withDigitsOf(old, next) : next;
  }
  decodeSync(owned, key) {
    const value = this.decode(owned, key, true, false);
    if (!(value instanceof Promise))
      return value;
    value.catch(() => {
      return;
    });
    throw new InvalidArgumentError("the schema validates asynchronously, or it has thrown and then returned a promise; use `get` or `scan`");
  }
}
function isSameData(one, other, depth, defaults) {
  if (typeof one !== "object" || one === null)
    return one === other && one !== undefined;
  if (one === other && Object.getPrototypeOf(one) === Uint8Array.prototype)
    return true;
  if (typeof other !== "object" || other === null || depth > COMPARED_DEPTH_MAX)
    return false;
  if (one instanceof Date)
    return other instanceof Date && one.getTime() === other.getTime();
  if (Array.isArray(one)) {
    if (!Array.isArray(other) || one.length !== other.length)
      return false;
    for (let i = 0;i < one.length; i++)
      if (!isSameData(one[i], other[i], depth + 1))
        return false;
    return true;
  }
  if (Object.getPrototypeOf(one) !== Object.prototype || Object.getPrototypeOf(other) !== Object.prototype)
    return false;
  const fields = one;
  const others = other;
  let surplus = 0;
  for (const name in fields) {
    if (!isSameData(fields[name], others[name], depth + 1))
      return false;
    surplus += 1;
  }
  for (const _ in others)
    surplus -= 1;
  if (surplus !== 0 && defaults !== undefined) {
    for (const name in others)
      if (!(name in fields) && defaults.has(name) && defaults.get(name) === others[name])
        surplus += 1;
  }
  return surplus === 0;
}
function withKey(cause, key, reword = (message) => message) {
  const isUsable = cause instanceof Error && Object.isExtensible(cause);
  const error = isUsable ? cause : new InvalidArgumentError(String(cause), undefined, cause);
  const copy = keyBytes(key);
  FIRST_MESSAGES.set(error, FIRST_MESSAGES.get(error) ?? error.message);
  const message = `${reword(String(FIRST_MESSAGES.get(error)))} (key ${quotedKey(copy)})`;
  const stack = error.stack?.replace(error.message, () => message);
  for (const [name, value] of Object.entries({ message, stack, key: keyText(copy), keyBytes: copy }))
    Reflect.defineProperty(error, name, { value, configurable: true, writable: true });
  return error;
}
function outputOf(verdict, use) {
  if ("then" in verdict)
    return Promise.resolve(verdict).then((settled) => outputOf(settled, use));
  if (verdict.issues === undefined)
    return verdict.value;
  const shown = verdict.issues.slice(0, ISSUES_SHOWN_MAX).map(issueText).join("; ");
  throw new SchemaError(`${use.what} does not fit the schema: ${shown}${use.remedy}`, verdict.issues);
}
function issueText(issue) {
  const steps = stepsOf(issue);
  return steps.length === 0 ? issue.message : `${steps.join(".")}: ${issue.message}`;
}
var ISSUES_SHOWN_MAX = 3, COMPARED_DEPTH_MAX = 64, DEFAULTS_MAX = 64, WRITTEN, READ_BACK, WITH_UNSEEN, STORED, STORED_WITH_DATES, FIRST_MESSAGES;
var init_values = __esm(() => {
  init_bytes();
  init_shown_bytes();
  init_captured();
  init_codec();
  init_date_places();
  init_errors2();
  init_keys();
  init_known_options();
  init_lost_values();
  init_object_origins();
  init_result_json();
  init_stored_dates();
  init_unseen_parts();
  WRITTEN = { what: "the value to be written", remedy: "" };
  READ_BACK = {
    what: "the value, as a read would find it,",
    remedy: ". A schema also checks reads, so it must accept its own stored output: coerce the field, or convert it outside the schema"
  };
  WITH_UNSEEN = {
    what: "the new value, with the stored fields that the schema leaves out,",
    remedy: "; replace it with put"
  };
  STORED = storedUse("coerce the field");
  STORED_WITH_DATES = storedUse("coerce the field, use the codec `structured` if it is a Date");
  FIRST_MESSAGES = new WeakMap;
});

// src/client/find/found-pages.ts
async function fetchFound(calls, values, options, unsent) {
  const query = { type: "find", takesMissing: true, ...wireOptions(options), ...unsent };
  const { entries, cursor, previous = null, index, examined } = await calls.query(query, options, "found");
  return { entries: receivedEntries(entries, values, options.keysOnly === true), cursor, previous, index, examined };
}
async function* loopPages(fetch, options) {
  if (options.before)
    throw new InvalidArgumentError("before gives a single page, so a loop and delete refuse it; await the query");
  let { limit: left = Number.MAX_SAFE_INTEGER, after, offset } = options;
  for (let size = LOOP_ENTRIES_MIN;; size = Math.min(2 * size, LOOP_ENTRIES_MAX)) {
    const limit = left % 1 > 0 ? left : Math.min(left, typeof offset === "number" ? 1 : size);
    const { entries, cursor } = await fetch({ ...options, limit, after, offset }, true);
    yield entries;
    left -= entries.length;
    if (cursor === null || left <= 0)
      return;
    after = cursor;
    offset = undefined;
  }
}
function withoutRepeats(fetch, { caller, bucket }) {
  const writeCount = caller.writeCounts.get(bucket);
  let earlier = new Set;
  let latest = new Set;
  const isNew = (key) => !earlier.has(key) && latest.size < latest.add(key).size;
  return async (options, mayBeShort) => {
    if (latest.size >= REMEMBERED_KEYS_MIN && caller.writeCounts.get(bucket) === writeCount)
      [earlier, latest] = [latest, new Set];
    const page = await fetch(options, mayBeShort);
    const isFixed = page.index === null && options.orderBy === undefined;
    if (isFixed || page.cursor === null && earlier.size + latest.size === 0)
      return page;
    return { ...page, entries: page.entries.filter((entry) => isNew(byteString(keyOf(entry)))) };
  };
}
function withoutIndex(where) {
  return { $not: { $not: where } };
}
async function decodedPage(values, page, options) {
  const entries = [];
  for (const one of page.entries) {
    const entry = entryOf(values, one, options);
    entries.push(entry instanceof Promise ? await entry : entry);
  }
  return { ...page, entries };
}
function entryOf(values, entry, options) {
  if ("keyBytes" in entry)
    return entry;
  if (options.keysOnly === true)
    return keyEntry(values, entry);
  const value = values.decode(entry.value, entry.key, entry.isOwned);
  return value instanceof Promise ? value.then((valid) => valueEntry(values, entry, valid)) : valueEntry(values, entry, value);
}
var LOOP_ENTRIES_MIN = 128, LOOP_ENTRIES_MAX = 2048, REMEMBERED_KEYS_MIN = 1e4, STORED2;
var init_found_pages = __esm(() => {
  init_bytes();
  init_codec();
  init_errors2();
  init_ranges();
  init_values();
  init_query_json();
  init_stored_page();
  STORED2 = new Values({ codec: bytes });
});

// src/core/given-options.ts
function isRecord(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !ArrayBuffer.isView(value);
}
var OPERATORS;
var init_given_options = __esm(() => {
  init_errors();
  OPERATORS = "eq ne in gt gte lt lte startsWith endsWith contains exists search words phrase".split(" ");
});

// src/client/find/conditions.ts
function is(operators) {
  if (!hasFields(operators))
    throw new InvalidArgumentError("is() takes operators, as in is({ gte: 5 })");
  return marked(operators);
}
function trusted(where) {
  return where === undefined ? where : withMarks(where, 0);
}
function marked(operators) {
  return { ...operators, [MARK2]: true };
}
function withMarks(where, depth) {
  if (depth > DEPTH_MAX)
    throw new InvalidArgumentError("the filter of trusted() is nested too deeply");
  if (Array.isArray(where))
    return where.map((part) => withMarks(part, depth + 1));
  if (!hasFields(where) || seemsEmpty(where) || Object.hasOwn(where, MARK2))
    throw new InvalidArgumentError("trusted() takes a filter in a plain object, as in trusted({ age: { gte: 18 } })");
  const fields = Object.entries(where).map(([name, given]) => {
    if (LOGICAL_OPERATORS.includes(name))
      return [name, withMarks(given, depth + 1)];
    return [name, hasFields(given) ? marked(given) : given];
  });
  return Object.fromEntries(fields);
}
function checkConditions(options) {
  const where = checkedFilter(options.where, "where", 0, true);
  return where === options.where ? options : { ...options, where };
}
function checkedFilter(where, place, depth, isRequired) {
  if (typeof where !== "object" || where === null || Array.isArray(where))
    return where;
  if (depth > DEPTH_MAX)
    throw refusal2(`${place.slice(0, 200)}…`, "is nested too deeply");
  if (Object.hasOwn(where, MARK2))
    throw refusal2(place, "names no field; write { field: is({ … }) }");
  let checked = where;
  for (const name in where) {
    const given = where[name];
    const inner = `${place}.${name.slice(0, 64)}`;
    if (name === "$search") {
      if (typeof given !== "string")
        throw refusal2(inner, "is a string; leave it out to find all values");
    } else if (given === undefined)
      throw refusal2(inner, "is undefined; leave it out, or write is({ exists: false }) to find values without it");
    else if (LOGICAL_OPERATORS.includes(name)) {
      const parts = checkedParts(given, inner, depth + 1, isRequired && name === "$and");
      if (parts !== given)
        checked = { ...checked, [name]: parts };
    } else if (isRequired && isOpenRange(given)) {
      const { [name]: _, ...others } = checked;
      checked = others;
    } else
      checkCondition(given, inner, name);
  }
  return checked;
}
function checkedParts(given, place, depth, isRequired) {
  if (!Array.isArray(given))
    return checkedFilter(given, place, depth, isRequired);
  const parts = given.map((part, at) => checkedFilter(part, `${place}[${at}]`, depth, isRequired));
  return parts.every((part, at) => part === given[at]) ? given : parts;
}
function isOpenRange(given) {
  if (!hasFields(given) || !Object.hasOwn(given, MARK2))
    return false;
  return Object.values(given).every((one) => one === undefined) && /^gte?,lte?$/.test(Object.keys(given).sort().join());
}
function checkCondition(given, place, name) {
  if (Array.isArray(given))
    throw refusal2(place, "is a list; for one of several values write is({ in: […] })");
  if (!hasFields(given))
    return checkOperand(given, place);
  const operators = Object.keys(given);
  if (!Object.hasOwn(given, MARK2) && operators.join() !== "eq")
    throw refusal2(place, plainAdvice(name, given));
  let isEmpty = true;
  for (const operator of operators) {
    const operand = given[operator];
    isEmpty &&= operand === undefined || operator === "caseSensitive";
    const inner = `${place}.${operator.slice(0, 64)}`;
    if (operator === "in" && Array.isArray(operand))
      for (const one of operand)
        checkOperand(one, inner);
    else
      checkOperand(operand, inner);
  }
  const missing = isEmpty ? operators.find((operator) => given[operator] === undefined) : undefined;
  if (missing !== undefined)
    throw refusal2(`${place}.${missing.slice(0, 64)}`, "is undefined; leave the condition out, or give it a value");
}
function checkOperand(operand, place) {
  if (typeof operand !== "object")
    return;
  if (operand === null)
    throw refusal2(place, "is null; write is({ exists: false }) to find values without it, or is({ exists: true }) for the others");
  if (!(operand instanceof Date))
    throw refusal2(place, `is a string, a number, a boolean or a Date, not ${Object.prototype.toString.call(operand)}`);
  const loss = refusalOfYear(operand);
  if (loss !== null)
    throw new InvalidArgumentError(`JSON would lose ${loss} in ${place}; use a nearer date`);
}
function plainAdvice(name, given) {
  const names = Object.keys(given);
  const operators = names.map((one) => one.replace(/^\$/, ""));
  if (names.length === 0 || !operators.every((one) => one === "caseSensitive" || OPERATORS.includes(one))) {
    const nested = names.find((one, at) => one === operators[at]);
    const path = nested === undefined ? "" : `; a nested field is a path such as ${shown(`${name}.${nested}`)}`;
    return `is a plain object; write a value, or operators in is({ … })${path}`;
  }
  const field = /^[\w$]{1,64}$/.test(name) ? name : shown(name);
  const condition = names.map((one, at) => `${operators[at]}: ${shown(given[one])}`).join(", ");
  return `is a plain object; for operators write ${field}: is({ ${condition} }), or trusted(filter) for a stored filter; use neither on an object from a request`;
}
function shown(operand, isItem = false) {
  if (Array.isArray(operand) && !isItem) {
    const items = operand.slice(0, SHOWN_ITEMS_MAX).map((one) => shown(one, true));
    return `[${[...items, ...operand.length > items.length ? ["…"] : []].join(", ")}]`;
  }
  if (operand instanceof Date)
    return `new Date(${JSON.stringify(operand)})`;
  if (typeof operand === "string")
    return JSON.stringify(operand.length > 64 ? `${operand.slice(0, 64)}…` : operand);
  if (typeof operand === "bigint")
    return `${operand}n`;
  return Object(operand) === operand ? "…" : String(operand);
}
function hasFields(value) {
  return typeof value === "object" && Object.prototype.toString.call(value) === "[object Object]";
}
function refusal2(place, problem) {
  return new InvalidArgumentError(`${place} ${problem}`);
}
var MARK2, SHOWN_ITEMS_MAX = 8;
var init_conditions = __esm(() => {
  init_given_options();
  init_errors2();
  init_lost_values();
  init_narrowing();
  MARK2 = Symbol.for("envelopedb.condition");
});

// src/client/find/nearest.ts
async function nearest2(calls, values, field, vector, given) {
  calls.requirePresent();
  refuseStructured(values.codecName);
  const options = checkConditions(checkOptions("nearest", given));
  const isList = Array.isArray(vector) ? vector.every((one) => typeof one === "number") : ArrayBuffer.isView(vector);
  if (!isList)
    throw new InvalidArgumentError("a vector is an array of numbers or a Float32Array");
  const query = { bucket: calls.bucket, ...wireOptions(options), field: checkedText(field) };
  const call = bucketRead(calls.caller, { type: "nearest", ...query, vector: packVector(vector) });
  const neighbours = [];
  for (const hit of (await calls.caller.perform(call, options, ["neighbours"])).hits)
    neighbours.push({ ...await entryOf(values, { ...hit, key: hit.key.slice() }, options), distance: hit.distance });
  return neighbours;
}
var init_nearest = __esm(() => {
  init_find_request_format();
  init_codec();
  init_errors2();
  init_known_options();
  init_retrying_caller();
  init_conditions();
  init_found_pages();
  init_query_json();
});

// src/client/while-locked.ts
function whileLocked(database, { bucket, caller }, key, options, work) {
  const isTooLong = (options.timeoutMs ?? 0) > TRANSACTION_MS_MAX;
  return database.transaction((tx) => caller.outerCalls.outside(async () => {
    await tx.lock([key], { bucket });
    return work(tx.bucket(bucket, { codec: bytes }));
  }), isTooLong ? { ...options, timeoutMs: TRANSACTION_MS_MAX } : options);
}
var init_while_locked = __esm(() => {
  init_binary_format();
  init_codec();
});

// src/client/find/delete-found.ts
async function deleteFound(target, given, terms, fetch) {
  refuseUnreadable(CALL2, given);
  const options = checkOptions("find(…).delete", {
    ...plainOptions(given),
    ...picked(given, NARROWING_OPTIONS2),
    ...terms
  });
  if (options.after === "")
    options.after = null;
  options.before ||= undefined;
  options.until ||= undefined;
  const isWindow = options.limit !== undefined || options.offset !== undefined;
  const mayMeetSpared = isWindow && options.includeMissing === undefined && orderedFields(options).length > 1;
  if (!mayMeetSpared)
    options.includeMissing ??= false;
  const { calls } = target;
  const { isInTransaction } = calls;
  const keysOnly = isInTransaction || options.keysOnly === true && options.index !== undefined;
  const remove = async (entry) => {
    const key = keyOf(entry);
    if (mayMeetSpared && !beginsWith2(await fetchPage(queryOfKey(key, options), false), key))
      return false;
    if (isInTransaction)
      return deleteIf(calls, key, { kind: "always" }, options);
    if (!keysOnly && await deleteIf(calls, key, { kind: "value", value: entry.value }, options))
      return true;
    return deleteIfMatching(target, key, options);
  };
  const fetchPage = isInTransaction ? fetch : (page) => fetchFound(calls, STORED2, page);
  let count = 0;
  let isInDoubt = false;
  try {
    for await (const entries of loopPages(fetchPage, { ...options, keysOnly }))
      await inParallel(entries, async (entry) => {
        try {
          if (await remove(entry))
            count += 1;
        } catch (cause) {
          isInDoubt ||= cause instanceof EnvelopeError && cause.retry === "unknown";
          throw cause;
        }
      });
  } catch (cause) {
    throw !isInTransaction && (count > 0 || isInDoubt) ? stoppedMidway(cause, "unknown") : cause;
  }
  return count;
}
async function deleteIfMatching({ calls, database }, key, options) {
  const query = queryOfKey(key, options);
  const isFound = async () => beginsWith2(await fetchFound(calls, STORED2, query), key) && isBetweenCursors(calls, key, options);
  for (let attempt = 0;attempt < UNLOCKED_ATTEMPTS; attempt++) {
    const operation = { type: "metadata", key, versioned: true };
    const seen = await calls.read(operation, { ...options, read: "linearizable" }, "metadata", "absent");
    if (seen.type === "absent" || !await isFound())
      return false;
    if (await deleteIf(calls, key, { kind: "version", version: seen.version }, options))
      return true;
  }
  assert(database !== null, "only a bucket of a transaction or of the past has no database");
  return whileLocked(database, calls, key, picked(options, CALL_OPTIONS), async (stored) => {
    const bucket = stored;
    if (!await bucket.has(key))
      return false;
    const isMatch = query.index === undefined && !options.until ? beginsWith2(await bucket.find(query), key) : await isFound();
    return isMatch && bucket.delete(key);
  });
}
async function isBetweenCursors(calls, key, options) {
  if (!options.until)
    return true;
  const query = { ...options, prefix: key, limit: undefined, offset: undefined, keysOnly: true };
  for await (const entries of loopPages((page) => fetchFound(calls, STORED2, page), query))
    if (entries.some((entry) => equalBytes(keyOf(entry), key)))
      return true;
  return false;
}
function beginsWith2({ entries: [first] }, key) {
  return first !== undefined && equalBytes(keyOf(first), key);
}
function queryOfKey(key, query) {
  const { where = {}, includeMissing, index } = query;
  const required = includeMissing === true ? [] : orderedFields(query);
  const ordered = required.map((one) => ({ [typeof one === "string" ? one : one.field]: is({ exists: true }) }));
  const walk = { where: withoutIndex({ $and: [where, ...ordered] }), prefix: key, index, scan: true };
  return { ...picked(query, CALL_OPTIONS), ...walk, keysOnly: true, limit: 1 };
}
function orderedFields({ orderBy = [] }) {
  return orderBy === "$relevance" ? [] : [orderBy].flat();
}
async function deleteIf(calls, key, condition, options) {
  try {
    return (await calls.write({ type: "delete", key, condition, returnOld: false }, options, "flag")).value;
  } catch (cause) {
    const isChanged = cause instanceof EnvelopeError && (cause.code === "CONFLICT" || cause.code === "WRONGTYPE");
    if (isChanged && condition.kind !== "always")
      return false;
    throw cause;
  }
}
function picked(options, names) {
  return Object.fromEntries(names.filter((name) => hasOption(options, name)).map((name) => [name, options[name]]));
}
var CALL2 = "find(…).delete()", CALL_OPTIONS, NARROWING_OPTIONS2, UNLOCKED_ATTEMPTS = 2;
var init_delete_found = __esm(() => {
  init_assert();
  init_bytes();
  init_errors();
  init_captured();
  init_known_options();
  init_narrowing();
  init_stopped_midway();
  init_while_locked();
  init_conditions();
  init_found_pages();
  init_stored_page();
  CALL_OPTIONS = ["timeoutMs", "signal", "traceparent"];
  NARROWING_OPTIONS2 = [
    "where",
    "prefix",
    "index",
    "orderBy",
    "reverse",
    "limit",
    "offset",
    "after",
    "before",
    "until"
  ];
});

// src/core/text/json-path.ts
function parsePath(path) {
  const body = path === "$" || path === "." ? "" : path.replace(/^\$(?=[.[])\.?/, "");
  const steps = [];
  STEP.lastIndex = 0;
  while (STEP.lastIndex < body.length) {
    const match = STEP.exec(body);
    if (match === null)
      return null;
    const [, name, index, quoted = ""] = match;
    if (name !== undefined)
      steps.push(name);
    else if (index !== undefined)
      steps.push(Number(index));
    else
      steps.push(String(parseIfJson(quoted) ?? quoted.slice(1, -1)));
  }
  return steps;
}
var DECODER5, STEP, WILDCARD;
var init_json_path = __esm(() => {
  init_exact_json();
  DECODER5 = new TextDecoder("utf-8", { fatal: true });
  STEP = /(?:^|\.)([^.[\]]+)|\[(0|[1-9]\d*)\]|\[("(?:[^"\\]|\\.)*")\]/gy;
  WILDCARD = /\[\*\]|\.\*(?=$|[.[])/g;
});

// src/client/find/live-listeners.ts
class LiveListeners {
  #all = new Map;
  #unfiled = new Set;
  #fields = new Map;
  get size() {
    return this.#all.size;
  }
  add(listener) {
    const [rarest] = listener.equalities.toSorted((a, b) => this.#countSharing(a) - this.#countSharing(b));
    this.#all.set(listener, rarest);
    if (rarest === undefined)
      return void this.#unfiled.add(listener);
    const field = this.#fields.get(rarest.name) ?? { path: rarest.path, byOperand: new Map };
    this.#fields.set(rarest.name, field);
    for (const operand of rarest.operands)
      field.byOperand.set(operand, (field.byOperand.get(operand) ?? new Set).add(listener));
  }
  delete(listener) {
    const filed = this.#all.get(listener);
    this.#all.delete(listener);
    if (filed === undefined)
      return void this.#unfiled.delete(listener);
    const { byOperand } = this.#fields.get(filed.name);
    for (const operand of filed.operands) {
      const sharing = byOperand.get(operand);
      sharing.delete(listener);
      if (sharing.size === 0)
        byOperand.delete(operand);
    }
    if (byOperand.size === 0)
      this.#fields.delete(filed.name);
  }
  markAll() {
    for (const listener of this.#all.keys())
      listener.mark();
  }
  markFor(changes) {
    if (changes.length > 0)
      for (const listener of this.#unfiled)
        listener.mark();
    if (this.#fields.size === 0)
      return;
    for (const { value, previous } of changes) {
      if (value !== null)
        this.#markMatching(value);
      if (previous !== null)
        this.#markMatching(previous);
    }
  }
  #markMatching(stored) {
    const document = parseIfJson(text(stored));
    const isMet = ({ path, operands }) => scalarsAt(document, path).some((one) => operands.has(one));
    for (const { path, byOperand } of this.#fields.values())
      for (const scalar of scalarsAt(document, path))
        for (const listener of byOperand.get(scalar) ?? [])
          if (listener.equalities.every(isMet))
            listener.mark();
  }
  #countSharing({ name, operands }) {
    let count = 0;
    for (const operand of operands)
      count += this.#fields.get(name)?.byOperand.get(operand)?.size ?? 0;
    return count;
  }
}
function equalitiesOf(optionsJson) {
  const { where, index } = JSON.parse(optionsJson);
  return index === undefined ? equalitiesIn(where) : [];
}
function equalitiesIn(where) {
  return Object.entries(isRecord(where) ? where : {}).flatMap(([name, condition]) => {
    if (name === "$and")
      return Array.isArray(condition) ? condition.flatMap(equalitiesIn) : [];
    const path = /^\$|\[/.test(name) ? null : parsePath(name);
    const operands = operandsOf(condition);
    if (path === null || operands.length === 0 || !operands.every(isScalar))
      return [];
    return { name, path: path.map(String), operands: new Set(operands.map(comparable)) };
  });
}
function operandsOf(condition) {
  if (!isRecord(condition))
    return [condition];
  if (condition["caseSensitive"] === false)
    return [];
  return Array.isArray(condition["in"]) ? condition["in"] : [condition["eq"]];
}
function scalarsAt(document, path) {
  const scalars = [];
  let values = [document];
  for (let depth = 0;depth <= path.length; depth++) {
    const name = path[depth];
    const inner = [];
    for (const value of values) {
      if (Array.isArray(value))
        for (const element of value)
          values.push(element);
      else if (name !== undefined && isRecord(value))
        inner.push(value[name]);
      else if (name === undefined && isScalar(value))
        scalars.push(comparable(value));
    }
    values = inner;
  }
  return scalars;
}
function isScalar(value) {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean";
}
function comparable(scalar) {
  return typeof scalar === "string" ? scalar.toWellFormed() : scalar;
}
var init_live_listeners = __esm(() => {
  init_given_options();
  init_bytes();
  init_exact_json();
  init_json_path();
});

// src/client/watch-pages.ts
class WatchPages {
  #caller;
  #request;
  #options;
  #ended = new AbortController;
  #since;
  #stream = null;
  #wake = () => {
    return;
  };
  constructor(caller, request, timeoutMs) {
    this.#caller = caller;
    this.#request = request;
    this.#options = { signal: this.#ended.signal, ...timeoutMs === undefined ? {} : { timeoutMs } };
    this.#since = request.since;
  }
  get isEnded() {
    return this.#ended.signal.aborted || this.#caller.isClosing;
  }
  async begin() {
    if (this.#caller.isClosing)
      throw this.#caller.closedError();
    const page = await this.#connect(null);
    if (page instanceof Error)
      throw page;
    return page;
  }
  async next() {
    let avoided = null;
    while (!this.isEnded) {
      const stream = this.#stream;
      if (stream?.outcomes.length === 0) {
        await this.#arrival();
        continue;
      }
      const page = stream === null ? await this.#connect(avoided) : this.#take(stream);
      if (!(page instanceof Error))
        return page;
      avoided = stream?.channel ?? null;
    }
    return null;
  }
  end() {
    this.#ended.abort();
    this.#drop();
    this.#wake();
  }
  async #arrival() {
    const timer = setInterval(() => {
      return;
    }, KEEP_ALIVE_MS);
    await new Promise((resolve) => {
      this.#wake = resolve;
    });
    clearInterval(timer);
  }
  async #connect(firstAvoided) {
    const { nodes } = this.#caller;
    const deadline = this.#caller.deadline(this.#options);
    let avoided = firstAvoided;
    let last = null;
    try {
      for (let attempt = 0;deadline.over === null && !this.isEnded; attempt++) {
        const channel = nodes.channelTo(null, avoided) ?? await nodes.wait(deadline, false);
        if (channel === null || this.isEnded)
          break;
        if (channel instanceof Error)
          throw channel;
        const page = await this.#open(channel, deadline);
        if (page !== null && !(page instanceof Error))
          return page;
        last = page ?? last;
        avoided = channel;
        await deadline.sleep(nodes.pauseMs(attempt));
      }
      this.#drop();
      return deadlineError(deadline, false, last);
    } finally {
      deadline.release();
    }
  }
  async #open(channel, deadline) {
    const outcomes = [];
    const add = (outcome) => {
      outcomes.push(outcome);
      const wake = this.#wake;
      this.#wake = () => {
        return;
      };
      wake();
    };
    const request = { ...this.#request, since: this.#since, credits: PAGES_AHEAD2 };
    const id = channel.send(request, {
      replied: (reply) => add({ kind: "reply", reply }),
      lost: (reason, wasSent) => add({ kind: "lost", reason, wasSent })
    });
    const stream = { channel, id, outcomes, consumedCount: 0 };
    this.#stream = stream;
    await deadline.until((finish) => {
      this.#wake = () => finish(true);
    });
    return outcomes.length === 0 ? null : this.#take(stream);
  }
  #take(stream) {
    const verdict = judge(stream.outcomes.shift(), true);
    if (verdict.kind !== "done") {
      this.#stream = null;
      if (verdict.kind === "failed")
        throw verdict.error;
      return verdict.error;
    }
    const { reply } = verdict;
    if (reply.type !== "changes")
      throw new ProtocolError(`the node answers a watch with ${reply.type}`);
    this.#since = reply.token;
    stream.consumedCount += 1;
    if (stream.consumedCount % (PAGES_AHEAD2 / 2) === 0)
      stream.channel.grant(stream.id, PAGES_AHEAD2 / 2);
    return reply;
  }
  #drop() {
    this.#stream?.channel.drop(this.#stream.id);
    this.#stream = null;
  }
}
var PAGES_AHEAD2 = 32, KEEP_ALIVE_MS = 3600000;
var init_watch_pages = __esm(() => {
  init_errors2();
  init_retry_policy();
});

// src/client/find/live-watch.ts
class LiveWatch {
  ready;
  turns;
  #listeners = new LiveListeners;
  #pages;
  #forget;
  #isEnded = false;
  constructor({ caller, bucket }, prefix, turns, forget) {
    const query = { bucket, key: prefix, isPrefix: true, since: null, withPrevious: true };
    this.turns = turns;
    this.#forget = forget;
    this.#pages = new WatchPages(caller, { type: "watch", deadlineMs: 0, ...query }, undefined);
    this.ready = this.#pages.begin();
    const end = () => this.#end();
    this.ready.then(() => this.#follow()).then(end, end);
  }
  static join(calls, prefix, listener) {
    const buckets = BUCKETS.get(calls.caller) ?? new Map;
    const { watches, turns } = buckets.get(calls.bucket) ?? { watches: new Map, turns: new QueryTurns };
    BUCKETS.set(calls.caller, buckets.set(calls.bucket, { watches, turns }));
    const name = byteString(prefix);
    const forget = () => {
      watches.delete(name);
      if (watches.size === 0)
        buckets.delete(calls.bucket);
    };
    const watch = watches.get(name) ?? new LiveWatch(calls, prefix, turns, forget);
    watches.set(name, watch);
    watch.#listeners.add(listener);
    return watch;
  }
  get isEnded() {
    return this.#isEnded;
  }
  leave(listener) {
    this.#listeners.delete(listener);
    if (this.#listeners.size === 0)
      this.#end();
  }
  async #follow() {
    for (let page = await this.#pages.next();page !== null; page = await this.#pages.next())
      this.#listeners.markFor(page.changes);
  }
  #end() {
    if (this.#isEnded)
      return;
    this.#isEnded = true;
    this.#forget();
    this.#pages.end();
    this.#listeners.markAll();
  }
}

class QueryTurns {
  #running = new Set;
  #waiting = new Set;
  take(start) {
    this.#waiting.add(start);
    this.#startNext();
    return () => {
      this.#waiting.delete(start);
      this.#running.delete(start);
      this.#startNext();
    };
  }
  #startNext() {
    const [start] = this.#waiting;
    if (start === undefined || this.#running.size === RUNS_MAX)
      return;
    this.#waiting.delete(start);
    this.#running.add(start);
    start();
  }
}
var RUNS_MAX = 8, BUCKETS;
var init_live_watch = __esm(() => {
  init_bytes();
  init_watch_pages();
  init_live_listeners();
  BUCKETS = new WeakMap;
});

// src/client/find/live-pages.ts
function unreachedError({ entries }) {
  const problem = `a live page must reach until, but it is full after ${entries.length} entries`;
  return new TooLargeError(`${problem}; leave out limit, or divide the list into more pages`);
}
function isTemporary(cause, retriedMs) {
  if (!(cause instanceof EnvelopeError))
    return false;
  if (OF_RESTORE.includes(cause.code))
    return retriedMs < RESTORE_MS_MAX;
  return cause.retry === "safe" || cause.retry === "unknown" || cause.code === "HISTORY_GONE";
}
function isSamePage(page, other) {
  const isSameEntry = ({ key, value, expiryMs }, at) => {
    const entry = other.entries[at];
    return expiryMs === entry.expiryMs && equalBytes(key, entry.key) && equalBytes(value, entry.value);
  };
  return page.cursor === null === (other.cursor === null) && page.previous === null === (other.previous === null) && page.entries.length === other.entries.length && page.entries.every(isSameEntry);
}
function refreshMsOf({ entries }, random) {
  const nowMs = Date.now();
  let waitMs = REFRESH_MS_MAX * (1 - REFRESH_SPREAD * random.fraction());
  for (const { expiryMs } of entries)
    if (expiryMs !== 0)
      waitMs = Math.min(waitMs, Math.abs(expiryMs - nowMs));
  return Math.max(EXPIRY_WAIT_MS_MIN, waitMs);
}
var REFRESH_MS_MAX = 30000, REFRESH_SPREAD = 0.25, EXPIRY_WAIT_MS_MIN = 10, RETRY_MS_MIN = 50, RETRY_MS_MAX = 2000, OF_RESTORE, RESTORE_MS_MAX = 60000, NOTHING2 = () => {
  return;
}, LivePages;
var init_live_pages = __esm(() => {
  init_bytes();
  init_errors2();
  init_keys();
  init_call_deadline();
  init_caller_frames();
  init_retry_policy();
  init_found_pages();
  init_live_listeners();
  init_live_watch();
  init_query_json();
  OF_RESTORE = ["NO_BUCKET", "NO_INDEX", "INVALID_ARGUMENT"];
  LivePages = class LivePages {
    #calls;
    #values;
    #pages;
    #ended = new AbortController;
    #unlisten = [];
    #watch = null;
    #listener = { equalities: [], mark: () => this.#mark() };
    #shown = null;
    #isMarked = true;
    #isPausing = false;
    #retriedMs = 0;
    #pauseTimer;
    #refreshTimer;
    #wake = NOTHING2;
    constructor(calls, values, checked) {
      this.#calls = calls;
      this.#values = values;
      this.#pages = this.#read(checked, callOrigin());
    }
    next() {
      return this.#pages.next();
    }
    return() {
      this.#end();
      return this.#pages.return();
    }
    [Symbol.asyncIterator]() {
      return this;
    }
    get #isEnded() {
      return this.#ended.signal.aborted;
    }
    async* #read(checked, origin) {
      let options = {};
      try {
        options = checked();
        this.#begin(options);
        const own = { ...options, signal: this.#ended.signal };
        while (await this.#until(() => this.#isMarked && !this.#isPausing)) {
          const page = await this.#run(own);
          if (page === null || this.#shown !== null && isSamePage(page, this.#shown))
            continue;
          this.#shown = page;
          const decoded = await decodedPage(this.#values, page, options);
          if (!this.#isEnded)
            yield decoded;
        }
      } catch (cause) {
        if (!this.#isEnded)
          throw withFrames(cause, origin);
      } finally {
        this.#end();
      }
      const { signal } = options;
      if (signal?.aborted === true)
        throw new CancelledError("the live query was aborted", "safe", signal.reason);
    }
    #begin(options) {
      const { caller } = this.#calls;
      if (caller.isClosing)
        throw caller.closedError();
      this.#listener = { ...this.#listener, equalities: equalitiesOf(wireOptions(options).options) };
      const signals = options.signal ? [caller.closing, options.signal] : [caller.closing];
      this.#unlisten = signals.map((signal) => onAbort(signal, () => this.#end()));
      if (options.signal?.aborted === true)
        this.#end();
    }
    async #run(options) {
      let endTurn = NOTHING2;
      try {
        const watch = await this.#readyWatch(options);
        let hasTurn = this.#shown === null;
        const onTurn = () => {
          hasTurn = true;
          this.#wake();
        };
        if (!hasTurn)
          endTurn = watch.turns.take(onTurn);
        if (!await this.#until(() => hasTurn))
          return null;
        this.#isMarked = watch.isEnded;
        const beganMs = performance.now();
        const page = await fetchFound(this.#calls, STORED2, options);
        if (options.until && page.cursor !== null)
          throw unreachedError(page);
        this.#schedule(performance.now() - beganMs, refreshMsOf(page, this.#calls.caller.nodes.random));
        this.#retriedMs = 0;
        return page;
      } catch (cause) {
        if (this.#shown === null || !isTemporary(cause, this.#retriedMs))
          throw cause;
        const pauseMs = Math.min(RETRY_MS_MAX, RETRY_MS_MIN + this.#retriedMs);
        this.#retriedMs += pauseMs;
        this.#schedule(pauseMs, 0);
        return null;
      } finally {
        endTurn();
      }
    }
    async #readyWatch(options) {
      const deadline = this.#calls.caller.deadline(options);
      try {
        if (deadline.over === null && this.#watch?.isEnded !== false) {
          const prefix = options.prefix === undefined ? EMPTY_BYTES : rangeKey(options.prefix);
          this.#watch?.leave(this.#listener);
          this.#watch = LiveWatch.join(this.#calls, prefix, this.#listener);
        }
        const watch = this.#watch;
        if (watch === null || await deadline.race(watch.ready) === null)
          throw deadlineError(deadline, false, null);
        return watch;
      } finally {
        deadline.release();
      }
    }
    #schedule(pauseMs, refreshMs) {
      if (this.#isEnded)
        return;
      clearTimeout(this.#refreshTimer);
      this.#refreshTimer = setTimeout(() => this.#mark(), refreshMs);
      this.#isPausing = true;
      this.#pauseTimer = setTimeout(() => {
        this.#isPausing = false;
        this.#wake();
      }, pauseMs);
    }
    #mark() {
      if (this.#isMarked)
        return;
      this.#isMarked = true;
      this.#wake();
    }
    async #until(holds) {
      while (!this.#isEnded && !holds())
        await new Promise((resolve) => {
          this.#wake = resolve;
        });
      this.#wake = NOTHING2;
      return !this.#isEnded;
    }
    #end() {
      this.#ended.abort();
      for (const unlisten of this.#unlisten)
        unlisten();
      clearTimeout(this.#pauseTimer);
      clearTimeout(this.#refreshTimer);
      this.#watch?.leave(this.#listener);
      this.#watch = null;
      this.#wake();
    }
  };
});

// src/client/find/paged-items.ts
var ASYNC_ITERATOR, PagedItems;
var init_paged_items = __esm(() => {
  ASYNC_ITERATOR = Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}).prototype);
  PagedItems = class PagedItems {
    static {
      Object.setPrototypeOf(PagedItems.prototype, ASYNC_ITERATOR);
    }
    #pages;
    #itemOf;
    #page = [];
    #at = 0;
    #openCount = 0;
    #lastCall = Promise.resolve();
    constructor(pages, itemOf) {
      this.#pages = pages;
      this.#itemOf = itemOf;
    }
    next() {
      if (this.#openCount > 0 || this.#at === this.#page.length)
        return this.#inTurn(() => this.#nextOfAnyPage());
      try {
        const value = this.#itemOf(this.#page[this.#at++]);
        if (value instanceof Promise)
          return this.#inTurn(() => this.#awaited(() => value));
        return Promise.resolve({ value, done: false });
      } catch (cause) {
        return this.throw(cause);
      }
    }
    return(value) {
      return this.#inTurn(() => this.#end(this.#pages.return(value)));
    }
    throw(cause) {
      return this.#inTurn(() => this.#end(this.#pages.throw(cause)));
    }
    async #nextOfAnyPage() {
      while (this.#at === this.#page.length) {
        this.#turnTo([]);
        const page = await this.#pages.next();
        if (page.done === true)
          return page;
        this.#turnTo(page.value);
      }
      return this.#awaited(() => this.#itemOf(this.#page[this.#at++]));
    }
    async #awaited(item) {
      try {
        return { value: await item(), done: false };
      } catch (cause) {
        return this.#end(this.#pages.throw(cause));
      }
    }
    #end(last) {
      this.#turnTo([]);
      return last;
    }
    #turnTo(page) {
      this.#page = page;
      this.#at = 0;
    }
    #inTurn(call) {
      const begun = this.#openCount++ === 0 ? call() : this.#lastCall.then(call, call);
      const step = begun.finally(() => this.#openCount--);
      this.#lastCall = step;
      return step;
    }
  };
});

// src/client/find/date-fields.ts
async function isDateField(matches, field, results) {
  const { calls, values, options } = matches;
  const { dateSource } = values;
  if (dateSource === null || !results.some(dateOfJson))
    return false;
  const verdicts = VERDICTS.get(dateSource) ?? new Map;
  const known = verdicts.get(field);
  if (known !== undefined)
    return known;
  const { where = {}, prefix, index, timeoutMs, signal, traceparent } = options;
  const withDates = { ...where, $and: [...where["$and"] ?? [], { [field]: DATE_RANGE }] };
  const query = { where: withDates, prefix, index, timeoutMs, signal, traceparent, scan: true };
  const { entries } = await fetchFound(calls, STORED2, { ...query, limit: SAMPLE_ENTRIES_MAX });
  if (entries.length === 0)
    return null;
  const decode = async ({ value, key }) => values.decode(value, key);
  const sample = await Promise.allSettled(entries.map(decode));
  const valid = sample.filter((one) => one.status === "fulfilled");
  const verdict = valid.some(({ value }) => hasDateAt(value, parsePath(field.replace(WILDCARD, ""))));
  if (valid.length > 0 && verdicts.size < REMEMBERED_FIELDS_MAX)
    VERDICTS.set(dateSource, verdicts.set(field, verdict));
  return verdict;
}
function dateOfJson(json) {
  const date = /^"\d{4}-\d\d-\d\d/.test(json) ? new Date(JSON.parse(json)) : null;
  return date === null || Number.isNaN(date.getTime()) ? null : date;
}
function hasDateAt(value, path) {
  if (Array.isArray(value) && typeof path[0] !== "number")
    return value.some((item) => hasDateAt(item, path));
  if (path.length === 0)
    return value instanceof Date;
  return hasDateAt(value?.[path[0]], path.slice(1));
}
var SAMPLE_ENTRIES_MAX = 8, REMEMBERED_FIELDS_MAX = 256, DATE_RANGE, VERDICTS;
var init_date_fields = __esm(() => {
  init_json_path();
  init_found_pages();
  DATE_RANGE = { gte: "0", lt: ":" };
  VERDICTS = new WeakMap;
});

// src/client/find/totals.ts
async function totalsOf(matches, parts) {
  if (typeof parts !== "object" || parts === null || Array.isArray(parts) || parts instanceof Promise)
    throw new InvalidArgumentError("totals takes an object of parts, such as { all: { count: true } }");
  if (Object.keys(Object.getPrototypeOf(parts) ?? {}).length > 0)
    throw new InvalidArgumentError('totals takes no inherited parts; write a part with that name as ["__proto__"]');
  const named = Object.entries(parts).filter(([, part]) => part !== undefined);
  const results = await resultsOf(matches, named, null);
  const all = Object.fromEntries(named.map(([name], at) => [name, results[at]]));
  return Object.hasOwn(all, "toJSON") || !results.some((one) => typeof one === "bigint") ? all : jsonFields(all);
}
async function totalOf(matches, name, part) {
  const { [name]: field, by = null, top } = part;
  const isPrevious = top === undefined && (by === null || typeof by === "string");
  const fallback = isPrevious ? (asked) => askPreviousRelease(asked, name, field, by) : null;
  return (await resultsOf(matches, [[name, part]], fallback))[0];
}
async function countOf({ calls, options }) {
  const query = { type: "countFound", takesMissing: true, ...filterOf(options) };
  return (await calls.query(query, options, "counted")).count;
}
function filterOf(options) {
  return wireOptions({ ...options, ...UNPAGED });
}
function resultsOf(matches, named, fallback) {
  const { options } = matches;
  const query = {
    type: "totals",
    parts: jsonOf(Object.fromEntries(named), ".parts", 0),
    ...filterOf(options)
  };
  const readers = named.map(([name, part]) => readerOf(checkedText(name), part));
  const ask = async (asked) => {
    try {
      const { parts } = await asked.calls.query(query, options, "totaled");
      return readers.map(({ name }) => parts.find((part) => part.name === name));
    } catch (cause) {
      if (!(cause instanceof ProtocolError && isOutdated(cause)))
        throw cause;
      if (fallback === null)
        throw new ProtocolError(OUTDATED, cause.retry, cause);
      return fallback(asked);
    }
  };
  return matches.calls.querySeries((calls) => readAnswers({ ...matches, calls }, readers, ask));
}
async function askPreviousRelease(matches, name, field, by) {
  const { calls, options } = matches;
  if (name === "count") {
    const query = { type: "countFoundBy", field: by, takesMissing: true, ...filterOf(options) };
    const { groups } = await calls.query(query, options, "grouped");
    return [{ values: groups.map((one) => one.value), results: groups.map((one) => String(one.count)) }];
  }
  const query = { type: "aggregate", function: name, field, by, ...filterOf(options) };
  const { result, groups } = await calls.query(query, options, "aggregated");
  if (result !== null)
    return [{ values: null, results: [result] }];
  return [{ values: groups.map((one) => one.value), results: groups.map((one) => one.result) }];
}
async function readAnswers(matches, readers, ask) {
  for (let runCount = 1;; runCount++) {
    const answers = await ask(matches);
    const results = [];
    for (const [at, reader] of readers.entries()) {
      const { extremeField } = reader;
      const answer = answers[at];
      const hasDates = extremeField !== null && await isDateField(matches, extremeField, answer.results);
      if (hasDates === null && runCount < RUNS_MAX2)
        break;
      const amount = (json) => amountOf(json, matches.values.mayHaveBigints);
      results.push(resultOf2(reader, answer, extremeField === null ? amount : hasDates ? dateOrScalarOf : scalarOf));
    }
    if (results.length === readers.length)
      return results;
  }
}
function readerOf(name, part) {
  const extremeField = part?.min ?? part?.max;
  const ranges = part?.by?.ranges;
  return {
    name,
    extremeField: typeof extremeField === "string" ? extremeField : null,
    isAdditive: (part?.count ?? part?.sum) !== undefined,
    bounds: Array.isArray(ranges) ? new Map(ranges.map((one) => [scalarOf(jsonOf(one, "", 0)), one])) : null
  };
}
function resultOf2({ isAdditive, bounds }, answer, parse) {
  if (answer.values === null)
    return parse(answer.results[0]);
  const results = new Map;
  let areAllAmounts = isAdditive;
  for (const [at, value] of answer.values.entries()) {
    const scalar = scalarOf(value);
    const group = bounds === null ? scalar : bounds.get(scalar) ?? scalar ?? Number.NEGATIVE_INFINITY;
    const result = parse(answer.results[at]);
    const earlier = results.get(group);
    areAllAmounts &&= typeof result === "number";
    if (earlier === undefined)
      results.set(group, result);
    else if (isAdditive && typeof earlier === "number" && typeof result === "number")
      results.set(group, earlier + result);
    else
      results.set(value, result);
  }
  return areAllAmounts ? jsonCounts(results) : jsonGroups(results);
}
function amountOf(json, mayHaveBigints) {
  if (!json.endsWith("n"))
    return JSON.parse(json);
  return (mayHaveBigints || !json.endsWith(" n") ? BigInt : Number)(json.slice(0, -1));
}
function scalarOf(json) {
  return /^-?\d+$/.test(json) && !Number.isSafeInteger(Number(json)) ? BigInt(json) : JSON.parse(json);
}
function dateOrScalarOf(json) {
  return dateOfJson(json) ?? scalarOf(json);
}
var UNPAGED, RUNS_MAX2 = 3, OUTDATED = "the node runs 0.11.0, which has no totals(), top, ranges or units; upgrade every member";
var init_totals = __esm(() => {
  init_codec();
  init_errors2();
  init_result_json();
  init_retry_policy();
  init_date_fields();
  init_query_json();
  UNPAGED = { limit: undefined, offset: undefined, after: undefined, before: undefined, until: undefined };
});

// src/client/find/queries.ts
function termsOf(call, argument, grouping = []) {
  if (argument === undefined || argument === null || typeof argument === "number" || typeof argument === "boolean")
    return {};
  const isFilter = !isReadable(argument) || NARROWING_OPTIONS2.some((name) => hasOption(argument, name));
  const isKnown = (name) => grouping.includes(name) || CALL_OPTIONS.some((known) => known === name);
  if (isFilter || !Object.keys(argument).every(isKnown))
    throw new InvalidArgumentError(`${call} takes no filter; write find({ where }).${call}; nothing was changed`);
  return checkOptions(grouping.length > 0 ? "find(…).count" : "call", argument);
}
var GROUPING, BucketQuery;
var init_queries = __esm(() => {
  init_bytes();
  init_captured();
  init_codec();
  init_errors2();
  init_known_options();
  init_narrowing();
  init_conditions();
  init_caller_frames();
  init_retrying_caller();
  init_delete_found();
  init_found_pages();
  init_live_pages();
  init_paged_items();
  init_stored_page();
  init_query_json();
  init_totals();
  GROUPING = ["by", "top"];
  BucketQuery = class BucketQuery {
    [Symbol.toStringTag] = "Query";
    #calls;
    #values;
    #options;
    #fetch;
    #database;
    #first = null;
    constructor(calls, values, options, fetch, database) {
      this.#calls = calls;
      this.#values = values;
      this.#options = options;
      this.#fetch = fetch;
      this.#database = database;
    }
    then(fulfilled, rejected) {
      this.#first ??= this.#page();
      return this.#first.then(fulfilled, rejected);
    }
    catch(rejected) {
      return this.then(null, rejected);
    }
    finally(run) {
      return this.then().finally(run);
    }
    [Symbol.asyncIterator]() {
      const loop = { options: this.#options };
      return new PagedItems(this.#loopPages(loop), (entry) => entryOf(this.#values, entry, loop.options));
    }
    async* #loopPages(loop) {
      const origin = callOrigin();
      try {
        loop.options = this.#checked();
        yield* loopPages(withoutRepeats(this.#fetch, this.#calls), loop.options);
      } catch (cause) {
        throw withFrames(cause, origin);
      }
    }
    live(argument) {
      return new LivePages(this.#calls, this.#values, () => {
        if (this.#calls.isInTransaction)
          throw new InvalidArgumentError("a transaction sees one moment, so it has no live queries; await the query");
        return { ...this.#checked(), ...termsOf("live()", argument) };
      });
    }
    async explain(argument) {
      const options = { ...this.#checked(), ...termsOf("explain()", argument) };
      const { caller, bucket } = this.#calls;
      const request = bucketRead(caller, { type: "explain", bucket, ...wireOptions(options) });
      return JSON.parse(text((await caller.perform(request, options, ["document"])).json));
    }
    async totals(parts, argument) {
      return await totalsOf(this.#matches(termsOf("totals(parts)", argument)), parts);
    }
    async count(argument) {
      const { by, top, ...terms } = termsOf("count()", argument, GROUPING);
      const matches = this.#matches(terms);
      const isPlain = by === undefined && top === undefined;
      return await (isPlain ? countOf(matches) : totalOf(matches, "count", { count: true, by, top }));
    }
    async countBy(field, argument) {
      const by = typeof field === "object" && field !== null ? field : checkedText(field);
      return this.count({ ...termsOf("countBy(field)", argument, ["top"]), by });
    }
    sum(field, options) {
      return this.#aggregate("sum", field, options);
    }
    min(field, options) {
      return this.#aggregate("min", field, options);
    }
    max(field, options) {
      return this.#aggregate("max", field, options);
    }
    average(field, options) {
      return this.#aggregate("average", field, options);
    }
    async delete(argument) {
      const terms = termsOf("delete()", argument);
      this.#checked();
      const target = { calls: this.#calls, database: this.#database };
      return this.#calls.wholeWrite(this.#options, (options) => deleteFound(target, options, terms, this.#fetch));
    }
    async #aggregate(name, field, options = {}) {
      const { by, top, ...terms } = checkOptions(`find(…).${name}`, options);
      return await totalOf(this.#matches(terms), name, { [name]: checkedText(field), by, top });
    }
    #matches(terms) {
      return { calls: this.#calls, values: this.#values, options: { ...this.#checked(), ...terms } };
    }
    async #page() {
      const options = this.#checked();
      const page = await this.#fetch(options, false);
      return isFinished(page) ? page : decodedPage(this.#values, page, options);
    }
    #checked() {
      refuseStructured(this.#values.codecName);
      const options = checkConditions(checkOptions("find", this.#options));
      const { after, before, until } = options;
      if (after !== "" && before !== "" && until !== "")
        return options;
      return { ...options, after: after || null, before: before || null, until: until || undefined };
    }
  };
});

// src/client/find/queried-bucket.ts
class QueriedBucket {
  calls;
  values;
  database;
  constructor(calls, values, database = null) {
    this.database = database;
    this.calls = calls;
    this.values = values;
  }
  get indexes() {
    return new BucketIndexes(this.calls.caller, this.calls.bucket, this.values.codecName);
  }
  find(options) {
    const fetch = (page, mayBeShort) => this.foundPage(page, mayBeShort);
    return new BucketQuery(this.calls, this.values, captured(options), fetch, this.database);
  }
  foundPage(options, _mayBeShort) {
    return fetchFound(this.calls, this.values, options);
  }
  nearest(field, vector, options = {}) {
    return nearest2(this.calls, this.values, field, vector, captured(options));
  }
}
var init_queried_bucket = __esm(() => {
  init_captured();
  init_bucket_indexes();
  init_found_pages();
  init_nearest();
  init_queries();
});

// src/wire/ledger-pages.ts
async function* ledgerPages(walk, ask) {
  const common = { deadlineMs: 0, bucket: walk.bucket };
  const type = walk.type === "records" ? "ledgerRecords" : "ledgerBlocks";
  let { from } = walk;
  let end = walk.limit === 0 ? Number.MAX_SAFE_INTEGER : Math.min(from + walk.limit, Number.MAX_SAFE_INTEGER);
  for (let last;; ) {
    const page = await ask({ type, ...common, from, limit: Math.max(1, end - from) });
    if (page.type !== "records" && page.type !== "blocks" || page.type !== walk.type)
      throw new EnvelopeError("PROTOCOL", `the node answers with ${page.type}, where it should be ${walk.type}`);
    if (last !== undefined && (page.bucketId !== last.bucketId || page.size < last.size))
      throw new EnvelopeError("HISTORY_GONE", "the ledger was replaced while it was being read");
    last = page;
    const [batch, { length }] = page.type === "records" ? [1, page.records] : [page.batch, page.blocks];
    const present = Math.floor(page.size / batch);
    yield page;
    from += length;
    if (!walk.follow)
      end = Math.min(end, present);
    if (from >= end)
      return;
    if (from < present && length === 0)
      throw new EnvelopeError("PROTOCOL", "the node leaves out a part of the ledger");
    const wanted = Math.min((from + 1) * batch, Number.MAX_SAFE_INTEGER);
    if (from >= present)
      await ask({ type: "ledgerWait", ...common, size: wanted, waitMs: LEDGER_WAIT_MS });
  }
}
var LEDGER_WAIT_MS = 5000;
var init_ledger_pages = __esm(() => {
  init_errors();
});

// src/client/integrity/ledger.ts
class BucketLedger {
  #calls;
  #values;
  constructor(calls, values) {
    this.#calls = calls;
    this.#values = values;
  }
  async info(options = {}) {
    checkOptions("call", options);
    const request = { type: "ledgerInfo", bucket: this.#calls.bucket };
    const { type: _, root, lastBlockHash, ...info } = await this.#calls.readIntegrity(request, options, "ledger");
    return { ...info, root: toBase64(root), lastBlockHash: lastBlockHash && toBase64(lastBlockHash) };
  }
  async block(number, options = {}) {
    checkOptions("call", options);
    const request = {
      type: "ledgerBlocks",
      bucket: this.#calls.bucket,
      from: whole("the number", number),
      limit: 1
    };
    return (await this.#calls.readIntegrity(request, options, "blocks")).blocks.map(blockOf)[0];
  }
  records(options = {}) {
    return this.#records(captured(options));
  }
  async* #records(options) {
    for await (const { records } of this.#pages("records", options)) {
      for (const { number, timeMs, key, value: stored, valueHash } of records) {
        refuseAborted(options);
        const value = await this.#values.decode(stored, key);
        const named = { key: this.#values.keyOf(key), keyBytes: key.slice() };
        yield { number, time: new Date(timeMs), ...named, value, valueHash: toBase64(valueHash) };
      }
    }
  }
  blocks(options = {}) {
    return this.#blocks(captured(options));
  }
  async* #blocks(options) {
    for await (const { blocks } of this.#pages("blocks", options)) {
      for (const block of blocks) {
        refuseAborted(options);
        yield blockOf(block);
      }
    }
  }
  async* #pages(type, options) {
    checkOptions("ledger", options);
    const { caller, bucket } = this.#calls;
    const { from = 0, limit, follow = false } = options;
    const walk = { type, bucket, from: whole("from", from), limit: whole("limit", limit ?? 0), follow };
    if (limit === 0)
      return;
    caller.deadline(options).release();
    let hasBegun = false;
    const ask = (request) => follow && hasBegun ? this.#insist(request, options) : this.#calls.readIntegrity(request, options, type);
    try {
      for await (const page of ledgerPages(walk, ask)) {
        hasBegun = true;
        yield page;
      }
    } catch (cause) {
      refuseAborted(options);
      if (follow && hasBegun && caller.isClosing)
        return;
      throw cause instanceof EnvelopeError && cause.name === "EnvelopeError" ? errorOf(cause.code, cause.message) : cause;
    }
  }
  async #insist(request, { signal: given, traceparent }) {
    const { caller } = this.#calls;
    const ending = new AbortController;
    const signals = given ? [given, caller.closing] : [caller.closing];
    const stops = signals.map((signal) => onAbort(signal, () => ending.abort()));
    if (signals.some(({ aborted }) => aborted))
      ending.abort();
    const options = { signal: ending.signal, timeoutMs: 2 * LEDGER_WAIT_MS, traceparent };
    try {
      for (;; ) {
        try {
          return await this.#calls.readIntegrity(request, options, "done", "records", "blocks");
        } catch (cause) {
          if (ending.signal.aborted || !(cause instanceof EnvelopeError) || cause.retry === "never")
            throw cause;
        }
        const pause = caller.deadline(options);
        await pause.sleep(PAUSE_MS2).finally(() => pause.release());
      }
    } finally {
      for (const stop of stops)
        stop();
    }
  }
}
function blockOf({ number, first, count, timeMs, previous, root, hash }) {
  const hashes = { previous: toBase64(previous), root: toBase64(root), hash: toBase64(hash) };
  return { number, first, count, time: new Date(timeMs), ...hashes };
}
function whole(name, value) {
  if (Number.isSafeInteger(value) && value >= 0)
    return value;
  throw new InvalidArgumentError(`${name} is a whole number from 0, not ${String(value)}`);
}
function refuseAborted({ signal }) {
  if (signal?.aborted === true)
    throw new CancelledError("the walk through the ledger was aborted", "safe", signal.reason);
}
var PAUSE_MS2 = 200;
var init_ledger = __esm(() => {
  init_captured();
  init_errors();
  init_note_format();
  init_ledger_pages();
  init_errors2();
  init_known_options();
  init_call_deadline();
});

// src/proofs/paths.ts
async function hashOf2(...parts) {
  const all = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return new Uint8Array(await crypto.subtle.digest("SHA-256", all));
}
function listOf3(value, what, lengthMax) {
  check(Array.isArray(value), `${what} is missing`);
  check(value.length <= lengthMax, `${what} is too large`);
  return Array.from(value);
}
function whole2(value, what) {
  check(typeof value === "number" && Number.isSafeInteger(value) && value >= 0, `${what} is not a whole number`);
  return value;
}
function u64(value, what) {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(whole2(value, what)));
  return bytes;
}
function hashes(path, what, hasGaps = false) {
  const hashAt = (hash) => hasGaps && hash === null ? EMPTY : fromBase64(hash, `a hash of ${what}`, 32);
  return listOf3(path, what, PATH_LENGTH_MAX).map(hashAt);
}
function sidesOf(index, last) {
  const sides = [];
  for (let at = index, end = last;end > 0; at = Math.floor(at / 2), end = Math.floor(end / 2)) {
    if (at % 2 === 1 || at < end)
      sides.push(at % 2 === 1);
  }
  return sides;
}
async function leadsTo(root, leaf, path, sides) {
  let hash = leaf;
  for (const [at, sibling] of path.entries()) {
    hash = await (sides[at] ? hashOf2(NODE, sibling, hash) : hashOf2(NODE, hash, sibling));
  }
  return path.length === sides.length && toBase64(hash) === root;
}
async function checkRecord(proof, key, value, head) {
  check(whole2(proof.number, "the number") < head.size, "the record lies beyond the signed ledger");
  const leaf = await hashOf2(LEAF, u64(proof.timeMs, "the time"), await hashOf2(value), key);
  const holds = await leadsTo(head.root, leaf, hashes(proof.path, "the path"), sidesOf(proof.number, head.size - 1));
  check(holds, "the record and its path do not lead to the signed root");
}
async function isPrefix(earlier, head, consistency) {
  const path = hashes(consistency, "the consistency path");
  let [index, last] = [earlier.size - 1, head.size - 1];
  while (index % 2 === 1)
    [index, last] = [Math.floor(index / 2), Math.floor(last / 2)];
  const start = index === 0 ? fromBase64(earlier.root, "the earlier root", 32) : path.shift() ?? EMPTY;
  const sides = sidesOf(index, last);
  const left = path.filter((_, at) => sides[at]);
  const hasEarlier = await leadsTo(earlier.root, start, left, sides.filter(Boolean));
  return hasEarlier && await leadsTo(head.root, start, path, sides);
}
async function checkEntry(proof, key, value, head) {
  const { neighbour, expiryMs } = proof;
  const keyHash = await hashOf2(key);
  let leaf = EMPTY;
  if (value !== null) {
    leaf = await hashOf2(LEAF, keyHash, await hashOf2(u64(expiryMs, "the expiry"), value));
    check(expiryMs === 0 || expiryMs > head.timeMs, "the key had expired at the time of the head");
  } else if (neighbour) {
    const otherHash = fromBase64(neighbour.keyHash, "the neighbour's key hash", 32);
    check(neighbour.keyHash !== toBase64(keyHash), "the neighbour of the absent key is the key itself");
    leaf = await hashOf2(LEAF, otherHash, fromBase64(neighbour.valueHash, "the neighbour's value hash", 32));
  }
  const path = hashes(proof.path, "the path", true);
  const sides = path.map((_, depth) => (keyHash[depth >> 3] << (depth & 7) & 128) !== 0).reverse();
  check(await leadsTo(head.root, leaf, path, sides), "the value and its path do not lead to the signed root");
}
var LEAF, NODE, EMPTY, PATH_LENGTH_MAX = 256;
var init_paths = __esm(() => {
  init_note_format();
  LEAF = Uint8Array.of(0);
  NODE = Uint8Array.of(1);
  EMPTY = new Uint8Array(32);
});

// src/proofs/verifier.ts
async function verifyHead(head, trust, expected = {}) {
  const document = parsed2(head, "the head");
  const first = parsed2(trust, "the trust file");
  const { text, signatures } = parseNote(document.note);
  const { head: claimed, noncesHash } = parseHeadText(text);
  const { origin, bucket, integrity } = claimed;
  check(typeof first.cluster === "string", "the trust file names no cluster");
  check(origin.startsWith(`${first.cluster}/`), "the head is of another cluster than the trust file");
  const keyLists = newerLists(first, document.keyLists, expected.keyLists ?? expected.after?.keyLists ?? []);
  const present = await presentKeys(first, keyLists);
  await checkSigners({ text, signatures }, present, present.threshold, "the head");
  check(document.bucket === bucket && document.integrity === integrity, "the head differs from its signed note");
  check(bucket === (expected.bucket ?? bucket), `the head is of another bucket, ${JSON.stringify(bucket)}`);
  const { after, nonce, maxAgeMs, nowMs = Date.now() } = expected;
  const isSameBucket = !after || after.origin === origin && after.integrity === integrity;
  check(isSameBucket, "the head has another origin than the earlier one: the bucket was replaced");
  if (document.integrity === "state") {
    const nonces = listOf3(document.nonces, "the list of nonces", NONCES_MAX);
    const hash = await hashOf2(...nonces.map((one) => fromBase64(one, "a nonce", NONCE_BYTES)));
    check(toBase64(hash) === noncesHash, "the nonces are not the signed ones");
    check(nonce === undefined || nonces.includes(nonce), "the head lacks the nonce of the request, so it may be old");
    const ageMs = nowMs - claimed.timeMs;
    check(maxAgeMs === undefined || ageMs <= maxAgeMs, `the head is too old: ${ageMs} ms, of ${maxAgeMs} allowed`);
    check(!after || claimed.timeMs >= after.timeMs, "the head is older than the earlier one");
  } else if (after && whole2(after.size, "the earlier size") > 0) {
    check(claimed.size >= after.size, `the ledger has ${claimed.size} records, but it had ${after.size} before`);
    const { from, path } = document.consistency ?? {};
    const isSameSize = claimed.size === after.size;
    check(isSameSize || from === after.size, `the head has no consistency path from ${after.size} records`);
    const holds = isSameSize ? claimed.root === after.root : await isPrefix(after, claimed, path);
    check(holds, "the ledger is inconsistent with the earlier head");
  }
  return keyLists.length === 0 ? claimed : { ...claimed, keyLists };
}
async function verifyProof(proof, trust, expected = {}) {
  const document = parsed2(proof, "the proof");
  const head = await verifyHead(document, trust, expected);
  const isTooLarge = (text) => typeof text === "string" && text.length > DOCUMENT_CHARS_MAX;
  check(![document.key, document.value].some(isTooLarge), "the proof is too large");
  const key = fromBase64(document.key, "the key");
  const wanted = typeof expected.key === "string" ? utf82(expected.key) : expected.key;
  check(wanted === undefined || toBase64(wanted) === document.key, "the proof is of another key");
  if (document.integrity === "ledger") {
    const value = fromBase64(document.value, "the value");
    await checkRecord(document, key, value, head);
    return { head, key, value, number: document.number, timeMs: document.timeMs };
  }
  const value = document.value === null ? null : fromBase64(document.value, "the value");
  await checkEntry(document, key, value, head);
  return value === null ? { head, key, value } : { head, key, value, expiryMs: document.expiryMs };
}
function parsed2(given, what) {
  let document = given;
  if (typeof given === "string") {
    check(given.length <= DOCUMENT_CHARS_MAX, `${what} is too large`);
    try {
      document = JSON.parse(given.trimStart());
    } catch (cause) {
      throw new ProofError(`${what} is cut, or is not JSON`, { cause });
    }
  }
  check(typeof document === "object" && document?.version === 1, `${what} is not a document of version 1`);
  return document;
}
function newerLists(first, offered, known) {
  whole2(first.number, "the number of the trust file");
  const read = (lists) => listOf3(lists, "the chain of key lists", KEY_LISTS_MAX).map((signed) => ({
    ...parseKeyList(parseNote(signed).text),
    signed
  }));
  const isOwn = ({ cluster }) => cluster === first.cluster;
  const given = read(offered);
  check(given.every(isOwn), "a list of keys is of another cluster");
  const kept = read(known).filter(isOwn);
  const before = given.filter(({ number }) => number < (kept[0]?.number ?? 0));
  const later = given.filter(({ number }) => number > (kept.at(-1)?.number ?? 0));
  return [...before, ...kept, ...later].filter(({ number }) => number > first.number).map(({ signed }) => signed);
}
async function presentKeys(first, keyLists) {
  let present = first;
  for (const signed of keyLists) {
    const note = parseNote(signed);
    const next = parseKeyList(note.text);
    check(next.number === present.number + 1, `no signed list of keys follows list ${present.number}`);
    const majority = Math.floor(listOf3(present.keys, "the list of keys", KEYS_MAX).length / 2) + 1;
    await checkSigners(note, present, majority, `list ${next.number} of keys`);
    present = next;
  }
  return present;
}
async function checkSigners({ text, signatures }, trust, needed, what) {
  const keys = listOf3(trust.keys, "the list of keys", KEYS_MAX).map(parseKey);
  check(new Set(keys.map(({ publicKey }) => toBase64(publicKey))).size === keys.length, "a trusted key is repeated");
  check(whole2(needed, "the threshold") > 0, "the threshold is 0");
  let signers = 0;
  for (const { name, hash, publicKey } of keys) {
    const own = signatures.filter((one) => one.name === name && keyHashOf(one.signed) === hash);
    if (own[0] === undefined)
      continue;
    check(own.length === 1, `${what} repeats the signer ${name}`);
    check(await isSigned(text, publicKey, own[0].signed.subarray(4)), `${what} has a wrong signature of ${name}`);
    signers += 1;
  }
  check(signers >= needed, `${what} has too few trusted signers: ${signers} of ${needed}`);
}
async function isSigned(text, key, signature) {
  check(globalThis.crypto?.subtle, "WebCrypto is missing; a browser has it only on HTTPS and localhost");
  try {
    const imported = await crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);
    return signature.length === 64 && await crypto.subtle.verify("Ed25519", imported, signature, utf82(text));
  } catch (cause) {
    throw new ProofError(`an Ed25519 signature cannot be checked: ${cause}`, { cause });
  }
}
var DOCUMENT_CHARS_MAX, KEYS_MAX = 1024, KEY_LISTS_MAX = 256, NONCES_MAX = 4096, utf82 = (text) => new TextEncoder().encode(text);
var init_verifier = __esm(() => {
  init_note_format();
  init_paths();
  init_proof();
  DOCUMENT_CHARS_MAX = 96 * 1024 * 1024;
});

// src/client/integrity/proof-calls.ts
function wantsVerification({ verify = false, read }) {
  if (verify && typeof read === "object")
    throw new InvalidArgumentError("a stale read cannot be verified");
  return verify;
}
async function fetchTrust(caller, options) {
  return parsed3((await caller.perform(plainCall("read", { type: "trust" }), options, ["document"])).json);
}
async function documentOf(calls, key, options) {
  checkOptions("prove", options);
  if (wantsVerification(options))
    return (await fetchVerified(calls, key, options)).document;
  return fetchDocument(calls, key, options, { nonce: null, since: 0 });
}
async function fetchDocument(calls, key, options, challenge) {
  const common = { bucket: calls.bucket, ...challenge };
  const request = key === null ? { type: "root", ...common } : { type: "prove", key, ...common };
  try {
    return parsed3((await calls.readIntegrity(request, options, "document")).json);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError))
      throw cause;
    if (cause.code === "NO_KEY")
      throw new ProofError("the node says that the ledger lacks this key, and nothing can prove that", { cause });
    if (cause.code !== "INVALID_ARGUMENT" || challenge.since === 0)
      throw cause;
    throw new ProofError(`the ledger had ${challenge.since} records, but the node says: ${cause.message}`, { cause });
  }
}
function fetchVerified(calls, key, options, takesNewOrigin = false) {
  return calls.whole(plainOptions(options), (options) => verifyInTurn(calls, key, options, takesNewOrigin));
}
async function verifyInTurn(calls, key, options, takesNewOrigin) {
  calls.requirePresent();
  const { caller, bucket } = calls;
  const { heads, advancing } = caller.settings.trust;
  const deadline = caller.deadline(options);
  try {
    for (let losses = takesNewOrigin ? LOSSES_MAX : 0;; losses++) {
      while (losses >= LOSSES_MAX && advancing.has(bucket))
        await endOf(advancing.get(bucket), deadline);
      const after = heads.get(bucket);
      const asked = attempt2(calls, key, () => ({ ...options, timeoutMs: deadline.remainingMs }), after, takesNewOrigin);
      if (!advancing.has(bucket))
        return await advance(calls, asked);
      const verified = await asked;
      if (isSame(verified.head, after) || isSame(verified.head, heads.get(bucket)))
        return verified;
      await endOf(advancing.get(bucket), deadline);
      if (isSame(verified.head, heads.get(bucket)))
        return verified;
    }
  } finally {
    deadline.release();
  }
}
async function advance({ caller, bucket }, asked) {
  const { heads, advancing } = caller.settings.trust;
  let end = () => {
    return;
  };
  advancing.set(bucket, new Promise((resolve) => end = resolve));
  try {
    const verified = await asked;
    heads.set(bucket, verified.head);
    return verified;
  } finally {
    advancing.delete(bucket);
    end();
  }
}
async function attempt2(calls, key, options, last, takesNewOrigin) {
  const state = calls.caller.settings.trust;
  if (state.keys === null)
    throw new InvalidArgumentError("a verified read needs connect({ trust }), with the output of `envelopedb trust`");
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  const challenge = { nonce, since: last?.size ?? 0 };
  let document = await fetchDocument(calls, key, options(), challenge);
  if (state.keys === "own")
    state.keys = await fetchTrust(calls.caller, options());
  state.keyLists ??= savedKeyLists(state.heads.values(), state.keys);
  if (lastListNumber(document.keyLists) < lastListNumber(state.keyLists))
    document = await fetchDocument(calls, key, options(), challenge);
  const origin = takesNewOrigin ? parseHeadText(parseNote(document.note).text).head.origin : null;
  const after = last && origin !== null ? { ...last, origin, timeMs: 0 } : last;
  const expected = { bucket: calls.bucket, nonce: toBase64(nonce), keyLists: state.keyLists, ...after && { after } };
  const { head, value } = key === null ? { head: await verifyHead(document, state.keys, expected), value: null } : await verifyProof(document, state.keys, { ...expected, key });
  if (lastListNumber(head.keyLists) > lastListNumber(state.keyLists))
    state.keyLists = head.keyLists;
  return { document, head, value };
}
function isSame(head, accepted) {
  if (head.origin !== accepted?.origin || head.integrity !== accepted.integrity)
    return false;
  if (head.integrity === "state")
    return true;
  if (head.size === accepted.size && head.root !== accepted.root)
    throw new ProofError(`the ledger has two different signed heads of ${head.size} records`);
  return head.size === accepted.size;
}
async function endOf(advancing, deadline) {
  if (advancing !== undefined)
    await deadline.race(advancing);
  if (deadline.over !== null)
    throw deadlineError(deadline, false, null);
}
function parsed3(json) {
  const document = parseIfJson(text(json));
  if (typeof document === "object" && document !== null)
    return document;
  throw new ProofError("the node's answer is cut, or is no JSON document");
}
var LOSSES_MAX = 2;
var init_proof_calls = __esm(() => {
  init_bytes();
  init_errors();
  init_exact_json();
  init_note_format();
  init_proof();
  init_verifier();
  init_errors2();
  init_known_options();
  init_retry_policy();
  init_retrying_caller();
  init_trust();
});

// src/client/past/past-calls.ts
function pointOf(time) {
  if (typeof time === "bigint")
    return { kind: "version", value: checkedVersion(time, "a bigint as a moment") };
  const ms = time instanceof Date ? time.getTime() : time;
  if (typeof ms !== "number" || !Number.isSafeInteger(Math.floor(ms)) || ms < 0) {
    throw new InvalidArgumentError("a moment is a Date or milliseconds since 1970, or a version");
  }
  return { kind: "time", value: BigInt(Math.floor(checkedInstant(ms))) };
}
function timeOfVersion(version) {
  return new Date(Number(version >> 16n));
}
var OUTDATED2 = "the node runs 0.11.0, whose snapshots have no queries; upgrade every member", PastCalls;
var init_past_calls = __esm(() => {
  init_retrying_caller();
  init_errors2();
  init_key_calls();
  init_keys();
  init_known_options();
  init_retry_policy();
  init_scan();
  PastCalls = class PastCalls extends KeyCalls {
    #point;
    constructor(caller, bucket, point) {
      super(caller, bucket);
      this.#point = point;
    }
    requirePresent() {
      throw new InvalidArgumentError("a read of a snapshot or of history cannot be verified: proofs show the present");
    }
    async read(operation, options, ...types) {
      const [reply] = await this.batch([operation], false, options);
      if (reply === undefined)
        throw new ProtocolError("the node answers a read with no result");
      if (reply.type === "error")
        throw errorFrom(reply);
      return expected(reply, types);
    }
    transmit(operation, _tellsVersion, options, types) {
      return this.read(operation, options, ...types);
    }
    async batch(operations, _isAtomic, options) {
      const at = this.#point();
      const call = {
        kind: "read",
        failsAsWhole: true,
        byteCount: operations.reduce((sum, { key }) => sum + key.length, 0),
        leader: () => this.leaderOf(operations[0].key),
        request: (deadlineMs) => ({ type: "readAt", deadlineMs, bucket: this.bucket, at, operations })
      };
      return (await this.caller.perform(call, options, ["results"])).results;
    }
    async query(fields, options, type) {
      const request = { ...fields, type: `${fields.type}At`, snapshot: this.#point().value };
      try {
        return await super.query(request, options, type);
      } catch (cause) {
        throw cause instanceof ProtocolError && isOutdated(cause) ? new ProtocolError(OUTDATED2, cause.retry, cause) : cause;
      }
    }
    pages(options, since) {
      this.caller.outerCalls.noteCall();
      return scanPages(this.caller, { ...wireScan(this.bucket, options), type: "scanAt", at: this.#point(), since }, options);
    }
    async count(options = {}) {
      checkOptions("count", options);
      const { bucket, prefix, lower, upper } = wireScan(this.bucket, options);
      const call = bucketRead(this.caller, { type: "countAt", bucket, at: this.#point(), prefix, lower, upper });
      return Number((await this.caller.perform(call, options, ["integer"])).value);
    }
  };
});

// src/client/past/history.ts
async function* keyVersions(calls, values, given, options) {
  checkOptions("versions", options);
  const key = keyBytes(given);
  let limit = options.limit ?? Number.MAX_SAFE_INTEGER;
  if (!Number.isSafeInteger(limit) || limit < 1)
    throw new InvalidArgumentError("limit is a whole number from 1");
  let before = checkedVersion(options.before ?? 0n, "before");
  const call = {
    kind: "read",
    byteCount: key.length,
    leader: () => calls.leaderOf(key),
    request: (deadlineMs) => ({ type: "versions", deadlineMs, bucket: calls.bucket, key, before, limit })
  };
  while (limit > 0) {
    const { entries, isLast } = await calls.caller.perform(call, options, ["versions"]);
    for (const { version = 0n, change, value: stored, expiryMs, keyType } of entries) {
      const deleted = change === "deleted";
      const value = deleted || keyType !== undefined ? undefined : await values.decode(stored, key);
      yield jsonFields(withKeyType({ version, time: timeOfVersion(version), deleted, value, expiresAt: dateOf(expiryMs) }, keyType));
      before = version;
    }
    limit = isLast || entries.length === 0 ? 0 : limit - entries.length;
  }
}
async function* differences({ caller, bucket }, values, from, to, given) {
  const options = checkOptions("changes", given);
  const [since, until] = [pointOf(from), pointOf(to)];
  const earlier = new PastCalls(caller, bucket, () => since);
  for await (const page of new PastCalls(caller, bucket, () => until).pages({ ...options, keysOnly: false }, since)) {
    for (let start = 0;start < page.length; start += KEYS_OF_REQUEST_MAX) {
      const entries = page.slice(start, start + KEYS_OF_REQUEST_MAX);
      const keys = entries.filter(({ change }) => change !== "added").map(({ key }) => key);
      const oldValues = await readMany(earlier, keys, false, options, ({ value }, key) => values.decode(value, key), true);
      for (const { key, change, value, keyType } of entries) {
        const before = change === "added" ? undefined : oldValues.shift();
        const after = change === "deleted" || keyType !== undefined ? undefined : await values.decode(value, key);
        yield withKeyType({ type: change ?? "changed", key: values.keyOf(key), keyBytes: key, before, after }, keyType);
      }
    }
  }
}
var init_history = __esm(() => {
  init_errors2();
  init_keys();
  init_known_options();
  init_read_many();
  init_past_calls();
  init_key_types();
  init_result_json();
});

// src/client/past/past-bucket.ts
function pastBucket(reader, calls, values) {
  const pages = (options) => calls.pages(options, null);
  return {
    name: reader.name,
    get: (key, options) => reader.get(key, options),
    getVersioned: (key, options) => reader.getVersioned(key, options),
    getMany: (keys, options) => reader.getMany(keys, options),
    getManyVersioned: (keys, options) => reader.getManyVersioned(keys, options),
    has: (key, options) => reader.has(key, options),
    metadata: (key, options) => reader.metadata(key, options),
    path: (key, path, options) => reader.path(key, path, options),
    call: (name, key, args, options) => reader.call(name, key, args, options),
    scan: (options = {}) => scanEntries(pages, values, options),
    scanPage: (options = {}) => calls.whole(options, (options) => scanPage(pages, values, options)),
    count: (options) => calls.count(options)
  };
}
function snapshotBucket(reader, calls, values) {
  const refuse = () => {
    throw new InvalidArgumentError("a query of a snapshot has no live(), delete() or explain(); nothing was changed");
  };
  const ofPresent = { live: refuse, delete: async () => refuse(), explain: async () => refuse() };
  const find = (options) => Object.assign(reader.find(options), ofPresent);
  return { ...pastBucket(reader, calls, values), find };
}
var init_past_bucket = __esm(() => {
  init_errors2();
  init_ranges();
});

// src/client/reading-commands.ts
var READING_COMMANDS;
var init_reading_commands = __esm(() => {
  READING_COMMANDS = new Set(`bitcount, bitfield_ro, bitpos, dump, geodist, geohash, geopos, georadius_ro, georadiusbymember_ro, geosearch,
  get, getbit, getrange, hexists, hexpiretime, hget, hgetall, hkeys, hlen, hmget, hpexpiretime, hpttl, hrandfield,
  hscan, hstrlen, httl, hvals, jget, json.arrindex, json.arrlen, json.get, json.objkeys, json.objlen, json.strlen,
  json.type, lindex, llen, lpos, lrange, object encoding, pfcount, scard, sdiff, sinter, sintercard, sismember,
  smembers, smismember, srandmember, sscan, strlen, sunion, xinfo consumers, xinfo groups, xinfo stream, xlen,
  xpending, xrange, xread, xrevrange, zcard, zcount, zdiff, zinter, zintercard, zlexcount, zmscore, zrandmember,
  zrange, zrangebylex, zrangebyscore, zrank, zrevrange, zrevrangebylex, zrevrangebyscore, zrevrank, zscan, zscore,
  zunion`.split(/,\s+/));
});

// src/client/schemas/bucket-schemas.ts
class BucketSchemas {
  #calls;
  #values;
  constructor(calls, values) {
    this.#calls = calls;
    this.#values = values;
  }
  async add(schema, options = {}) {
    const { bucket, caller } = this.#calls;
    const { value } = await ask(caller, "admin", { type: "addSchema", bucket, json: textOf2(schema) }, options, "integer");
    return Number(value);
  }
  list(options = {}) {
    return this.#list(null, options);
  }
  async get(version, options = {}) {
    return (await this.#list(wireVersion(version), options))[0];
  }
  async disable(options = {}) {
    const { bucket, caller } = this.#calls;
    await ask(caller, "admin", { type: "disableSchema", bucket }, options, "done");
  }
  check(options = {}) {
    return this.#check(captured(options));
  }
  async* #check(options) {
    checkOptions("schemas.check", options);
    const { bucket, caller } = this.#calls;
    const { version, schema } = options;
    if (version !== undefined && schema !== undefined)
      throw new InvalidArgumentError("schemas.check takes a version or a schema, but not both");
    const wanted = { version: wireVersion(version), json: schema === undefined ? null : textOf2(schema) };
    let cursor = "";
    do {
      const call = plainCall("read", { type: "checkSchema", bucket, ...wanted, cursor });
      const page = await caller.perform(call, options, ["violations"]);
      for (const one of page.violations)
        yield { ...one, key: this.#values.keyOf(one.key), keyBytes: one.key.slice() };
      cursor = page.cursor;
    } while (cursor !== "");
  }
  async #list(version, options) {
    const { bucket, caller } = this.#calls;
    const { versions } = await ask(caller, "read", { type: "listSchemas", bucket, version }, options, "schemas");
    return versions.map((one) => ({ version: one.version, schema: JSON.parse(one.json), enforced: one.isEnforced }));
  }
}
function textOf2(schema) {
  if (typeof Reflect.get(Object(schema), "safeParse") === "function")
    throw new InvalidArgumentError("the server needs a JSON Schema: convert this one, as with zod's toJSONSchema");
  return text(json().encode(schema));
}
function wireVersion(version) {
  if (version === undefined || Number.isSafeInteger(version) && version > 0)
    return version ?? 0;
  throw new InvalidArgumentError("a version is a whole number from 1 on");
}
var init_bucket_schemas = __esm(() => {
  init_captured();
  init_bytes();
  init_codec();
  init_errors2();
  init_key_calls();
  init_known_options();
  init_retrying_caller();
});

// src/client/schemas/checked-change.ts
function changeInTransaction({ calls, database, stored }, key, given, change) {
  return calls.wholeWrite(given, (options) => {
    const { level: _level, ttlMs: _ttlMs, expiresAt: _expiresAt, ...calling } = options;
    const work = async (bucket) => change(bucket, await bucket.get(key), options);
    return database === null ? work(stored) : whileLocked(database, calls, key, calling, work);
  });
}
function validated(values, key, next) {
  return values.encodeMigrated(values.decodeUnchecked(next, key));
}
var init_checked_change = __esm(() => {
  init_while_locked();
});

// src/client/find/index-membership.ts
function isIn({ prefixes, fields }, key, value) {
  if (!prefixes.some((prefix) => equalBytes(prefix, key.subarray(0, prefix.length))))
    return false;
  const document = parseIfJson(text(value));
  return fields.every(({ path, type }) => hasValue(document, parsePath(path) ?? [], type));
}
function hasValue(value, path, type) {
  const [step, ...rest] = path;
  if (step === undefined)
    return [value].flat().some((one) => typeof one === type);
  if (Array.isArray(value) && typeof step === "string")
    return value.some((one) => hasValue(one, path, type));
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, step))
    return false;
  return hasValue(value[step], rest, type);
}
var init_index_membership = __esm(() => {
  init_bytes();
  init_exact_json();
  init_json_path();
});

// src/client/schemas/migrate.ts
async function migrate(stored, values, change, options, target) {
  refuseUnreadable("migrate", options);
  const { where, prefix, after, onProgress, ...calling } = checkOptions("migrate", options);
  if (typeof change !== "function")
    throw new InvalidArgumentError("migrate needs a function that gives the new value");
  if (where !== undefined)
    refuseStructured(values.codecName);
  const unique = await uniqueIndexesOf(stored, calling);
  const rewriter = async (source, key, read) => {
    const old = where === undefined ? read : await valueIfMatching(source, key, where, calling);
    if (old === undefined)
      return null;
    const value = await change(values.decodeUnchecked(old.slice(), key), values.keyOf(key));
    if (value === undefined)
      return null;
    const next = values.withDigitsOf(old, await values.encodeMigrated(value));
    return equalBytes(next, old) ? null : { old, next };
  };
  const range = { ...calling, ...prefix !== undefined && { prefix }, after: after ?? null };
  let progress = { scanned: 0, changed: 0, cursor: null };
  let leftCount = 0;
  async function* pages() {
    try {
      yield* where === undefined ? allPages(stored, range) : matchingPages(stored, where, range);
    } catch (cause) {
      throw progress.changed > 0 ? stoppedMidway(cause, "safe") : cause;
    }
  }
  for await (const { entries, cursor } of pages()) {
    let { changed } = progress;
    const keys = entries.filter(({ keyType }) => keyType === undefined).map(({ keyBytes }) => keyBytes);
    const outcomes = await Promise.allSettled(keys.map((key) => rewrite(stored, key, rewriter, calling, target)));
    for (const [at, outcome] of outcomes.entries()) {
      const key = keys[at];
      if (outcome.status === "rejected")
        throw failureAt(key, outcome.reason);
      if (outcome.value === null)
        continue;
      const { old, next } = outcome.value;
      changed += 1;
      if (unique.some((index) => isIn(index, key, old) && !isIn(index, key, next)))
        leftCount += 1;
    }
    progress = { scanned: progress.scanned + entries.length, changed, cursor };
    if (unique.length > 0)
      progress = { ...progress, leftUniqueIndex: leftCount };
    await onProgress?.(progress);
  }
  return progress;
}
async function* allPages(stored, range) {
  let { after } = range;
  do {
    const page = await stored.scanPage({ ...range, after, keysOnly: true, limit: PAGE_KEYS });
    yield page;
    after = page.cursor;
  } while (after !== null);
}
async function* matchingPages(stored, where, range) {
  const done = range.after ? keyOfCursor(range.after, false) : null;
  const query = { ...range, after: null, scan: true, keysOnly: true, limit: MATCHES_MAX };
  let found = await stored.find({ ...query, where });
  if (found.cursor !== null)
    found = await stored.find({ ...query, where: withoutIndex(where) });
  for (;; ) {
    const left = found.entries.filter(({ keyBytes }) => done === null || compareBytes(keyBytes, done) > 0);
    left.sort((a, b) => compareBytes(a.keyBytes, b.keyBytes));
    while (left.length > (found.cursor === null ? PAGE_KEYS : 0)) {
      const entries = left.splice(0, PAGE_KEYS);
      yield { entries, cursor: cursorOf(entries.at(-1).keyBytes, false) };
    }
    if (found.cursor === null)
      return yield { entries: left, cursor: null };
    found = await stored.find({ ...query, where: withoutIndex(where), after: found.cursor });
  }
}
async function valueIfMatching(stored, key, where, options) {
  const [first] = (await stored.find({ ...options, where: withoutIndex(where), prefix: key, scan: true, limit: 1 })).entries;
  return first !== undefined && equalBytes(first.keyBytes, key) ? first.value : undefined;
}
async function rewrite(stored, key, rewriter, options, { calls, database }) {
  for (let conflictCount = 1;; conflictCount++) {
    const seen = await stored.getVersioned(key, options);
    const step = seen === undefined ? null : await rewriter(stored, key, seen.value);
    try {
      if (step !== null)
        await stored.put(key, step.next, { ...options, ifVersion: seen.version, keepTtl: true });
      return step;
    } catch (cause) {
      if (!(cause instanceof EnvelopeError) || cause.code !== "CONFLICT" || database === null)
        throw cause;
      if (conflictCount === CONFLICTS_MAX)
        break;
    }
  }
  return whileLocked(database, calls, key, options, async (locked) => {
    const read = await locked.get(key);
    const step = read === undefined ? null : await rewriter(locked, key, read);
    if (step !== null)
      await locked.put(key, step.next, { keepTtl: true });
    return step;
  });
}
function failureAt(key, cause) {
  if (!(cause instanceof Error) || !Object.isExtensible(cause))
    return cause;
  const own = Object.getOwnPropertyDescriptor(cause, "key");
  const error = withKey(cause, key, (message) => message.replace(NOTHING_DONE, "this key is unchanged"));
  if (own?.enumerable)
    Reflect.defineProperty(error, "key", own);
  return error;
}
async function uniqueIndexesOf(bucket, options) {
  try {
    return (await bucket.indexes.list(options)).filter(({ unique, state }) => unique && state !== "failed");
  } catch (cause) {
    if (cause instanceof InvalidArgumentError)
      return [];
    throw cause;
  }
}
var PAGE_KEYS = 256, MATCHES_MAX = 1e4, CONFLICTS_MAX = 5;
var init_migrate = __esm(() => {
  init_bytes();
  init_errors();
  init_errors2();
  init_found_pages();
  init_index_membership();
  init_query_json();
  init_known_options();
  init_narrowing();
  init_ranges();
  init_stopped_midway();
  init_while_locked();
  init_values();
});

// src/client/schemas/set-path.ts
async function setPath(bucket, given, path, value, options) {
  const { calls, values } = bucket;
  const checked = checkOptions("key", options);
  const steps = parsePath(checkedText(path));
  if (steps === null || path === "")
    throw new InvalidArgumentError("invalid path, write it like name, address.city or tags[0]");
  const key = keyBytes(given);
  const field = JSON_CODEC.encode(value);
  if (!values.hasSchema)
    return setField(calls, key, steps, field, options);
  return changeInTransaction(bucket, key, checked, async (stored, old, own) => stored.setPath(key, path, await validField(values, key, old, steps, field), own));
}
async function setField(calls, key, steps, field, options) {
  const exact = `$${steps.map((step) => `[${JSON.stringify(step)}]`).join("")}`;
  try {
    const operation = { type: "call", key, name: "json.set", arguments: [utf8(exact), field] };
    return (await calls.write(operation, options, "done", "absent")).type === "done";
  } catch (cause) {
    if (cause instanceof EnvelopeError && cause.code === "NO_KEY")
      return false;
    throw cause;
  }
}
async function validField(values, key, stored, steps, field) {
  const whole = stored && decodeJson(stored);
  const parent = steps.slice(0, -1).reduce(partOf, whole);
  const last = steps.at(-1);
  if (typeof last === "string" ? !isPlain(parent) : partOf(parent, last) === undefined)
    return decodeJson(field);
  Object.defineProperty(parent, last, {
    value: decodeJson(field),
    enumerable: true,
    writable: true,
    configurable: true
  });
  const read = await values.decode(await validated(values, key, JSON_CODEC.encode(whole)), key);
  if (isLeftOut(read, steps) && isLeftOut(await values.decode(stored, key), steps))
    throw new InvalidArgumentError(`the schema leaves out the field ${JSON.stringify(steps.join("."))}, so no read would show it; correct the path, or add the field to the schema; nothing was changed`);
  const output = steps.reduce(partOf, decodeJson(values.encodeUnchecked(read)));
  return output === undefined ? decodeJson(field) : output;
}
function isLeftOut(value, [step, ...rest]) {
  if (step === undefined)
    return false;
  return isPlain(value) && !Object.hasOwn(value, step) || isLeftOut(partOf(value, step), rest);
}
function partOf(value, step) {
  const isContainer = typeof step === "string" ? isPlain(value) : Array.isArray(value);
  return isContainer && Object.hasOwn(value, step) ? Reflect.get(value, step) : undefined;
}
var JSON_CODEC;
var init_set_path = __esm(() => {
  init_bytes();
  init_errors();
  init_json_path();
  init_codec();
  init_errors2();
  init_keys();
  init_known_options();
  init_lost_values();
  init_checked_change();
  JSON_CODEC = json();
});

// src/client/update.ts
function checkedUpdate(values, given, change, givenOptions) {
  const options = checkOptions("update", givenOptions);
  if (typeof change !== "function")
    throw new InvalidArgumentError("update needs a function that gives the new value");
  const key = keyBytes(given);
  const wanted = wireExpiry(options);
  const expiry = wanted.kind === "none" && options.keepTtl === undefined ? wireExpiry({ keepTtl: true }) : wanted;
  const apply = async (stored, wantedCondition) => {
    const old = stored === undefined ? undefined : await values.decodeOld(stored, key);
    const result = await change(old?.value);
    const { bytes, value } = await values.encodeUpdated(result, old);
    if (result === undefined && values.codecName === "structured" && values.decodeUnchecked(bytes, key) === null)
      throw new InvalidArgumentError("the function of update has returned nothing; it must return the new value");
    const condition = wireCondition(wantedCondition, values);
    return { put: { type: "put", key, value: bytes, expiry, condition, returnOld: false }, value };
  };
  return { key, options, apply };
}

class UpdateTurns {
  #last = new Map;
  take(name) {
    const earlier = this.#last.get(name);
    let resolve = () => {
      return;
    };
    const ended = new Promise((given) => resolve = given);
    this.#last.set(name, ended);
    const end = () => {
      resolve();
      if (this.#last.get(name) === ended)
        this.#last.delete(name);
    };
    return { earlier, end };
  }
}
function turnName(bucket, key) {
  return `${bucket}/${byteString(key)}`;
}
async function updateValue({ calls, values }, given, change, givenOptions) {
  const { key, options, apply } = checkedUpdate(values, given, change, givenOptions);
  const { caller } = calls;
  if (caller.isClosed)
    throw caller.closedError();
  const { signal, traceparent, level } = options;
  const deadline = caller.deadline(options);
  const left = () => ({ timeoutMs: deadline.remainingMs, traceparent, ...signal && { signal } });
  const turns = TURNS_OF_CLIENTS.get(caller) ?? new UpdateTurns;
  TURNS_OF_CLIENTS.set(caller, turns);
  const { earlier, end } = turns.take(turnName(calls.bucket, key));
  caller.openCalls.onAbandoned(end);
  try {
    if (earlier !== undefined)
      await deadline.race(earlier);
    if (deadline.over !== null)
      throw deadlineError(deadline, false, null);
    for (let attempt = 0;; attempt++) {
      const get = { type: "get", key, versioned: true };
      const seen = await calls.read(get, { ...left(), read: "linearizable" }, "value", "absent");
      const old = seen.type === "absent" ? undefined : seen;
      const { put, value } = await apply(old?.value, { ifVersion: old?.version ?? null });
      if (deadline.over !== null)
        throw deadlineError(deadline, false, null);
      try {
        await calls.write(put, { ...left(), level }, "done");
        return value;
      } catch (cause) {
        if (!(cause instanceof EnvelopeError) || cause.code !== "CONFLICT")
          throw cause;
        await deadline.sleep(caller.nodes.pauseMs(attempt) / PAUSE_DIVISOR);
        if (deadline.over !== null)
          throw deadlineError(deadline, false, cause);
      }
    }
  } finally {
    deadline.release();
    end();
  }
}
var PAUSE_DIVISOR = 10, TURNS_OF_CLIENTS;
var init_update = __esm(() => {
  init_bytes();
  init_errors();
  init_errors2();
  init_keys();
  init_known_options();
  init_retry_policy();
  TURNS_OF_CLIENTS = new WeakMap;
});

// src/client/watcher.ts
var BucketWatcher;
var init_watcher = __esm(() => {
  init_tuple_format();
  init_caller_frames();
  init_call_deadline();
  init_errors2();
  init_keys();
  init_known_options();
  init_watch_pages();
  init_key_types();
  init_ranges();
  init_result_json();
  BucketWatcher = class BucketWatcher {
    ready;
    token;
    #values;
    #pages;
    #events = this.#read(callOrigin());
    #signal;
    #tupleEnd;
    #unlisten;
    constructor({ caller, bucket }, values, target, options) {
      checkOptions("watch", options);
      const { since = null, signal = null, timeoutMs } = options;
      caller.deadline(options).release();
      const isPrefix = typeof target === "object" && target !== null && "prefix" in target;
      if (isPrefix)
        checkOptions("the target of a watch", target);
      const key = isPrefix ? rangeKey(target.prefix) : keyBytes(target);
      this.#tupleEnd = isPrefix && Array.isArray(target.prefix) ? key.length : null;
      const query = { key, isPrefix, since, withPrevious: Boolean(options.previous) };
      this.token = since ?? undefined;
      this.#values = values;
      this.#signal = signal;
      this.#pages = new WatchPages(caller, { type: "watch", deadlineMs: 0, bucket, ...query }, timeoutMs);
      this.#unlisten = signal === null ? () => {
        return;
      } : onAbort(signal, () => this.close());
      if (signal?.aborted === true)
        this.close();
      this.ready = this.#pages.begin().then(({ token }) => {
        this.token = token;
        return token;
      });
      this.ready.catch(this.#unlisten);
    }
    next() {
      return this.#events.next();
    }
    return() {
      this.close();
      return this.#events.return();
    }
    [Symbol.asyncIterator]() {
      return this;
    }
    close() {
      this.#unlisten();
      this.#pages.end();
    }
    async* #read(origin) {
      const pages = this.#pages;
      try {
        await this.ready;
        for (let page = await pages.next();page !== null; page = await pages.next()) {
          for (const change of page.changes) {
            if (pages.isEnded)
              break;
            this.token = change.token;
            if (this.#tupleEnd !== null && change.key[this.#tupleEnd] === TUPLE_ESCAPE)
              continue;
            yield jsonFields(await this.#eventOf(change));
          }
          if (page.changes.length === 0)
            this.token = page.token;
        }
      } catch (cause) {
        if (!pages.isEnded)
          throw withFrames(cause, origin);
      } finally {
        this.close();
      }
      if (this.#signal?.aborted === true)
        throw new CancelledError("the watch was aborted", "safe", this.#signal.reason);
    }
    async #eventOf(change) {
      const { type, key, value, expiryMs, version, token, keyType } = change;
      const previous = change.previous === null ? undefined : await this.#values.decode(change.previous, key);
      const common = {
        ...withKeyType({ key: this.#values.keyOf(key) }, keyType),
        keyBytes: key.slice(),
        expiresAt: dateOf(expiryMs),
        previous,
        version,
        token
      };
      if (value !== null)
        return { type: "put", ...common, value: await decodedValue(this.#values, { key, value, expiryMs, keyType }) };
      return { type: type === "expire" ? "expire" : "delete", ...common, value: undefined };
    }
  };
});

// src/client/bucket.ts
var TypedBucket;
var init_bucket = __esm(() => {
  init_captured();
  init_bytes();
  init_batch();
  init_caller_frames();
  init_codec();
  init_collections();
  init_queried_bucket();
  init_bucket_indexes();
  init_queries();
  init_ledger();
  init_proof_calls();
  init_key_calls();
  init_keys();
  init_known_options();
  init_history();
  init_past_bucket();
  init_past_calls();
  init_ranges();
  init_read_many();
  init_reading_commands();
  init_scan();
  init_bucket_schemas();
  init_checked_change();
  init_migrate();
  init_set_path();
  init_update();
  init_values();
  init_watcher();
  init_result_json();
  TypedBucket = class TypedBucket extends QueriedBucket {
    static {
      addCallerFrames(TypedBucket.prototype, ["get", "put"]);
      addCallerFramesTo(TypedBucket.prototype, "getManyVersioned", "scanPage", "count", "root", "update", "setPath");
      addCallerFramesTo(TypedBucket.prototype, "versions", "changes");
      addCallerFramesTo(QueriedBucket.prototype, "find", "nearest");
      addCallerFramesTo(BucketLedger.prototype, "records", "blocks");
      for (const part of [BucketQuery, BucketIndexes, BucketSchemas, BucketLedger, WriteBatch])
        addCallerFrames(part.prototype);
    }
    static valuesOf(bucket) {
      return bucket.values;
    }
    get name() {
      return this.calls.bucket;
    }
    async get(key, options = {}) {
      checkOptions("get", options);
      const origin = callOrigin();
      try {
        if (wantsVerification(options)) {
          const { value } = await fetchVerified(this.calls, keyBytes(key), options);
          return value === null ? undefined : this.values.decode(value, key, true);
        }
        const operation = { type: "get", key: keyBytes(key), versioned: false };
        const reply = await this.calls.read(operation, options, "value", "absent");
        return reply.type === "absent" ? undefined : this.values.decode(reply.value, key);
      } catch (cause) {
        throw withFrames(cause, origin);
      }
    }
    async getVersioned(key, options = {}) {
      const reading = { ...checkOptions("key", options), read: "linearizable" };
      const operation = { type: "get", key: keyBytes(key), versioned: true };
      const reply = await this.calls.read(operation, reading, "value", "absent");
      return reply.type === "absent" ? undefined : this.#versioned(reply, key);
    }
    async getMany(keys, options = {}) {
      checkOptions("get", options);
      if (!wantsVerification(options))
        return this.#getMany(keys, "get", options, ({ value }, key) => this.values.decode(value, key));
      const values = [];
      await this.calls.whole(options, (options) => inParallel(checkedList(captured(keys), "keys").entries(), async ([i, key]) => {
        values[i] = await this.get(key, options);
      }));
      return values;
    }
    getManyVersioned(keys, options = {}) {
      return this.#getMany(keys, "key", options, (reply, key) => this.#versioned(reply, key));
    }
    async #getMany(keys, of, options, decode) {
      const checked = checkOptions(of, options);
      const isVersioned = of === "key";
      const chosen = isVersioned ? { ...checked, read: "linearizable" } : checked;
      return this.calls.whole(chosen, (options) => readMany(this.calls, checkedList(keys, "keys").map(keyBytes), isVersioned, options, decode));
    }
    async has(key, options = {}) {
      checkOptions("read", options);
      const operation = { type: "metadata", key: keyBytes(key), versioned: false };
      return (await this.calls.read(operation, options, "metadata", "absent")).type === "metadata";
    }
    async metadata(key, options = {}) {
      const reading = { ...checkOptions("key", options), read: "linearizable" };
      const operation = { type: "metadata", key: keyBytes(key), versioned: true };
      const reply = await this.calls.read(operation, reading, "metadata", "absent");
      if (reply.type === "absent")
        return;
      const { valueBytes, version, expiryMs } = reply;
      return jsonFields({ valueBytes, version, expiresAt: dateOf(expiryMs) });
    }
    async ttl(key, options = {}) {
      checkOptions("read", options);
      const operation = { type: "metadata", key: keyBytes(key), versioned: false };
      const reply = await this.calls.read(operation, options, "metadata", "absent");
      if (reply.type === "absent")
        return;
      return reply.expiryMs === 0 ? null : Math.max(0, reply.expiryMs - Date.now());
    }
    async path(key, path, options = {}) {
      checkOptions("read", options);
      const operation = { type: "getField", key: keyBytes(key), path: checkedText(path) };
      const reply = await this.calls.read(operation, options, "value", "absent");
      return reply.type === "absent" ? undefined : decodeJson(reply.value);
    }
    scan(options = {}) {
      const plain = this.pages.bind(this);
      const versioned = (range) => versionedPages(this.calls, plain, range);
      return scanEntries(options?.versions === true ? versioned : plain, this.values, options);
    }
    scanPage(options = {}) {
      return this.calls.whole(options, (options) => scanPage(this.pages.bind(this), this.values, options));
    }
    count(options = {}) {
      return this.calls.whole(options, (options) => countKeys(this.calls, options));
    }
    at(time, unwanted) {
      refuseOptions("at", unwanted, "pass them to its reads, or to db.bucket");
      const point = pointOf(time);
      const calls = new PastCalls(this.calls.caller, this.name, () => point);
      return pastBucket(new TypedBucket(calls, this.values), calls, this.values);
    }
    versions(key, options = {}) {
      return keyVersions(this.calls, this.values, captured(key), captured(options));
    }
    changes(from, to = Date.now(), options = {}) {
      return differences(this.calls, this.values, captured(from), captured(to), captured(options));
    }
    pages(options, decode) {
      return scanPages(this.calls.caller, this.calls.scanRequest(options), options, decode);
    }
    get ledger() {
      return new BucketLedger(this.calls, this.values);
    }
    root(options = {}) {
      return documentOf(this.calls, null, options);
    }
    async prove(key, options = {}) {
      return await documentOf(this.calls, keyBytes(key), options);
    }
    async acceptOrigin(options = {}) {
      checkOptions("prove", options);
      return (await fetchVerified(this.calls, null, options, true)).head;
    }
    async add(key, value, options = {}) {
      checkOptions("key", options);
      const call = { type: "call", key: keyBytes(key), name: "add" };
      const encoded = this.values.encode(value);
      const send = (stored, terms = options) => this.calls.write({ ...call, arguments: [stored] }, terms, "integer", "done");
      const reply = await (encoded instanceof Uint8Array ? send(encoded) : this.calls.wholeWrite(options, (terms) => encoded.then((stored) => send(stored, terms))));
      return reply.type === "integer" ? Number(reply.value) : undefined;
    }
    async put(key, value, options = {}) {
      const origin = callOrigin();
      try {
        return (await this.#put(key, value, options, false, "done")).version;
      } catch (cause) {
        throw withFrames(cause, origin);
      }
    }
    update(key, change, options = {}) {
      const { calls, values } = this;
      const run = () => updateValue({ calls, values }, key, change, captured(options));
      return calls.writing(() => calls.caller.openCalls.run(options, run, "call"));
    }
    setPath(key, path, value, options = {}) {
      return setPath(this.#changed, key, path, value, options);
    }
    get schemas() {
      return new BucketSchemas(this.calls, this.values);
    }
    migrate(change, options = {}) {
      const target = this.#changed;
      return this.calls.wholeWrite(options, (options) => migrate(target.stored, this.values, change, options, target));
    }
    get #changed() {
      const { calls, values, database } = this;
      return { calls, values, database, stored: new TypedBucket(calls, new Values({ codec: bytes })) };
    }
    async swap(key, value, options = {}) {
      const reply = await this.#put(key, value, options, true, "value", "absent");
      return reply.type === "absent" ? undefined : this.values.decode(reply.value, key);
    }
    async putMany(entries, options = {}) {
      checkOptions("put", options);
      await this.calls.whole(options, (options) => inParallel(checkedEntries(entries), (entry) => this.put(checkedEntry(entry)[0], entry[1], options)));
    }
    async delete(key, options = {}) {
      return (await this.calls.write(this.#delete(key, options, false), options, "flag")).value;
    }
    async take(key, options = {}) {
      const reply = await this.calls.write(this.#delete(key, options, true), options, "value", "absent");
      return reply.type === "absent" ? undefined : this.values.decode(reply.value, key);
    }
    async deleteMany(keys, options = {}) {
      checkOptions("delete", options);
      let count = 0;
      await this.calls.whole(options, (options) => inParallel(checkedList(captured(keys), "keys"), async (key) => {
        if (await this.delete(key, options))
          count += 1;
      }));
      return count;
    }
    async clear(options = {}) {
      return await this.calls.wholeWrite(options, (options) => clearKeys((range) => this.pages(range), this, options));
    }
    async append(key, piece, options = {}) {
      const checked = checkOptions("key", options);
      const value = pieceBytes(piece);
      const operation = { type: "append", key: keyBytes(key), value };
      if (!this.values.hasSchema)
        return Number((await this.calls.write(operation, options, "integer")).value);
      return changeInTransaction(this.#changed, operation.key, checked, async (stored, old, own) => {
        await validated(this.values, operation.key, concatBytes([old ?? EMPTY_BYTES, value]));
        return stored.append(operation.key, value, own);
      });
    }
    async increment(key, by = 1, options = {}) {
      const checked = checkOptions("increment", options);
      const operation = wireIncrement(key, by, options);
      if (!this.values.hasSchema)
        return sumLike(by, (await this.calls.write(operation, options, "integer")).value);
      return changeInTransaction(this.#changed, operation.key, checked, async (stored, old, own) => {
        const digits = old === undefined ? "0" : text(old);
        if (/^-?\d{1,19}$/.test(digits))
          await validated(this.values, operation.key, utf8(`${BigInt(digits) + operation.by}`));
        return sumLike(by, await stored.increment(operation.key, operation.by, own));
      });
    }
    async expire(key, when, options = {}) {
      checkOptions("key", options);
      const operation = { type: "expire", key: keyBytes(key), expiry: wireEnd(when), only: "all" };
      return (await this.calls.write(operation, options, "flag")).value;
    }
    async persist(key, options = {}) {
      checkOptions("key", options);
      return (await this.calls.write({ type: "persist", key: keyBytes(key) }, options, "flag")).value;
    }
    async call(name, key, args = [], options = {}) {
      checkOptions("key", options);
      const list = checkedList(args, "args").map(argumentBytes);
      const operation = { type: "call", key: keyBytes(key), name: checkedText(name), arguments: list };
      if (READING_COMMANDS.has(name.toLowerCase()))
        this.calls.noteRead();
      else
        this.calls.noteWrite();
      const types = ["done", "absent", "integer", "value", "list"];
      return jsonItems(callResult(await this.calls.transmit(operation, false, options, types)));
    }
    watch(target = { prefix: "" }, options = {}) {
      return new BucketWatcher(this.calls, this.values, target, options);
    }
    asHash(key, options) {
      return hashOf(new CollectionCalls(this.calls, this.values, key, options));
    }
    asList(key, options) {
      return listOf2(new CollectionCalls(this.calls, this.values, key, options));
    }
    asSet(key, options) {
      return setOf(new CollectionCalls(this.calls, this.values, key, options));
    }
    asSortedSet(key, options) {
      return sortedSetOf(new CollectionCalls(this.calls, this.values, key, options));
    }
    asStream(key, options) {
      return streamOf(new CollectionCalls(this.calls, this.values, key, options));
    }
    batch(unwanted) {
      refuseOptions("batch", unwanted, "pass them to commit, as in commit({ atomic: true })");
      return new WriteBatch(this.calls, this.values);
    }
    #put(key, value, options, returnOld, ...types) {
      checkOptions("put", options);
      const bytes = keyBytes(key);
      const expiry = wireExpiry(options);
      const condition = wireCondition(options, this.values);
      const send = (stored, terms = options) => {
        const operation = { type: "put", key: bytes, value: stored, expiry, condition, returnOld };
        return this.calls.send(operation, !returnOld, terms, types);
      };
      const encoded = this.values.encode(value);
      return encoded instanceof Uint8Array ? send(encoded) : this.calls.wholeWrite(options, (terms) => encoded.then((stored) => send(stored, terms)));
    }
    #delete(key, options, returnOld) {
      checkOptions("delete", options);
      const condition = wireCondition(options, this.values);
      return { type: "delete", key: keyBytes(key), condition, returnOld };
    }
    async #versioned({ value, version, expiryMs }, key) {
      return jsonFields({ value: await this.values.decode(value, key), version, expiresAt: dateOf(expiryMs) });
    }
  };
});

// src/core/reports/growth-report.ts
function outcomeIn({ outcomes, openTickets }, ticket) {
  return outcomes.find((one) => one.ticket === ticket) ?? (openTickets.includes(ticket) ? "open" : "unknown");
}

// src/client/growth/growth-calls.ts
class GrowthCalls {
  #caller;
  constructor(caller) {
    this.#caller = caller;
  }
  async plan(shardCount, options = {}) {
    checkOptions("growth.plan", options);
    return this.#document({ type: "planGrowth", ...growthFields(shardCount, options) }, options);
  }
  async status(options = {}) {
    checkOptions("call", options);
    return this.#document({ type: "growthStatus" }, options);
  }
  cancel(options = {}) {
    return this.#cancel({ type: "cancelGrowth" }, options);
  }
  async grow(shardCount, options) {
    checkOptions("grow", options);
    const request = { type: "startGrowth", ...growthFields(shardCount, options) };
    await this.#complete(request, `the growth to ${shardCount} shards`, captured(options));
  }
  async move(name, to, options) {
    checkOptions("grow", options);
    const common = { bucket: checkedText(name), ...placeOf(to), forgetPast: options.forgetPast === true };
    await this.#complete({ type: "moveBucket", ...common }, `the move of '${name}'`, captured(options));
  }
  async cancelMove(name, options) {
    return this.#cancel({ type: "cancelMove", bucket: checkedText(name) }, options);
  }
  async #cancel(request, options) {
    checkOptions("call", options);
    return (await this.#caller.perform(plainCall("admin", request), options, ["flag"])).value;
  }
  async #document(request, options) {
    return JSON.parse(text((await this.#caller.perform(plainCall("read", request), options, ["document"])).json));
  }
  async #complete(order, subject, options) {
    const ticket = await this.#order(order, options);
    for (let pauseMs = FIRST_POLL_MS;; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX2)) {
      const progress = await this.#document({ type: "growthStatus" }, options).catch((cause) => {
        if (!(cause instanceof EnvelopeError))
          throw cause;
        const message = `${subject} continues, but this call no longer waits for it (${cause.message})`;
        throw errorOf(cause.code, message, "unknown", cause.code === "CANCELLED" ? cause.cause : cause);
      });
      options.onProgress?.(progress);
      const outcome = outcomeIn(progress, ticket);
      if (outcome === "unknown")
        throw errorOf("UNKNOWN_OUTCOME", `${subject} has ended, but its outcome is forgotten`);
      if (outcome !== "open" && outcome.failure === null)
        return;
      if (outcome !== "open")
        throw errorOf("CONFLICT", `${subject} was not completed: ${outcome.failure}`);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }
  async #order(request, options) {
    const send = () => this.#caller.perform(plainCall("admin", request), options, ["integer"]);
    const { value } = await send().catch((doubt) => {
      if (!(doubt instanceof EnvelopeError) || doubt.code !== "UNKNOWN_OUTCOME")
        throw doubt;
      return send().catch((cause) => {
        throw cause instanceof EnvelopeError ? lastError(cause, doubt) : cause;
      });
    });
    return Number(value);
  }
}
function growthFields(shardCount, { forgetPast }) {
  if (!Number.isSafeInteger(shardCount) || shardCount < 1)
    throw new InvalidArgumentError("the number of shards is a whole number from 1");
  return { shardCount, forgetPast: forgetPast === true };
}
function placeOf(to) {
  if (to === "spread" || to === "slots")
    return { to, shard: 0 };
  if (Number.isSafeInteger(to?.shard) && to.shard >= 0)
    return { to: "shard", shard: checkOptions("the target of a move", to).shard };
  throw new InvalidArgumentError('a bucket moves to { shard: number }, "spread" or "slots"');
}
var FIRST_POLL_MS = 10, POLL_MS_MAX2 = 250;
var init_growth_calls = __esm(() => {
  init_captured();
  init_bytes();
  init_errors();
  init_codec();
  init_errors2();
  init_known_options();
  init_retrying_caller();
  init_retry_policy();
});

// src/client/messages/channel-subscription.ts
function warnOfInvalid(channel) {
  const text = `EnvelopeDB skips the messages of the channel ${JSON.stringify(channel)} that do not decode`;
  return (error) => warnOnce("invalid message", `${text}: ${error}; set the option codec or onInvalid`);
}
var WINDOW_CREDITS, KEEP_ALIVE_MS2 = 3600000, MISSED, ChannelSubscription;
var init_channel_subscription = __esm(() => {
  init_binary_reply_format();
  init_codec();
  init_errors2();
  init_known_options();
  init_call_deadline();
  init_caller_frames();
  init_retry_policy();
  init_retrying_caller();
  WINDOW_CREDITS = 256 * 1024;
  MISSED = /* @__PURE__ */ Symbol("missed");
  ChannelSubscription = class ChannelSubscription {
    ready;
    #caller;
    #name;
    #bucket;
    #options;
    #ended = new AbortController;
    #unlisteners = [];
    #messages = this.#read(callOrigin());
    #arrived = [];
    #heldCredits = 0;
    #stream = null;
    #hasBegun = false;
    #failure = null;
    #wake = () => {
      return;
    };
    constructor(caller, name, bucket, options) {
      this.#caller = caller;
      this.#name = name;
      this.#bucket = bucket;
      this.#options = options;
      if (options.signal?.aborted === true)
        this.close();
      else if (!caller.isClosing) {
        for (const signal of [caller.closing, options.signal])
          if (signal != null)
            this.#unlisteners.push(onAbort(signal, () => this.close()));
      }
      this.ready = caller.isClosing ? Promise.reject(caller.closedError()) : this.#begin(null);
      this.ready.catch((cause) => this.#fail(cause));
    }
    next() {
      return this.#messages.next();
    }
    return() {
      this.close();
      return this.#messages.return();
    }
    [Symbol.asyncIterator]() {
      return this;
    }
    [Symbol.dispose]() {
      this.close();
    }
    close() {
      this.#ended.abort(this.#options.signal?.reason);
      this.#arrived = [];
      this.#release();
    }
    get #isEnded() {
      return this.#ended.signal.aborted;
    }
    #fail(cause) {
      this.#failure = { cause };
      this.#release();
    }
    #release() {
      for (const unlisten of this.#unlisteners.splice(0))
        unlisten();
      this.#stream?.channel.drop(this.#stream.id);
      this.#stream = null;
      this.#wake();
    }
    async #begin(avoided) {
      const caller = this.#caller;
      const deadline = caller.deadline({ ...avoided === null && this.#options, signal: this.#ended.signal });
      const request = {
        type: "subscribe",
        deadlineMs: 0,
        bucket: this.#bucket,
        channel: encodeText(this.#name)
      };
      const call = {
        kind: "read",
        byteCount: 0,
        leader: () => avoided === null ? null : caller.nodes.channelTo(null, avoided)?.node ?? null,
        request: () => ({ ...request, credits: this.#room, ...this.#hasBegun && { isReturn: true } }),
        send: (channel, attempt, sink) => this.#send(channel, attempt, sink)
      };
      try {
        expected(await caller.performWait(call, deadline), ["message"]);
      } finally {
        deadline.release();
      }
    }
    #send(channel, request, attempt) {
      const id = channel.send(request, {
        traceparent: attempt.traceparent,
        replied: (reply) => {
          if (stream.isOpen)
            return this.#take(stream, reply);
          if (reply.type === "message")
            this.#opened(stream);
          attempt.replied(reply);
        },
        lost: (reason, wasSent) => stream.isOpen ? void this.#comeBack(channel) : attempt.lost(reason, wasSent)
      });
      const stream = { channel, id, isOpen: false, credits: this.#room };
      this.#stream = stream;
      return id;
    }
    #opened(stream) {
      stream.isOpen = true;
      if (this.#hasBegun)
        this.#add(MISSED);
      this.#hasBegun = true;
      this.#grant();
    }
    #take(stream, reply) {
      if (stream !== this.#stream)
        return;
      if (reply.type !== "message") {
        const verdict = judge({ kind: "reply", reply }, true);
        return verdict.kind === "failed" ? this.#fail(verdict.error) : void this.#comeBack(stream.channel);
      }
      if (reply.event !== "published")
        return this.#add(MISSED);
      stream.credits -= messageCredits(reply.payload);
      this.#heldCredits += messageCredits(reply.payload);
      this.#add(new Uint8Array(reply.payload));
    }
    async #comeBack(avoided) {
      this.#stream = null;
      while (!this.#isEnded) {
        try {
          return await this.#begin(avoided);
        } catch (cause) {
          if (!(cause instanceof DeadlineExceededError))
            return this.#fail(cause);
        }
      }
    }
    get #room() {
      return Math.max(0, WINDOW_CREDITS - this.#heldCredits);
    }
    #grant() {
      const stream = this.#stream;
      if (stream?.isOpen !== true)
        return;
      const free = WINDOW_CREDITS - this.#heldCredits - stream.credits;
      if (free < WINDOW_CREDITS / 2)
        return;
      stream.credits += free;
      stream.channel.grant(stream.id, free);
    }
    #add(item) {
      if (item !== MISSED || this.#arrived.at(-1) !== MISSED)
        this.#arrived.push(item);
      this.#wake();
    }
    async* #read(origin) {
      const { codec = json(), onMissed, onInvalid = warnOfInvalid(this.#name), signal } = this.#options;
      try {
        while (!this.#isEnded) {
          if (this.#arrived.length === 0 && this.#failure !== null)
            throw withFrames(this.#failure.cause, origin);
          if (this.#arrived.length === 0)
            await this.#arrival();
          for (const item of this.#arrived.splice(0)) {
            if (this.#isEnded)
              break;
            if (item === MISSED) {
              await onMissed?.();
              continue;
            }
            this.#heldCredits -= messageCredits(item);
            this.#grant();
            let value;
            try {
              value = codec.decode(item);
            } catch (cause) {
              await onInvalid(cause, item);
              continue;
            }
            yield { channel: this.#name, value };
          }
        }
      } finally {
        this.close();
      }
      if (signal?.aborted === true)
        throw new CancelledError("the subscription was aborted", "safe", signal.reason);
    }
    async #arrival() {
      const timer = setInterval(() => {
        return;
      }, KEEP_ALIVE_MS2);
      await new Promise((resolve) => {
        this.#wake = resolve;
      });
      clearInterval(timer);
    }
  };
});

// src/client/messages/message-calls.ts
class MessageCalls {
  #caller;
  #node = null;
  constructor(caller) {
    this.#caller = caller;
  }
  async publish(name, value, options = {}) {
    checkOptions("publish", options);
    const bucket = bucketOf(options);
    const channel = encodeText(name);
    const payload = valuesOf(options).encodeUnchecked(value);
    const call = {
      kind: "admin",
      byteCount: channel.length + payload.length,
      leader: () => this.#node,
      request: (deadlineMs) => ({ type: "publish", deadlineMs, bucket, channel, payload }),
      send: (over, request, sink) => {
        this.#node = over.node;
        return over.send(request, sink);
      }
    };
    await this.#caller.perform(call, options, ["integer"]);
  }
  subscribe(name, given = {}) {
    const options = checkOptions("subscribe", given);
    valuesOf(options);
    this.#caller.deadline(options).release();
    return new ChannelSubscription(this.#caller, checkedText(name), bucketOf(options), { ...options });
  }
}
function bucketOf({ bucket = DEFAULT_BUCKET }) {
  return checkedText(typeof bucket === "object" && bucket !== null ? bucket.name : bucket);
}
function valuesOf({ codec }) {
  return new Values(codec === undefined ? {} : { codec });
}
var DEFAULT_BUCKET = "0";
var init_message_calls = __esm(() => {
  init_codec();
  init_known_options();
  init_values();
  init_channel_subscription();
});

// src/client/past/held-snapshot.ts
var LEASE_MS = 60000, RENEW_MS = 1e4, RELEASE_MS = 1000, HeldSnapshot;
var init_held_snapshot = __esm(() => {
  init_bucket();
  init_retrying_caller();
  init_errors2();
  init_known_options();
  init_values();
  init_past_bucket();
  init_past_calls();
  init_result_json();
  HeldSnapshot = class HeldSnapshot {
    version;
    time;
    #caller;
    #taken;
    #open;
    #timer;
    #isGuarded;
    #closed = null;
    constructor(caller, taken, open) {
      this.version = taken.version;
      this.time = timeOfVersion(taken.version);
      this.#caller = caller;
      this.#taken = taken;
      this.#isGuarded = caller.outerCalls.isGuarded;
      this.#open = open.add(this);
      this.#timer = setInterval(() => this.#renew(), RENEW_MS);
      this.#timer.unref?.();
    }
    static async take(caller, options, open) {
      checkOptions("call", options);
      const call = plainCall("read", { type: "takeSnapshot", leaseMs: LEASE_MS });
      return jsonFields(new HeldSnapshot(caller, await caller.perform(call, options, ["snapshot"]), open));
    }
    bucket(name, options = {}) {
      const values = new Values(options);
      if (this.#isGuarded)
        this.#caller.outerCalls.noteRead(name);
      const calls = new PastCalls(this.#caller, name, () => this.#point());
      return snapshotBucket(new TypedBucket(calls, values), calls, values);
    }
    close() {
      clearInterval(this.#timer);
      this.#open.delete(this);
      const { version, id } = this.#taken;
      this.#closed ??= this.#send({ type: "releaseSnapshot", version, id }, RELEASE_MS).then(() => {
        return;
      });
      return this.#closed;
    }
    [Symbol.asyncDispose]() {
      return this.close();
    }
    #point() {
      if (this.#closed !== null)
        throw new HistoryGoneError("the snapshot was closed or has expired");
      return { kind: "snapshot", value: this.version };
    }
    async #renew() {
      const { version, id } = this.#taken;
      const error = await this.#send({ type: "renewSnapshot", version, id, leaseMs: LEASE_MS }, RENEW_MS);
      if (error?.code === "HISTORY_GONE")
        await this.close();
    }
    async #send(request, timeoutMs) {
      try {
        const call = plainCall("read", request, this.#taken.node);
        await this.#caller.openCalls.resume({ timeoutMs }, () => this.#caller.perform(call, { timeoutMs }, ["done"]));
        return null;
      } catch (cause) {
        if (cause instanceof EnvelopeError)
          return cause;
        throw cause;
      }
    }
  };
});

// src/client/queues/queue-calls.ts
class QueueCalls {
  caller;
  name;
  bucket;
  values;
  attempts;
  backoffMs;
  leaseMs;
  timeLimitMs;
  nameBytes;
  #checks;
  constructor(caller, name, options) {
    checkOptions("queue", options);
    const { bucket = DEFAULT_BUCKET2, codec, schema } = options;
    this.caller = caller;
    this.name = checkedText(name);
    this.nameBytes = utf8(name);
    const problem = queueNameProblem(this.nameBytes);
    if (problem !== null)
      throw new InvalidArgumentError(problem);
    this.bucket = checkedText(bucket);
    this.values = new Values({ ...codec !== undefined && { codec }, ...schema !== undefined && { schema } });
    this.attempts = wholeNumber("attempts", options.attempts, 1, ATTEMPTS_MAX);
    this.backoffMs = wholeNumber("backoffMs", options.backoffMs, 0, TIMER_MS_MAX2) ?? 1000;
    this.leaseMs = wholeNumber("leaseMs", options.leaseMs, LEASE_MS_MIN, TIMER_MS_MAX2) ?? 30000;
    this.timeLimitMs = wholeNumber("timeLimitMs", options.timeLimitMs, 1, TIMER_MS_MAX2) ?? Infinity;
    this.#checks = CHECKS.get(caller) ?? new Map;
    CHECKS.set(caller, this.#checks);
  }
  get hasBucket() {
    return this.#checks.get(this.bucket) === null;
  }
  request(fields, deadlineMs) {
    return { ...fields, deadlineMs, bucket: this.bucket, queue: this.nameBytes };
  }
  call(kind, fields, byteCount = 0) {
    return {
      kind,
      byteCount,
      leader: () => this.caller.routes.leaderOf(this.bucket, EMPTY_BYTES),
      request: (deadlineMs, once) => this.request(fields(once), deadlineMs)
    };
  }
  perform(call, options, type) {
    return this.inBucket(options, () => this.caller.perform(call, options, [type]));
  }
  async inBucket(options, send) {
    for (let isFirst = true;; isFirst = false) {
      try {
        if (!this.hasBucket)
          await this.#awaitCheck(options);
        return await send();
      } catch (cause) {
        if (!(cause instanceof NoBucketError))
          throw this.#explained(cause);
        if (this.hasBucket)
          this.#checks.delete(this.bucket);
        if (!isFirst || cause.retry === "unknown")
          throw cause;
      }
    }
  }
  async #awaitCheck(options) {
    const deadline = (options.timeoutMs ?? options.signal) === undefined ? null : this.caller.deadline(options);
    const check = this.#checks.get(this.bucket) ?? this.#beginCheck(deadline?.timeoutMs ?? 0);
    if (deadline === null)
      return await check;
    const outcome = await deadline.race(check).finally(() => deadline.release());
    if (outcome === null)
      throw deadlineError(deadline, false, null);
  }
  #beginCheck(timeoutMs) {
    const check = this.#checkOrCreate({ timeoutMs: Math.max(timeoutMs, this.caller.settings.timeoutMs) });
    this.#checks.set(this.bucket, check);
    check.then(() => this.#checks.set(this.bucket, null), () => this.#checks.delete(this.bucket));
    return check;
  }
  async #checkOrCreate(options) {
    const { caller, bucket } = this;
    const check = () => caller.perform(plainCall("read", { type: "checkQueues", bucket }), options, ["done"]);
    try {
      await check();
      return;
    } catch (cause) {
      if (!(cause instanceof NoBucketError))
        throw cause;
    }
    const creation = plainCall("read", { type: "setBucket", bucket, creates: true, settings: [["queues", "on"]] });
    await caller.perform(creation, options, ["done"]).catch((cause) => {
      if (cause instanceof BucketExistsError)
        return;
      if (!(cause instanceof ForbiddenError))
        throw cause;
      const remedy = "an administrator must create it with the setting queues";
      throw new ForbiddenError(`the bucket does not exist, so ${remedy}: ${cause.message}`, cause.retry, cause);
    });
    await check();
  }
  #explained(cause) {
    if (!(cause instanceof ForbiddenError))
      return cause;
    return new ForbiddenError(`${cause.message} (queue '${this.name}' in the bucket '${this.bucket}')`, cause.retry);
  }
}
function wholeNumber(name, value, least, most) {
  if (value === undefined)
    return;
  if (Number.isInteger(value) && value >= least && value <= most)
    return value;
  throw new InvalidArgumentError(`${name} is a whole number from ${least} to ${most}, not ${value}`);
}
function idBytes(id) {
  if (typeof id !== "string")
    throw new InvalidArgumentError(`the id of a job is a string, not ${typeof id}`);
  const bytes = utf8(checkedText(id));
  const problem = jobIdProblem(bytes);
  if (problem !== null)
    throw new InvalidArgumentError(problem);
  return bytes;
}
var DEFAULT_BUCKET2 = "queues", TIMER_MS_MAX2, LEASE_MS_MIN = 10, ATTEMPTS_MAX = 1e6, CHECKS;
var init_queue_calls = __esm(() => {
  init_bytes();
  init_queue_format();
  init_codec();
  init_errors2();
  init_known_options();
  init_retry_policy();
  init_retrying_caller();
  init_values();
  TIMER_MS_MAX2 = 24 * 86400000;
  CHECKS = new WeakMap;
});

// src/client/queues/producer.ts
function newJobHead({ id, delayMs, at }) {
  if (at !== undefined && delayMs !== undefined)
    throw new InvalidArgumentError("a job has delayMs or at, not both");
  const atMs = at === undefined ? null : milliseconds2("at", typeof at === "number" ? at : at.getTime());
  lastOrder = Math.max(lastOrder + 1, 1000 * Math.min(Math.floor(Date.now()), ORDER_TIME_MS_MAX));
  processMark ??= Array.from(crypto.getRandomValues(new Uint32Array(2)), (word) => word.toString(36)).join("");
  const name = id === undefined ? `${lastOrder.toString(16).padStart(ORDER_DIGITS, "0")}-${processMark}` : id;
  const isIdChosen = id !== undefined;
  return {
    name,
    id: idBytes(name),
    isIdChosen,
    atMs,
    delayMs: milliseconds2("delayMs", delayMs ?? 0),
    order: lastOrder
  };
}
function milliseconds2(name, value) {
  if (value >= 0 && value <= TIME_MS_MAX)
    return Math.ceil(name === "at" ? checkedInstant(value) : checkedDuration(value, name));
  const what = name === "at" ? "a date or a number of milliseconds since 1970" : "a number of milliseconds";
  throw new InvalidArgumentError(`${name} is ${what} from 0 to ${TIME_MS_MAX}, not ${String(value)}`);
}

class Producer {
  #calls;
  #open = null;
  constructor(calls) {
    this.#calls = calls;
  }
  async add(job, options) {
    const { caller } = this.#calls;
    if (caller.isClosed)
      throw caller.closedError();
    const isAlone = (options.timeoutMs ?? options.signal ?? options.traceparent) !== undefined;
    let batch = isAlone ? null : this.#open;
    if (batch === null || batch.jobs.length === ADDS_MAX || batch.byteCount + job.value.length > SHARED_BYTES_MAX) {
      const jobs = [];
      batch = { jobs, byteCount: 0, flags: caller.openCalls.run(options, () => this.#sendSoon(jobs, options)) };
      this.#open = isAlone ? null : batch;
    }
    batch.byteCount += job.value.length;
    const place = batch.jobs.push(job) - 1;
    return (await batch.flags)[place];
  }
  async #sendSoon(jobs, options) {
    await undefined;
    if (this.#open?.jobs === jobs)
      this.#open = null;
    try {
      return await this.#send(jobs, options);
    } catch (cause) {
      const isOfSize = cause instanceof EnvelopeError && (cause.code === "TOO_LARGE" || cause.code === "QUOTA_EXCEEDED");
      if (!isOfSize || cause.retry === "unknown" || jobs.length === 1)
        throw cause;
      const flags = jobs.map(async (job) => (await this.#send([job], options))[0]);
      await Promise.allSettled(flags);
      return flags;
    }
  }
  async #send(jobs, options) {
    const calls = this.#calls;
    const { attempts = 0 } = calls;
    const byteCount = jobs.reduce((sum, { value }) => sum + value.length, 0);
    const call = calls.call("write", (once) => ({ type: "addJobs", once, transaction: null, attempts, jobs }), byteCount);
    return (await calls.perform(call, options, "jobs")).flags;
  }
}
var SHARED_BYTES_MAX, TIME_MS_MAX = 253402300800000, ORDER_DIGITS = 14, ORDER_TIME_MS_MAX, processMark, lastOrder = 0;
var init_producer = __esm(() => {
  init_errors();
  init_queue_format();
  init_errors2();
  init_keys();
  init_queue_calls();
  SHARED_BYTES_MAX = 64 * 1024;
  ORDER_TIME_MS_MAX = 2 ** 42;
});

// src/client/queues/held-suspect.ts
function channelOfSuspect(caller) {
  const held = SUSPECTS.get(caller);
  if (held === undefined)
    return null;
  if (held.lease.state === "held" && caller.nodes.has(held.channel))
    return held.channel;
  SUSPECTS.delete(caller);
  return null;
}
function admitJob(caller, lease, channel) {
  if (lease.taken.error.length === 0)
    return true;
  if ((channelOfSuspect(caller) ?? channel) !== channel)
    return false;
  SUSPECTS.set(caller, { lease, channel });
  return true;
}
var SUSPECTS;
var init_held_suspect = __esm(() => {
  SUSPECTS = new WeakMap;
});

// src/client/queues/lease.ts
import { AsyncResource as AsyncResource2 } from "node:async_hooks";

class Lease {
  state = "held";
  renewedAt;
  startedAt = performance.now();
  isRenewing = false;
  finishers = NO_FINISHERS;
  queue;
  taken;
  token;
  #abortion = null;
  #reason = null;
  constructor(queue, taken, token, askedAt) {
    this.queue = queue;
    this.taken = taken;
    this.token = token;
    this.renewedAt = askedAt;
  }
  get signal() {
    this.#abortion ??= new AbortController;
    if (this.#reason !== null)
      this.#abortion.abort(this.#reason);
    return this.#abortion.signal;
  }
  abort(reason) {
    this.state = "ended";
    this.abortSignal(reason);
  }
  abortSignal(reason) {
    this.#reason ??= reason;
    inOwnContext(() => this.#abortion?.abort(reason));
  }
  lostError() {
    return new LeaseLostError(`the worker no longer holds the job ${JSON.stringify(keyText(this.taken.id))}`);
  }
  report(outcome, error = null, delayMs = 0) {
    const { id, attempt, attempts, place, value } = this.taken;
    return {
      outcome,
      id,
      token: this.token,
      attempt,
      attempts,
      valueBytes: value?.length ?? 0,
      place: outcome === "returned" || outcome === "running" ? place : EMPTY_BYTES,
      delayMs,
      error: error === null ? outcome === "returned" ? this.taken.error : EMPTY_BYTES : shortened(`${error.name}: ${error.message}`)
    };
  }
}

class LeasedJob {
  id;
  attempt;
  value;
  #lease;
  constructor(lease) {
    this.id = keyText(lease.taken.id);
    this.attempt = lease.taken.attempt;
    this.#lease = lease;
  }
  get signal() {
    return this.#lease.signal;
  }
  static leaseOf(job) {
    return typeof job === "object" && job !== null && #lease in job ? job.#lease : null;
  }
}
function inOwnContext(run) {
  return new AsyncResource2("EnvelopeDB.job").runInAsyncScope(run);
}
function shortened(message) {
  const bytes = utf8(message.slice(0, JOB_ERROR_BYTES_MAX));
  if (bytes.length <= JOB_ERROR_BYTES_MAX)
    return bytes;
  const cut = new Uint8Array(JOB_ERROR_BYTES_MAX);
  return cut.subarray(0, ENCODER4.encodeInto(message, cut).written);
}
var ENCODER4, NO_FINISHERS;
var init_lease = __esm(() => {
  init_bytes();
  init_queue_format();
  init_errors2();
  init_keys();
  ENCODER4 = new TextEncoder;
  NO_FINISHERS = [];
});

// src/client/queues/worker-errors.ts
class WorkerErrors {
  #calls;
  #onError;
  #hasWarnedOfJob = false;
  constructor(calls, onError) {
    this.#calls = calls;
    this.#onError = onError;
  }
  tell(cause) {
    if (this.#onError === undefined)
      this.#warn(cause);
    else
      this.#call(asError(cause));
  }
  tellOfJob(error, job, isFinal) {
    if (this.#onError !== undefined)
      this.#call(error, job);
    else if (isFinal && !this.#hasWarnedOfJob) {
      this.#hasWarnedOfJob = true;
      const subject = `the job ${JSON.stringify(job.id)} of the queue '${this.#calls.name}'`;
      const advice = "This worker warns only once; pass onError to hear of every error";
      warn(`EnvelopeDB: ${subject} has failed for good, with ${error.name}: ${error.message}. ${advice}`);
    }
  }
  tellOfLoss(error, { taken, renewedAt }, job) {
    const hasRunOut = performance.now() >= renewedAt + this.#calls.leaseMs;
    this.tellOfJob(error, job, hasRunOut && taken.attempt >= taken.attempts);
  }
  #call(error, job) {
    const onError = this.#onError;
    inOwnContext(async () => onError?.(error, job)).catch((thrown) => this.#warn(thrown));
  }
  #warn(thrown) {
    const message = `EnvelopeDB: a worker of the queue '${this.#calls.name}' continues after ${asError(thrown)}`;
    warnOnce(message, message);
  }
}
function asError(thrown) {
  if (typeof thrown !== "object" || thrown === null)
    return new Error(String(thrown), { cause: thrown });
  try {
    const { name, message } = thrown;
    if (typeof message !== "string")
      return new Error("an object without a message", { cause: thrown });
    return thrown instanceof Error && typeof name === "string" ? thrown : new Error(message, { cause: thrown });
  } catch (cause) {
    return new Error("an object that cannot be read", { cause });
  }
}
var init_worker_errors = __esm(() => {
  init_known_options();
  init_lease();
});

// src/client/queues/running-jobs.ts
class RunningJobs {
  #calls;
  #link;
  #errors;
  #handler;
  #onEnd;
  #slots = new Map;
  #isInterrupted = false;
  #timer;
  #timerAt = Infinity;
  constructor({ calls, link, errors, handler, onEnd }) {
    this.#calls = calls;
    this.#link = link;
    this.#errors = errors;
    this.#handler = handler;
    this.#onEnd = onEnd;
  }
  get count() {
    return this.#slots.size;
  }
  start(lease) {
    const job = new LeasedJob(lease);
    this.#slots.set(lease, job);
    this.#arm(this.#nextEventOf(lease));
    inOwnContext(() => this.#run(lease, job));
  }
  interrupt(reason) {
    this.#isInterrupted = true;
    for (const lease of this.#slots.keys())
      lease.abortSignal(reason);
  }
  release() {
    this.#slots.clear();
    clearTimeout(this.#timer);
    this.#timerAt = Infinity;
  }
  async #run(lease, job) {
    const { id, value } = lease.taken;
    let isDecoded = false;
    let error = null;
    try {
      if (value === null)
        throw new InvalidArgumentError("the value of the job has been deleted");
      const decoded = this.#calls.values.decode(value, id);
      job.value = decoded instanceof Promise ? await decoded : decoded;
      isDecoded = true;
      if (performance.now() >= lease.renewedAt + this.#calls.leaseMs)
        this.#lose(lease, job);
      if (lease.state === "held" && !this.#isInterrupted)
        await this.#handler(job);
    } catch (cause) {
      error = asError(cause);
    }
    if (this.#isInterrupted && lease.state === "held")
      this.#end(lease, null, lease.report("returned"));
    else if (error === null)
      this.#end(lease, job, lease.report("done"));
    else
      this.#fail(lease, job, error, !isDecoded);
  }
  #fail(lease, job, error, isPermanent) {
    const { state, taken } = lease;
    const isLast = isPermanent || error instanceof PermanentJobError || taken.attempt >= taken.attempts;
    const delayMs = backoffAfter(taken.attempt, this.#calls.backoffMs, this.#calls.caller.nodes.random.fraction());
    this.#end(lease, job, lease.report(isLast ? "failed" : "repeated", error, delayMs));
    if (state !== "ended")
      this.#errors.tellOfJob(error, job, isLast && state === "held");
  }
  #end(lease, job, report) {
    const isHeld = lease.state === "held";
    this.#slots.delete(lease);
    lease.state = "ended";
    this.#onEnd(isHeld ? [report, lease, lease.finishers.length > 0 ? null : job] : null);
  }
  #lose(lease, job) {
    if (lease.state !== "held")
      return;
    const error = lease.lostError();
    lease.abort(error);
    this.#errors.tellOfLoss(error, lease, job);
  }
  #nextEventOf({ state, startedAt, renewedAt, isRenewing }) {
    const { leaseMs, timeLimitMs } = this.#calls;
    const ofLease = state === "held" ? renewedAt + (isRenewing ? 1 : RENEWAL.due) * leaseMs : Infinity;
    return Math.min(ofLease, startedAt + timeLimitMs);
  }
  #arm(at) {
    if (at >= this.#timerAt)
      return;
    clearTimeout(this.#timer);
    this.#timerAt = at;
    this.#timer = setTimeout(() => this.#tick(), Math.max(0, at - performance.now()));
  }
  #tick() {
    const { leaseMs, timeLimitMs } = this.#calls;
    const now = performance.now();
    const renewed = [];
    this.#timerAt = Infinity;
    for (const [lease, job] of this.#slots) {
      if (now >= lease.startedAt + timeLimitMs) {
        const error = new DeadlineExceededError(`the job has run for longer than timeLimitMs, ${timeLimitMs} ms`);
        this.#fail(lease, job, error, false);
        lease.abort(error);
      } else if (now >= lease.renewedAt + leaseMs)
        this.#lose(lease, job);
      else if (lease.state === "held" && !lease.isRenewing && now >= lease.renewedAt + RENEWAL.early * leaseMs)
        renewed.push(lease);
    }
    for (let start = 0;start < renewed.length; start += JOBS_MAX)
      this.#renew(renewed.slice(start, start + JOBS_MAX));
    for (const lease of this.#slots.keys())
      this.#arm(this.#nextEventOf(lease));
  }
  async #renew(leases) {
    for (const lease of leases)
      lease.isRenewing = true;
    try {
      const { flags, askedAt } = await this.#link.exchange(leases.map((lease) => lease.report("running")), 0);
      for (const [at, lease] of leases.entries()) {
        const job = this.#slots.get(lease);
        if (flags[at])
          lease.renewedAt = askedAt;
        else if (job !== undefined && lease.finishers.length === 0)
          this.#lose(lease, job);
      }
    } catch (cause) {
      this.#errors.tell(cause);
    }
    const earliest = performance.now() + Math.min(RENEWAL_PAUSE_MS_MAX, RENEWAL.early * this.#calls.leaseMs);
    for (const lease of leases) {
      lease.isRenewing = false;
      if (this.#slots.has(lease))
        this.#arm(Math.max(earliest, this.#nextEventOf(lease)));
    }
  }
}
function backoffAfter(attempt, firstMs, chance) {
  const delayMs = Math.min(firstMs * 2 ** Math.min(attempt - 1, 32), Math.max(firstMs, BACKOFF_MS_MAX2));
  return delayMs + Math.floor(chance * Math.min(JITTER.share * delayMs, JITTER.msMax));
}
var BACKOFF_MS_MAX2 = 3600000, JITTER, RENEWAL, RENEWAL_PAUSE_MS_MAX = 2000;
var init_running_jobs = __esm(() => {
  init_queue_format();
  init_errors2();
  init_lease();
  init_worker_errors();
  JITTER = { share: 1 / 4, msMax: 60000 };
  RENEWAL = { due: 1 / 3, early: 1 / 6 };
});

// src/client/queues/worker-link.ts
class WorkerLink {
  #calls;
  #onFailure;
  #token = null;
  #bytesMax = TAKE_BYTES_MIN;
  constructor(calls, onFailure) {
    this.#calls = calls;
    this.#onFailure = onFailure;
  }
  get mayHoldMore() {
    return this.#token !== null;
  }
  async exchange(reports, count) {
    const { leaseMs, attempts = DEFAULT_ATTEMPTS } = this.#calls;
    let sentCount = count > 0 && this.#token !== null ? 1 : 0;
    let token = EMPTY_BYTES;
    let askedAt = 0;
    const bytesMax = this.#bytesMax;
    if (count > 0)
      this.#bytesMax = TAKE_BYTES_MIN;
    const [{ jobs, flags }, channel] = await this.#perform({}, "jobs", count > 0, () => {
      askedAt = performance.now();
      sentCount += 1;
      if (count > 0) {
        token = this.#token === null ? newToken() : nextToken(this.#token);
        this.#token = token;
      }
      return { type: "workJobs", reports, count, bytesMax, token, leaseMs, attempts };
    });
    if (count > 0) {
      this.#token = null;
      this.#bytesMax = this.#bytesInTime(jobs, performance.now() - askedAt);
    }
    return { jobs, flags, token, askedAt, isRepeated: sentCount > 1, channel };
  }
  takeAgain(token) {
    this.#token = token;
  }
  async awaitJobs(signal) {
    const timeoutMs = WAIT_MS + this.#calls.caller.settings.timeoutMs;
    const fields = { type: "awaitJobs", waitMs: WAIT_MS };
    for (let isDue = false;!isDue; )
      [{ value: isDue }] = await this.#perform({ timeoutMs, signal }, "flag", true, () => fields);
  }
  #bytesInTime(jobs, tookMs) {
    const { leaseMs, caller } = this.#calls;
    const takenBytes = jobs.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    const factor = TAKE_TIME_SHARE * Math.min(leaseMs, caller.settings.timeoutMs) / Math.max(1, tookMs);
    const byteCount = Math.floor(takenBytes * (factor > 1 ? Math.max(2, factor) : factor));
    return Math.max(TAKE_BYTES_MIN, Math.min(byteCount, JOBS_BYTES_MAX));
  }
  async #perform(options, type, asksForJobs, fields) {
    const calls = this.#calls;
    const { outage } = calls.caller.nodes;
    if (outage !== null)
      this.#onFailure(new UnavailableError(outage));
    let failure = null;
    let answerer;
    const send = (channel, request, sink) => channel.send(request, {
      ...sink,
      replied: (reply) => {
        if (reply.type === "error")
          failure = errorFrom(reply);
        answerer = channel;
        sink.replied(reply);
      },
      lost: (reason, wasSent) => {
        sink.lost(reason, wasSent);
        this.#onFailure(new UnavailableError(reason));
      }
    });
    const call = calls.call("read", () => {
      if (failure !== null)
        this.#onFailure(failure);
      failure = null;
      return fields();
    });
    const reply = await calls.inBucket({}, async () => {
      const deadline = calls.caller.deadline(options);
      try {
        const firstChannel = asksForJobs ? channelOfSuspect(calls.caller) : null;
        return expected(await calls.caller.performWait({ ...call, send, firstChannel }, deadline), [type]);
      } finally {
        failure = null;
        deadline.release();
      }
    });
    return [reply, answerer];
  }
}
function newToken() {
  const token = crypto.getRandomValues(new Uint8Array(LEASE_TOKEN_BYTES)).fill(0, TAKE_NAME_BYTES);
  for (let at = TIME_BYTES - 1, rest = Date.now();at >= 0; at--, rest = Math.floor(rest / 256))
    token[at] = rest % 256;
  return token;
}
var DEFAULT_ATTEMPTS = 5, WAIT_MS = 60000, TIME_BYTES = 6, TAKE_BYTES_MIN, TAKE_TIME_SHARE;
var init_worker_link = __esm(() => {
  init_bytes();
  init_queue_format();
  init_errors2();
  init_retry_policy();
  init_retrying_caller();
  init_held_suspect();
  TAKE_BYTES_MIN = 32 * 1024;
  TAKE_TIME_SHARE = 1 / 5;
});

// src/client/queues/queue-worker.ts
import { AsyncResource as AsyncResource3 } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
function closeTimeoutOf(options) {
  if (typeof options !== "object" || options === null)
    return;
  if (Object.getPrototypeOf(options) === Object.prototype || "then" in options)
    checkOptions("worker.close", options);
  if (options.timeoutMs !== undefined)
    refuseEndless("timeoutMs", options.timeoutMs);
  return options.timeoutMs;
}
var CONCURRENCY_MAX = 1e4, PAUSE_MS3, GRACE_MS, QueueWorker;
var init_queue_worker = __esm(() => {
  init_queue_format();
  init_errors2();
  init_known_options();
  init_settings();
  init_call_deadline();
  init_held_suspect();
  init_lease();
  init_queue_calls();
  init_running_jobs();
  init_worker_errors();
  init_worker_link();
  PAUSE_MS3 = { first: 50, max: 2000 };
  GRACE_MS = { handlers: 1000, reports: 2000 };
  QueueWorker = class QueueWorker {
    #calls;
    #concurrency;
    #errors;
    #link;
    #running;
    #origin = new AsyncResource3("EnvelopeDB.worker");
    #closing = new AbortController;
    #graceOver = new AbortController;
    #unlisten;
    #outcomes = [];
    #mayBeDue = true;
    #isWaiting = false;
    #wasLate = false;
    #shift = null;
    #resume = null;
    #closeTimers = [];
    #failureCount = 0;
    constructor(calls, handler, options) {
      const { onError } = checkOptions("queue.work", options);
      if (typeof handler !== "function")
        throw new InvalidArgumentError("the handler of a worker is a function");
      const errors = new WorkerErrors(calls, onError);
      if (calls.caller.isClosing)
        throw calls.caller.closedError();
      const link = new WorkerLink(calls, (error) => this.#origin.runInAsyncScope(() => errors.tell(error)));
      this.#calls = calls;
      this.#concurrency = wholeNumber("concurrency", options.concurrency, 1, CONCURRENCY_MAX) ?? 1;
      this.#errors = errors;
      this.#link = link;
      this.#running = new RunningJobs({ calls, link, errors, handler, onEnd: (outcome) => this.#ended(outcome) });
      this.#unlisten = onAbort(calls.caller.closing, () => void this.close());
      this.#pump();
    }
    async close(options) {
      const timeoutMs = closeTimeoutOf(options);
      const { signal } = this.#graceOver;
      this.#unlisten();
      this.#closing.abort();
      this.#resume?.();
      if (this.#shift === null || signal.aborted)
        return;
      if (timeoutMs !== undefined) {
        const message = `the worker was closed, and has waited for its timeoutMs, ${timeoutMs} ms`;
        this.#after(timeoutMs, () => this.#interrupt(new ShuttingDownError(message)));
      }
      await Promise.race([this.#shift, new Promise((resolve) => onAbort(signal, resolve))]);
    }
    [Symbol.asyncDispose]() {
      return this.close();
    }
    [Symbol.dispose]() {
      this.close();
    }
    get #isClosing() {
      return this.#closing.signal.aborted;
    }
    #after(delayMs, run) {
      this.#closeTimers.push(setTimeout(run, delayMs));
    }
    #interrupt(reason) {
      this.#after(GRACE_MS.handlers, () => {
        this.#running.release();
        this.#resume?.();
      });
      this.#after(GRACE_MS.reports, () => this.#graceOver.abort());
      this.#running.interrupt(reason);
    }
    #ended(outcome) {
      if (outcome !== null)
        this.#outcomes.push(outcome);
      if (outcome !== null || this.#shift !== null)
        this.#pump();
    }
    #pump() {
      const { caller } = this.#calls;
      if (this.#shift !== null)
        this.#resume?.();
      else if (!caller.isClosing)
        this.#shift = this.#origin.runInAsyncScope(() => caller.openCalls.run({}, () => this.#work(), "call"));
    }
    async #work() {
      const { caller } = this.#calls;
      caller.openCalls.grantGrace(GRACE_MS.reports, () => this.#interrupt(caller.closedError()));
      for (;; ) {
        await nextTurn();
        const freeCount = Math.min(JOBS_MAX, this.#concurrency - this.#running.count);
        const isReturning = this.#outcomes.some(([{ outcome }]) => outcome === "returned");
        const count = isReturning || this.#isClosing && !this.#link.mayHoldMore ? 0 : freeCount;
        if (this.#outcomes.length > 0 || count > 0 && this.#mayBeDue)
          await this.#exchange(count);
        else {
          if (count > 0 && !this.#isWaiting)
            this.#wait();
          if (this.#running.count === 0)
            break;
          await new Promise((resolve) => {
            this.#resume = resolve;
          });
        }
      }
      this.#running.release();
      for (const timer of this.#closeTimers.splice(0))
        clearTimeout(timer);
      this.#shift = null;
    }
    async #exchange(count) {
      const outcomes = this.#outcomes.slice(0, JOBS_MAX);
      let exchanged;
      this.#mayBeDue &&= count === 0;
      try {
        exchanged = await this.#link.exchange(outcomes.map(([report]) => report), count);
      } catch (cause) {
        if (this.#isClosing)
          this.#outcomes.length = 0;
        this.#mayBeDue = !this.#isClosing;
        return this.#pauseAfter(cause);
      }
      const { jobs, flags, token, askedAt, isRepeated, channel } = exchanged;
      const isInDoubt = isRepeated || this.#failureCount > 0;
      this.#failureCount = 0;
      this.#outcomes.splice(0, outcomes.length);
      for (const [at, [, lease, job]] of outcomes.entries())
        if (!flags[at] && !isInDoubt && job !== null)
          this.#errors.tellOfLoss(lease.lostError(), lease, job);
      this.#mayBeDue ||= jobs.some(({ error }) => error.length === 0);
      this.#wasLate = !this.#wasLate && jobs.length > 0 && performance.now() - askedAt > this.#calls.leaseMs / 2;
      this.#mayBeDue ||= this.#wasLate;
      if (this.#wasLate)
        return this.#link.takeAgain(token);
      const lastStartAt = performance.now() + RENEWAL.early * this.#calls.leaseMs;
      for (const [at, taken] of jobs.entries()) {
        const lease = new Lease(this.#calls, taken, token, askedAt);
        if (this.#isClosing || at > 0 && lease.startedAt > lastStartAt || !admitJob(this.#calls.caller, lease, channel))
          this.#outcomes.push([lease.report("returned"), lease, null]);
        else
          this.#running.start(lease);
      }
    }
    async #wait() {
      this.#isWaiting = true;
      await this.#link.awaitJobs(this.#closing.signal).catch((cause) => this.#isClosing ? undefined : this.#pauseAfter(cause));
      this.#isWaiting = false;
      if (this.#isClosing)
        return;
      this.#mayBeDue = true;
      this.#pump();
    }
    async #pauseAfter(cause) {
      this.#errors.tell(cause);
      const timeoutMs = Math.min(PAUSE_MS3.max, PAUSE_MS3.first * 2 ** this.#failureCount++);
      const pause = this.#calls.caller.deadline({ timeoutMs, signal: this.#closing.signal });
      await pause.sleep(timeoutMs);
      pause.release();
    }
  };
});

// src/client/queues/schedule-arguments.ts
function scheduleNameBytes(name) {
  if (typeof name !== "string")
    throw new InvalidArgumentError(`the name of a schedule is a string, not ${typeof name}`);
  const bytes = utf8(checkedText(name));
  const problem = scheduleNameProblem(bytes);
  if (problem !== null)
    throw new InvalidArgumentError(problem);
  return bytes;
}
function ruleOf({
  cron,
  timeZone,
  everyMs
}) {
  if (cron === undefined === (everyMs === undefined))
    throw new InvalidArgumentError("a schedule has either cron or everyMs");
  if (cron !== undefined)
    return { everyMs: 0, cron: trimmed("cron", cron), timeZone: trimmed("timeZone", timeZone ?? "UTC") };
  if (timeZone !== undefined)
    throw new InvalidArgumentError("timeZone belongs to cron, and everyMs has none");
  return { everyMs: wholeNumber("everyMs", everyMs, EVERY_MS.min, EVERY_MS.max), cron: "", timeZone: "" };
}
function trimmed(option, value) {
  if (value.length <= TEXT_LENGTH_MAX)
    return checkedText(value.trim());
  throw new InvalidArgumentError(`${option} is a string of at most ${TEXT_LENGTH_MAX} characters`);
}
var TEXT_LENGTH_MAX = 256;
var init_schedule_arguments = __esm(() => {
  init_bytes();
  init_queue_format();
  init_codec();
  init_errors2();
  init_queue_calls();
});

// src/client/queues/typed-queue.ts
var TypedQueue;
var init_typed_queue = __esm(() => {
  init_keys();
  init_queue_format();
  init_errors2();
  init_known_options();
  init_caller_frames();
  init_producer();
  init_queue_calls();
  init_queue_worker();
  init_schedule_arguments();
  TypedQueue = class TypedQueue {
    static {
      addCallerFrames(TypedQueue.prototype);
      addCallerFramesTo(TypedQueue.prototype, "list");
    }
    name;
    #calls;
    #producer;
    constructor(calls) {
      this.name = calls.name;
      this.#calls = calls;
      this.#producer = new Producer(calls);
    }
    static callsOf(queue) {
      return queue instanceof TypedQueue ? queue.#calls : null;
    }
    async add(value, options = {}) {
      checkOptions("queue.add", options);
      const { caller, values } = this.#calls;
      const head = newJobHead(options);
      const encoded = values.encode(value);
      caller.outerCalls.refuseWrite();
      const isAdded = await (encoded instanceof Promise ? caller.openCalls.run(options, async () => this.#producer.add({ ...head, value: await encoded }, options)) : this.#producer.add({ ...head, value: encoded }, options));
      return isAdded ? head.name : null;
    }
    work(handler, options = {}) {
      return this.#calls.caller.outerCalls.outside(() => new QueueWorker(this.#calls, handler, options));
    }
    async get(id, options = {}) {
      checkOptions("call", options);
      const [job] = (await this.#read({ type: "findJob", id: idBytes(id) }, options)).jobs;
      return job && this.#infoOf(job);
    }
    async* list(state, options = {}) {
      checkOptions("queue.list", options);
      if (!JOB_STATES.includes(state))
        throw new InvalidArgumentError(`the state of a job is ${JOB_STATES.join(", ")}`);
      let leftCount = wholeNumber("limit", options.limit, 0, Number.MAX_SAFE_INTEGER) ?? Infinity;
      for (let cursor = null;leftCount > 0; ) {
        const count = Math.min(leftCount, JOBS_MAX);
        const page = await this.#read({ type: "listJobs", state, cursor, count }, options);
        for (const job of page.jobs)
          yield await this.#infoOf(job);
        leftCount = page.cursor === null ? 0 : leftCount - page.jobs.length;
        cursor = page.cursor;
      }
    }
    async counts(options = {}) {
      checkOptions("call", options);
      const calls = this.#calls;
      const call = calls.call("read", () => ({ type: "countJobs" }));
      const { waiting, delayed, running, failed } = await this.#whole(options, () => calls.perform(call, options, "jobCounts"));
      return { waiting, delayed, running, failed };
    }
    async retry(id, options = {}) {
      return this.#change(idBytes(id), "retry", options);
    }
    async remove(id, options = {}) {
      return this.#change(idBytes(id), "remove", options);
    }
    async clear(options = {}) {
      checkOptions("queue.clear", options);
      await this.#whole(options, async () => {
        let cursor = null;
        do
          cursor = (await this.#read({ type: "clearJobs", cursor }, options)).cursor;
        while (cursor !== null);
      });
    }
    async schedule(name, value, options) {
      if (options === undefined)
        throw new InvalidArgumentError("schedule takes a name, a value such as null, and a rule");
      checkOptions("queue.schedule", options);
      const { values, attempts = 0 } = this.#calls;
      const fields = { type: "setSchedule", name: scheduleNameBytes(name), ...ruleOf(options), attempts };
      await this.#whole(options, async () => {
        const encoded = await values.encode(value);
        const call = this.#calls.call("write", (once) => ({ ...fields, once, value: encoded }), encoded.length);
        await this.#untilNoConflict(call, options, "done");
      });
    }
    async unschedule(name, options = {}) {
      checkOptions("call", options);
      const bytes = scheduleNameBytes(name);
      const call = this.#calls.call("write", (once) => ({ type: "removeSchedule", once, name: bytes }));
      return (await this.#whole(options, () => this.#calls.perform(call, options, "flag"))).value;
    }
    async schedules(options = {}) {
      checkOptions("call", options);
      return this.#whole(options, async () => {
        const all = [];
        let cursor = null;
        const call = this.#calls.call("read", () => ({ type: "listSchedules", cursor, count: JOBS_MAX }));
        do {
          const page = await this.#calls.perform(call, options, "schedules");
          for (const schedule of page.schedules)
            all.push(await this.#scheduleInfoOf(schedule));
          cursor = page.cursor;
        } while (cursor !== null);
        return all;
      });
    }
    async #change(id, change, options) {
      checkOptions("call", options);
      const call = this.#calls.call("write", (once) => ({ type: "changeJob", once, id, change }));
      return (await this.#whole(options, () => this.#untilNoConflict(call, options, "flag"))).value;
    }
    async #untilNoConflict(call, options, type) {
      for (;; ) {
        try {
          return await this.#calls.perform(call, options, type);
        } catch (cause) {
          if (!(cause instanceof ConflictError))
            throw cause;
        }
      }
    }
    #read(fields, options) {
      const call = this.#calls.call("read", () => fields);
      return this.#whole(options, () => this.#calls.perform(call, options, "jobs"));
    }
    #whole(options, steps) {
      return this.#calls.caller.openCalls.run(options, steps);
    }
    async #infoOf({ id, state, attempt, timeMs, error, value }) {
      return {
        id: keyText(id),
        state,
        value: await this.#decodeIfValid(value, id),
        attempt,
        time: new Date(timeMs),
        error: error.length === 0 ? undefined : keyText(error)
      };
    }
    async #scheduleInfoOf({ name, value, cron, timeZone, everyMs, nextMs }) {
      return {
        name: keyText(name),
        value: await this.#decodeIfValid(value, name),
        cron: cron || undefined,
        timeZone: timeZone || undefined,
        everyMs: everyMs || undefined,
        next: new Date(nextMs)
      };
    }
    #decodeIfValid(value, key) {
      const decode = async () => value === null ? undefined : this.#calls.values.decode(value, key);
      return decode().catch(() => {
        return;
      });
    }
  };
});

// src/client/transaction/attempt-updates.ts
class AttemptUpdates {
  #turns = new UpdateTurns;
  #unchanged = new Set;
  note(bucket, operation) {
    if (this.#unchanged.size > 0 && mayWrite(operation))
      this.#unchanged.delete(turnName(bucket, operation.key));
  }
  async run(calls, { key, options, apply }) {
    const name = turnName(calls.bucket, key);
    const { earlier, end } = this.#turns.take(name);
    try {
      if (earlier !== undefined)
        await earlier;
      assert(!this.#unchanged.has(name), "a key has one update at a time");
      for (;; ) {
        this.#unchanged.add(name);
        const seen = await calls.read({ type: "get", key, versioned: false }, options, "value", "absent");
        const { put, value } = await apply(seen.type === "absent" ? undefined : seen.value, {});
        if (!this.#unchanged.has(name))
          continue;
        await calls.write(put, options, "done");
        return value;
      }
    } finally {
      this.#unchanged.delete(name);
      end();
    }
  }
}
function mayWrite(operation) {
  const { type } = operation;
  if (type === "call")
    return !READING_COMMANDS.has(operation.name.toLowerCase());
  return type !== "get" && type !== "metadata" && type !== "getField";
}
var init_attempt_updates = __esm(() => {
  init_assert();
  init_reading_commands();
  init_update();
});

// src/client/transaction/write-failures.ts
class WriteFailures {
  #causes = null;
  #reported = null;
  #isOver = false;
  get hasAny() {
    return this.#causes !== null;
  }
  get unhandled() {
    if (this.#causes === null)
      return null;
    const unseen = [...this.#causes].filter(([write]) => !write.isHandled).map(([, cause]) => cause);
    const causes = [...unseen, ...this.#reported?.values() ?? []];
    if (causes.length === 0)
      return null;
    const [cause] = causes;
    const why = cause instanceof Error ? `: ${cause.message}` : "";
    const message = `a write through tx has failed, and an await or a catch is missing, so nothing was done${why}`;
    return new InvalidArgumentError(message, undefined, cause);
  }
  watched(result, source = null) {
    const write = new WatchedWrite(this, source, (resolve, reject) => {
      result.then(resolve, (cause) => {
        if (!this.#isOver)
          this.#note(write, cause);
        reject(cause);
      });
    });
    return write;
  }
  end() {
    this.#isOver = true;
    if (this.hasAny && listening.delete(this) && listening.size === 0)
      WriteFailures.#listen(false);
  }
  #note(write, cause) {
    listening.add(this);
    WriteFailures.#listen(true);
    this.#reported ??= new Map;
    this.#causes ??= new Map;
    this.#causes.set(write, cause);
    Promise.prototype.then.call(write, undefined, NOTHING3);
  }
  static #listen(isOn) {
    const events = globalThis.process;
    if (typeof events?.listenerCount !== "function" || isOn === isListening)
      return;
    isListening = isOn;
    events[isOn ? "prependListener" : "off"]("unhandledRejection", WriteFailures.#onUnhandled);
    events[isOn ? "on" : "off"]("rejectionHandled", WriteFailures.#onHandled);
  }
  static #onUnhandled(cause, promise) {
    const owners = [...listening].filter((one) => [...one.#causes.values()].includes(cause));
    for (const owner of owners)
      owner.#reported.set(promise, cause);
    if (owners.length > 0 || process.listenerCount("unhandledRejection") > 1)
      return;
    rejectionsReported().then(() => {
      WriteFailures.#listen(false);
      throw cause;
    });
  }
  static #onHandled(promise) {
    for (const one of listening)
      one.#reported.delete(promise);
  }
}
function rejectionsReported() {
  return new Promise((resolve) => SET_IMMEDIATE === undefined ? resolve() : SET_IMMEDIATE(resolve));
}
var SET_IMMEDIATE, NOTHING3 = () => {
  return;
}, listening, isListening = false, WatchedWrite;
var init_write_failures = __esm(() => {
  init_errors2();
  SET_IMMEDIATE = Object.hasOwn(globalThis.setImmediate ?? {}, "clock") ? undefined : globalThis.setImmediate;
  listening = new Set;
  WatchedWrite = class WatchedWrite extends Promise {
    static [Symbol.species] = Promise;
    #failures;
    #source;
    #isHandled = false;
    constructor(failures, source, start) {
      super(start);
      this.#failures = failures;
      this.#source = source;
    }
    get isHandled() {
      return this.#isHandled;
    }
    then(fulfilled, rejected) {
      const next = super.then(fulfilled, rejected);
      if (typeof rejected !== "function")
        return this.#failures.watched(next, this);
      for (let write = this;write !== null; write = write.#source)
        write.#isHandled = true;
      return next;
    }
    finally(run) {
      return this.#failures.watched(super.then().finally(run), this);
    }
  };
});

// src/client/transaction/attempt.ts
class TransactionAttempt {
  link;
  head;
  writtenBuckets = [];
  failures = new WriteFailures;
  onEnd = [];
  #lateWrite = null;
  #requestCount = 0;
  #writeCount = 0;
  #takenCount = 0;
  #seriesCount = 0;
  #last = NO_STEP;
  #open = null;
  #stepCount = 0;
  #isClosed = false;
  #openWrites = null;
  #updates = null;
  constructor(link) {
    this.link = link;
    this.head = { deadlineMs: 0, transaction: link.transaction };
  }
  get needsCommit() {
    return this.writtenBuckets.length > 0 && this.link.draft?.hasWrites !== false;
  }
  get missingWrite() {
    return this.#lateWrite ?? this.failures.unhandled;
  }
  call(method, handle, args) {
    const requestCount = this.#requestCount;
    const writeCount = this.#writeCount;
    const takenCount = this.#takenCount;
    const seriesCount = this.#seriesCount;
    const result = method.apply(handle, args);
    if (this.#isClosed || !(result instanceof Promise))
      return result;
    const writes = this.#writeCount - writeCount;
    const isRead = writes === 0 && this.#requestCount > requestCount;
    const isDone = writes === 1 && this.#takenCount > takenCount && this.#seriesCount === seriesCount;
    return isRead || isDone ? result : this.failures.watched(result);
  }
  noteSeries() {
    this.#seriesCount += 1;
  }
  noteWrite(bucket) {
    this.#writeCount += 1;
    if (this.#isClosed)
      this.#noteLateWrite();
    else if (!this.writtenBuckets.includes(bucket))
      this.writtenBuckets.push(bucket);
  }
  writing(steps) {
    this.#writeCount += 1;
    if (this.#isClosed)
      this.#noteLateWrite();
    const result = steps();
    this.#openWrites ??= new Set;
    const ended = result.catch((cause) => cause instanceof InvalidArgumentError && cause.message === ENDED && this.#noteLateWrite()).then(() => this.#openWrites.delete(ended));
    this.#openWrites.add(ended);
    return result;
  }
  #noteLateWrite() {
    this.#lateWrite ??= new InvalidArgumentError("a write through tx came after the transaction's function had returned, so an await is missing, as in forEach(async …) or before a helper; nothing was done");
  }
  operate(bucket, operation) {
    this.#requestCount += 1;
    this.#updates?.note(bucket, operation);
    const reply = this.#idleDraft(bucket, operation.key)?.run(bucket, operation, this.link.channel);
    if (typeof reply !== "object")
      return this.#operateInOrder(bucket, operation);
    if (operation.type !== "get")
      this.#takenCount += 1;
    return reply;
  }
  update(calls, update) {
    this.#updates ??= new AttemptUpdates;
    return this.#updates.run(calls, update);
  }
  addAtOnce(job, send) {
    const isTaken = this.#idleDraft(job.bucket, EMPTY_BYTES)?.addJob(job, send, this.link.channel) === null;
    if (isTaken)
      this.#takenCount += 1;
    return isTaken;
  }
  ask(request, type) {
    return this.askInSeries(() => this.link.reply(request, type));
  }
  async askInSeries(run) {
    this.#requestCount += 1;
    return this.inOrder(run);
  }
  begin() {
    return this.inOrder(() => this.link.begin());
  }
  confirmEachRead() {
    const { link } = this;
    link.confirmsEachRead = true;
    if (!link.mustConfirm)
      return null;
    return this.#isClosed ? link.confirm() : this.inOrder(() => link.confirm());
  }
  close(hasReturned) {
    const { draft, hasBegun } = this.link;
    const reachesNode = hasBegun || draft !== null && (draft.mark !== null || hasReturned && draft.hasWrites);
    if (!reachesNode && this.#stepCount === 0)
      this.begin();
    this.#isClosed = true;
    this.#open = null;
    if (!hasReturned)
      return this.#last;
    if (this.#stepCount === 0 && this.#openWrites === null)
      return microtasksEnded();
    return this.#last.then(() => Promise.all(this.#openWrites ?? [])).then(microtasksEnded);
  }
  inOrder(run) {
    if (this.#isClosed)
      throw this.link.failure ?? new InvalidArgumentError(ENDED);
    this.#open = null;
    this.#stepCount += 1;
    const result = this.#last.then(run);
    this.#last = result.then(() => {
      this.#stepCount -= 1;
      if (this.link.hasReadPending)
        microtasksEnded()?.then(() => this.#noteOtherWait());
    }, (cause) => {
      this.#stepCount -= 1;
      this.link.failure ??= failureFrom(cause);
    });
    return result;
  }
  #noteOtherWait() {
    if (this.#stepCount === 0 && !this.#isClosed)
      this.link.noteOuterCall();
  }
  #idleDraft(bucket, key) {
    return this.#stepCount > 0 || this.#isClosed ? null : this.link.draftFor(bucket, key);
  }
  async #operateInOrder(bucket, operation) {
    const compared = "condition" in operation && operation.condition.kind === "value" ? operation.condition.value.length : 0;
    const byteCount = bytesOf(operation) + compared;
    let step = this.#open;
    if (step?.bucket !== bucket || step.operations.length === STEP_OPERATIONS_MAX || step.byteCount + byteCount > STEP_BYTES_MAX) {
      const operations = [];
      step = { bucket, operations, byteCount: 0, replies: this.inOrder(() => this.#step(bucket, operations)) };
      this.#open = step;
    }
    step.byteCount += byteCount;
    const place = step.operations.push(operation) - 1;
    return (await step.replies)[place];
  }
  #step(bucket, operations) {
    if (this.#open?.operations === operations)
      this.#open = null;
    return this.link.operate(bucket, operations);
  }
}
function failureFrom(cause) {
  return cause instanceof EnvelopeError ? cause : new ProtocolError(String(cause), "never", cause);
}
function microtasksEnded() {
  if (NEXT_TICK === undefined)
    return null;
  nextTick ??= new Promise((resolve) => {
    NEXT_TICK(() => {
      nextTick = null;
      resolve();
    });
  });
  return nextTick;
}
var STEP_BYTES_MAX, ENDED = "the transaction has ended; await its calls inside its function", NO_STEP, NEXT_TICK, nextTick = null;
var init_attempt = __esm(() => {
  init_bytes();
  init_errors();
  init_binary_format();
  init_errors2();
  init_key_calls();
  init_attempt_updates();
  init_write_failures();
  STEP_BYTES_MAX = 64 * 1024;
  NO_STEP = Promise.resolve();
  NEXT_TICK = Object.hasOwn(globalThis.process?.nextTick ?? {}, "clock") ? undefined : globalThis.process?.nextTick;
});

// src/core/text/integer.ts
function parseI64(bytes, start, end) {
  const negative = start < end && bytes[start] === MINUS;
  const first = negative ? start + 1 : start;
  const digits = end - first;
  if (digits < 1 || digits > DIGITS_MAX)
    return null;
  if (bytes[first] === ZERO)
    return digits === 1 && !negative ? 0n : null;
  let small = 0;
  let value = 0n;
  for (let i = first;i < end; i++) {
    const byte = bytes[i];
    if (byte < ZERO || byte > NINE)
      return null;
    if (i - first < SAFE_DIGITS)
      small = small * 10 + (byte - ZERO);
    else
      value = (i - first === SAFE_DIGITS ? BigInt(small) : value) * 10n + BigInt(byte - ZERO);
  }
  if (digits <= SAFE_DIGITS)
    value = BigInt(small);
  if (negative)
    value = -value;
  return value > I64_MAX || value < I64_MIN ? null : value;
}
var MINUS = 45, ZERO = 48, NINE = 57, SAFE_DIGITS = 15, DIGITS_MAX = 19, I64_MAX = 0x7fffffffffffffffn, I64_MIN;
var init_integer = __esm(() => {
  I64_MIN = -0x8000000000000000n;
});

// src/client/transaction/draft.ts
class Draft {
  mark = null;
  reads = [];
  mustConfirm = false;
  #keys = [];
  #written = [];
  #jobs = [];
  #byteCount = 0;
  #callCount = 0;
  get hasWrites() {
    return this.#written.length + this.#jobs.length > 0;
  }
  get hasJobs() {
    return this.#jobs.length > 0;
  }
  get isEmpty() {
    return this.#keys.length === 0;
  }
  run(bucket, operation, connection) {
    const { key } = operation;
    if (!isPlain2(operation) || key.length > connection.limits.keyBytesMax || this.#callCount === CALLS_MAX)
      return "node";
    const known = this.#find(bucket, key);
    let reply;
    if (operation.type === "get")
      reply = known === undefined ? "version" : valueReply(known.value);
    else {
      const byteCount = KEY_BYTES + key.length + (operation.type === "put" ? operation.value.length : 0);
      reply = this.#writeNeed(bucket, key, byteCount, connection) ?? this.#write(bucket, operation, known);
      if (typeof reply === "object")
        this.#byteCount += byteCount;
    }
    if (typeof reply === "object")
      this.#callCount += 1;
    return reply;
  }
  addJob(job, send, connection) {
    const byteCount = JOB_BYTES + job.value.length;
    const need = this.#writeNeed(job.bucket, EMPTY_BYTES, byteCount, connection);
    if (need !== null)
      return need;
    this.#byteCount += byteCount;
    this.#jobs.push({ job, send, addedAt: job.delayMs === 0 ? 0 : performance.now() });
    return null;
  }
  missingKeys(bucket, operations, start, { limits }) {
    const keys = [];
    let byteCount = this.#byteCount;
    for (let i = start;i < operations.length; i++) {
      const operation = operations[i];
      const { key } = operation;
      if (!isPlain2(operation) || isBlind(operation))
        break;
      if (this.#find(bucket, key) !== undefined || keys.some((other) => equalBytes(other, key)))
        continue;
      byteCount += KEY_BYTES + key.length;
      if (this.reads.length + keys.push(key) > DRAFT_READS_MAX || byteCount > bytesMaxOf(limits))
        return null;
    }
    return keys;
  }
  load(bucket, keys, { mark, mustConfirm, bucketId, versions }) {
    if (versions.length !== keys.length)
      throw new ProtocolError("the node answers a fetch with other keys");
    this.mark = mark;
    this.mustConfirm ||= mustConfirm;
    for (let i = 0;i < keys.length; i++) {
      const { high, low, expiryMs, value } = versions[i];
      const key = keys[i];
      this.#byteCount += KEY_BYTES + key.length;
      this.reads.push({ bucket, bucketId, key, high, low, expiryMs });
      this.#keys.push({ bucket, key, value: high === 0 && low === 0 ? null : value, ttlMs: null, writtenAt: 0 });
    }
  }
  confirmed() {
    this.mustConfirm = false;
    if (this.mark !== null)
      this.mark = { ...this.mark, isPending: false };
  }
  content(isCommit) {
    const writes = this.#written.map(({ bucket, key, value, ttlMs, writtenAt }) => {
      if (ttlMs <= 0)
        return { bucket, key, value, ttlMs };
      const leftMs = ttlMs - elapsedMs(writtenAt);
      return { bucket, key, value, ttlMs: leftMs > 0 ? leftMs : isCommit ? Ttl.passed : 1 };
    });
    return { mark: this.mark, reads: this.reads, writes };
  }
  get jobs() {
    return this.#jobs.map(dueFromNow);
  }
  takeJobs() {
    const jobs = this.#jobs;
    this.#jobs = [];
    return jobs.map((added) => () => added.send(dueFromNow(added)));
  }
  locks(wasCommitting) {
    return this.#keys.map(({ bucket, key, ttlMs }) => ({
      bucket,
      key,
      isExclusive: ttlMs !== null || !wasCommitting
    }));
  }
  #writeNeed(bucket, key, byteCount, { limits, permits }) {
    const isFull = this.#written.length + this.#jobs.length === DRAFT_WRITES_MAX;
    if (isFull || this.#byteCount + byteCount > bytesMaxOf(limits))
      return "node";
    const state = permits?.stateOf(bucket, key) ?? "refused";
    return state === "permitted" ? null : state === "unknown" ? "permit" : "node";
  }
  #write(bucket, operation, known) {
    if (operation.type === "put" && isBlind(operation)) {
      const { key, value, expiry } = operation;
      const entry = known ?? { bucket, key, value, ttlMs: null, writtenAt: 0 };
      if (known === undefined)
        this.#keys.push(entry);
      if (expiry.kind === "ttl")
        entry.writtenAt = performance.now();
      this.#set(entry, value, expiry.kind === "ttl" ? expiry.ms : Ttl.none);
      return DONE2;
    }
    if (known === undefined)
      return "version";
    const keptTtl = known.ttlMs ?? Ttl.kept;
    if (operation.type === "put") {
      this.#set(known, operation.value, keptTtl);
      return DONE2;
    }
    const { value } = known;
    if (operation.type === "delete") {
      if (value !== null)
        this.#set(known, null, Ttl.none);
      return { type: "flag", value: value !== null };
    }
    const old = value === null ? 0n : parseI64(value, 0, value.length);
    const sum = old === null ? null : old + operation.by;
    if (sum === null || sum > I64_MAX || sum < I64_MIN)
      return "node";
    this.#set(known, encodeText(String(sum)), keptTtl);
    return { type: "integer", value: sum };
  }
  #set(entry, value, ttlMs) {
    if (entry.ttlMs === null)
      this.#written.push(entry);
    entry.value = value;
    entry.ttlMs = ttlMs;
  }
  #find(bucket, key) {
    for (const one of this.#keys)
      if (one.bucket === bucket && equalBytes(one.key, key))
        return one;
    return;
  }
}
function isPlain2(operation) {
  if (operation.type === "get")
    return !operation.versioned;
  if (operation.type === "increment")
    return operation.expiry === undefined;
  if (operation.type !== "put" && operation.type !== "delete")
    return false;
  if (operation.condition.kind !== "always" || operation.returnOld)
    return false;
  if (operation.type === "delete" || operation.expiry.kind === "none" || operation.expiry.kind === "keep")
    return true;
  return operation.expiry.kind === "ttl" && operation.expiry.ms > 0 && operation.expiry.ms <= DRAFT_TTL_MS_MAX;
}
function isBlind(operation) {
  return operation.type === "put" && operation.expiry.kind !== "keep";
}
function valueReply(value) {
  return value === null ? ABSENT2 : { type: "value", value: value.slice(), expiryMs: 0, version: 0n };
}
function bytesMaxOf({ valueBytesMax }) {
  return Math.min(DRAFT_BYTES_MAX, valueBytesMax / 2);
}
function dueFromNow({ job, addedAt }) {
  return job.delayMs === 0 ? job : { ...job, delayMs: Math.max(0, job.delayMs - elapsedMs(addedAt)) };
}
function elapsedMs(since) {
  return Math.floor(performance.now() - since);
}
var CALLS_MAX = 256, KEY_BYTES = 256, JOB_BYTES = 2048, DONE2, ABSENT2;
var init_draft = __esm(() => {
  init_bytes();
  init_integer();
  init_draft_format();
  init_codec();
  init_errors2();
  DONE2 = { type: "done", durability: "sync" };
  ABSENT2 = { type: "absent" };
});

// src/client/transaction/attempt-link.ts
class AttemptLink {
  transaction;
  failure = null;
  channel;
  hasBegun = false;
  confirmsEachRead = false;
  isRepeated;
  #caller;
  #deadline;
  #calls;
  #locks;
  #draft;
  #isRouted;
  #isCommitting = false;
  #wasOutrun = false;
  #hasMixedStates = false;
  constructor(caller, channel, transaction, deadline, last) {
    this.#caller = caller;
    this.#calls = caller.openCalls.enclosing;
    this.#deadline = deadline;
    this.channel = channel;
    this.transaction = transaction;
    this.isRepeated = last !== null;
    this.#isRouted = last !== null;
    const isDraft = channel.permits !== null && (last === null || last.#wasOutrun && !last.isRepeated && !last.#hasMixedStates);
    this.#draft = isDraft ? new Draft : null;
    const isContended = last?.channel === channel && CONTENTION.has(last.failure.code);
    this.#locks = isContended ? last.#draft?.locks(last.#isCommitting) : undefined;
  }
  get draft() {
    return this.hasBegun || this.failure !== null ? null : this.#draft;
  }
  get mustConfirm() {
    return this.#draft?.mustConfirm === true;
  }
  get hasReadPending() {
    return this.#draft?.mark?.isPending === true;
  }
  noteOuterCall() {
    if (!this.hasReadPending)
      return;
    this.#hasMixedStates = true;
    this.failure ??= errorFrom(CHANGED);
  }
  refuseMixedStates() {
    if (this.#hasMixedStates)
      throw this.failure;
  }
  draftFor(bucket, key) {
    if (!this.#isRouted)
      this.#route(this.#caller.routes.leaderOf(bucket, key));
    return this.draft;
  }
  async operate(bucket, all) {
    const replies = [];
    while (replies.length < all.length) {
      const operation = all[replies.length];
      const draft = this.draftFor(bucket, operation.key);
      const outcome = draft?.run(bucket, operation, this.channel) ?? "node";
      if (typeof outcome === "object")
        replies.push(outcome);
      else if (outcome === "node")
        break;
      else if (outcome === "permit") {
        if (!await this.#askPermit(bucket, operation.key))
          break;
      } else {
        const keys = draft.missingKeys(bucket, all, replies.length, this.channel);
        if (keys === null || !this.#mayServe(draft, bucket, keys))
          break;
        const reply = replyIn(await this.#fetch(draft, bucket, keys), ["fetched", "declined"]);
        if (reply.type === "declined")
          break;
        draft.load(bucket, keys, reply);
        if (this.confirmsEachRead && this.mustConfirm)
          await this.confirm();
      }
    }
    while (replies.length < all.length) {
      const { transaction } = this;
      const operations = all.slice(replies.length);
      const { results } = await this.reply({ type: "step", deadlineMs: 0, transaction, bucket, operations }, "results");
      if (results.length === 0)
        throw new ProtocolError("the node answers a step without results");
      replies.push(...results);
    }
    return replies;
  }
  async addToDraft(job, send) {
    let need = this.draftFor(job.bucket, EMPTY_BYTES)?.addJob(job, send, this.channel);
    if (need === "permit" && await this.#askPermit(job.bucket, EMPTY_BYTES))
      need = this.draft?.addJob(job, send, this.channel);
    return need === null;
  }
  async reply(request, type) {
    if (this.draft?.hasJobs === true)
      await this.begin();
    if (this.failure !== null)
      throw this.failure;
    return replyIn(await (this.hasBegun ? this.#transmit(request) : this.#beginWith(request)), [type]);
  }
  async begin() {
    for (const send of this.draft?.takeJobs() ?? [])
      await send();
    if (!this.hasBegun && this.failure === null)
      await this.reply(this.#beginning(), "done");
  }
  commit(once) {
    const { draft, transaction } = this;
    assert(this.failure === null, "an attempt that has failed does not commit");
    this.#isCommitting = true;
    if (draft === null) {
      const commit = { type: "commit", deadlineMs: 0, transaction, once };
      return this.hasBegun ? this.#transmit(commit) : this.#beginWith(commit);
    }
    const content = draft.content(true);
    const timeoutMs = this.#timeoutMs;
    const { jobs } = draft;
    return this.#transmit({ type: "submit", deadlineMs: 0, transaction, timeoutMs, once, draft: content, jobs });
  }
  committed() {
    this.#draft = null;
  }
  rollBack() {
    const { transaction } = this;
    if (!this.#isRouted)
      return Promise.resolve(NOTHING_SENT);
    return this.#transmit({ type: "rollback", deadlineMs: 0, transaction });
  }
  async confirm() {
    const { transaction } = this;
    const draft = this.#draft;
    if (draft?.mustConfirm !== true)
      return;
    replyIn(await this.#transmit({ type: "confirm", deadlineMs: 0, transaction, mark: draft.mark }), ["done"]);
    draft.confirmed();
  }
  get #timeoutMs() {
    return Math.min(this.#deadline.remainingMs, TRANSACTION_MS_MAX);
  }
  #route(wanted) {
    const { nodes } = this.#caller;
    const leader = nodes.forQueries(wanted);
    this.#isRouted = true;
    if (leader !== null || !nodes.has(this.channel))
      this.channel = nodes.channelTo(leader, null) ?? this.channel;
    if (this.channel.permits === null)
      this.#draft = null;
  }
  async #askPermit(bucket, key) {
    const { permits } = this.channel;
    const outcome = await this.#transmit({ type: "permit", deadlineMs: 0, bucket, key });
    const reply = replyIn(outcome, ["permitted", "declined"]);
    permits?.learn(bucket, key, reply.type === "permitted" ? reply.prefixBytes : null);
    return reply.type === "permitted";
  }
  #fetch({ mark, reads }, bucket, keys) {
    const { transaction } = this;
    const locks = (mark === null ? this.#locks : undefined) ?? NO_LOCKS;
    return this.#transmit({
      type: "fetch",
      deadlineMs: this.#timeoutMs,
      transaction,
      mark,
      reads,
      bucket,
      keys,
      locks
    });
  }
  #mayServe({ mark }, bucket, keys) {
    const { routes } = this.#caller;
    const { node } = this.channel;
    let shard = mark?.shard ?? null;
    for (const key of keys) {
      const own = routes.shardOf(bucket, key);
      shard ??= own;
      if (own !== null && own !== shard)
        return false;
    }
    return shard === null || (routes.leaderOfShard(shard) ?? node) === node;
  }
  #beginning() {
    const { transaction } = this;
    const draft = this.#draft?.isEmpty === false ? this.#draft.content(false) : undefined;
    const locks = this.#draft === null ? this.#locks : undefined;
    this.hasBegun = true;
    this.#isRouted = true;
    return { type: "begin", deadlineMs: 0, transaction, timeoutMs: this.#timeoutMs, draft, locks };
  }
  async #beginWith(first) {
    if (!this.#isRouted)
      this.#route(leaderFor(this.#caller.routes, first));
    let wasRepeated = false;
    const beginning = this.#transmit(this.#beginning(), () => wasRepeated = true);
    const sent = this.#transmit(first, () => false);
    const begun = await beginning;
    if (begun.kind === "lost" || begun.reply.type === "error")
      return begun;
    this.#draft = null;
    const outcome = await sent;
    return wasRepeated || isOverRate(outcome) ? this.#transmit(first) : outcome;
  }
  #transmit(request, mayRepeat) {
    countRequest(this.#calls, 1);
    return new Promise((resolve) => this.#send(request, resolve, mayRepeat));
  }
  #send(request, resolve, mayRepeat) {
    const end = (outcome) => {
      countRequest(this.#calls, -1);
      resolve(outcome);
    };
    this.channel.send(request, {
      traceparent: this.#deadline.traceparent,
      replied: (reply) => {
        const outcome = { kind: "reply", reply };
        if (reply.type === "outrun")
          this.#wasOutrun = true;
        if (!isOverRate(outcome) || mayRepeat?.() === false)
          return end(reply.type === "outrun" ? CONFLICT : outcome);
        setTimeout(() => this.failure === null ? this.#send(request, resolve) : end(outcome), RATE_PAUSE_MS);
      },
      lost: (reason, wasSent) => end({ kind: "lost", reason, wasSent })
    });
  }
}
function isOverRate(outcome) {
  return outcome.kind === "reply" && outcome.reply.type === "error" && outcome.reply.code === "RATE_LIMITED";
}
function replyIn(outcome, types) {
  if (outcome.kind === "lost")
    throw nodeLost(outcome.reason);
  if (outcome.reply.type !== "error")
    return expected(outcome.reply, types);
  throw outcome.reply.retry === "unknown" ? nodeLost(outcome.reply.message) : errorFrom(outcome.reply);
}
function leaderFor(routes, request) {
  if (!("bucket" in request))
    return null;
  const key = request.type === "lock" ? request.keys[0] : undefined;
  return key === undefined ? routes.leaderOfAll(request.bucket) : routes.leaderOf(request.bucket, key);
}
function nodeLost(reason) {
  return new UnavailableError(`the transaction has lost its node (${reason}); nothing was done`);
}
var CONTENTION, RATE_PAUSE_MS = 50, NO_LOCKS, NOTHING_SENT, CHANGED, CONFLICT;
var init_attempt_link = __esm(() => {
  init_assert();
  init_bytes();
  init_binary_format();
  init_errors2();
  init_open_calls();
  init_retry_policy();
  init_retrying_caller();
  init_draft();
  CONTENTION = new Set(["CONFLICT", "DEADLOCK"]);
  NO_LOCKS = [];
  NOTHING_SENT = { kind: "reply", reply: { type: "done", durability: "sync" } };
  CHANGED = { type: "error", code: "CONFLICT", message: CHANGED_MESSAGE, retry: "decide" };
  CONFLICT = { kind: "reply", reply: CHANGED };
});

// src/client/transaction/attempt-queue.ts
class AttemptQueue {
  #calls;
  #attempt;
  constructor(calls, attempt) {
    this.#calls = calls;
    this.#attempt = attempt;
  }
  async add(value, options = {}) {
    checkOptions("queue.add", options);
    const { values, bucket, nameBytes: queue, attempts = 0 } = this.#calls;
    const { name, id, isIdChosen, atMs, delayMs, order } = newJobHead(options);
    const encoded = values.encode(value);
    const add = (stored) => this.#add({ bucket, queue, attempts, id, atMs, delayMs, order, value: stored }, isIdChosen);
    const adding = encoded instanceof Promise ? this.#attempt.writing(() => encoded.then(add)) : add(encoded);
    return adding === true || await adding ? name : null;
  }
  #add(job, isIdChosen) {
    const calls = this.#calls;
    const attempt = this.#attempt;
    attempt.noteWrite(calls.bucket);
    const send = (due) => this.#send(due, isIdChosen);
    if (isIdChosen)
      return attempt.inOrder(() => send(job));
    if (calls.hasBucket && attempt.addAtOnce(job, send))
      return true;
    return attempt.inOrder(async () => await calls.inBucket({}, () => attempt.link.addToDraft(job, send)) || send(job));
  }
  async #send({ attempts, id, atMs, delayMs, order, value }, isIdChosen) {
    const job = { id, isIdChosen, atMs, delayMs, order, value };
    const { transaction } = this.#attempt.head;
    const { flags } = await this.#reply({ type: "addJobs", once: null, transaction, attempts, jobs: [job] }, "jobs");
    return flags[0];
  }
  async finish(job, unwanted) {
    refuseOptions("finish", unwanted);
    const attempt = this.#attempt;
    const lease = LeasedJob.leaseOf(job);
    if (lease?.queue.name !== this.#calls.name || lease.queue.bucket !== this.#calls.bucket)
      throw new InvalidArgumentError(`finish takes the job that a handler of the queue '${this.#calls.name}' has got`);
    if (lease.finishers.includes(attempt))
      return attempt.inOrder(async () => {
        return;
      });
    const { transaction } = attempt.head;
    const fields = { type: "finishJob", transaction, id: lease.taken.id, token: lease.token };
    attempt.noteWrite(this.#calls.bucket);
    const asked = attempt.inOrder(async () => {
      const { value } = await this.#reply(fields, "flag");
      if (!value || lease.state !== "held")
        throw lease.lostError();
    });
    lease.finishers = [...lease.finishers, attempt];
    attempt.onEnd.push((isCommitted) => {
      lease.finishers = lease.finishers.filter((other) => other !== attempt);
      if (isCommitted && lease.state === "held")
        lease.state = "finished";
    });
    await asked;
  }
  async remove(id, options = {}) {
    checkOptions("call", options);
    const attempt = this.#attempt;
    const fields = { type: "removeJob", transaction: attempt.head.transaction, id: idBytes(id) };
    attempt.noteWrite(this.#calls.bucket);
    return (await attempt.inOrder(() => this.#reply(fields, "flag"))).value;
  }
  #reply(fields, type) {
    const calls = this.#calls;
    return calls.inBucket({}, () => this.#attempt.link.reply(calls.request(fields, 0), type));
  }
}
var init_attempt_queue = __esm(() => {
  init_errors2();
  init_known_options();
  init_lease();
  init_producer();
  init_queue_calls();
});

// src/client/transaction/attempt-view.ts
class AttemptView {
  attempt;
  #caller;
  #run;
  #gate;
  #only;
  constructor(caller, run, attempt) {
    this.#caller = caller;
    this.#run = run;
    this.#gate = new CallGate(run);
    this.attempt = attempt;
  }
  bucket(bucket, options = {}) {
    checkOptions(bucket instanceof TypedBucket ? "a handle in a transaction" : "tx.bucket", options);
    const values = bucket instanceof TypedBucket ? TypedBucket.valuesOf(bucket) : new Values(options);
    const name = nameOf2(bucket);
    this.#only = (this.#only ?? name) === name && this.#only !== null ? name : null;
    const handle = new AttemptBucket(new AttemptCalls(this.#caller, name, this.#run), values);
    return new Proxy(handle, this.#gate);
  }
  queue(queue, options = {}) {
    if (queue instanceof TypedQueue)
      checkOptions("a handle in a transaction", options);
    const calls = TypedQueue.callsOf(queue) ?? new QueueCalls(this.#caller, queue, options);
    return new Proxy(new AttemptQueue(calls, this.#run), this.#gate);
  }
  outside(work) {
    return this.#caller.outerCalls.outside(async () => {
      if (typeof work !== "function")
        throw new InvalidArgumentError("outside takes a function: tx.outside(() => …)");
      const confirming = this.#run.confirmEachRead();
      if (confirming !== null)
        await confirming;
      this.#run.link.refuseMixedStates();
      return await work();
    });
  }
  async lock(keys, options = {}) {
    checkOptions("lock", options);
    const named = options.bucket ?? this.#only ?? undefined;
    if (named === undefined)
      throw new InvalidArgumentError("name the bucket of the keys: tx.lock(keys, { bucket })");
    const lock = { type: "lock", ...this.#run.head, bucket: nameOf2(named), isShared: options.shared === true };
    const all = checkedList(keys, "keys").map(keyBytes);
    for (let start = 0;start < all.length; start += TRANSACTION_LOCKS_MAX + 1) {
      await this.#run.ask({ ...lock, keys: all.slice(start, start + TRANSACTION_LOCKS_MAX + 1) }, "done");
    }
  }
}

class CallGate {
  #attempt;
  constructor(attempt) {
    this.#attempt = attempt;
  }
  get(handle, name) {
    const member = handle[name];
    if (typeof member !== "function" || name === "constructor")
      return member;
    return (...args) => {
      const result = this.#attempt.call(member, handle, args);
      const isHandle = typeof result === "object" && result !== null && !(result instanceof Promise || ("next" in result));
      return isHandle ? new Proxy(result, this) : result;
    };
  }
}
function nameOf2(bucket) {
  return checkedText(typeof bucket === "object" ? bucket?.name : bucket);
}
var AttemptBucket, AttemptCalls;
var init_attempt_view = __esm(() => {
  init_binary_format();
  init_bucket();
  init_retrying_caller();
  init_captured();
  init_codec();
  init_conflicts();
  init_errors2();
  init_key_calls();
  init_keys();
  init_known_options();
  init_queue_calls();
  init_typed_queue();
  init_retry_policy();
  init_ranges();
  init_scan();
  init_update();
  init_values();
  init_attempt_queue();
  AttemptBucket = class AttemptBucket extends TypedBucket {
    async update(key, change, options = {}) {
      const { calls } = this;
      const update = checkedUpdate(this.values, key, change, captured(options));
      return await calls.writing(() => calls.attempt.update(calls, update));
    }
    async count(options = {}) {
      return countByScan((range) => this.pages(range), checkOptions("count", options));
    }
    async* pages(options) {
      const { attempt } = this.calls;
      for (let scan = wireScan(this.name, options);scan !== null; ) {
        const { entries, isCut } = await attempt.ask({ ...scan, ...attempt.head, type: "range" }, "entries");
        scan = isCut ? restOfScan(scan, entries.at(-1)?.key ?? null, entries.length) : null;
        yield entries.map(({ key, expiryMs, value, keyType }) => ({ key: key.slice(), expiryMs, value, keyType }));
      }
    }
  };
  AttemptCalls = class AttemptCalls extends KeyCalls {
    attempt;
    constructor(caller, bucket, attempt) {
      super(caller, bucket, { read: "linearizable" });
      this.attempt = attempt;
    }
    get isInTransaction() {
      return true;
    }
    whole(given, steps) {
      this.attempt.noteSeries();
      return super.whole(given, steps);
    }
    writing(steps) {
      return this.attempt.writing(steps);
    }
    async read(operation, _options, ...types) {
      const outcome = this.attempt.operate(this.bucket, operation);
      const reply = outcome instanceof Promise ? await outcome : outcome;
      if (reply.type === "error")
        throw locatedConflict(errorFrom(reply), operation.key, null);
      return expected(reply, types);
    }
    guardWrite() {
      this.attempt.noteWrite(this.bucket);
    }
    noteRead() {}
    transmit(operation, _tellsVersion, options, types) {
      if (options.level === "all")
        return Promise.reject(new InvalidArgumentError('a transaction commits at a majority; leave out level: "all"'));
      return this.read(operation, options, ...types);
    }
    async batch(operations, isAtomic) {
      if (isAtomic)
        throw new InvalidArgumentError("a transaction has no batches: all its writes are atomic");
      return Promise.all(operations.map((operation) => this.attempt.operate(this.bucket, operation)));
    }
    query(fields, options, type) {
      return this.querySeries((querier) => querier.query(fields, options, type));
    }
    querySeries(run) {
      const { attempt, bucket } = this;
      const query = (fields, _options, type) => attempt.link.reply({ ...fields, ...attempt.head, bucket, type: `${fields.type}In` }, type);
      return attempt.askInSeries(() => run({ query }));
    }
    requirePresent() {
      throw new InvalidArgumentError("a transaction has no nearest, verified reads, proofs or lists of records");
    }
    leaderOf() {
      return null;
    }
  };
});

// src/client/transaction/commit.ts
async function commit(caller, attempt, deadline) {
  if (!caller.settings.exactlyOnce)
    return send(attempt, null, deadline);
  const claim = caller.sessions.claim() ?? await caller.openCalls.requesting(caller.sessions.acquire(deadline));
  if (claim === null)
    return caller.sessions.lateError(deadline);
  if (claim instanceof Error)
    return claim.retry === "unknown" ? nodeLost(claim.message) : claim;
  try {
    const error = await send(attempt, claim, deadline);
    if (error?.retry !== "unknown" || deadline.over !== null)
      return error;
    if (error.code !== "SESSION_GONE")
      return await settle(caller, attempt.link.channel.node, claim, error, deadline);
    caller.sessions.gone(claim.session);
    return new UnavailableError("the session had ended; nothing was done");
  } finally {
    caller.sessions.release(claim);
  }
}
async function send(attempt, claim, deadline) {
  if (deadline.over !== null)
    return deadlineError(deadline, false, null);
  if (deadline.remainingMs === 1)
    return new AbortedError("the transaction ran out of time; nothing was done");
  const failure = attempt.missingWrite ?? attempt.link.failure;
  if (failure !== null)
    return failure;
  const sent = attempt.link.commit(claim?.once ?? null);
  const outcome = await deadline.race(sent) ?? await lateOutcome(sent, deadline);
  if (outcome instanceof EnvelopeError)
    return outcome;
  if (outcome.kind === "lost")
    return outcome.wasSent ? lostError(outcome.reason) : nodeLost(outcome.reason);
  const reply = expected(outcome.reply, ["done", "error", "declined"]);
  if (reply.type !== "declined")
    return reply.type === "error" ? errorFrom(reply) : null;
  const refusal = await deadline.race(attempt.link.begin().then(() => {
    return;
  }, failureFrom));
  return refusal ?? send(attempt, claim, deadline);
}
async function lateOutcome(sent, deadline) {
  const grace = new CallDeadline(WITHDRAWAL_MS, deadline.signal);
  const outcome = await grace.race(sent);
  grace.release();
  return outcome ?? deadlineError(grace.over === "abort" ? grace : deadline, true, null);
}
async function settle(caller, node, { once, session }, doubt, deadline) {
  const call = { ...plainCall("read", { type: "settle", once }), leader: () => caller.nodes.besides(node) };
  const { remainingMs: timeoutMs, signal } = deadline;
  try {
    const { value } = await caller.perform(call, signal === null ? { timeoutMs } : { timeoutMs, signal }, ["flag"]);
    if (value)
      return null;
    if (performance.now() > session.endsAt)
      return doubt;
    return new UnavailableError("the commit was interrupted; nothing was done", "safe", doubt);
  } catch (cause) {
    if (!(cause instanceof EnvelopeError))
      throw cause;
    const message = "the answer to the commit was lost, and no node could tell its outcome; all or nothing was done";
    return new UnknownOutcomeError(message, "unknown", cause);
  }
}
var WITHDRAWAL_MS = 1000;
var init_commit = __esm(() => {
  init_errors();
  init_retrying_caller();
  init_errors2();
  init_call_deadline();
  init_retry_policy();
  init_attempt();
  init_attempt_link();
});

// src/client/transaction/transactions.ts
class Transactions {
  #caller;
  #admission;
  #lastNumber = 0;
  constructor(caller) {
    this.#caller = caller;
    this.#admission = new CallLimiter({ ...caller.settings, pendingMax: TRANSACTIONS_OF_CONNECTION_MAX });
  }
  async run(work, given) {
    const options = checkOptions("call", given);
    if (this.#caller.outerCalls.isGuarded)
      throw new InvalidArgumentError("transactions cannot be nested, because the inner one would commit by itself; pass tx to the inner function, or wrap the call in tx.outside(() => …)");
    this.#caller.outerCalls.noteCall();
    if (typeof work !== "function")
      throw new InvalidArgumentError("a transaction is a function");
    if (this.#caller.isClosed)
      throw this.#caller.closedError();
    const { timeoutMs = Math.min(this.#caller.settings.timeoutMs, TRANSACTION_MS_MAX) } = options;
    if (timeoutMs > TRANSACTION_MS_MAX)
      throw new InvalidArgumentError(`timeoutMs of a transaction is at most ${TRANSACTION_MS_MAX}`);
    const deadline = this.#caller.deadline({ ...options, timeoutMs });
    let isAdmitted = false;
    try {
      isAdmitted = this.#admission.enters(0) || await this.#admission.waits(0, deadline);
      return await this.#repeat(work, deadline);
    } finally {
      deadline.release();
      if (isAdmitted)
        this.#admission.leave(0);
    }
  }
  async #repeat(work, deadline) {
    const caller = this.#caller;
    const number = ++this.#lastNumber;
    let failed = null;
    let last = null;
    let starved = null;
    let outages = 0;
    let runs = 0;
    while (deadline.over === null) {
      if (caller.isClosed)
        throw caller.closedError();
      let channel = failed?.channel ?? null;
      if (channel === null || last === null || !CONTENTION.has(last.code))
        channel = caller.nodes.channelTo(null, channel) ?? await caller.channel(null, channel, deadline);
      const link = new AttemptLink(caller, channel, number, deadline, failed);
      const attempt = new TransactionAttempt(link);
      caller.openCalls.onAbandoned(() => {
        link.failure ??= caller.closedError();
        link.rollBack();
      });
      const run = () => work(new AttemptView(caller, attempt, ++runs));
      const ending = await this.#attempt(attempt, run, deadline);
      failed = link;
      if ("value" in ending && attempt.needsCommit)
        return ending.value;
      const isContended = "failure" in ending && CONTENTION.has(ending.failure.code) && deadline.over === null;
      if (!isContended && (link.hasBegun || ("failure" in ending)))
        await deadline.race(link.rollBack());
      if ("value" in ending)
        return ending.value;
      if ("thrown" in ending)
        throw ending.thrown;
      const failure = ending.failure;
      if (failure.retry === "unknown")
        throw failure;
      if (deadline.over !== null) {
        if (failure.cause instanceof EnvelopeError)
          last = failure.cause;
        break;
      }
      if (isFinal(failure))
        throw failure;
      if (failure.code !== "ABORTED" || last === null)
        last = failure;
      if (failure.message.startsWith(STARVED_BY_WRITES))
        starved = failure;
      if (!isContended)
        await deadline.sleep(Math.max(1, caller.nodes.pauseMs(outages++)));
    }
    throw tooLate(deadline, starved ?? last);
  }
  async #attempt(attempt, work, deadline) {
    const { link } = attempt;
    const { outerCalls } = this.#caller;
    const guard = outerCalls.begin(() => link.noteOuterCall());
    const endGuard = () => outerCalls.end(guard);
    const ending = await deadline.race(call(attempt, () => outerCalls.guard(guard, work), endGuard));
    endGuard();
    attempt.failures.end();
    let isCommitted = false;
    if (ending === null)
      link.failure = tooLate(deadline, null);
    else if ("value" in ending) {
      link.failure ??= attempt.missingWrite ?? uncheckedRead(guard.buckets, attempt);
      if (link.failure === null && attempt.needsCommit) {
        link.failure = await commit(this.#caller, attempt, deadline);
        isCommitted = link.failure === null;
      }
    }
    if (isCommitted)
      link.committed();
    const isRefused = ending !== null && link.failure !== null && isFinal(link.failure);
    if (isRefused)
      link.channel.permits?.clear();
    if (link.mustConfirm && (link.failure === null || isRefused && link.failure.retry !== "unknown")) {
      const doubt = await deadline.race(link.confirm().then(() => {
        return;
      }, failureFrom));
      if (doubt !== undefined)
        link.failure = doubt ?? tooLate(deadline, null);
    }
    for (const tell of attempt.onEnd)
      tell(isCommitted);
    return link.failure === null ? ending : { failure: link.failure };
  }
}
function isFinal({ code, retry }) {
  return !CONTENTION.has(code) && (!OUTAGE.has(code) || retry === "never");
}
async function call(attempt, work, onEnd) {
  const { link } = attempt;
  let hasThrown = false;
  try {
    if (link.isRepeated && link.draft === null)
      await attempt.begin();
    return link.failure === null ? { value: await work() } : { failure: link.failure };
  } catch (thrown) {
    hasThrown = true;
    return { thrown };
  } finally {
    onEnd();
    await attempt.close(!hasThrown);
    if (!hasThrown && link.failure === null && attempt.failures.hasAny)
      await rejectionsReported();
  }
}
function uncheckedRead(outerReads, { writtenBuckets }) {
  for (const bucket of outerReads)
    if (writtenBuckets.includes(bucket))
      return new InvalidArgumentError(`a transaction writes to the bucket "${bucket}", which its function reads through db, so it could undo another write; read through tx.bucket(…), or wrap the read or its whole loop in tx.outside(() => …); nothing was done`);
  return null;
}
function tooLate({ over, signal, timeoutMs }, last) {
  if (over === "abort")
    return new CancelledError("the transaction was aborted; nothing was done", "safe", signal?.reason);
  const overload = last?.code === "OVERLOADED" ? `: ${last.message}` : "";
  const advice = last?.message.startsWith(STARVED_BY_WRITES) === true ? `: ${STARVED_BY_WRITES}` : overload;
  const why = last === null ? "" : ` (an attempt failed with ${last.code}${advice})`;
  const message = `the transaction did not end within ${timeoutMs} ms${why}; nothing was done`;
  return new DeadlineExceededError(message, "safe", last ?? undefined);
}
var OUTAGE;
var init_transactions = __esm(() => {
  init_errors();
  init_binary_format();
  init_call_limiter();
  init_errors2();
  init_known_options();
  init_attempt();
  init_attempt_link();
  init_attempt_view();
  init_commit();
  init_write_failures();
  OUTAGE = new Set([
    "UNAVAILABLE",
    "OVERLOADED",
    "SHUTTING_DOWN",
    "FENCED",
    "NO_QUORUM",
    "ABORTED"
  ]);
});

// src/client/channel-database.ts
var exports_channel_database = {};
__export(exports_channel_database, {
  ChannelDatabase: () => ChannelDatabase
});
function withoutPlace(options) {
  if (!(("width" in options) && ("slots" in options)))
    return options;
  const { name: _name, shard: _shard, width: _width, slots: _slots, ...settings } = options;
  return settings;
}
function isPromise(row, value) {
  return value !== undefined && (row.name === "consistency" || PROMISES.has(row.name) && isSet(row, value));
}
function isKept({ field }, found, wanted) {
  if (field === "consistency")
    return (found.consistency ?? "raft") === wanted.consistency;
  if (field === "integrity")
    return found.integrity === wanted.integrity;
  if (field !== "durability")
    return Boolean(found[field]);
  const rank = (durability) => ["sync", "interval", "os"].indexOf(durabilityLevel(durability));
  return rank(parseDurability(found.durability) ?? SYNC) <= rank(wanted.durability ?? OS_DECIDES);
}
function settingsIn(options, rows) {
  const given = {
    ...options,
    durability: String(options.durability) === "" ? undefined : options.durability
  };
  for (const { name, field, type } of rows) {
    const value = given[name] ?? given[field];
    if (type.form === "duration" && typeof value === "number")
      checkedDuration(value, name);
  }
  const settings = parseSettings(Object.fromEntries(rows.map(({ name, field }) => [name, given[name] === undefined ? given[field] : given[name]])));
  if (typeof settings === "string")
    throw new InvalidArgumentError(settings);
  return settings;
}
var ChannelDatabase, ChannelBuckets, PROMISES;
var init_channel_database = __esm(() => {
  init_captured();
  init_bucket_settings();
  init_binary_request_format();
  init_bucket();
  init_caller_frames();
  init_retrying_caller();
  init_codec();
  init_errors2();
  init_growth_calls();
  init_proof_calls();
  init_key_calls();
  init_keys();
  init_known_options();
  init_message_calls();
  init_held_snapshot();
  init_queue_calls();
  init_typed_queue();
  init_transactions();
  init_values();
  init_result_json();
  ChannelDatabase = class ChannelDatabase {
    static {
      addCallerFrames(ChannelDatabase.prototype);
      addCallerFramesTo(ChannelDatabase.prototype, "snapshot", "grow", "transaction");
    }
    buckets;
    growth;
    heads;
    #caller;
    #transactions;
    #messages;
    #snapshots = new Set;
    constructor(caller) {
      this.#caller = caller;
      this.#transactions = new Transactions(caller);
      this.#messages = new MessageCalls(caller);
      this.growth = new GrowthCalls(caller);
      this.buckets = new ChannelBuckets(caller, this.growth);
      this.heads = caller.settings.trust.heads;
    }
    bucket(name, options = {}) {
      const values = new Values(options);
      return new TypedBucket(new KeyCalls(this.#caller, name, options), values, this);
    }
    queue(name, options = {}) {
      return new TypedQueue(new QueueCalls(this.#caller, name, options));
    }
    snapshot(options = {}) {
      return this.#caller.openCalls.run(options, () => HeldSnapshot.take(this.#caller, options, this.#snapshots));
    }
    async status(options = {}) {
      const [status, known] = await Promise.all([
        ask(this.#caller, "read", { type: "status" }, options, "status"),
        ask(this.#caller, "read", { type: "topology" }, options, "topology")
      ]);
      const { members, leaders } = known.topology;
      return {
        node: status.node,
        members: members.map(({ name, clientAddress, isConnected }) => ({
          name,
          clientAddress: clientAddress === "" ? null : clientAddress,
          isConnected
        })),
        leaders: leaders.map((place) => members[place]?.name ?? null),
        figures: jsonMap(new Map(status.figures))
      };
    }
    grow(shardCount, options = {}) {
      return this.growth.grow(shardCount, options);
    }
    async trust(options = {}) {
      checkOptions("call", options);
      return fetchTrust(this.#caller, options);
    }
    transaction(work, options = {}) {
      return this.#caller.openCalls.run(options, () => this.#transactions.run(work, options));
    }
    async publish(channel, value, options = {}) {
      await this.#messages.publish(channel, value, options);
    }
    subscribe(channel, options = {}) {
      return this.#messages.subscribe(channel, options);
    }
    async close(unwanted) {
      refuseOptions("close", unwanted);
      this.#caller.closedBy ??= "close";
      this.#caller.openCalls.noteCloser();
      await this.#caller.close(() => Promise.all(Array.from(this.#snapshots, (snapshot) => snapshot.close())));
    }
    [Symbol.asyncDispose]() {
      this.#caller.closedBy ??= "using";
      return this.close();
    }
  };
  ChannelBuckets = class ChannelBuckets {
    static {
      addCallerFrames(ChannelBuckets.prototype);
      addCallerFramesTo(ChannelBuckets.prototype, "move", "cancelMove");
    }
    #caller;
    #growth;
    constructor(caller, growth) {
      this.#caller = caller;
      this.#growth = growth;
    }
    async create(name, given = {}) {
      const options = checkOptions("buckets.create", withoutPlace(plainOptions(given)));
      await this.#caller.openCalls.run(options, () => this.#create(name, captured(options)));
    }
    async #create(name, given) {
      const settings = settingsIn(given, BUCKET_SETTINGS);
      const needed = settingsWhere(settings, (row, value) => isSet(row, value) || isLimit(row));
      const isPlain = settings.integrity === "none" || settings.placement === "spread";
      try {
        await this.#set(name, true, isPlain ? settings : needed, given);
      } catch (cause) {
        if (given.ifAbsent !== true || !(cause instanceof BucketExistsError))
          throw cause;
        await this.#refuseWeaker(name, settings, given);
      }
    }
    async #refuseWeaker(name, wanted, options) {
      const asked = BUCKET_SETTINGS.filter((row) => isPromise(row, wanted[row.field]));
      const found = asked.length === 0 ? undefined : (await this.#list(options)).find((one) => one.name === name);
      const lacking = found && asked.find((row) => !isKept(row, found, wanted));
      if (lacking === undefined)
        return;
      const advice = lacking.isChangeable ? "call db.buckets.alter first" : "copy its keys into a new bucket, or leave the option out";
      throw new BucketExistsError(`the bucket ${name} exists without the ${lacking.name} that this call asks for; ${advice}`);
    }
    async alter(name, given) {
      await this.#set(name, false, settingsIn(checkOptions("buckets.alter", given), CHANGEABLE_SETTINGS), given);
    }
    async #set(name, creates, settings, options) {
      const request = {
        type: "setBucket",
        bucket: checkedText(name),
        creates,
        settings: settingTexts(settings)
      };
      await this.#caller.perform(plainCall("admin", request), options, ["done"]);
    }
    async drop(name, options = {}) {
      checkOptions("buckets.drop", options);
      await this.#caller.perform(plainCall("admin", dropRequest(checkedText(name), options)), options, ["done"]);
    }
    async empty(name, options = {}) {
      checkOptions("buckets.empty", options);
      await ask(this.#caller, "admin", { type: "emptyBucket", bucket: checkedText(name) }, options, "done");
    }
    move(name, to, options = {}) {
      return this.#growth.move(name, to, options);
    }
    cancelMove(name, options = {}) {
      return this.#growth.cancelMove(name, options);
    }
    async list(options = {}) {
      checkOptions("call", options);
      return this.#list(options);
    }
    async #list(options) {
      const call = plainCall("read", { type: "listBuckets" });
      const { buckets, layouts } = await this.#caller.perform(call, options, ["buckets"]);
      return buckets.map(({ name, durability, historyMs = 0, changesMs = 0, more = [], shard }, index) => {
        const known = more.map((pair) => parseSettings(Object.fromEntries([pair]))).filter((one) => typeof one !== "string");
        const settings = settingsWhere(Object.assign({ historyMs, changesMs }, ...known), isSet);
        const place = { ...shard !== undefined && { shard }, ...layouts[index] };
        return { name, durability, ...showSettings(settings, "field"), ...place };
      });
    }
    async count(name, options = {}) {
      const request = { type: "describeBucket", bucket: checkedText(name), countKeys: true };
      const { buckets } = await ask(this.#caller, "read", request, options, "buckets");
      return buckets[0]?.keyCount ?? 0;
    }
  };
  PROMISES = new Set(["durability", "defaultTtl", "history", "changes", "integrity"]);
});

// src/client.ts
init_codec();

// src/core/address.ts
init_errors();
var ADDRESS = /^(?:\[[0-9a-fA-F:.]+\]|[^:[\]\s]+):(\d{1,5})$/;
var PORT_MAX = 65535;
function isAddress(text) {
  const match = ADDRESS.exec(text);
  return match !== null && Number(match[1]) <= PORT_MAX;
}

// src/client/transport/connect-url.ts
init_errors2();
init_settings();
var DEFAULT_PORT = 9001;
var URL_PARTS = /^envelopedb(s?):\/\/(?:([^/?#]*)@)?([^/?#@]*)(\/[^?#@]*)?(?:\?([^#@]*))?$/i;
function optionsOfUrl(url, more) {
  const match = URL_PARTS.exec(url.trim());
  if (match === null) {
    const isOurs = /^\s*envelopedbs?:\/\//i.test(url);
    throw invalid(isOurs ? "must have /, ?, # and @ in its values percent-encoded" : "begins with envelopedb:// or envelopedbs://");
  }
  const [, secure, login, hosts = "", path = "/", query = ""] = match;
  if (path !== "/")
    throw invalid("has no path; choose the bucket with db.bucket(name)");
  const options = { nodes: hosts.split(",").map(addressOf), ...loginOf(login), ...queryOptions(query), ...more };
  return secure === "" ? options : { ...options, tls: more.tls ?? {} };
}
function addressOf(host, place) {
  const address = /:\d+$/.test(host) ? host.trim() : `${host.trim()}:${DEFAULT_PORT}`;
  if (isAddress(address))
    return address;
  throw invalid(`needs host, host:port or [IPv6]:port as its node number ${place + 1}`);
}
function loginOf(login) {
  if (login === undefined)
    return {};
  const [user = "", ...rest] = login.split(":").map(decoded2);
  const password = rest.join(":");
  if (rest.length === 0)
    return { user };
  return user === "token" ? { token: password } : { user: user || "default", password };
}
function decoded2(text) {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    if (!(cause instanceof URIError))
      throw cause;
    throw invalid("has an invalid percent-encoding; write % as %25");
  }
}
function queryOptions(query) {
  const options = {};
  for (const [name, value] of new URLSearchParams(query)) {
    if (!Object.hasOwn(DEFAULTS, name))
      throw invalid(`takes only the options ${Object.keys(DEFAULTS).join(", ")}`);
    const type = typeof DEFAULTS[name];
    if (type === "boolean" && value !== "true" && value !== "false")
      throw invalid(`needs true or false for ${name}`);
    options[name] = type === "boolean" ? value === "true" : type === "number" ? Number(value || Number.NaN) : value;
  }
  return options;
}
function invalid(problem) {
  return new InvalidArgumentError(`the URL of a database ${problem}`);
}

// src/client/connect.ts
init_errors2();
init_keys();
init_known_options();
init_settings();
async function connect(target, more) {
  const isUrl = typeof target === "string" || target instanceof URL;
  const options = isUrl ? optionsOfUrl(String(target), mergedOptions({}, more)) : mergedOptions(target, more);
  checkOptions("connect", options);
  checkedDuration(options.sessionTtlMs ?? 0, "sessionTtlMs");
  for (const node of checkedList(options.nodes, "nodes")) {
    if (/@|:\/\//.test(node))
      throw new InvalidArgumentError("nodes are host:port; pass a URL as connect(url)");
    if (!isAddress(node))
      throw new InvalidArgumentError(`${JSON.stringify(node)} is not host:port`);
  }
  const settings = settingsOf(options.tls ? { ...options, tls: checkOptions("tls", options.tls) } : options);
  const [{ openSocketChannel }, { RetryingCaller }, { ChannelDatabase }] = await Promise.all([
    Promise.resolve().then(() => (init_open_socket(), exports_open_socket)),
    Promise.resolve().then(() => (init_retrying_caller(), exports_retrying_caller)),
    Promise.resolve().then(() => (init_channel_database(), exports_channel_database))
  ]);
  const caller = await RetryingCaller.connect(settings, (address, events) => openSocketChannel(settings, address, events));
  return new ChannelDatabase(caller);
}

// src/client.ts
init_errors2();
init_conditions();
init_keys();

// src/client/structured-codec.ts
init_bytes();
init_codec();
init_errors2();
init_lost_values();
init_errors();
import { decode, ExtensionCodec, encode } from "@msgpack/msgpack";
var MAP = 1;
var SET2 = 2;
var BIG_INT = 3;
var DEPTH_MAX3 = 512;
ALLOCATING_ENCODERS.add(encodeStructured);
var extensionCodec = new ExtensionCodec;
var options = { extensionCodec, maxDepth: DEPTH_MAX3, ignoreUndefined: true };
extensionCodec.register({
  type: MAP,
  encode: (value) => {
    if (typeof value === "object" && value !== null && Object.hasOwn(value, "__proto__")) {
      throw new InvalidArgumentError("the codec structured cannot hold a field called __proto__");
    }
    return value instanceof Map ? encode([...value].flat(), options) : null;
  },
  decode: (body) => {
    const parts = decodeCopying(body);
    return new Map(Array.from({ length: parts.length / 2 }, (_, i) => [parts[2 * i], parts[2 * i + 1]]));
  }
});
extensionCodec.register({
  type: SET2,
  encode: (value) => value instanceof Set ? encode([...value], options) : null,
  decode: (body) => new Set(decodeCopying(body))
});
extensionCodec.register({
  type: BIG_INT,
  encode: (value) => typeof value === "bigint" ? utf8(String(value)) : null,
  decode: (body) => BigInt(text(body))
});
function structured() {
  return { name: "structured", encode: encodeStructured, decode: (stored) => decodeStructured(stored) };
}
function encodeStructured(value) {
  checkForStructured(value);
  try {
    return encode(value, options);
  } catch (cause) {
    if (cause instanceof InvalidArgumentError)
      throw cause;
    throw new InvalidArgumentError(`the codec structured cannot hold the value: ${messageOf(cause)}`);
  }
}
function decodeStructured(stored) {
  try {
    return decodeCopying(stored);
  } catch (cause) {
    throw new InvalidArgumentError(`the value was not written with the codec structured: ${messageOf(cause)}`);
  }
}

class CopyingBytes extends Uint8Array {
  subarray(start, end) {
    return new Uint8Array(this.buffer, this.byteOffset + start, end - start).slice();
  }
}
function decodeCopying({ buffer, byteOffset, length }) {
  return decode(new CopyingBytes(buffer, byteOffset, length), options);
}
export {
  AbortedError,
  AppendOnlyError,
  BadCredentialsError,
  BucketExistsError,
  CancelledError,
  ConfigError,
  ConflictError,
  CorruptionError,
  CrossShardError,
  DeadlineExceededError,
  DeadlockError,
  DirectoryInUseError,
  DiskFullError,
  DuplicateError,
  EnvelopeError,
  FencedError,
  ForbiddenError,
  ForeignDirectoryError,
  HistoryGoneError,
  InvalidArgumentError,
  IoError,
  LeaseLostError,
  MemberExistsError,
  MissingFileError,
  NewerFormatError,
  NoBucketError,
  NoIndexError,
  NoKeyError,
  NoMemberError,
  NoQuorumError,
  NotAFloatError,
  NotAnIntegerError,
  NotJsonError,
  OverflowError,
  OverloadedError,
  PermanentJobError,
  ProofError,
  ProtocolError,
  QuotaExceededError,
  RateLimitedError,
  SchemaError,
  SchemaViolationError,
  SessionGoneError,
  ShuttingDownError,
  TooLargeError,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
  WrongTypeError,
  bytes,
  connect,
  decodeTuple,
  encodeTuple,
  errorOf,
  is,
  json,
  structured,
  text2 as text,
  trusted
};
