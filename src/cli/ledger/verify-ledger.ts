/**
 * `ledger verify` reads all records of a ledger from a running cluster, and recomputes its tree and blocks here. It
 * relies on no hash of the server, but compares each with its own. `ledger checkpoint` prints a signed head.
 */
import type { Target } from "../../client/target.ts";
import { EMPTY_BYTES, equalBytes, text } from "../../core/bytes/bytes.ts";
import { sha256 } from "../../core/bytes/sha256.ts";
import { EnvelopeError, type ErrorCode, invalidArgument } from "../../core/errors.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { ProofError, type Trust, type VerifiedHead } from "../../proofs/proof.ts";
import { readCheckpoint, verifyHead } from "../../proofs/verifier.ts";
import { blockHash, decodeBlock, LedgerPart } from "../../record/ledger/ledger-format.ts";
import { LedgerChain } from "../../record/ledger/ledger-tree.ts";
import { ProgressLine } from "../progress.ts";
import { type Reply, replyText, textsOf } from "../resp/reply.ts";
import { mayPass, RespClient } from "../resp/resp-client.ts";
import { printWarning } from "../surroundings.ts";
import { checkInterrupt, withRetries } from "../../env/retries.ts";
import { type Checkpoint, type CheckpointFlags, checkpointOf } from "./checkpoint-file.ts";
import { SeenKeys } from "./seen-keys.ts";

const PAGE_COUNT = "1000";
const GIVE_UP_MS = 30_000;
const CODES: Readonly<Record<string, ErrorCode>> = {
  NOAUTH: "UNAUTHENTICATED",
  IOERR: "CORRUPTION",
};

type Ask = (...args: string[]) => Promise<Reply>;

export async function printCheckpoint(targets: readonly Target[], bucket: string, signal: AbortSignal): Promise<void> {
  using client = new RespClient({ targets });
  const ask = await requesterOf(client, bucket, signal, () => undefined);
  await ask("LEDGER", "INFO");
  process.stdout.write(`${replyText(await ask("ROOT"))}\n`);
}

/** Returns the exit code: 0 if the ledger is sound, and 1 if it is not. */
export async function runLedgerVerify(
  targets: readonly Target[],
  bucket: string,
  flags: CheckpointFlags,
  signal: AbortSignal,
): Promise<number> {
  const checkpoint = await checkpointOf(flags);
  const progress = new ProgressLine("verify", "records", process.stderr);
  using client = new RespClient({ targets });
  const ask = await requesterOf(client, bucket, signal, (reason) => progress.noteRetry(reason));
  try {
    const check = new LedgerCheck(ask, bucket, checkpoint);
    const summary = await check.run(progress);
    process.stdout.write(visibleLines(`sound: ledger ${bucket}: ${summary}\n`));
    if (check.warning !== null) printWarning(check.warning);
    return 0;
  } catch (cause) {
    progress.endLine();
    if (!(cause instanceof EnvelopeError) || cause.code !== "CORRUPTION") throw cause;
    process.stdout.write(visibleLines(`damaged: ledger ${bucket}: ${cause.message}\n`));
    return 1;
  }
}

class LedgerCheck {
  /** Names the records that no trusted signature covers although a trust file was given. */
  warning: string | null = null;
  readonly #ask: Ask;
  readonly #bucket: string;
  readonly #checkpoint: Checkpoint | null;
  /** The server's blocks from the next one on. */
  #blocks: Reply[] = [];

  constructor(ask: Ask, bucket: string, checkpoint: Checkpoint | null) {
    this.#bucket = bucket;
    this.#ask = ask;
    this.#checkpoint = checkpoint;
  }

