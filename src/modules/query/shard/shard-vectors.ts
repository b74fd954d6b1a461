/**
 * The vector indexes of a shard: keeps a graph for each vector field, and answers the steps of searches
 * (indexing/nearest-step.ts). It outlives the shard's generations, so a snapshot changes only the vectors that differ.
 * Every replica has graphs of its own. Shard thread.
 */
import { encodeIndexAnswer } from "../../../bridge/index-read-format.ts";
import type { NewVersion } from "../../../engine/memtable/new-version.ts";
import { PLACE } from "../../../bridge/shard-meters.ts";
import { bytesOfString, byteString } from "../../../core/bytes/bytes.ts";
import { COMPANIONS, companionId, owningBucket } from "../../../core/companions.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { stampMilliseconds } from "../../../core/stamp.ts";
import { HEAD_BYTES, partsOf } from "../../../indexing/entry-format.ts";
import type { IndexAnswers, NearestQuery } from "../../../indexing/index-reads.ts";
import type { GraphStep, NearestRequest } from "../../../indexing/nearest-step.ts";
import { Budget } from "../../../indexing/rows.ts";
import { errorResult, type Result } from "../../../record/result.ts";
import { graphFileName, isGraphFile } from "../../../engine/lsm/shard-directories.ts";
import { StoreRows } from "./store-rows.ts";
import type { Recovered } from "../../../shard/recovery.ts";
import type { ShardEnvironment, ShardOptions } from "../../../shard/shard-options.ts";
import type { GraphLink } from "./graph-protocol.ts";
import { InlineGraphs } from "./graph-thread.ts";
import { Ranking } from "./ranking.ts";
import { KEY_START, type NearKeys, ShardGraph } from "./shard-graph.ts";
import type { ReadOf } from "../../../bridge/read-request-format.ts";
import type { ShardIndex } from "../../../indexing/upkeep-format.ts";
import type { ServiceHost, ShardService } from "../../../shard/shard-module.ts";
import { ShardIndexes } from "./shard-indexes.ts";
import type { Answering, ModuleReads } from "../../../shard/module-parts.ts";

const RANKED_VISITS_PER_STEP = 2048;
/** A graph is saved only if this many times the log's reserve stays free on the disk. */
const SPARE_FACTOR = 4;

/** A search that waits for its next step. */
interface Job {
  readonly steps: Generator<void, IndexAnswers["graph" | "walk"]>;
  readonly done: (result: Result) => void;
}

