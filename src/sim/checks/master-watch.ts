/**
 * Checks the name of the master (cluster/health/master-name.ts). A node may take the name only if, since its holder
 * got it, the holder has begun to stop or has been silent towards that node. At rest all nodes name one live member.
 */
import type { ClusterNode } from "../../cluster/cluster-node.ts";
import { nodeId } from "../../core/ids.ts";
import type { MasterRecord } from "../../record/system/master-format.ts";
import type { SimNode } from "../sim-node.ts";

const LOOK_MS = 5;
/** Less than the two election timeouts of the rule, because clocks drift and this check only takes samples. */
const SILENT_ELECTIONS_MIN = 1.5;

interface Naming extends MasterRecord {
  readonly sinceMs: number;
}

/** When one process last got bytes from a member: by its own clock, and by the time of the simulation. */
interface Contact {
  readonly heardMs: number;
  readonly sinceMs: number;
}

export class MasterWatch {
  readonly violations: string[] = [];
  readonly #nodes: readonly SimNode[];
  readonly #silentMs: number;
  readonly #namings: Naming[] = [];
  readonly #holders = new Set<number>();
  readonly #contacts = new WeakMap<ClusterNode, Map<number, Contact>>();
  /** The last time at which a member was stopping, by its id, and was silent towards another, by both ids. */
  readonly #stoppingMs = new Map<number, number>();
  readonly #silenceMs = new Map<string, number>();
  #lookAtMs = 0;

  constructor(nodes: readonly SimNode[], electionMs: number) {
    this.#nodes = nodes;
    this.#silentMs = SILENT_ELECTIONS_MIN * electionMs;
  }

  look(nowMs: number): void {
    if (nowMs < this.#lookAtMs) return;
    this.#lookAtMs = nowMs + LOOK_MS;
    for (const { running } of this.#nodes) if (running !== null) this.#noteAbsences(running, nowMs);
    for (const { running } of this.#nodes) if (running !== null) this.#noteNaming(running.records.master.record, nowMs);
  }

  /** Null if these nodes all name the same one of them. */
  disagreement(staying: readonly SimNode[]): string | null {
    const names = staying.map(({ running }) => running?.members.nameOf(running.records.master.named));
    if (new Set(names).size === 1 && staying.some(({ name }) => name === names[0])) return null;
    return `at rest, the nodes name these masters: ${staying.map(({ name }, at) => `${name}: ${names[at]}`).join(", ")}`;
  }

  #noteAbsences(node: ClusterNode, nowMs: number): void {
    const self = node.identity.nodeId;
    if (node.health.isStopping) this.#stoppingMs.set(self, nowMs);
    const contacts = this.#contacts.getOrInsertComputed(node, () => new Map());
    for (const holder of this.#holders) {
      const heardMs = node.transport.heardMs(nodeId(holder));
      const contact = contacts.get(holder);
      if (contact?.heardMs !== heardMs) contacts.set(holder, { heardMs, sinceMs: nowMs });
      else if (nowMs - contact.sinceMs >= this.#silentMs) this.#silenceMs.set(`${holder}>${self}`, nowMs);
    }
  }

  #noteNaming({ epoch, node }: MasterRecord, nowMs: number): void {
    if (epoch === 0 || this.#namings.some((known) => known.epoch === epoch && known.node === node)) return;
    this.#namings.push({ epoch, node, sinceMs: nowMs });
    this.#holders.add(node);
    const before = this.#namings.filter((known) => known.epoch === epoch - 1);
    const wasAbsent = ({ node: holder, sinceMs }: Naming): boolean =>
      Math.max(this.#stoppingMs.get(holder) ?? -1, this.#silenceMs.get(`${holder}>${node}`) ?? -1) >= sinceMs;
    if (before.length === 0 || before.some(wasAbsent)) return;
    this.violations.push(`member ${node} took the master's name from member ${before[0]!.node}, which was reachable`);
  }
}
