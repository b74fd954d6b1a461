/**
 * The clients of the weather `collections`: teams that share collections (rounds.ts), producers with their waiters
 * (queues.ts), and one that leaves garbage. They use a spread bucket and a single one.
 *
 * At any time, every head in a replica must reach its pages. After the faults, all replicas must have the same heads
 * and pages, and the collector must free all other pages.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { CommandType } from "../../record/command-format.ts";
import { openPort } from "../bank/sim-port.ts";
import { atNode, IDLE, write, writing } from "../requests.ts";
import type { SimNode } from "../sim-node.ts";
import { createBucket, type Pace, type Task, type Tasks, thenOnce } from "../tasks.ts";
import { CommandSender } from "./calls.ts";
import { changeHashes, verifyHashes } from "./indexed-hashes.ts";
import { Queues } from "./queues.ts";
import { type Survey, surveyPages } from "./replica-pages.ts";
import { SharedCollections } from "./rounds.ts";

/** divergence.ts changes a value in the spread bucket, and its repair replaces all pages while they are in use. */
const [SPREAD, SINGLE] = ["9", "heap"];
const BUCKETS = [SPREAD, SINGLE];
const ALONE = { teams: [0, 1], producerCount: 3, calmQueueCount: 8 };
const CROWDED = { teams: [0], producerCount: 2, calmQueueCount: 1 };
const SURVEY_MS = 300;
const VERIFY_MS = 100;
const COLLECTION_MS = 15_000;
const LITTER_PADDING = "~".repeat(900);

export class CollectionClients {
  readonly rounds: SharedCollections;
  readonly #queues: Queues;
  readonly #tasks: Tasks;
  readonly #nodes: readonly SimNode[];
  readonly #pace: Pace;

