/**
 * Changes the ring through the catalog. The leader of shard 0 follows the members, and ends each phase of a move when
 * all holders report their sweep. Every layout names its predecessor's number, so a former leader can do no harm. Main
 * thread only.
 */
import { EMPTY_BYTES, utf8 } from "../../../core/bytes/bytes.ts";
import { CATALOG_SHARD } from "../../../core/ids.ts";
import { QUORUM_TOPIC, type QuorumFigures, UNCONFIRMED_RISK } from "../../../core/reports/quorum-report.ts";
import { awaited, catching, runCatching, type Waiting } from "../../../core/waiting.ts";
import { CommandType } from "../../../record/command-format.ts";
import { type Done, errorResult, isError, OK, type Result } from "../../../record/result.ts";
import type { MemberRecord } from "../../../record/system/member-format.ts";
import { decodeRing, encodeRingPart, type Layout, RING_KEY } from "../../../record/system/ring-format.ts";
import { catalogCommand, type SystemAccess } from "../../../cluster/catalog/system-access.ts";
import { firstLayout, layoutAfterSweeps, layoutForMembers } from "./layouts.ts";
import { pause, type QuorumHost } from "./quorum-host.ts";

const ASK_AGAIN_MS = 10;
const SETTINGS_RISK = "A node that is cut off goes by the earlier settings until it is connected again.";

export class RingKeeper {
  readonly #node: QuorumHost;
  readonly #system: SystemAccess;
  #isBusy = false;
  #isFetching = false;

  constructor(node: QuorumHost, system: SystemAccess) {
    this.#node = node;
    this.#system = system;
  }

  /** Creates the ring unless it exists. */
  *found(): Waiting {
    const { ring, members, identity } = this.#node;
    if (ring.current === null) yield* catching(this.#propose(firstLayout(members.list(), identity.nodeId)), "CONFLICT");
  }

  /** Reads the ring from the catalog, unless that is under way. */
  fetch(): void {
    if (this.#isFetching) return;
    this.#isFetching = true;
    this.#read(() => {
      this.#isFetching = false;
    });
  }

  /**
   * Called after a change of a quorum bucket. Waits until all connected members serve the catalog's ring. Returns
   * ok, or UNKNOWN_OUTCOME with the names of the members that have not confirmed it. These are logged too.
   */
  *spread(bucket: string, discardsKeys: boolean): Waiting<Result> {
    const { log } = this.#node.environment;
    const missing = yield* this.#spreading();
    if (missing.length === 0) return OK;
    const nodes = missing.join(", ");
    const risk = discardsKeys ? UNCONFIRMED_RISK : SETTINGS_RISK;
    log.warn("some nodes have not confirmed a change of a quorum bucket", { bucket, nodes, risk });
    return unconfirmed(nodes);
  }

  /** Whether a leaving member must stay, because it may have keys that their new owners lack. */
  awaits({ id, forced }: MemberRecord): boolean {
    const ring = this.#node.ring.current;
    return ring !== null && ring.buckets.size > 0 && forced !== true && ring.layout.holders.includes(id);
  }

  /** Called regularly on the leader of shard 0. */
  tick(): void {
    const { ring, members } = this.#node;
    if (ring.current === null || this.#isBusy || members.version === 0) return;
    this.#isBusy = true;
    runCatching(this.#advance(ring.current.layout), () => {
      this.#isBusy = false;
    });
  }

  /** Proposes the next layout if the members have changed, or if all holders have finished their sweeps. */
  *#advance(layout: Layout): Waiting {
    const { members, questions } = this.#node;
    const next = layoutForMembers(layout, members.list());
    if (next !== null) return yield* this.#propose(next);
    if (layout.phase === "settled") return;
    const nodes = yield* questions.survey<QuorumFigures>(QUORUM_TOPIC);
    const swept = nodes.filter(({ report }) => report?.sweptLayout === layout.number).map(({ name }) => name);
    const isSwept = layout.holders.every((id) => swept.includes(members.nameOf(id) ?? ""));
    if (isSwept) yield* this.#propose(layoutAfterSweeps(layout));
  }

  /** Returns the names of those that have not confirmed the ring. */
  *#spreading(): Waiting<readonly string[]> {
    const { ring, questions, settings, environment } = this.#node;
    const deadlineMs = environment.clock.monotonicMs() + settings.requestTimeoutMs;
    if (isError(yield* awaited<Result>((resume) => this.#read(resume)))) return ["the catalog"];
    const { epoch } = ring;
    for (;;) {
      const nodes = yield* questions.survey<QuorumFigures>(QUORUM_TOPIC);
      const late = nodes.filter(({ report }) => report === null || report.epoch < epoch || report.isStarting);
      if (late.every(({ report }) => report === null) || environment.clock.monotonicMs() >= deadlineMs) {
        const holders = ring.current?.layout.holders.map((id) => this.#node.members.nameOf(id)) ?? [];
        return late.map(({ name }) => name).filter((name) => holders.includes(name));
      }
      yield* pause(this.#node, ASK_AGAIN_MS);
    }
  }

  #read(done: Done): void {
    this.#system.get(CATALOG_SHARD, utf8(RING_KEY), (result) => {
      if (result.kind === "version") this.#node.ring.adopt(decodeRing(result.value));
      done(result);
    });
  }

  *#propose(layout: Layout): Waiting {
    yield* catalogCommand(this.#system, CommandType.changeLayout, EMPTY_BYTES, encodeRingPart(layout));
    this.#node.environment.log.info("the ring has a new layout", { number: layout.number, phase: layout.phase });
  }
}

function unconfirmed(who: string): Result {
  return errorResult(
    "UNKNOWN_OUTCOME",
    `the change is stored, but it takes effect on each node only when that node hears of it; not confirmed by: ${who}`,
  );
}
