/**
 * Measures one cell or lasting load. Each has a new cluster, so its figures do not depend on those that ran before it.
 */
import { type SimulatedPeer, SYNC_MS } from "../server/resp/simulated-ports.ts";
import { type Cell, CLIENTS, type Cost, figureText, SET_UPS } from "./cells.ts";
import { startCounting } from "./counters.ts";
import { type Course, type Lasting, LASTING_MS } from "./lasting.ts";
import { BUCKET, COUNT, type Exchange, type Load, LOADS, type Turn } from "./loads.ts";
import { SimulatedClients } from "./simulated-clients.ts";
import { SteadyCluster } from "./steady-cluster.ts";

/** The number of requests of each client. A crowd makes fewer, to save time. */
const ROUNDS = { usual: 8, crowd: 3 };
const HEAVY_ROUNDS = { usual: 2, crowd: 1 };
/** A client of a lasting load sends at most one request in this time, which bounds the work for a fast load. */
const REQUEST_GAP_MS = 100;
const MEASURING_LINKS_MS = 1000;
/** The rates leave out the start, in which the requests that meet no queue yet would inflate the first third. */
const LEAD_IN_MS = 1000;

/** Makes one request, and returns the values of the shared counter that it got. */
type Requester = (turn: Turn, attempted: () => void) => Promise<number[]>;

/** A new cluster on which the clients of a load are connected. */
class Trial implements Disposable {
  readonly cluster: SteadyCluster;
  /** The requests that have been sent. */
  readonly turns: Turn[] = [];
  /** The runs of the functions of typed clients. */
  attemptCount = 0;
  readonly #load: Load;
  readonly #clients: SimulatedClients;
  readonly #counts: number[] = [];
  /** The writes beside the requests. */
  readonly #besides: Promise<unknown>[] = [];
  #checker: SimulatedPeer;
  #requesters: Requester[] = [];

  constructor(setUp: string, load: Load) {
    this.cluster = new SteadyCluster(SET_UPS[setUp]);
    this.#clients = new SimulatedClients(this.cluster);
    this.#load = load;
  }

