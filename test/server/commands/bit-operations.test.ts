import { afterAll, expect, test } from "bun:test";
import { BitCombination, combinedBits } from "../../../src/record/strings/bit-combination-format.ts";
import { command, exchange, startPort } from "../started-port.ts";

const server = startPort();
afterAll(() => server.stop());
const ask = (line) => exchange(server.port, command(...line.split(" ")));

test.each([
  ["BITFIELD k GET u64 0", "-ERR Invalid bitfield type"],
  ["BITFIELD k GET i65 0", "-ERR Invalid bitfield type"],
  ["BITFIELD k GET u08 0", "-ERR Invalid bitfield type"],
  ["BITFIELD k GET u8 01", "-ERR bit offset is not an integer or out of range"],
  ["BITFIELD k GET u8 #01", "-ERR bit offset is not an integer or out of range"],
  ["BITFIELD k GET u8 -1", "-ERR bit offset is not an integer"],
  ["BITFIELD k SET u8 0", "-ERR syntax error"],
  ["BITFIELD k SET u8 0 x", "-ERR value is not an integer"],
  ["BITFIELD k OVERFLOW never GET u8 0", "-ERR Invalid OVERFLOW type specified"],
  ["BITFIELD_RO k SET u8 0 1", "-ERR BITFIELD_RO only supports the GET subcommand"],
  ["BITFIELD k", "*0"],
  ["BITOP NAND to a b", "-ERR syntax error"],
  ["BITOP NOT to a b", "-ERR BITOP NOT must be called with a single source key"],
])("%s", async (line, reply) => {
  expect(await ask(line)).toStartWith(reply);
});

test("values of different lengths are combined as if zeros followed the shorter", () => {
  const [long, short] = [Uint8Array.of(0xff, 0x0f, 0x01), Uint8Array.of(0xf0)];
  const of = (combination, ...values) => [...combinedBits(combination, values)];
  expect(of(BitCombination.and, long, short)).toEqual([0xf0, 0, 0]);
  expect(of(BitCombination.or, short, long)).toEqual([0xff, 0x0f, 0x01]);
  expect(of(BitCombination.xor, long, short, long)).toEqual([0xf0, 0, 0]);
  expect(of(BitCombination.not, long)).toEqual([0, 0xf0, 0xfe]);
});
