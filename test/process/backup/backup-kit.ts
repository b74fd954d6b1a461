/** Shared by the tests of backups. */
import { expect } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { newSeed } from "../../seed.ts";
import type { cli, Served } from "../../cli/import/served-database.ts";

/** The JSON of a command that has to succeed. */
export async function resultOf(run: typeof cli, ...args: string[]) {
  const { code, out, err } = await run(...args, "--json");
  if (code !== 0) throw new Error(`${args.join(" ")} failed: ${out}${err}`);
  return JSON.parse(out);
}

export function refusal(text: string): object {
  return { code: 1, err: expect.stringContaining(text) };
}

/** Gives the keys k0, k1, … values that do not compress. */
export async function fill(server: Served, count: number, valueBytes = 20): Promise<void> {
  const random = new Random(newSeed());
  const value = () => new Uint8Array(Uint32Array.from({ length: valueBytes / 4 }, () => random.u32()).buffer);
  await Promise.all(Array.from({ length: count }, (_, i) => server.ask("SET", `k${i}`, value())));
}