  /** Returns a summary. Throws CORRUPTION at the first fault. */
  async run(progress: ProgressLine): Promise<string> {
    const checkpoint = this.#checkpoint;
    const keyCount = Number(replyText(await this.#ask("DBSIZE")));
    const info = await this.#ask("LEDGER", "INFO").catch((cause: EnvelopeError) => {
      const isReplaced = checkpoint !== null && cause.code === "INVALID_ARGUMENT";
      demand(!isReplaced, `${cause.message}, so it lacks the checkpoint of ${checkpoint?.origin}`);
      throw cause;
    });
    const [toldSize = 0, batch = 0] = ["records", "batch"].map((name) => Number(replyText(fieldOf(info, name))));
    demand(Number.isSafeInteger(toldSize) && toldSize >= 0, "the server gives no number of records");
    const head = checkpoint?.trust ? await this.#presentHead(checkpoint, checkpoint.trust) : null;
    // The ledger may have grown between the two answers.
    const size = head?.size ?? toldSize;
    demand(size >= toldSize, `it has ${toldSize} records, but its signed head covers only ${size}`);
    const chain = new LedgerChain(batch);
    const keys = new SeenKeys();
    const compareRoots = (): void => {
      this.#compareCheckpoint(chain);
      if (chain.size !== toldSize) return;
      const isTold = chain.root.toBase64() === replyText(fieldOf(info, "root"));
      demand(isTold, "the records do not match the root that the server has");
    };
    compareRoots();
    while (chain.size < size) {
      const page = itemsOf(await this.#ask("LEDGER", "RECORDS", String(chain.size), PAGE_COUNT));
      demand(page.length > 0, `record ${chain.size} is missing`);
      for (const record of page.slice(0, size - chain.size)) {
        const block = addRecord(chain, keys, record);
        if (block !== undefined) await this.#compareBlock(chain.size / batch - 1, block);
        compareRoots();
      }
      progress.update(chain.size, chain.size / size);
    }
    progress.finish(size);
    const root = chain.root.toBase64();
    demand(head === null || root === head.root, "the records do not match the signed head");
    demand(keyCount <= size, `the bucket has ${keyCount} keys, but only ${size} records`);
    const summary = `${size} records, ${Math.floor(size / batch)} blocks, root ${root}`;
    if (checkpoint === null) return summary;
    const cut = `it ends after ${size} records, the checkpoint of ${checkpoint.origin} has ${checkpoint.size}`;
    demand(checkpoint.size <= size, cut);
    const isListed = textsOf(fieldOf(info, "origins")).includes(checkpoint.origin);
    const remark = isListed ? "" : `, whose origin ${checkpoint.origin} it does not list`;
    const caveat = checkpoint.trust !== null ? "" : "; its signatures were not checked, which needs --trust";
    return `${summary}; it contains the checkpoint of ${checkpoint.size} records${remark}${caveat}`;
  }

  /** A restored ledger is signed by another cluster, whose keys are known only from the server itself. */
  async #presentHead({ keyLists, size }: Checkpoint, trust: Trust): Promise<VerifiedHead> {
    const document = replyText(await this.#ask("ROOT")) ?? "";
    try {
      const claimed = readCheckpoint(JSON.parse(document)?.note);
      const isRestored = !claimed.origin.startsWith(`${trust.cluster}/`);
      if (isRestored && claimed.size > size) {
        this.warning =
          `the trust file covers only the first ${size} of ${claimed.size} records, because the server says that the ` +
          `ledger is now in another cluster, as ${claimed.origin}; check a new checkpoint with that cluster's trust file`;
      }
      const keys = isRestored ? (replyText(await this.#ask("TRUST")) ?? "") : trust;
      return await verifyHead(document, keys, { bucket: this.#bucket, keyLists });
    } catch (cause) {
      if (!(cause instanceof ProofError || cause instanceof SyntaxError)) throw cause;
      throw new EnvelopeError("CORRUPTION", `its present head is not valid: ${cause.message}`);
    }
  }

  #compareCheckpoint(chain: LedgerChain): void {
    const { size } = chain;
    if (size !== this.#checkpoint?.size) return;
    const why = `its first ${size} records are not those of the checkpoint of ${this.#checkpoint.origin}`;
    demand(equalBytes(chain.root, this.#checkpoint.root), why);
  }

  async #compareBlock(number: number, block: Uint8Array): Promise<void> {
    if (this.#blocks.length === 0)
      this.#blocks = [...itemsOf(await this.#ask("LEDGER", "BLOCKS", String(number), PAGE_COUNT))];
    const told = this.#blocks.shift() ?? { kind: "null" };
    const { previous, root } = decodeBlock(block);
    const holds = (name: string, hash: Uint8Array): boolean => replyText(fieldOf(told, name)) === hash.toBase64();
    demand(holds("previous", previous), `block ${number} does not follow the block before it`);
    demand(
      holds("root", root) && holds("hash", blockHash(number, block)),
      `block ${number} does not match its records`,
    );
  }
}

/** Returns the block that the record completes. */
function addRecord(chain: LedgerChain, keys: SeenKeys, record: Reply): Uint8Array | undefined {
  const [, time, key, value, storedHash] = itemsOf(record);
  const fields = { timeMs: Number(time && replyText(time)), key: bytesOf(key), valueHash: sha256(bytesOf(value)) };
  if (fields.valueHash.toBase64() !== text(bytesOf(storedHash)))
    demand(false, `the value of record ${chain.size} was changed (key ${JSON.stringify(text(fields.key))})`);
  if (!keys.add(fields.key))
    demand(
      false,
      `record ${chain.size} repeats the key of an earlier record (key ${JSON.stringify(text(fields.key))})`,
    );
  return chain.add(fields).find((entry) => entry.key[0] === LedgerPart.block)?.value;
}

/** Fails at once if no target can be reached. Later commands are repeated while the cluster is unavailable. */
async function requesterOf(
  client: RespClient,
  bucket: string,
  signal: AbortSignal,
  onRetry: (reason: string) => void,
): Promise<Ask> {
  await client.connection();
  const send = (...commands: string[][]): Promise<Reply> =>
    withRetries({ giveUpAfterMs: GIVE_UP_MS, signal, onRetry }, async () => {
      checkInterrupt(signal);
      const replies = await client.pipeline(commands);
      const failed = replies.find((reply) => reply.kind === "error");
      if (failed === undefined) return replies.at(-1)!;
      if (failed.code === "NOPERM")
        throw new EnvelopeError("FORBIDDEN", `this needs the right read on all keys of the bucket ${bucket}`);
      const code = mayPass(failed) ? "UNAVAILABLE" : CODES[failed.code];
      throw code === undefined ? invalidArgument(failed.message) : new EnvelopeError(code, failed.message);
    });
  // USE would create a missing bucket.
  if (!textsOf(await send(["BUCKET", "LIST"])).includes(bucket))
    throw new EnvelopeError("NO_BUCKET", `there is no bucket ${bucket} that this user may read`);
  return (...args) => send(["USE", bucket], args);
}

function demand(holds: boolean, fault: string): void {
  if (!holds) throw new EnvelopeError("CORRUPTION", fault);
}

function itemsOf(reply: Reply): readonly Reply[] {
  return "items" in reply ? reply.items : [];
}

function bytesOf(reply: Reply | undefined): Uint8Array {
  return reply?.kind === "bytes" ? reply.bytes : EMPTY_BYTES;
}

/** A value of a map, whose names and values alternate. */
function fieldOf(map: Reply, name: string): Reply {
  const items = itemsOf(map);
  return items.find((_, at) => at % 2 === 1 && replyText(items[at - 1]!) === name) ?? { kind: "null" };
}
