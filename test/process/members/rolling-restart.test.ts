/**
 * Three nodes are restarted one by one as a supervisor does it, by SIGTERM, without a transfer of leadership before. Clients
 * of the other nodes, whose calls the leaders carry out, notice nothing. Nor does the TypeScript client, which stays on all nodes.
 */
import { afterEach, expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { replyText } from "../../../src/cli/resp/reply.ts";
import { scaled } from "../../scale.ts";
import { MAIN, TestCluster } from "../test-cluster.ts";

const CLIENTS_PER_NODE = 4;
/** Commands that each of them has under way at a time. */
const PIPELINED = 8;
/** Of all clients together, between two restarts. */
const CALLS = scaled(2_000);
/** Clients that never pause would take the processor from the node that starts. */
const PAUSE_MS = 20;
const TEST_MS_MAX = 120_000;

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

test(
  "three nodes are restarted one by one under load, leaders too, and no call fails",
  async () => {
    const running = await TestCluster.start({ nodes: 3, shards: 2, workers: 1 });
    cluster = running;
    const load = new Load(running);
    const waiting = new Set(running.nodes);
    while (waiting.size > 0) {
      await load.pass(CALLS);
      // Leaders go first.
      const leaders = [await running.leader(0), await running.leader(1)];
      const node = [...leaders, ...waiting].find((one) => waiting.has(one));
      waiting.delete(node);
      await load.leave(node);
      await running.replace(node, MAIN);
      load.enter(node);
    }
    await load.pass(CALLS);
    await load.finish();
  },
  TEST_MS_MAX,
);

/** Clients that count. Those of a node leave it before it ends, as behind a load balancer that drains it. */
class Load {
  readonly #cluster: TestCluster;
  readonly #clients = new Map<number, { isLeaving: boolean; readonly done: Promise<unknown> }>();
  readonly #counts = new Map<string, number>();
  readonly #failures: string[] = [];
  readonly #staying: Promise<void>;
  #callCount = 0;
  #isOver = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    for (const node of cluster.nodes) this.enter(node);
    this.#staying = this.#stay();
  }

  enter(node: number): void {
    const state = { isLeaving: false, done: Promise.resolve<unknown>(null) };
    state.done = Promise.all(Array.from({ length: CLIENTS_PER_NODE }, (_, i) => this.#run(node, i, state)));
    this.#clients.set(node, state);
  }

  async leave(node: number): Promise<void> {
    const state = this.#clients.get(node);
    if (state === undefined) return;
    state.isLeaving = true;
    await state.done;
  }

  /** Lets so many more calls end. */
  async pass(count: number): Promise<void> {
    const until = this.#callCount + count;
    while (this.#callCount < until && this.#failures.length === 0) await Bun.sleep(5);
  }

  /** Every acknowledged write is there, once. */
  async finish(): Promise<void> {
    for (const node of this.#cluster.nodes) await this.leave(node);
    this.#isOver = true;
    await this.#staying;
    expect(this.#failures).toEqual([]);
    const client = await this.#cluster.client([0]);
    for (const [key, count] of this.#counts) expect(replyText(await client.command("GET", key))).toBe(String(count));
    client.close();
  }

  /** No one tells this client of a restart. */
  async #stay(): Promise<void> {
    const database = await connect({ nodes: this.#cluster.targets.split(","), timeoutMs: 30_000 });
    const count = async (key: string): Promise<void> => {
      for (let expected = 1; !this.#isOver && this.#failures.length === 0; expected++) {
        const said = await database.bucket("0").increment(key).then(String, String);
        if (said !== String(expected)) this.#failures.push(`${key}: ${said} instead of ${expected}`);
        this.#counts.set(key, expected);
        await Bun.sleep(PAUSE_MS);
      }
    };
    await Promise.all(Array.from({ length: PIPELINED }, (_, i) => count(`stays-${i}`)));
    await database.close();
  }

  async #run(node: number, number: number, state: { readonly isLeaving: boolean }): Promise<void> {
    const client = await this.#cluster.client([node]);
    const keys = Array.from({ length: PIPELINED }, (_, i) => `n${node}-${number}-${i}`);
    while (!state.isLeaving && this.#failures.length === 0) {
      const calls = keys.flatMap((key) => [client.command("INCR", key), client.command("GET", key)]);
      const replies = (await Promise.all(calls)).map((reply) =>
        reply.kind === "error" ? reply.message : replyText(reply),
      );
      for (const [i, key] of keys.entries()) {
        const count = (this.#counts.get(key) ?? 0) + 1;
        this.#counts.set(key, count);
        const said = replies.slice(2 * i, 2 * i + 2);
        if (said.some((text) => text !== String(count))) this.#failures.push(`${key}: ${said} instead of ${count}`);
      }
      this.#callCount += calls.length;
      await Bun.sleep(PAUSE_MS);
    }
    client.close();
  }
}
