/** Whatever the trouble of one client, the others get their own replies, and do not wait for it. In simulated time. */
import { expect, spyOn, test } from "bun:test";
import { SchemaGate } from "../../../src/cluster/writes/schema-gate.ts";
import { byteString } from "../../../src/core/bytes/bytes.ts";
import { ERRORS } from "../../../src/core/errors.ts";
import { plainCommands } from "../../../src/keys/command-keys.ts";
import { bytesIn } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { SCALE } from "../../scale.ts";
import { CALL, times } from "./counted-node.ts";
import { PLACES, SET_UPS, SetUpCluster } from "./set-ups.ts";
import { type SimulatedPeer, SYNC_MS } from "./simulated-ports.ts";

const NEIGHBOURS = 3;
const ROUNDS = 3;
/** A round takes a few syncs, and a script is slow after 12.5 ms. A lock delays a write for 1,000 ms. */
const ROUND_MS_MAX = 30 * SYNC_MS;
const MIDDLE = `"${"m".repeat(20_000)}"`;
const HUGE_BYTES = 900_000;
const COUNT = `EVAL ${CALL} 1 own incr own`;

interface Trouble {
  /** The commands of the troubled client. They are sent again in each round. */
  readonly commands: readonly string[];
  /** The replies that it must get in the end. Absent if it gets none. */
  readonly replies?: readonly unknown[];
  readonly needs?: "schema" | "unique" | "collections";
  /** Runs before the first round, and returns what ends the trouble. */
  begin?(troubled: SimulatedPeer, other: SimulatedPeer): (() => void) | undefined;
  sent?(troubled: SimulatedPeer): void;
}

const NUMBER = expect.stringMatching(/^\d+$/);

function refused(command: string, error: RegExp, more: Partial<Trouble> = {}): Trouble {
  const commands = times(3, () => [COUNT, "SET a 1", command, "GET a"]);
  return { commands, replies: times(3, () => [NUMBER, "OK", expect.stringMatching(error), "1"]), ...more };
}

/** The leader refuses every write of one key with this code. */
function injected(code: string, command: string): Trouble {
  const error = errorResult(code, "the key is poisoned");
  const isPoison = (key) => byteString(key) === "poison";
  return refused(command, code === "CONFLICT" ? /poisoned|changed during/ : /poisoned/, {
    begin() {
      const { admit, lockRefusal } = SchemaGate.prototype;
      const spies = [
        spyOn(SchemaGate.prototype, "admit").mockImplementation(function (write) {
          return plainCommands(write).some(({ key }) => isPoison(bytesIn(key))) ? error : admit.call(this, write);
        }),
        spyOn(SchemaGate.prototype, "lockRefusal").mockImplementation(function (locked) {
          return isPoison(locked.key) ? error : lockRefusal.call(this, locked);
        }),
      ];
      return () => spies.forEach((spy) => void spy.mockRestore());
    },
  });
}

function locked(command: string): Trouble {
  return {
    commands: [`EVAL ${CALL} 1 hash hset hash f 1`, command],
    needs: "collections",
    begin(_, holder) {
      holder.ask("BEGIN", "LOCK EXCLUSIVE held");
      return () => holder.ask("ROLLBACK");
    },
  };
}

/** These say that the commit may have had an effect, or that its whole shard cannot be reached. */
const OF_THE_COMMIT = ["CORRUPTION", "UNAVAILABLE", "FENCED"];
const CODES = Object.keys(ERRORS).filter((code) => ERRORS[code].retry !== "unknown" && !OF_THE_COMMIT.includes(code));

const TROUBLES: Record<string, Trouble> = {
  "ADD outside a ledger": refused("ADD b 1", /ledger/),
  "ADD in a script": refused(`EVAL ${CALL} 1 b add b 1`, /ledger/),
  "a wrong type": refused("LPUSH a 1", /WRONGTYPE|schema/),
  "no integer": refused("INCR middle", /not an integer/),
  "a value that grows too long": refused(`SETRANGE a ${2 ** 20} x`, /exceeds|too l/),
  "a schema's refusal": refused('SET b {"bad":1}', /^SCHEMA/, { needs: "schema" }),
  "a schema's refusal of a script": refused(`EVAL ${CALL} 1 b set b {"bad":1}`, /^SCHEMA/, { needs: "schema" }),
  "a duplicate": refused('SET b {"id":1}', /^DUPLICATE/, { needs: "unique" }),
  "a duplicate of a script": refused(`EVAL ${CALL} 1 b set b {"id":1}`, /^DUPLICATE/, { needs: "unique" }),
  "a script without memory": refused("EVAL string.rep('x',1e10) 0", /bytes of memory/),
  "a script that lists keys": refused("EVAL return(#redis.call('keys','mid*')) 0", /^1$/),
  "a script that writes to another bucket": refused(
    "EVAL redis.call('select','9')return(redis.call('incr','n')) 0",
    /^\d+$/,
  ),
  "a reader that stalls": {
    commands: [COUNT, ...times(14, () => ["GET huge"])],
    begin(troubled) {
      troubled.isReading = false;
    },
  },
  "a huge reply": { commands: [COUNT, "MGET huge huge huge"] },
  "a huge reply of a script": { commands: [COUNT, `EVAL ${CALL} 1 huge get huge`] },
  "a held lock": locked("SET held 1"),
  "a held lock and a script": locked(`EVAL ${CALL} 0 incr held`),
  "an endless script": {
    commands: [COUNT, "EVAL while(true)do\tend 0", COUNT],
    begin: (troubled, other) => () => {
      troubled.reset();
      while (other.ask("SCRIPT KILL") !== "OK");
    },
  },
  "a reset connection": { commands: times(20, () => [COUNT, "SET a 1"]), sent: (troubled) => troubled.reset() },
};

