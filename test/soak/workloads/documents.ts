/** One client writes JSON documents under a schema, and compares queries and vector searches with what it wrote. */
import { SchemaViolationError } from "../../../src/client.ts";
import { OwnedKeys } from "../owned-keys.ts";
import type { Run, Workload } from "../run.ts";

interface Doc {
  readonly id: number;
  readonly group: number;
  readonly exact: number[];
  readonly near: number[];
}

const KEYS = Array.from({ length: 80 }, (_, i) => `doc:${i}`);
const GROUPS = 5;
const HITS = 4;

export async function documents(run: Run): Promise<Workload> {
  const { random } = run;
  const bucket = run.db.bucket<Doc>("documents");
  const vector = { type: "vector", dimensions: 3, metric: "l2" } as const;
  const indexes = { group: "number", exact: { ...vector, algorithm: "flat" }, near: vector } as const;
  await run.insist("a schema", () => bucket.schemas.add({ properties: { group: { type: "integer", minimum: 0 } } }));
  for (const [field, type] of Object.entries(indexes)) {
    await run.insist("an index", () => bucket.indexes.create(field, { fields: { [field]: type } }));
  }
  const model = new OwnedKeys();
  const point = () => [random.below(100), random.below(100), random.below(100)];
  let docCount = 0;

  /** Every entry must be current and match. A key is missing if all its possible values `mustBeFound`. */
  const judge = (what: string, entries: readonly { key: string; value: Doc }[], mustBeFound: (doc: Doc) => boolean) => {
    const found = new Set(entries.map(({ key }) => key));
    run.check(found.size === entries.length, `${what} returned a key twice`);
    for (const { key, value } of entries) {
      const text = JSON.stringify(value);
      run.check(model.saw(key, text), `${what} returned ${key} as ${text}, not one of ${model.possible(key)}`);
    }
    for (const key of KEYS.filter((one) => !found.has(one))) {
      const isMissing = model.possible(key).every((text) => text !== null && mustBeFound(JSON.parse(text)));
      run.check(!isMissing, `${what} missed ${key}, which is ${model.possible(key)}`);
    }
  };
  const find = async (group: number): Promise<void> => {
    const { entries } = await bucket.find({ where: { group }, index: "group" });
    run.check(
      entries.every(({ value }) => value.group === group),
      `the query for group ${group} returned other groups`,
    );
    judge(`the query for group ${group}`, entries, (doc) => doc.group === group);
  };
  const search = async (field: "exact" | "near"): Promise<void> => {
    const query = point();
    const distanceOf = (doc: Doc) => doc[field].reduce((sum, x, i) => sum + (x - query[i]!) ** 2, 0);
    const hits = await bucket.nearest(field, query, { k: HITS });
    run.check(
      hits.every(({ value, distance }) => distance === distanceOf(value)),
      `a search of ${field} has wrong distances`,
    );
    // The graph may miss a neighbour, but it must not return fewer hits than there are.
    const reach = hits.length < HITS ? Infinity : field === "exact" ? hits.at(-1)!.distance : 0;
    judge(`the search of ${field} for ${query}`, hits, (doc) => distanceOf(doc) < reach);
  };
  const violate = async (): Promise<void> => {
    try {
      await bucket.put(random.pick(KEYS), { id: 0, group: -1, exact: point(), near: point() });
      run.check(false, "the schema let a wrong value pass");
    } catch (cause) {
      if (!(cause instanceof SchemaViolationError)) throw cause;
    }
  };
  const reads = [() => find(random.below(GROUPS)), () => search("exact"), () => search("near"), violate];

  const step = async (): Promise<boolean> => {
    const key = random.pick(KEYS);
    const doc = random.chance(0.15)
      ? null
      : { id: ++docCount, group: random.below(GROUPS), exact: point(), near: point() };
    const written = await run.attempt<unknown>("documents", () => (doc ? bucket.put(key, doc) : bucket.delete(key)));
    model.wrote(key, doc && JSON.stringify(doc), written);
    return (await run.attempt("documents", random.pick(reads))).fate === "done" && written.fate === "done";
  };
  const finish = async (): Promise<void> => {
    for (let group = 0; group < GROUPS; group++) await run.insist("documents", () => find(group));
    for (const read of reads) await run.insist("documents", read);
    for (const name of Object.keys(indexes)) {
      const report = await run.insist("documents", () => bucket.indexes.verify(name));
      run.check(report.ok, `the index ${name} differs from its values: ${Bun.inspect(report)}`);
    }
  };
  return { clients: { documents: step }, finish };
}
