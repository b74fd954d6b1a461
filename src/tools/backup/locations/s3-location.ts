/** Backups in S3 or a compatible store. Each file is one PUT, which is atomic. */
import { z } from "zod";
import { text } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, type ErrorCode } from "../../../core/errors.ts";
import type { ListedFile, Location } from "./location.ts";
import { type RetryOptions, withRetries } from "../../../env/retries.ts";
import { type S3Answer, type S3Request, sendToS3 } from "./s3-request.ts";
import type { KeySupply } from "./aws-profile.ts";
import type { S3Keys, S3Store } from "./s3-settings.ts";

const ADDRESS = /^s3:\/\/([A-Za-z0-9][\w.-]*)(?:\/+(.*?))?\/*$/;
const SILENCE_MS_MIN = 2_000;
const MESSAGE_LENGTH_MAX = 500;

/**
 * The first row that matches `<HTTP status> <S3's code>` decides. The default is UNAVAILABLE, the only code that is
 * retried.
 */
const REFUSALS: readonly (readonly [RegExp, ErrorCode, string])[] = [
  [
    /^(408|429|499) |Throttl|SlowDown|RequestTimeout|OperationAborted|RequestConflict|KMS.*(Internal|Timeout)/,
    "UNAVAILABLE",
    "S3 is busy; run the command again later",
  ],
  [/BadDigest|SHA256Mismatch|IncompleteBody/, "UNAVAILABLE", "the upload was damaged on its way; check the network"],
  [/KMS/, "FORBIDDEN", "the bucket's KMS key cannot be used; enable it, and allow kms:GenerateDataKey and kms:Decrypt"],
  [
    /^3\d\d |Redirect|AuthorizationHeaderMalformed|Region|LocationConstraint|IncorrectEndpoint/,
    "CONFIG",
    "the bucket is in another region; set it with --s3-region or AWS_REGION, and check --s3-endpoint",
  ],
  [/NoSuchBucket|InvalidBucketName/, "CONFIG", "create the bucket first, or check its name and --s3-endpoint"],
  [
    /^401 |AccessKey|SignatureDoesNotMatch|Token/,
    "CONFIG",
    "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, and --s3-region",
  ],
  [/TimeTooSkewed/, "CONFIG", "set the clock of this machine"],
  [/InvalidObjectState/, "IO", "the object is in cold storage; restore it there first"],
  [
    /^507 |Quota|StorageFull|InsufficientStorage/,
    "DISKFULL",
    "there is no room; raise the quota, or remove old backups (backup prune --keep N)",
  ],
  [
    /^403 |AccessDenied|AccessDisabled/,
    "FORBIDDEN",
    "access is denied; allow s3:ListBucket, GetObject, PutObject and DeleteObject",
  ],
  [/^413 |EntityTooLarge/, "CONFIG", "the file is too large for the store or a proxy before it; raise its limit"],
  [/CERT|VERIFY/, "CONFIG", "name the authority of the endpoint in NODE_EXTRA_CA_CERTS"],
  [/^(4\d\d|501) |^ERR_/, "CONFIG", "the request is refused; check the location and --s3-endpoint"],
  [/^5\d\d /, "UNAVAILABLE", "S3 has failed; run the command again later"],
];
const STALE_KEYS = /Token|InvalidAccessKeyId/;
const LOST = "no working connection to S3; check the network and --s3-endpoint, then run the command again";

const FAILURE = z.object({ Error: z.object({ Code: z.string(), Message: z.string().default("") }) });
const OBJECT = z.object({ Key: z.string(), Size: z.string().default("0"), LastModified: z.string().default("") });
const PAGE = z.object({
  Contents: z.union([z.array(OBJECT), OBJECT.transform((one) => [one])]).default([]),
  IsTruncated: z.string().optional(),
  NextContinuationToken: z.string().default(""),
});
/** An element without children is parsed as text. */
const LISTING = z.object({ ListBucketResult: z.preprocess((page) => (typeof page === "string" ? {} : page), PAGE) });

interface S3Address {
  readonly bucket: string;
  readonly prefix: string;
}

/** Throws INVALID_ARGUMENT. */
export function s3Address(address: string): S3Address {
  const [, bucket, prefix = ""] = ADDRESS.exec(address) ?? [];
  if (bucket === undefined) throw new EnvelopeError("INVALID_ARGUMENT", "a location in S3 is s3://bucket/prefix");
  if (/\\|(^|\/)\.\.?(\/|$)/.test(prefix)) {
    const why = "they are rewritten in the names of files, so that a listing would not find the backups";
    throw new EnvelopeError("INVALID_ARGUMENT", `the prefix of ${address} must not contain \\, ./ or ../: ${why}`);
  }
  return { bucket, prefix };
}

export class S3Location implements Location {
  readonly shown: string;
  readonly isLocal = false;
  readonly #store: S3Store;
  readonly #keys: KeySupply;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #retries: RetryOptions;
  /** After a call has given up, calls are tried only once until one succeeds. So cleaning up does not wait again. */
  #isLost = false;

