/** A command that throws is logged and counted, and the simulator accepts no error without a cause. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { logTypeOf } from "../../../src/keys/collections/writes.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { errorResult, OK } from "../../../src/record/result.ts";
import { unexplainedErrors } from "../../../src/sim/checks/client-errors.ts";
import { submit, write, writing } from "../../../src/sim/requests.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";
import { longTest } from "../../scale.ts";

afterEach(() => mock.restore());

longTest("every replica counts each command that throws, and logs the first one", () => {
  const cluster = new SimulatedCluster(3);
  const row = COLLECTION_ROWS.get("hdel");
  spyOn(row, "run").mockImplementation(() => null.field);
  const request = write("0", writing(logTypeOf(row, 1), utf8("h"), encodeArgs(row.number, ["hdel", "h", "f"]).slice()));
  for (const name of ["n1", "n2"])
    expect(cluster.call(name, (node, done) => submit(request, node, done)).code).toBe("CORRUPTION");
  cluster.settle();
  expect(cluster.running.map((node) => node.coordinator.status.figures().command_defects)).toEqual([2, 2, 2]);
  expect(cluster.lines.filter((line) => /error a command failed.*HDEL.*TypeError/.test(line))).toHaveLength(3);
});

test("an error inside a transaction needs its fault, or a kind of client that expects it", () => {
  const { running } = new SimulatedCluster(1);
  const codes = ["UNAVAILABLE", "CONFLICT", "CORRUPTION", "DISKFULL", "CONFIG"];
  const resultOf = (code) => ({ kind: "results", results: [OK, errorResult(code, "any text")] });
  const unexplained = (kind) => codes.filter((code) => unexplainedErrors(kind, resultOf(code), running).length > 0);
  expect(unexplained("plain")).toEqual(["CONFLICT", "CORRUPTION", "DISKFULL", "CONFIG"]);
  running[0].damaged("a bit is flipped");
  expect(unexplained("bank")).toEqual(["DISKFULL", "CONFIG"]);
  running[0].disk.leaveRoom(0);
  expect(unexplained("bank")).toEqual(["CONFIG"]);
});
