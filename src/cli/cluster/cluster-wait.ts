/** `cluster wait`: ends when the next node may stop. */
import type { Target } from "../../client/target.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { showMs } from "../../core/text/quantities.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { CATCH_UP_POLL_MS, CatchUp } from "../../core/reports/catch-up.ts";
import type { Figures } from "../../core/reports/shard-rows.ts";
import { RespClient } from "../resp/resp-client.ts";
import { askJson } from "./cluster-admin.ts";

const EXIT_TIMEOUT = 4;
const TIMER_MS_MAX = 2 ** 31 - 1;
const REPLY_TIMEOUT_MS = 10_000;
/** The least time between two lines of progress. */
const PROGRESS_MS = 2_000;

/** Returns the exit code. Throws if waiting cannot help, as after a wrong password. */
export async function waitForCluster(targets: readonly Target[], timeoutMs: number): Promise<number> {
  using probe = new Probe(targets);
  const endMs = performance.now() + timeoutMs;
  let text = "The cluster has not answered.";
  let told = { text: "", ms: Number.NEGATIVE_INFINITY };
  do {
    const { promise: timeout, resolve } = Promise.withResolvers<null>();
    // With the timeout 0 the cluster is asked once.
    using _timer =
      timeoutMs === 0
        ? null
        : setTimeout(resolve, Math.min(Math.max(1, endMs - performance.now()), TIMER_MS_MAX), null);
    const obstacles = await Promise.race([probe.obstacles(), timeout]);
    if (obstacles === null) break;
    if (obstacles.length === 0) {
      process.stdout.write("Every member is up and has caught up.\n");
      return 0;
    }
    text = visibleLines(obstacles.join(" "));
    const ms = performance.now();
    if (ms >= endMs) break;
    if (text !== told.text && ms - told.ms >= PROGRESS_MS) {
      process.stderr.write(`Waiting: ${text}\n`);
      told = { text, ms };
    }
    await Bun.sleep(CATCH_UP_POLL_MS);
  } while (performance.now() < endMs);
  process.stderr.write(`Timed out after ${showMs(timeoutMs)}, so stop no node: ${text}\n`);
  return EXIT_TIMEOUT;
}

/** Asks a cluster whose nodes may be down or starting. */
class Probe implements Disposable {
  readonly #client: RespClient;
  #catchUp = new CatchUp();

  constructor(targets: readonly Target[]) {
    this.#client = new RespClient({ targets, replyTimeoutMs: REPLY_TIMEOUT_MS });
  }

  async obstacles(mayLackUser = true): Promise<readonly string[]> {
    try {
      return this.#catchUp.obstacles(await askJson<Figures>(this.#client, "REPORT", "FIGURES"));
    } catch (cause) {
      if (!(cause instanceof EnvelopeError)) throw cause;
      // The target may be restarting, and then earlier indexes prove nothing.
      this.#catchUp = new CatchUp();
      if (cause.retry !== "never") return [`The cluster cannot be asked: ${cause.message}`];
      if (cause.code !== "BAD_CREDENTIALS" || !mayLackUser) throw cause;
      // A new cluster refuses every login until it has created its first user, which may have happened just now.
      return (await this.#isOpen())
        ? ["The cluster refuses the login, and has no first user yet."]
        : this.obstacles(false);
    }
  }

  async #isOpen(): Promise<boolean> {
    using client = new RespClient({ targets: this.#client.targets.map((target) => ({ ...target, login: null })) });
    const reply = await client.command("PING").catch(() => null);
    return reply !== null && reply.kind !== "error";
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}
