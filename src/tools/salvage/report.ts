/** Writes the report of a salvage line by line, counts its findings, and passes on the progress. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { visibleJson } from "../../core/text/visible-text.ts";
import type { DiskFile } from "../../env/disk.ts";
import type { SalvageFinding, SalvageKind, SalvageOptions, SalvageSummary } from "./salvage-types.ts";

const PENDING_CHARACTERS_MAX = 64 * 1024;
/** The runtime frees dead buffers late while no event loop runs, so a collection follows so many bytes. */
const COLLECTION_BYTES = 32 * 1024 * 1024;
const STEPS_PER_PROGRESS = 4096;

export class Report {
  keyCount = 0;
  /** Tables are read twice, so this is twice their size. */
  totalBytes = 1;
  /** What the files cannot tell. */
  readonly unknowns: string[] = [];
  readonly #file: DiskFile;
  readonly #onProgress: SalvageOptions["onProgress"];
  readonly #counts: Partial<Record<SalvageKind, number>> = {};
  #pending = "";
  #lastDamage = "";
  #stepCount = 0;
  #doneBytes = 0;

  constructor(file: DiskFile, onProgress: SalvageOptions["onProgress"]) {
    this.#file = file;
    this.#onProgress = onProgress;
  }

  add(finding: SalvageFinding): void {
    this.#counts[finding.kind] = (this.#counts[finding.kind] ?? 0) + 1;
    this.#pending += `${visibleJson(JSON.stringify(finding))}\n`;
    if (this.#pending.length >= PENDING_CHARACTERS_MAX) this.#write();
  }

  addUnknown(kind: "note" | "catalog", what: string): void {
    this.unknowns.push(what);
    this.add({ kind, what });
  }

  /** Names a damaged file. Other lines say what the damage has cost. */
  readonly noteDamage = ({ message }: Error): void => {
    if (message !== this.#lastDamage) this.add({ kind: "note", what: message });
    this.#lastDamage = message;
  };

  /** Counts one version or command. */
  step(byteCount: number): void {
    this.#doneBytes += byteCount;
    if (this.#doneBytes % COLLECTION_BYTES < byteCount) Bun.gc(true);
    if (this.#stepCount++ % STEPS_PER_PROGRESS === 0)
      this.#onProgress?.(this.#stepCount, Math.min(1, this.#doneBytes / this.totalBytes));
  }

  /** Writes the summary as the last line, and makes the report durable. */
  finish(): SalvageSummary {
    const isComplete = Object.keys(this.#counts).every((kind) => kind === "note");
    const summary = { isComplete, keyCount: this.keyCount, findings: this.#counts };
    this.#pending += `${JSON.stringify({ kind: "summary", ...summary })}\n`;
    this.#write();
    this.#file.sync();
    return { ...summary, report: this.#file.path };
  }

  #write(): void {
    this.#file.write(utf8(this.#pending), this.#file.size());
    this.#pending = "";
  }
}
