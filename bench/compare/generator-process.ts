/** The process of the load generator for one server. */
import { offer } from "../support/remote.ts";
import { type Generated, generate, type Target, type Traffic } from "./generator.ts";
import { Workload } from "./workload.ts";

let workload: Workload | undefined;

async function run({ target, keys, traffic }: { target: Target; keys: number; traffic: Traffic }): Promise<Generated> {
  workload ??= new Workload(keys);
  return await generate(target, workload, traffic);
}

const functions = { run };
export type GeneratorFunctions = typeof functions;
offer(functions);