  constructor(tasks: Tasks, nodes: readonly SimNode[]) {
    this.#tasks = tasks;
    this.#nodes = nodes;
    this.rounds = new SharedCollections(tasks, BUCKETS);
    this.#queues = new Queues(tasks, BUCKETS, (node) => nodes.some(({ coordinator }) => coordinator === node));
    this.#pace = {
      giveUpMs: 700,
      delayMs: (node, previous) => {
        if (node !== undefined) openPort(node, tasks);
        return tasks.random.fraction() * (previous.kind === "error" ? 60 : this.#queues.isOver ? 2 : 20);
      },
      isDeferred: true,
    };
    tasks.start("collections", [this.#setUp()]);
  }

  /** Adds hashes with an index to the spread bucket. */
  indexHashes(): void {
    this.#tasks.start("collections", [changeHashes(this.#tasks, SPREAD)], this.#pace);
    this.#tasks.start("collections", [verifyHashes(this.#tasks, SPREAD)], { ...this.#pace, delayMs: () => VERIFY_MS });
  }

  *#setUp(): Task {
    yield* createBucket(SINGLE, { placement: "single" });
    const { teams, producerCount, calmQueueCount } = this.#tasks.isCrowded ? CROWDED : ALONE;
    const players = teams.flatMap((team) => [false, false, true].map((isReader) => this.rounds.client(team, isReader)));
    const producers = Array.from({ length: producerCount }, () => this.#queues.producer(calmQueueCount));
    const tasks = [...thenOnce(players, this.rounds.judge()), ...thenOnce(producers, this.#queues.judge())];
    this.#tasks.start("collections", [...tasks, this.#litter()], this.#pace);
    this.#tasks.start("collections", [this.#inspect()], { ...this.#pace, delayMs: () => SURVEY_MS });
  }

  /** Fills lists, and lets them expire, overwrites or renames them. Some are saved just before their expiry. */
  *#litter(): Task {
    const { random } = this.#tasks;
    const sender = new CommandSender(this.#tasks);
    for (let count = 0; !this.#tasks.isClosing; count++) {
      const someKey = (): string => `litter${(count >> 1) + random.below(3)}`;
      const [key, lifeMs] = [someKey(), random.between(1, 60)];
      const expire = (ms: number) =>
        atNode((node) => write(SPREAD, writing(CommandType.expire, utf8(key), undefined, ms && node.wallMs() + ms)));
      yield* sender.send(SPREAD, [["rpush", key, "~", "~", "~", "~", "~"]], LITTER_PADDING);
      if (random.chance(0.2)) yield* sender.send(SPREAD, [["rename", key, someKey()]]);
      else if (random.chance(0.1)) yield write(SPREAD, writing(CommandType.put, utf8(key), utf8(`litter ${count}`)));
      if (count % 12 === 3) yield* leaveTrash(sender, `trash${count}`);
      yield expire(lifeMs);
      if (random.chance(0.5)) yield expire(random.pick([lifeMs, 1000, 1500, 86_400_000_000]));
    }
  }

  *#inspect(): Task {
    while (!this.#tasks.isClosing) {
      yield IDLE;
      this.#surveys(this.#tasks.random.pick(this.#nodes));
    }
  }

  /** By shard. Null if the node has no replica, or cannot read it now. A fault becomes a violation. */
  #surveys(node: SimNode): (Survey | null)[] {
    const { coordinator } = node;
    if (coordinator === null) return [];
    // A node without a replica of the catalog hears late of a move.
    const known = this.#nodes.flatMap((one) => one.coordinator?.buckets.list() ?? []);
    const newestId = (bucket: string): number =>
      Math.max(0, ...known.map(({ name, id }) => (name === bucket ? id : 0)));
    const ids = BUCKETS.map(newestId).filter((id) => id !== 0);
    return coordinator.status.shards().map(({ shard, appliedIndex }) => {
      const survey = appliedIndex === 0 ? null : node.read(shard, (reader) => surveyPages(reader, ids));
      if (survey?.fault) this.#tasks.violations.push(`in shard ${shard} of ${node.name}, ${survey.fault}`);
      return survey;
    });
  }

  /** Call it when the cluster is at rest. `advance` lets time pass, and returns false after a violation. */
  judgePages(advance: (ms: number) => boolean): void {
    const { violations } = this.#tasks;
    for (let ms = 0; ; ms += SURVEY_MS) {
      const all = this.#nodes.filter(({ isRetired }) => !isRetired).map((node) => this.#surveys(node));
      const isClean = all.flat().every((survey) => !survey?.garbageCount);
      const differs = (survey: Survey | null, shard: number): boolean =>
        survey !== null && all.some((other) => (other[shard] ?? survey).checksum !== survey.checksum);
      const differing = all.flatMap((surveys) => surveys.flatMap((one, shard) => (differs(one, shard) ? [shard] : [])));
      // The collector still writes, so a replica may be one step behind the others.
      if (differing.some((shard) => this.#isEven(shard) || ms > COLLECTION_MS))
        violations.push("replicas have different heads or pages");
      else if (!isClean && ms > COLLECTION_MS) violations.push(`garbage is not collected: ${JSON.stringify(all)}`);
      const isOver = isClean && differing.length === 0;
      if (!advance(isOver ? 0 : SURVEY_MS) || isOver) return;
    }
  }

  /** Whether all replicas of the shard have applied the same entries. */
  #isEven(shard: number): boolean {
    const staying = this.#nodes.filter(({ isRetired }) => !isRetired);
    const indexes = staying.map(({ coordinator }) => coordinator?.status.shards()[shard]?.appliedIndex ?? 0);
    return new Set(indexes.filter((index) => index !== 0)).size === 1;
  }
}

/** The long name of a group is in the key of each pending entry, so a few of them make a tall tree. */
function* leaveTrash(sender: CommandSender, key: string): Task {
  const add = ["xadd", key, "*", "f", "v"];
  const read = ["xreadgroup", "group", "~", "c", "streams", key, ">"];
  for (const commands of [
    [["xgroup|create", "create", key, "~", "0", "mkstream"]],
    [add, add, add, read],
    [add, add, read],
    [["xgroup|destroy", "destroy", key, "~"]],
  ])
    yield* sender.send(SPREAD, commands, LITTER_PADDING);
}
