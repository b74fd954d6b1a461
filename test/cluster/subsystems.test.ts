/** The lists that subsystems extend are complete and free of collisions. */
import { expect, test } from "bun:test";
import { Feature } from "../../src/cluster/api/features.ts";
import { CallType } from "../../src/cluster/api/operation.ts";
import { Subsystems } from "../../src/cluster/subsystem.ts";
import { FrameType } from "../../src/wire/peer-frame-format.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

test("a subsystem receives every frame that the transport does not handle itself", () => {
  const { subsystems } = new SimulatedCluster(1).nodes.n1.quorum.node;
  const unhandled = Object.keys(FrameType).filter((name) => subsystems.handlerOf(FrameType[name]) === undefined);
  expect(unhandled).toEqual(["hello", "welcome", "refused", "alive", "join", "joined"]);
});

test("two subsystems cannot receive the same type of frame", () => {
  const subsystem = { frames: { [FrameType.waits]: () => undefined } };
  expect(() => new Subsystems([subsystem, subsystem], 10)).toThrow("one handler");
});

test("no feature, frame or leader call shares its number with another", () => {
  for (const numbers of [Feature, FrameType, CallType].map(Object.values))
    expect(numbers).toEqual([...new Set(numbers)]);
});