  async connect(place: Cell["place"], clientCount: number): Promise<void> {
    const { cluster } = this;
    const { buckets = [], unique, before = [] } = this.#load;
    for (const name of [BUCKET, ...buckets]) cluster.createBucket(name);
    if (unique !== undefined) cluster.createUniqueIndex(BUCKET, unique);
    this.#checker = cluster.client(place, BUCKET);
    this.#ask([["SET first 1", "OK"], ...before]);
    const open = () => connectionOf(this.#load, place, cluster, this.#clients, this.#besides);
    const shared = place === "one connection" ? open() : null;
    const connecting = Array.from({ length: clientCount }, async () => (await (shared ?? open()))());
    this.#requesters = await this.#clients.finish(Promise.all(connecting));
  }

  /**
   * Runs `work` for all clients at once. It gets a function that makes the client's next request. The first request
   * with `isMidway` is singled out.
   */
  async run(work: (request: (isMidway: boolean) => Promise<void>) => Promise<void>): Promise<void> {
    let midwayCount = 0;
    const attempted = (): void => {
      this.attemptCount += 1;
    };
    const working = this.#requesters.map((requester, client) => {
      let round = 0;
      return work(async (isMidway) => {
        const isSingledOut = isMidway && midwayCount++ === 0;
        const turn = { client, round, serial: this.turns.length, key: `k${client}:${round++}`, isSingledOut };
        this.turns.push(turn);
        this.#counts.push(...(await requester(turn, attempted)));
      });
    });
    await this.#clients.finish(Promise.all(working));
  }

  async endBesides(): Promise<void> {
    if (this.#besides.length > 0) await this.#clients.finish(Promise.all(this.#besides));
  }

  /** Throws unless each request has taken effect once. */
  check(): void {
    if (this.#counts.sort((a, b) => a - b).some((count, i) => count !== i + 1))
      throw new Error("the shared counter has skipped or repeated a value");
    this.#ask(this.#load.after(this.turns));
  }

  [Symbol.dispose](): void {
    this.#clients[Symbol.dispose]();
  }

  #ask(exchanges: readonly Exchange[]): void {
    for (const exchange of exchanges) countsIn(this.#checker.ask(exchange[0]), exchange);
  }
}

/** Rejects if a reply is wrong. */
export async function measure(cell: Cell, load: Load = LOADS[cell.load]): Promise<Cost> {
  using trial = new Trial(cell.setUp, load);
  const { cluster, turns } = trial;
  await trial.connect(cell.place, cell.clients);
  // A compaction of the earlier tables would otherwise count as a cost of the load.
  cluster.maintain("compact");

  using counters = startCounting();
  const { usual, crowd } = load.isHeavy ? HEAVY_ROUNDS : ROUNDS;
  const rounds = cell.clients > CLIENTS ? (load.crowdRounds ?? crowd) : (load.rounds ?? usual);
  const startMs = cluster.scheduler.nowMs;
  await trial.run(async (request) => {
    for (let round = 0; round < rounds; round++) await request(round > 0);
  });
  const elapsedMs = cluster.scheduler.nowMs - startMs;
  await trial.endBesides();
  cluster.maintain("flush");
  const cost = {
    waits: Number(figureText("waits", elapsedMs / SYNC_MS / rounds)),
    runs: Number(figureText("runs", (counters.runs + trial.attemptCount) / turns.length)),
    bytes: Number(figureText("bytes", counters.bytes / cluster.running.length / turns.length)),
    requests: counters.requests / turns.length,
  };
  trial.check();
  return cost;
}

/** Runs a load through all nodes for LASTING_MS. Rejects if the data is wrong although no request has failed. */
export async function measureCourse(lasting: Lasting, load: Load = LOADS[lasting.load]): Promise<Course> {
  using trial = new Trial(lasting.setUp, load);
  const { cluster } = trial;
  await trial.connect(lasting.place, lasting.clients);
  cluster.setDelays(lasting.delays);
  cluster.settle(MEASURING_LINKS_MS);

  const startMs = cluster.scheduler.nowMs + LEAD_IN_MS;
  const elapsedMs = (): number => cluster.scheduler.nowMs - startMs;
  const answeredMs: number[] = [];
  const errors: string[] = [];
  await trial.run(async (request) => {
    while (elapsedMs() < LASTING_MS) {
      const dueMs = elapsedMs() + REQUEST_GAP_MS;
      await request(elapsedMs() > LASTING_MS / 3).then(
        () => answeredMs.push(elapsedMs()),
        (cause) => errors.push(String(cause)),
      );
      if (elapsedMs() < dueMs) await new Promise((resume) => setTimeout(resume, dueMs - elapsedMs()));
    }
  });
  cluster.setDelays({});
  if (errors.length === 0) trial.check();
  const thirdMs = LASTING_MS / 3;
  const countIn = (third: number): number => answeredMs.filter((ms) => Math.floor(ms / thirdMs) === third).length;
  const rates = [0, 1, 2].map((third) => (1000 * countIn(third)) / thirdMs);
  return { rates, errorCount: errors.length, firstError: errors[0] };
}

/** Opens a connection. Returns a function that adds a client to it. */
async function connectionOf(
  load: Load,
  place: Cell["place"],
  cluster: SteadyCluster,
  clients: SimulatedClients,
  besides: Promise<unknown>[],
): Promise<() => Requester> {
  if ("call" in load) {
    const db = await clients.connect(cluster.nodeAt(place));
    // The first write of a client opens its session, and its first transaction gets the permit for the bucket.
    await db.transaction((tx) => tx.bucket(BUCKET).put("first", 1));
    return () => async (turn, attempted) => {
      if (load.beside !== undefined) besides.push(load.beside(db, turn));
      const count = await load.call(db, turn, attempted);
      return count === undefined ? [] : [count];
    };
  }
  const sender = () => {
    const send = clients.senderOf(cluster.client(place, BUCKET));
    return async (exchanges: readonly Exchange[]): Promise<number[]> => {
      const replies = await send(exchanges.map(([command]) => command));
      return exchanges.flatMap((exchange, i) => countsIn(replies[i], exchange));
    };
  };
  const { pipeline, blocked } = load;
  const send = sender();
  return () => {
    if (blocked === undefined) return (turn) => send(pipeline(turn));
    const block = sender();
    return async (turn) => (await Promise.all([block([blocked]), send(pipeline(turn))])).flat();
  };
}

/** Checks a reply, and returns its values of the shared counter. */
function countsIn(reply: string, [command, expected]: Exchange): number[] {
  const words = reply.split(" ");
  const expectedWords = expected.split(" ");
  const isError = /^[A-Z]{3,} \D/.test(reply);
  const matches = (word: string, i: number): boolean => (word === COUNT ? /^\d+$/.test(words[i]) : word === words[i]);
  if (!expectedWords.every(matches) || (!isError && words.length !== expectedWords.length))
    throw new Error(`${command.slice(0, 80)} got "${reply.slice(0, 200)}" instead of "${expected.slice(0, 80)}"`);
  return words.filter((_, i) => expectedWords[i] === COUNT).map(Number);
}