  constructor({ bucket, prefix }: S3Address, store: S3Store, keys: KeySupply, retries: RetryOptions) {
    this.shown = `s3://${bucket}${prefix === "" ? "" : `/${prefix}`}`;
    this.#store = store;
    this.#keys = keys;
    this.#bucket = bucket;
    this.#prefix = prefix === "" ? "" : `${prefix}/`;
    this.#retries = retries;
  }

  read(name: string): Promise<Uint8Array | null> {
    return this.#call(name, { method: "GET", path: this.#pathOf(name) }, true);
  }

  async write(name: string, body: Uint8Array): Promise<void> {
    await this.#call(name, { method: "PUT", path: this.#pathOf(name), body }, false);
  }

  async list(folder: string): Promise<ListedFile[]> {
    const files: ListedFile[] = [];
    const prefix = `${this.#prefix}${folder}/`;
    const query: Record<string, string> = { "list-type": "2", prefix };
    for (;;) {
      const body = await this.#call(folder, { method: "GET", path: `${this.#bucket}/`, query }, false);
      const page = parseXml(body!, LISTING)?.ListBucketResult;
      if (page === undefined) {
        throw new EnvelopeError("PROTOCOL", `${this.shown}: the answer is not a listing of S3; check --s3-endpoint`);
      }
      for (const { Key, Size, LastModified } of page.Contents) {
        files.push({ name: Key.slice(this.#prefix.length), bytes: Number(Size), modifiedMs: Date.parse(LastModified) });
      }
      if (page.IsTruncated !== "true") return files;
      if (["", query["continuation-token"]].includes(page.NextContinuationToken)) {
        throw new EnvelopeError("PROTOCOL", `${this.shown}: the server does not support ListObjectsV2`);
      }
      query["continuation-token"] = page.NextContinuationToken;
    }
  }

  async remove(name: string): Promise<void> {
    await this.#call(name, { method: "DELETE", path: this.#pathOf(name) }, true);
  }

  #pathOf(name: string): string {
    return `${this.#bucket}/${this.#prefix}${name}`;
  }

  /** The body of the answer. Null only if the file may be missing, and is. */
  async #call(name: string, request: S3Request, mayBeMissing: boolean): Promise<Uint8Array | null> {
    const giveUpAfterMs = this.#isLost ? 0 : this.#retries.giveUpAfterMs;
    const silenceMs = Math.max(SILENCE_MS_MIN, giveUpAfterMs / 2);
    const send = (keys: S3Keys): Promise<S3Answer> =>
      sendToS3({ ...this.#store, ...keys }, request, silenceMs).catch((cause: NodeJS.ErrnoException) => {
        throw this.#refusal(name, String(cause.code ?? cause.name), cause.message);
      });
    const attempt = async (): Promise<Uint8Array | null> => {
      const keys = await this.#keys();
      let answer = await send(keys);
      if (answer.status >= 400 && STALE_KEYS.test(failureOf(answer).code)) {
        const renewed = await this.#keys(keys);
        if (!Bun.deepEquals(renewed, keys)) answer = await send(renewed);
      }
      if (answer.status < 300) return answer.body;
      const { code, message } = failureOf(answer);
      if (mayBeMissing && /^404 (NoSuchKey|NotFound)?$/.test(code)) return null;
      throw this.#refusal(name, code, message);
    };
    try {
      // The time for retries does not include a long first transfer, only the silence that may have ended it.
      const startedAt = performance.now();
      const first = [attempt()];
      await Promise.allSettled(first);
      const leftMs = giveUpAfterMs - Math.min(silenceMs, performance.now() - startedAt);
      const body = await withRetries({ ...this.#retries, giveUpAfterMs: leftMs }, () => first.pop() ?? attempt());
      this.#isLost = false;
      return body;
    } catch (cause) {
      this.#isLost = true;
      throw cause;
    }
  }

  #refusal(name: string, code: string, message: string): EnvelopeError {
    // S3 reports a missing right to the key of an encrypted bucket as AccessDenied.
    const subject = /^40[03] /.test(code) && /\bkms\b/i.test(message) ? `${code} KMS` : code;
    const [, ownCode = "UNAVAILABLE", advice = LOST] = REFUSALS.find(([codes]) => codes.test(subject)) ?? [];
    const reason = [code.trim(), message.slice(0, MESSAGE_LENGTH_MAX)].filter(Boolean).join(": ");
    return new EnvelopeError(ownCode, `${this.shown}/${name}: ${advice} (${reason})`);
  }
}

/** A proxy answers with HTML or with nothing, so the status may be all that is known. */
function failureOf({ status, body }: S3Answer): { readonly code: string; readonly message: string } {
  const { Code = "", Message = "" } = parseXml(body, FAILURE)?.Error ?? {};
  return { code: `${status} ${Code}`, message: Message };
}

function parseXml<Content>(bytes: Uint8Array, schema: z.ZodType<Content>): Content | undefined {
  try {
    return schema.safeParse(Bun.XML.parse(text(bytes).trim())).data;
  } catch (cause) {
    if (cause instanceof SyntaxError) return undefined;
    throw cause;
  }
}
