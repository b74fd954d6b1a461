/** The programs in examples/, as a user runs and compiles them in a project that has the package. */
import { expect } from "bun:test";
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { link, ROOT, run, succeed } from "./installed-project.ts";

/** The output of the first run and of the second, which finds the data of the first. */
const OUTPUTS = {
  "audit-trail.ts": (round) => new RegExp(`cannot be deleted\nVerified: bob is auditor\n.* has ${round} record`),
  "job-queue.ts": () => /^(?=.*ann)(?=.*bob in attempt 2)(?=.*eve)(?=.*joe).*nobody has failed.*The queue is empty/s,
  "semantic-search.ts": () => /spelling only.*\n0\.\d\d {2}Get a refund/,
  "shop.ts": () => /^Assam costs.*\nSencha costs.*\n.*assam is sold out\n.* 1780 cents is stored\n8 Sencha left/,
};

/** With an address they use that server, and otherwise a database in their own process. */
export function expectExamplesToRun(project, rounds, address = "") {
  const installed = join(project, "node_modules/envelopedb/examples");
  const names = readdirSync(installed).filter((name) => name.endsWith(".ts"));
  expect(names.sort()).toEqual(Object.keys(OUTPUTS));
  for (const name of names) {
    cpSync(join(installed, name), join(project, name));
    for (let round = 1; round <= rounds; round++)
      expect(succeed([process.execPath, name], project, { ENVELOPEDB: address })).toMatch(OUTPUTS[name](round));
  }
}

export function expectExamplesToCompile(project) {
  link(project, "types-node-24", "@types/node");
  const options = ["--strict", "--noEmit", "--target", "esnext", "--types", "node"];
  const compiler = [process.execPath, join(ROOT, "node_modules/typescript-7/bin/tsc")];
  expect(run([...compiler, ...options, ...Object.keys(OUTPUTS)], project)).toMatchObject({ code: 0, out: "" });
}
