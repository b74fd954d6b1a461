/** Implements `nearest` (find-types.ts). */
import { packVector } from "../../wire/find-request-format.ts";
import { checkedText } from "../codec.ts";
import type { KeyEntry } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import type { KeyCalls } from "../key-calls.ts";
import { checkOptions } from "../known-options.ts";
import { bucketRead } from "../transport/retrying-caller.ts";
import type { Values } from "../values.ts";
import { checkConditions } from "./conditions.ts";
import type { NearestOptions, Neighbour } from "./find-types.ts";
import { entryOf } from "./found-pages.ts";
import { refuseStructured, wireOptions } from "./query-json.ts";

export async function nearest<T>(
  calls: KeyCalls,
  values: Values<T>,
  field: string,
  vector: ArrayLike<number>,
  given: NearestOptions<unknown>,
): Promise<Neighbour<KeyEntry>[]> {
  calls.requirePresent();
  refuseStructured(values.codecName);
  const options = checkConditions(checkOptions("nearest", given));
  const isList = Array.isArray(vector) ? vector.every((one) => typeof one === "number") : ArrayBuffer.isView(vector);
  if (!isList) throw new InvalidArgumentError("a vector is an array of numbers or a Float32Array");
  const query = { bucket: calls.bucket, ...wireOptions(options), field: checkedText(field) };
  const call = bucketRead(calls.caller, { type: "nearest", ...query, vector: packVector(vector) });
  const neighbours: Neighbour<KeyEntry>[] = [];
  for (const hit of (await calls.caller.perform(call, options, ["neighbours"])).hits)
    neighbours.push({ ...(await entryOf(values, { ...hit, key: hit.key.slice() }, options)), distance: hit.distance });
  return neighbours;
}
