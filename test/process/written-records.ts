/** Records written through one connection that know what was acknowledged, for tests of full disks. */
import { expect } from "bun:test";
import { type Reply, replyText } from "../../src/cli/resp/reply.ts";
import type { RespClient } from "../../src/cli/resp/resp-client.ts";
import { SCALE } from "../scale.ts";
import { until } from "../until.ts";

/**
 * Below the full scale, every size of these tests is a quarter as large. A disk then takes as many records, segments
 * and tables, with a quarter of the bytes.
 */
export const SIZE_UNIT = (SCALE === "full" ? 1024 : 256) * 1024;
export const VALUE_BYTES = SIZE_UNIT / 32;
/** The flags of nodes on small disks. The records are long enough to stay in the log. */
export const SMALL_FILES = Object.entries({
  segment: SIZE_UNIT,
  memtable: SIZE_UNIT,
  table: SIZE_UNIT,
  level: 4 * SIZE_UNIT,
  replay: 4 * SIZE_UNIT,
  "separate-value": VALUE_BYTES / 2,
})
  .flatMap(([name, byteCount]) => [`--${name}-bytes`, String(byteCount)])
  .concat("--value-bytes-max", String(2 * VALUE_BYTES));
const WRITES_TOGETHER = 8;
const READS_TOGETHER = 32;
/** After the first refusal: it stays full, whatever flushes and compactions give back meanwhile. */
const REFUSALS = 40;

export class WrittenRecords {
  client: RespClient;
  refusedCount = 0;
  readonly #mayBeUnknown: boolean;
  #acknowledged: number[] = [];
  #next = 0;

  /** `mayBeUnknown`: the disks of others may fill up while a write is under way. */
  constructor(client: RespClient, mayBeUnknown = false) {
    this.client = client;
    this.#mayBeUnknown = mayBeUnknown;
  }

  get count(): number {
    return this.#acknowledged.length;
  }

  /** Writes until the node keeps refusing because its disk is full. */
  async fill(): Promise<void> {
    const before = this.refusedCount;
    while (this.refusedCount - before < REFUSALS) await this.writeOrBeRefused();
  }

  /** Writes some, which may be refused for want of room and for no other reason. */
  async writeOrBeRefused(): Promise<void> {
    const replies = await Promise.all(Array.from({ length: WRITES_TOGETHER }, () => this.#write()));
    const refused = replies.filter((reply) => reply.kind === "error");
    const unknown = refused.filter((reply) => this.#mayBeUnknown && reply.code === "UNKNOWN");
    for (const reply of refused) if (!unknown.includes(reply)) expect(reply).toMatchObject({ code: "DISKFULL" });
    this.refusedCount += refused.length - unknown.length;
    if (refused.length > 0) await Bun.sleep(50);
  }

  /** Writes so many, all of which must be taken. */
  async write(count: number): Promise<void> {
    for (let done = 0; done < count; done += WRITES_TOGETHER) {
      const replies = await Promise.all(Array.from({ length: WRITES_TOGETHER }, () => this.#write()));
      expect(replies.filter((reply) => reply.kind === "error")).toEqual([]);
    }
  }

  /** Writes resume without a restart. */
  async writeUntilTaken(): Promise<void> {
    await until(async () => (await this.#write()).kind !== "error");
  }

  /** Reads back what was acknowledged, each `step`-th record of it. */
  async expectAll(step = 1): Promise<void> {
    const unread = this.#acknowledged.filter((_, place) => place % step === 0);
    while (unread.length > 0) await Promise.all(unread.splice(0, READS_TOGETHER).map((i) => this.#expect(i)));
  }

  async #expect(i: number): Promise<void> {
    const reply = await this.client.command("GET", `r${i}`);
    const answer = reply.kind === "error" ? `${reply.code} ${reply.message}` : replyText(reply) === recordOf(i);
    expect({ i, answer }).toEqual({ i, answer: true });
  }

  async #write(): Promise<Reply> {
    const i = this.#next;
    this.#next += 1;
    const reply = await this.client.command("SET", `r${i}`, recordOf(i));
    if (reply.kind !== "error") this.#acknowledged.push(i);
    return reply;
  }
}

function recordOf(i: number): string {
  return `${i}:`.padEnd(VALUE_BYTES, String.fromCharCode(0x61 + (i % 26)));
}
