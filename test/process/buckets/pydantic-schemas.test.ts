/** The schemas that pydantic emits are accepted, and judge values as their models do. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { Schema } from "../../../src/json-schema/schema.ts";

const MODELS = `
import json, typing, pydantic
class Cat(pydantic.BaseModel):
    kind: typing.Literal["cat"]
    lives: int | float = pydantic.Field(gt=0, multiple_of=1)
class Dog(pydantic.BaseModel):
    kind: typing.Literal["dog"]
    name: str = pydantic.Field(pattern="(?i)^(?P<name>[a-z]{1,2000})$")
class Owner(pydantic.BaseModel):
    pet: Cat | Dog = pydantic.Field(discriminator="kind")
print(json.dumps(Owner.model_json_schema()))
`;
const python = Bun.spawnSync(["sh", "-c", "which -a python3"])
  .stdout.toString()
  .split("\n")
  .find((path) => path !== "" && Bun.spawnSync([path, "-c", "from pydantic import RootModel"]).success);

test.skipIf(python === undefined)("a discriminated union of pydantic", () => {
  const schema = new Schema(Bun.spawnSync([python, "-c", MODELS]).stdout.toString());
  const pets = [
    { kind: "cat", lives: 7 },
    { kind: "cat", lives: 0 },
    { kind: "dog", name: "Rex" },
    { kind: "dog", name: "R2" },
  ];
  expect(pets.map((pet) => schema.check(utf8(JSON.stringify({ pet }))) === null)).toEqual([true, false, true, false]);
});
