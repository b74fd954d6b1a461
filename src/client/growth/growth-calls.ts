/** Implements the calls of growth-types.ts. A request only orders the work, and the client then polls for its end. */
import { captured } from "../captured.ts";
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { type GrowthPlan, type GrowthProgress, outcomeIn } from "../../core/reports/growth-report.ts";
import { checkedText } from "../codec.ts";
import type { CallOptions } from "../entry-types.ts";
import { errorOf, InvalidArgumentError } from "../errors.ts";
import { checkOptions } from "../known-options.ts";
import { type PlainRequest, plainCall, type RetryingCaller } from "../transport/retrying-caller.ts";
import { lastError } from "../transport/retry-policy.ts";
import type { Destination, GrowOptions, Growth, PlanOptions } from "./growth-types.ts";

const FIRST_POLL_MS = 10;
const POLL_MS_MAX = 250;

export class GrowthCalls implements Growth {
  readonly #caller: RetryingCaller;

  constructor(caller: RetryingCaller) {
    this.#caller = caller;
  }

  async plan(shardCount: number, options: PlanOptions = {}): Promise<GrowthPlan> {
    checkOptions("growth.plan", options);
    return this.#document({ type: "planGrowth", ...growthFields(shardCount, options) }, options);
  }

  async status(options: CallOptions = {}): Promise<GrowthProgress> {
    checkOptions("call", options);
    return this.#document({ type: "growthStatus" }, options);
  }

  cancel(options: CallOptions = {}): Promise<boolean> {
    return this.#cancel({ type: "cancelGrowth" }, options);
  }

  async grow(shardCount: number, options: GrowOptions): Promise<void> {
    checkOptions("grow", options);
    const request = { type: "startGrowth", ...growthFields(shardCount, options) } as const;
    await this.#complete(request, `the growth to ${shardCount} shards`, captured(options));
  }

  async move(name: string, to: Destination, options: GrowOptions): Promise<void> {
    checkOptions("grow", options);
    const common = { bucket: checkedText(name), ...placeOf(to), forgetPast: options.forgetPast === true };
    await this.#complete({ type: "moveBucket", ...common }, `the move of '${name}'`, captured(options));
  }

  async cancelMove(name: string, options: CallOptions): Promise<boolean> {
    return this.#cancel({ type: "cancelMove", bucket: checkedText(name) }, options);
  }

  async #cancel(request: PlainRequest, options: CallOptions): Promise<boolean> {
    checkOptions("call", options);
    return (await this.#caller.perform(plainCall("admin", request), options, ["flag"])).value;
  }

  async #document<Document>(request: PlainRequest, options: CallOptions): Promise<Document> {
    return JSON.parse(text((await this.#caller.perform(plainCall("read", request), options, ["document"])).json));
  }

  async #complete(order: PlainRequest, subject: string, options: GrowOptions): Promise<void> {
    const ticket = await this.#order(order, options);
    for (let pauseMs = FIRST_POLL_MS; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const progress = await this.#document<GrowthProgress>({ type: "growthStatus" }, options).catch((cause) => {
        if (!(cause instanceof EnvelopeError)) throw cause;
        const message = `${subject} continues, but this call no longer waits for it (${cause.message})`;
        throw errorOf(cause.code, message, "unknown", cause.code === "CANCELLED" ? cause.cause : cause);
      });
      options.onProgress?.(progress);
      const outcome = outcomeIn(progress, ticket);
      if (outcome === "unknown") throw errorOf("UNKNOWN_OUTCOME", `${subject} has ended, but its outcome is forgotten`);
      if (outcome !== "open" && outcome.failure === null) return;
      if (outcome !== "open") throw errorOf("CONFLICT", `${subject} was not completed: ${outcome.failure}`);
      // This timer also keeps the process of an embedded database alive.
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  /** Returns the ticket. An order whose answer is lost is sent again, because an equal one joins it. */
  async #order(request: PlainRequest, options: CallOptions): Promise<number> {
    const send = () => this.#caller.perform(plainCall("admin", request), options, ["integer"]);
    const { value } = await send().catch((doubt: unknown) => {
      if (!(doubt instanceof EnvelopeError) || doubt.code !== "UNKNOWN_OUTCOME") throw doubt;
      return send().catch((cause: unknown) => {
        throw cause instanceof EnvelopeError ? lastError(cause, doubt) : cause;
      });
    });
    return Number(value);
  }
}

function growthFields(shardCount: number, { forgetPast }: PlanOptions) {
  if (!Number.isSafeInteger(shardCount) || shardCount < 1)
    throw new InvalidArgumentError("the number of shards is a whole number from 1");
  return { shardCount, forgetPast: forgetPast === true };
}

function placeOf(to: Destination): { readonly to: "shard" | "spread" | "slots"; readonly shard: number } {
  if (to === "spread" || to === "slots") return { to, shard: 0 };
  if (Number.isSafeInteger(to?.shard) && to.shard >= 0)
    return { to: "shard", shard: checkOptions("the target of a move", to).shard };
  throw new InvalidArgumentError('a bucket moves to { shard: number }, "spread" or "slots"');
}
