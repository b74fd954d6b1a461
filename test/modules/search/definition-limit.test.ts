import { expect, spyOn, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { FeatureAgreement } from "../../../src/cluster/members/feature-agreement.ts";
import { open } from "../../../src/embedded.ts";

test("definitions grow beyond 8 KiB only when all members are upgraded, and can always shrink", async () => {
  await using db = await open({ path: ":memory:" });
  const { indexes } = db.bucket("0");
  const fields = Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`${"f".repeat(80)}${i}`, "string"]));
  const create = (name) => indexes.create(name, { fields, separate: true });
  let isMixed = true;
  using _ = spyOn(FeatureAgreement.prototype, "isAgreed").mockImplementation(
    (feature) => !isMixed || feature !== Feature.largeDefinitions,
  );
  await create("a");
  await expect(create("b")).rejects.toMatchObject({ code: "TOO_LARGE", message: expect.stringContaining("upgraded") });
  isMixed = false;
  await create("b");
  await create("c");
  isMixed = true;
  await indexes.drop("a");
  expect((await indexes.list()).map(({ name }) => name)).toEqual(["b", "c"]);
});