export class ShardVectors implements ShardService {
  readonly reads: Pick<ModuleReads, "index"> = { index: (read, nowMs, to) => this.#answer(read, nowMs, to) };
  readonly #env: ShardEnvironment;
  readonly #options: ShardOptions;
  readonly #figures: Float64Array;
  #parts: Recovered;
  #indexes: ShardIndexes;
  #link: GraphLink | undefined;
  /** By bucket and head. */
  readonly #graphs = new Map<string, ShardGraph>();
  readonly #observed = new Set<number>();
  #ready: Job[] = [];
  /** The `changeCount` of the definitions that the graphs follow; null before the first look at them. */
  #followed: number | null = null;
  #isClosing = false;

  /** Without a link, the graphs work on the shard's own thread, in steps. */
  constructor({ parts, env, options, figures }: ServiceHost, link: GraphLink | undefined) {
    this.#indexes = parts.applier.modules.partOf(ShardIndexes);
    this.#parts = parts;
    this.#env = env;
    this.#options = options;
    this.#figures = figures;
    this.#link = link;
  }

  get dueInMs(): number {
    if (this.#ready.length > 0) return 0;
    let dueInMs = Number.POSITIVE_INFINITY;
    if (this.#graphs.size === 0) return dueInMs;
    if (this.#isClosing) return this.#areClosed ? 0 : dueInMs;
    for (const graph of this.#graphs.values()) dueInMs = Math.min(dueInMs, graph.dueInMs(this.#appliedMs));
    return dueInMs;
  }

  /** A snapshot has replaced the shard's data. */
  continueOn(parts: Recovered): void {
    this.#parts = parts;
    this.#indexes = parts.applier.modules.partOf(ShardIndexes);
    this.#observed.clear();
    this.#followed &&= -1;
    this.repaired();
  }

  repaired(): void {
    for (const graph of this.#graphs.values()) graph.markStale();
  }

  /** A step of a search may wait for the thread of the graphs. */
  #answer({ bucket, query }: ReadOf<"index">, nowMs: number, { run, finish: done }: Answering): void {
    if (query.kind !== "graph" && query.kind !== "walk") {
      const withRoom = (index: ShardIndex) => ({ ...index, isFull: this.#isFull(bucket, index.definition.number) });
      return run(() => {
        const answer = this.#indexes.answer(bucket, query, nowMs);
        return encodeIndexAnswer(Array.isArray(answer) ? answer.map(withRoom) : answer, query);
      });
    }
    this.#follow();
    const job: Job = { steps: this.#search(bucket, query, nowMs, () => this.#ready.push(job)), done };
    this.#run(job);
  }

  /** Whether the vectors of an index do not fit into memory. */
  #isFull(bucket: number, number: number): boolean {
    const isOwn = ({ place }: ShardGraph): boolean => place.bucket === bucket && place.part.index.number === number;
    return this.#graphs.values().some((graph) => graph.figures.isFull && isOwn(graph));
  }

  /** Continues the searches whose candidates have arrived. */
  resume(): void {
    if (this.#ready.length === 0) return;
    const jobs = this.#ready;
    this.#ready = [];
    for (const job of jobs) this.#run(job);
  }

  /**
   * One step in the background. True if there is more to do. Graphs are opened only when the shard has applied its log,
   * because a comparison with an earlier state would delete vectors of the saved graph.
   */
  step(hasAppliedLog: boolean): boolean {
    if (hasAppliedLog || this.#followed !== null) this.#follow();
    this.resume();
    if (this.#graphs.size === 0) return this.#ready.length > 0;
    const appliedMs = this.#appliedMs;
    const due = this.#isClosing ? undefined : this.#graphs.values().find((graph) => graph.dueInMs(appliedMs) === 0);
    const { store } = this.#parts;
    const damage = due?.compare(new StoreRows(store, due.place.bucket, appliedMs, store.beginStep()));
    if (damage instanceof EnvelopeError) this.#parts.quarantine.note(damage);
    const isLinking = this.#link!.step();
    this.#link!.flush();
    this.#publish();
    return isLinking || this.dueInMs === 0;
  }

  /** Closes the graphs. True when that is done; until then, call it again. */
  close(hasFailed: boolean): boolean {
    if (!this.#isClosing) for (const graph of this.#graphs.values()) graph.close(hasFailed ? "keep" : "save");
    this.#isClosing = true;
    if (this.#areClosed) this.#graphs.clear();
    return this.#graphs.size === 0;
  }

  get #areClosed(): boolean {
    return this.#graphs.values().every(({ isClosed }) => isClosed);
  }

  /** No later read finds a key that has expired by this time. */
  get #appliedMs(): number {
    return stampMilliseconds(this.#parts.applier.stampHigh, this.#parts.applier.stampLow);
  }

  #publish(): void {
    const figures = this.#figures;
    figures.fill(0, PLACE.vectorBytes, PLACE.vectorGraphsFull + 1);
    for (const { figures: own } of this.#graphs.values()) {
      figures[PLACE.vectorBytes]! += own.byteCount;
      figures[PLACE.vectorCount]! += own.vectorCount;
      figures[PLACE.vectorBacklog]! += own.backlog;
      figures[PLACE.vectorGraphsFull]! += Number(own.isFull);
    }
  }

  // ---- definitions and changes -----------------------------------------------------------------------------------

  /** Opens the graphs of new vector fields, and closes those of dropped ones. */
  #follow(): void {
    const indexes = this.#indexes;
    if (this.#followed === indexes.changeCount || this.#isClosing) return;
    const wanted = new Map<string, ShardGraph["place"]>();
    const { shard, directory, tree } = this.#options;
    for (const [bucket, ofBucket] of indexes.live) {
      for (const part of ofBucket.flatMap(({ definition }) => partsOf(definition))) {
        if (part.fields[0]!.type !== "vector") continue;
        const path = `${directory}/${graphFileName(bucket, part.index.number, part.head.charCodeAt(HEAD_BYTES - 1))}`;
        wanted.set(bucket + part.head, {
          shard,
          bucket,
          part,
          path,
          spareBytes: SPARE_FACTOR * (tree.spareBytes ?? 0),
        });
      }
    }
    if (this.#followed === null) this.#removeFilesExcept([...wanted.values()].map(({ path }) => path));
    this.#followed = indexes.changeCount;
    for (const [name, graph] of this.#graphs) {
      if (wanted.has(name)) continue;
      graph.close("remove");
      this.#graphs.delete(name);
    }
    for (const [name, place] of wanted) {
      this.#link ??= new InlineGraphs(this.#env, this.#options.graphs);
      if (!this.#graphs.has(name)) this.#graphs.set(name, new ShardGraph(this.#env, this.#link, place));
      if (!this.#observed.has(place.bucket))
        this.#parts.store.observe(companionId(COMPANIONS.index, place.bucket), this.#observer);
      this.#observed.add(place.bucket);
    }
    this.#publish();
  }

  /** A crash may have left an unfinished file, or that of a dropped index. */
  #removeFilesExcept(kept: readonly string[]): void {
    const { disk, log } = this.#env;
    const { directory, shard } = this.#options;
    const failure = caught(() => {
      const paths = disk.list(directory).flatMap((name) => (isGraphFile(name) ? `${directory}/${name}` : []));
      for (const path of paths) if (!kept.includes(path)) disk.remove(path);
    });
    if (failure instanceof EnvelopeError)
      log.warn("the graph of a vector index could not be loaded or saved", { shard, error: failure.message });
  }

  readonly #observer = {
    written: (version: NewVersion): void => {
      const { bucket, keyBytes, keyStart, keyEnd, expiryMs } = version;
      const graph = this.#graphs.get(owningBucket(bucket) + byteString(keyBytes, keyStart, keyStart + HEAD_BYTES));
      graph?.put(keyBytes.subarray(keyStart + KEY_START, keyEnd), version.copyValue(), expiryMs);
    },
  };

  // ---- searches --------------------------------------------------------------------------------------------------

  /** Damage fails only the search that meets it. */
  #run({ steps, done }: Job): void {
    const next = caught(() => steps.next());
    if (next instanceof EnvelopeError) {
      this.#parts.quarantine.note(next);
      done(errorResult(next.code, next.message));
    } else if (next.done === true) done(encodeIndexAnswer(next.value));
  }

  /** Each `yield` waits for a call of `wake`. */
  *#search(bucket: number, query: NearestQuery, nowMs: number, wake: () => void): Job["steps"] {
    const { terms } = query;
    const unready = () => this.#indexes.unready(bucket, terms.number);
    const rows = () =>
      new StoreRows(this.#parts.store, bucket, Math.max(nowMs, this.#appliedMs), this.#parts.store.beginStep());
    const graph = this.#graphs.get(bucket + terms.head);
    if (unready() !== null || graph === undefined) return unready() ?? { unready: "absent" };
    const ranking = new Ranking(terms, graph.place.part.fields[0]!);
    if (query.kind === "walk")
      return this.#indexes.unready(bucket, query.step.number) ?? ranking.walk(rows(), query.step);
    const near = yield* candidates(graph, ranking.vector, { ...terms, ...query.step }, wake);
    if (near === null) return { hits: null, isUsable: false };
    for (let at = 0; ; ) {
      // The index may have been dropped meanwhile, and its entries removed.
      if (unready() !== null) return unready()!;
      this.#parts.store.writeOpen();
      const [budget, present] = [new Budget(RANKED_VISITS_PER_STEP), rows()];
      for (; at < near.keys.length && budget.left-- > 0 && !present.isStepOver(); at++) {
        // Expiry is not a write, so the graph has not heard of it.
        if (!ranking.consider(present, near.keys[at]!, budget)) graph.put(bytesOfString(near.keys[at]!), null, 0);
      }
      if (at === near.keys.length) break;
      wake();
      yield;
    }
    // If candidates have failed the filter or have changed, a vector that is no candidate may be among the best.
    const farthest = ranking.hits[terms.k - 1]?.[0] ?? terms.radius ?? Number.POSITIVE_INFINITY;
    return { hits: farthest <= near.reach ? ranking.hits : null, isUsable: true };
  }
}

function* candidates(
  graph: ShardGraph,
  vector: Uint8Array,
  { candidateCount, efSearch, testsPrefixes, prefixes }: NearestRequest & GraphStep,
  wake: () => void,
): Generator<void, NearKeys | null> {
  let found: NearKeys | null = null;
  const order = {
    vector,
    k: candidateCount,
    ef: efSearch,
    prefixes: testsPrefixes ? prefixes.map(bytesOfString) : null,
  };
  graph.search(order, (near) => {
    found = near;
    wake();
  });
  yield;
  return found;
}