const CODE_TROUBLES: Record<string, Trouble> = Object.fromEntries(
  CODES.flatMap((code) => [
    [`${code} for a command`, injected(code, "SET poison 1")],
    [`${code} for a script`, injected(code, `EVAL ${CALL} 1 poison set poison 1`)],
  ]),
);

/** Returns the longest round of a neighbour. The first neighbour's commands arrive before the troubled ones. */
function runBeside(cluster: SetUpCluster, place, name: string, trouble: Trouble): number {
  const [troubled, other, ...neighbours] = times(NEIGHBOURS + 2, () => [cluster.client(place, "b")]);
  const end = trouble.begin?.(troubled, other);
  const tag = name.replaceAll(" ", "-");
  let longestMs = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    const beganMs = cluster.scheduler.nowMs;
    for (const [i, peer] of neighbours.entries()) {
      // Two neighbours share a counter.
      const [counter, key] = [`${tag}:count${i >> 1}`, `${tag}:${i}`];
      peer.send(`EVAL ${CALL} 1 ${counter} incr ${counter}`, `SET ${key} ${round}`, `GET ${key}`, "GET middle");
      if (i === 0) troubled.send(...trouble.commands);
    }
    trouble.sent?.(troubled);
    const replies = neighbours.map((peer) => peer.take(4));
    longestMs = Math.max(longestMs, cluster.scheduler.nowMs - beganMs);
    const counts = replies.map(([count]) => Number(count) || count);
    expect([counts[0] + counts[1], counts[2]], name).toEqual([4 * round - 1, round]);
    for (const [, ...rest] of replies) expect(rest, name).toEqual(["OK", String(round), MIDDLE]);
  }
  if (trouble.replies !== undefined)
    expect(troubled.take(ROUNDS * trouble.commands.length), name).toEqual(times(ROUNDS, () => [...trouble.replies]));
  end?.();
  for (const peer of [troubled, other, ...neighbours]) peer.reset();
  return longestMs;
}

/** The smaller scales divide the rows among the set-ups and places. Each row still runs at least once. */
const STRIDES = {
  small: { troubles: 11, codes: 19 },
  medium: { troubles: 3, codes: 7 },
  full: { troubles: 1, codes: 1 },
};

function rowsOf(troubles: Record<string, Trouble>, stride: number, column: number): [string, Trouble][] {
  return Object.entries(troubles).filter((_, row) => (row + column) % stride === 0);
}

test.each(Object.keys(SET_UPS))("no trouble of a client harms its neighbours: %s", (setUpName) => {
  const setUp = SET_UPS[setUpName];
  const has = { schema: setUp.schema, unique: setUp.unique, collections: !setUp.schema };
  const cluster = new SetUpCluster(setUp);
  cluster.createBucket("b");
  cluster
    .client("a leader", "b")
    .ask(`SET middle ${MIDDLE}`, `SET huge "${"h".repeat(HUGE_BYTES)}"`, 'SET first {"id":1}');
  const delays = PLACES.flatMap((place, i) => {
    const column = PLACES.length * Object.keys(SET_UPS).indexOf(setUpName) + i;
    const { troubles, codes } = STRIDES[SCALE];
    return [...rowsOf(TROUBLES, troubles, column), ...rowsOf(CODE_TROUBLES, codes, column)]
      .filter(([, { needs }]) => needs === undefined || has[needs])
      .map(([name, trouble]) => [`${name} on ${place}`, trouble] as const)
      .map(([name, trouble]) => [name, runBeside(cluster, place, name, trouble)]);
  });
  expect(delays.filter(([, ms]) => ms > ROUND_MS_MAX)).toEqual([]);
});
