/**
 * Finds out whether the link to a member is much wider than a clogged one. An idle link says nothing about its
 * bandwidth, so it gets a question that is padded with what the clogged link carries in a period (link-watch.ts). The
 * answer must come in a fraction of that time. Main thread only.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Subsystem, Tick } from "../subsystem.ts";
import type { Distances } from "./distances.ts";
import type { LinkWatch } from "./link-watch.ts";
import type { NodeQuestions } from "./node-questions.ts";

const PADDED_TOPIC = "width";
/** A clogged link may have been idle in one direction at a time, so equal links can differ by a factor of two. */
const WIDER_FACTOR = 4;
const PADDING_BYTES_MAX = 1024 * 1024;
/** The pause between two questions doubles up to so many periods, because each fills a narrow link for one. */
const PAUSE_PERIODS_MAX = 64;

interface Trial {
  isWider: boolean;
  pausePeriods: number;
  dueMs: number;
}

export class LinkWidths implements Subsystem {
  readonly #questions: NodeQuestions;
  readonly #links: LinkWatch;
  readonly #distances: Distances;
  /** The results since the present clogs of this node began. */
  readonly #trials = new Map<NodeId, Trial>();
  #nowMs = 0;

  constructor(questions: NodeQuestions, links: LinkWatch, distances: Distances) {
    this.#questions = questions;
    this.#links = links;
    this.#distances = distances;
    questions.serve(PADDED_TOPIC, () => true);
  }

  tick({ nowMs }: Tick): void {
    this.#nowMs = nowMs;
    if (this.#links.cloggedPeers.length === 0) this.#trials.clear();
  }

  isWider(peer: NodeId): boolean {
    return this.#trials.get(peer)?.isWider === true;
  }

  /** Call this at every tick while the result matters. A trial counts only if the clogged link is full throughout. */
  compare(peer: NodeId, clogged: NodeId): void {
    const trial = this.#trials.getOrInsertComputed(peer, () => ({ isWider: false, pausePeriods: 1, dueMs: 0 }));
    if (trial.isWider || this.#nowMs < trial.dueMs || !this.#links.isBackedUp(clogged)) return;
    const { periodMs } = this.#links;
    trial.dueMs = this.#nowMs + trial.pausePeriods * periodMs;
    trial.pausePeriods = Math.min(2 * trial.pausePeriods, PAUSE_PERIODS_MAX);
    const periodBytes = Math.max(1, this.#links.cloggedBytesPerPeriod(clogged));
    const padding = new Uint8Array(Math.min(PADDING_BYTES_MAX, periodBytes));
    const msMax = (periodMs * padding.length) / periodBytes / WIDER_FACTOR + (this.#distances.roundTripMs(peer) ?? 0);
    this.#questions.ask(peer, PADDED_TOPIC, padding, ({ problem, roundTripMs }) => {
      trial.isWider ||= problem === null && roundTripMs <= msMax && this.#links.isBackedUp(clogged);
    });
  }
}
