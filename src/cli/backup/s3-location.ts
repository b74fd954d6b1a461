/** Backups in S3 or a compatible store, through Bun's client. Each file is one PUT, which is atomic. */
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import type { ListedFile, Location } from "./location.ts";
import { type RetryOptions, withRetries } from "./retries.ts";

const ADDRESS = /^s3:\/\/([A-Za-z0-9][\w.-]*)(?:\/+(.*?))?\/*$/;
const TIMEOUT_MS_MIN = 2_000;

/** By S3's error code. Any other failure is taken for a lost connection or a busy server. */
const REFUSALS: readonly (readonly [RegExp, ErrorCode, string])[] = [
  [
    /Redirect|AuthorizationHeaderMalformed|Region|LocationConstraint|IncorrectEndpoint/,
    "CONFIG",
    "the bucket is in another region; set it with --s3-region or AWS_REGION, and check --s3-endpoint",
  ],
  [/NoSuchBucket|InvalidBucketName/, "CONFIG", "create the bucket first, or check its name and --s3-endpoint"],
  [
    /CREDENTIALS|AccessKey|SignatureDoesNotMatch|Token/,
    "CONFIG",
    "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, and --s3-region",
  ],
  [/AccessDenied|AccessDisabled/, "FORBIDDEN", "allow s3:ListBucket, GetObject, PutObject and DeleteObject"],
  [/TimeTooSkewed/, "CONFIG", "set the clock of this machine"],
  [/InvalidObjectState/, "IO", "the object is in cold storage; restore it there first"],
  [
    /Quota|StorageFull|InsufficientStorage/,
    "DISKFULL",
    "there is no room; raise the quota, or remove old backups (backup prune --keep N)",
  ],
  [/CERT|VERIFY/, "CONFIG", "name the authority of the endpoint in NODE_EXTRA_CA_CERTS"],
  [/^ERR_|^Invalid|NotImplemented|NotAllowed/, "CONFIG", "check the location and --s3-endpoint"],
];
const LOST = "no working connection to S3; check the network and --s3-endpoint, then run the command again";

export class S3Location implements Location {
  readonly shown: string;
  readonly isLocal = false;
  readonly #client: Bun.S3Client;
  readonly #prefix: string;
  readonly #retries: RetryOptions;
  /** After a call has given up, calls are tried only once until one succeeds. So cleaning up does not wait again. */
  #isLost = false;

  /** What `options` leave out, the client takes from the environment. */
  constructor(address: string, options: Bun.S3Options, retries: RetryOptions) {
    const [, bucket, prefix = ""] = ADDRESS.exec(address) ?? [];
    if (bucket === undefined) throw new EnvelopeError("INVALID_ARGUMENT", "a location in S3 is s3://bucket/prefix");
    this.shown = `s3://${bucket}${prefix === "" ? "" : `/${prefix}`}`;
    this.#prefix = prefix === "" ? "" : `${prefix}/`;
    this.#client = new Bun.S3Client({ ...options, bucket });
    this.#retries = retries;
  }

  read(name: string): Promise<Uint8Array | null> {
    return this.#call(name, () =>
      this.#client
        .file(this.#prefix + name)
        .bytes()
        .catch(nullIfMissing),
    );
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    await this.#call(name, () => this.#client.write(this.#prefix + name, bytes));
  }

  async list(folder: string): Promise<ListedFile[]> {
    const files: ListedFile[] = [];
    const request: Bun.S3ListObjectsOptions = { prefix: `${this.#prefix}${folder}/` };
    for (;;) {
      const {
        contents = [],
        isTruncated,
        nextContinuationToken,
      } = await this.#call(folder, () => this.#client.list(request));
      for (const { key, size = 0, lastModified = "" } of contents) {
        files.push({ name: key.slice(this.#prefix.length), bytes: size, modifiedMs: Date.parse(lastModified) });
      }
      if (isTruncated !== true) return files;
      if (nextContinuationToken === undefined) {
        throw new EnvelopeError("PROTOCOL", `${this.shown}: the server does not support ListObjectsV2`);
      }
      request.continuationToken = nextContinuationToken;
    }
  }

  async remove(name: string): Promise<void> {
    await this.#call(name, () => this.#client.delete(this.#prefix + name).catch(nullIfMissing));
  }

  async #call<Result>(name: string, request: () => Promise<Result>): Promise<Result> {
    const retries = this.#isLost ? { ...this.#retries, giveUpAfterMs: 0 } : this.#retries;
    try {
      const result = await withRetries(retries, () => this.#attempt(name, request, retries.giveUpAfterMs / 2));
      this.#isLost = false;
      return result;
    } catch (cause) {
      this.#isLost = true;
      throw cause;
    }
  }

  async #attempt<Result>(name: string, request: () => Promise<Result>, timeoutMs: number): Promise<Result> {
    const silence = Promise.withResolvers<never>();
    const timer = setTimeout(() => silence.reject(new Error("no answer")), Math.max(TIMEOUT_MS_MIN, timeoutMs));
    try {
      return await Promise.race([request(), silence.promise]);
    } catch (cause) {
      const { code = "Timeout", message } = cause as NodeJS.ErrnoException;
      const [, ownCode = "UNAVAILABLE", advice = LOST] = REFUSALS.find(([codes]) => codes.test(code)) ?? [];
      throw new EnvelopeError(ownCode, `${this.shown}/${name}: ${advice} (${code}: ${message})`);
    } finally {
      clearTimeout(timer);
    }
  }
}

function nullIfMissing(cause: NodeJS.ErrnoException): null {
  if (cause.code === "NoSuchKey") return null;
  throw cause;
}
