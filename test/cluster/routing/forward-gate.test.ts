/**
 * What a member forwards is let into a log only if a member would send it: what is there stops every replica, or none.
 */
import { describe, expect, test } from "bun:test";
import { decodeForwarded, encodeFrameHead } from "../../../src/cluster/routing/forward-format.ts";
import { ForwardServer } from "../../../src/cluster/routing/forward-server.ts";
import { ByteReader } from "../../../src/core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../src/core/bytes/byte-writer.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { nodeId, SESSION_BUCKET, SYSTEM_BUCKET } from "../../../src/core/ids.ts";
import { CommandReader, CommandType, writeCommandBlob } from "../../../src/record/command-format.ts";
import { decodeResult } from "../../../src/record/result-format.ts";
import { LeadingGroup, linkOver } from "../leading-group.ts";

const REQUEST = 5;
const SESSION = 77;
const WRITE = 1;
const RESULT = 1;

function whole(bytes: Uint8Array) {
  return { bytes, start: 0, end: bytes.length };
}

function forwarded(type: CommandType, bucket: number, value: Uint8Array, expiryMs = 0): ByteWriter {
  const writer = new ByteWriter();
  writer.u32(REQUEST);
  writer.u8(WRITE);
  writer.u8(0);
  writeCommandBlob({ type, modifiers: 0, bucket, key: whole(utf8("members")), value: whole(value), expiryMs }, writer);
  return writer;
}

function take(body: Uint8Array) {
  return decodeForwarded(new ByteReader("PROTOCOL", "a test").over(body), new CommandReader());
}

describe("out of its place, and refused with the connection:", () => {
  const cases: [string, CommandType, number][] = [
    ["a value put into the catalog", CommandType.put, SYSTEM_BUCKET],
    ["a transaction in the catalog", CommandType.transaction, SYSTEM_BUCKET],
    ["a member admitted in a bucket", CommandType.admitMember, 1],
    ["a value put among sessions", CommandType.put, SESSION_BUCKET],
    ["a session opened in a bucket", CommandType.openSession, 1],
    ["a rename outside of a transaction", CommandType.rename, 1],
    ["a type that is only reserved", CommandType.commit, 1],
  ];
  for (const [what, type, bucket] of cases) {
    test(what, () => expect(() => take(forwarded(type, bucket, utf8("x")).copy())).toThrow("out of its place"));
  }
  test("an expiry beyond 2^53", () => {
    const body = forwarded(CommandType.put, 1, utf8("x"), 1).copy();
    new DataView(body.buffer).setUint32(body.length - 1 - "members".length - 4, 0xffff_ffff, true);
    expect(() => take(body)).toThrow("does not parse");
  });
});

test("in its place: taken, and a reader that has refused one reads the next", () => {
  const reader = new CommandReader();
  const bad = forwarded(CommandType.put, 1, utf8("x"), 1).copy();
  new DataView(bad.buffer).setUint32(bad.length - 1 - "members".length - 4, 0xffff_ffff, true);
  const refuse = () => decodeForwarded(new ByteReader("PROTOCOL", "a test").over(bad), reader);
  expect(refuse).toThrow("does not parse");
  const good = forwarded(CommandType.put, 1, utf8("x"), 1).copy();
  expect(decodeForwarded(new ByteReader("PROTOCOL", "a test").over(good), reader).work.bucket).toBe(1);
  expect(take(forwarded(CommandType.createBucket, SYSTEM_BUCKET, utf8("x")).copy()).work.bucket).toBe(SYSTEM_BUCKET);
  expect(take(forwarded(CommandType.closeSession, SESSION_BUCKET, utf8("")).copy()).work.bucket).toBe(SESSION_BUCKET);
});

test("a value that no memtable can take is answered with an error and does not come into the log", () => {
  const frames: Uint8Array[] = [];
  const line = {
    connected: () => true,
    backlogBytes: () => 0,
    frame(_to: number, _type: number, _shard: number, write: (writer: ByteWriter) => void) {
      const writer = new ByteWriter();
      write(writer);
      frames.push(writer.copy());
      return true;
    },
  };
  const { group } = new LeadingGroup();
  const server = new ForwardServer(group, nodeId(1), SESSION, linkOver(line));
  const body = new ByteWriter();
  encodeFrameHead({ session: SESSION, epoch: 1, followedTerm: 1, term: group.term, confirmed: 1 }, body);
  body.raw(forwarded(CommandType.put, 1, new Uint8Array(group.port.memtables.commandBytesMax)).copy());
  server.onForward(body.copy());
  server.flush();
  expect(group.openIndex).toBe(group.commitIndex);
  const answer = new ByteReader("PROTOCOL", "a test").over(frames[0]!);
  expect([answer.u32(), answer.u32(), answer.u8()]).toEqual([SESSION, REQUEST, RESULT]);
  expect(decodeResult(answer)).toMatchObject({ kind: "error", code: "TOO_LARGE" });
});
