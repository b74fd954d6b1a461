/** An encrypted disk behaves like the disk below it, also under faults, and stores no plain content. */
import { afterAll, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { Random } from "../../../src/core/random.ts";
import type { Disk } from "../../../src/env/disk.ts";
import { MemoryDisk } from "../../../src/env/disk/memory-disk.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { withDataKey } from "../../../src/env/encryption/encrypted-disk.ts";
import { decodeKeyring, encodeKeyring, newDataKey } from "../../../src/env/encryption/keyring-format.ts";
import { parseKey } from "../../../src/env/encryption/master-key.ts";
import { SimDisk } from "../../../src/sim/world/sim-disk.ts";
import { newSeed } from "../../seed.ts";
import { scaled } from "../../scale.ts";

const directory = mkdtempSync(`${tmpdir()}/envelopedb-encrypted-`);
afterAll(() => rmSync(directory, { recursive: true }));
const key = newDataKey();
let random: Random;
beforeEach(() => {
  random = new Random(newSeed());
});
const bytesOf = (length: number) => Uint8Array.from({ length }, () => random.below(256));

function simulated(): { stored: SimDisk; disk: Disk } {
  const stored = new SimDisk(random.u32(), { capacityBytes: 2 ** 30, sync: null });
  stored.makeDirectory("/d");
  return { stored, disk: withDataKey(stored, key) };
}

function create(disk: Disk, path: string, bytes: Uint8Array): void {
  const file = disk.open(path, "create");
  file.write(bytes, 0);
  file.sync();
  file.close();
}

test("random writes, truncations and reads give what a plain file gives", () => {
  const disks = [new RealDisk(), withDataKey(new RealDisk(), key)];
  for (let round = 0; round < scaled(40); round++) {
    const span = random.pick([40, 300, 10_000]);
    const paths = disks.map((_, i) => `${directory}/${round}-${i}`);
    let files = disks.map((disk, i) => disk.open(paths[i]!, "create"));
    for (let step = 0; step < 80; step++) {
      const position = random.chance(0.3) ? files[0]!.size() : random.below(span);
      const bytes = bytesOf(random.below(span / 2));
      const action = random.below(10);
      if (action < 6) for (const file of files) file.write(bytes, position);
      else if (action < 8) for (const file of files) file.truncate(position);
      else {
        for (const file of files) file.close();
        files = disks.map((disk, i) => disk.open(paths[i]!, "write"));
      }
      const from = random.below(span);
      const [plain, decrypted] = files.map((file, i) => {
        const into = new Uint8Array(bytes.length).fill(7);
        return [file.size(), file.read(into, from), into.toHex(), disks[i]!.readWhole(paths[i]!).toHex()];
      });
      expect(decrypted).toEqual(plain!);
    }
    for (const file of files) file.close();
  }
});

test("the bytes of a completed last block do not appear in the gap before a later write", () => {
  const { disk } = simulated();
  const file = disk.open("/d/file", "create");
  file.write(new Uint8Array(10).fill(1), 0);
  file.write(new Uint8Array(6).fill(1), 10);
  file.write(Uint8Array.of(2), 20);
  expect([...disk.readWhole("/d/file").subarray(15)]).toEqual([1, 0, 0, 0, 0, 2]);
});

test("megabytes are written and read in one call, also past the page cache, and under a second name", () => {
  const disk = withDataKey(new RealDisk(), key);
  const path = `${directory}/large`;
  const bytes = Buffer.alloc(3 * 2 ** 20 + 5, "a planted value");
  create(disk, path, bytes);
  const file = disk.open(path, disk.directWriteObstacle(directory) === null ? "writeDirect" : "write");
  file.write(bytes.fill("another", 8192, 8192 + 2 ** 21).subarray(8192, 8192 + 2 ** 21), 8192);
  file.close();
  disk.link(path, `${path}.link`);
  expect(bytes.equals(disk.map(`${path}.link`))).toBe(true);
  expect(Buffer.from(new RealDisk().readWhole(path)).includes("planted")).toBe(false);
});

test("equal content is stored differently in two files, and only the listed files stay plain", () => {
  const { stored, disk } = simulated();
  const bytes = bytesOf(64);
  const secret = ["catalog.meta.new", "signing.key", "1.sst.quarantine", "vectors-5-1-0.graph", "future.kind"];
  const plain = ["00000001.manifest", "00000001.manifest.part", "settings.json.next", "keys.meta"];
  for (const name of [...secret, ...plain]) create(disk, `/d/${name}`, bytes);
  expect(new Set(secret.map((name) => stored.readWhole(`/d/${name}`).subarray(4096).toHex())).size).toBe(5);
  for (const name of plain) expect(stored.readWhole(`/d/${name}`)).toEqual(bytes);
});

test("a power cut during appends of any length keeps every synced byte", () => {
  for (let round = 0; round < scaled(1500); round++) {
    const { stored, disk } = simulated();
    const file = disk.open("/d/a", "create");
    stored.syncDirectory("/d");
    const synced = bytesOf(random.between(470, 530));
    file.write(synced, 0);
    file.sync();
    for (let i = random.between(1, 3); i > 0; i--) file.write(bytesOf(random.between(1, 40)), file.size());
    stored.crash({ sector: 0.5 });
    expect(disk.readWhole("/d/a").subarray(0, synced.length).toHex()).toBe(synced.toHex());
  }
});

test("a write that stopped at any byte on a full disk can be repeated, also with fewer bytes", () => {
  for (let round = 0; round < scaled(500); round++) {
    const { stored, disk } = simulated();
    const file = disk.open("/d/a", "create");
    const [first, second] = [bytesOf(random.between(1, 40)), bytesOf(random.between(1, 40))];
    file.write(first, 0);
    stored.planCall("write", 1, { kind: "tear", code: "DISKFULL" });
    expect(() => file.write(bytesOf(random.between(1, 80)), first.length)).toThrow("DISKFULL");
    file.write(second, first.length);
    expect(disk.readWhole("/d/a").toHex()).toBe(first.toHex() + second.toHex());
  }
});

test("a flipped bit changes one block of the content, and one in the header changes nothing", () => {
  const { stored, disk } = simulated();
  const bytes = bytesOf(64);
  create(disk, "/d/a", bytes);
  for (let position = 0; position < 4096 + 64; position += position < 64 || position >= 4096 ? 1 : 4) {
    stored.flipBit("/d/a", position, position % 8);
    const read = disk.readWhole("/d/a");
    const changed = new Set([...bytes.keys()].filter((i) => read[i] !== bytes[i]).map((i) => i >> 4));
    expect([...changed]).toEqual(position < 4096 ? [] : [(position - 4096) >> 4]);
    expect(disk.encryption!.hasDamagedCopy("/d/a")).toBe(position < 4096);
    stored.flipBit("/d/a", position, position % 8);
  }
});

test("a file without a header, or of another key, reads as noise, and can be used again", () => {
  const { stored, disk } = simulated();
  const bytes = bytesOf(5000);
  create(withDataKey(stored, newDataKey()), "/d/foreign", bytes);
  create(disk, "/d/lost", bytes);
  for (const position of [20, 2068]) stored.flipBit("/d/lost", position, 0);
  for (const path of ["/d/foreign", "/d/lost"]) {
    expect(disk.readWhole(path).subarray(0, 16)).not.toEqual(bytes.subarray(0, 16));
    disk.open(path, "write").write(bytes, 0);
    expect(disk.readWhole(path)).toEqual(bytes);
  }
});

test("a file of the first format stays readable", () => {
  const stored = new MemoryDisk();
  stored.makeDirectory("/d");
  const ones = (length: number) => new Uint8Array(length).fill(1);
  create(withDataKey(stored, newDataKey(ones), ones), "/d/a", Buffer.from("nineteen bytes long"));
  expect(Bun.SHA256.hash(stored.readWhole("/d/a"), "hex")).toBe(
    "9ce96ad1097a5a5bf09c5973228463f8022de90da60bf9d3eb25b8b5a61400bf",
  );
  expect(
    decodeKeyring(
      Uint8Array.fromBase64(
        "RVZQRQEAAAB5SXEiwbyRq/A0wsnYiokIVfItRHfcMCRq/LWkoeA9B57FBgW8CxGAfoG3/LDsZszY4Nx/RmUkNsMVQ6PSCgkxgZqTnmffkTbecs0grIYoJ5dP3OkKRVZQRQEAAAB5SXEiwbyRq/A0wsnYiokIVfItRHfcMCRq/LWkoeA9B57FBgW8CxGAfoG3/LDsZszY4Nx/RmUkNsMVQ6PSCgkxgZqTnmffkTbecs0grIYoJ5dP3OkK",
      ),
      ones(32),
    ),
  ).toEqual({ keys: [newDataKey(ones)], hasPlainFiles: false });
});

test("damage to the keys is never taken for a wrong master key, nor a wrong key for damage", () => {
  const master = bytesOf(32);
  const keyring = { keys: [key], hasPlainFiles: false };
  const file = encodeKeyring(keyring, master);
  const half = file.length / 2;
  for (let position = 0; position < file.length; position++) {
    const damaged = file.slice();
    damaged[position]! ^= 1 << random.below(8);
    expect(decodeKeyring(damaged, master)).toEqual(keyring);
    expect(decodeKeyring(damaged, bytesOf(32))).toBe("wrong key");
    damaged[(position + half) % file.length]! ^= 1;
    expect(decodeKeyring(damaged, master)).toBe("damaged");
    expect(decodeKeyring(bytesOf(position), master)).toBe("damaged");
  }
});

test("a key is 32 bytes in any usual spelling, and the refusal of anything else does not repeat it", () => {
  const bytes = bytesOf(32);
  const hex = bytes.toHex();
  for (const given of [bytes, `${hex}\r\n`, hex.toUpperCase(), bytes.toBase64(), Buffer.from(`${hex}\n`)])
    expect(parseKey(given, "it")).toEqual(bytes);
  const texts = Array.from({ length: 200 }, () => bytesOf(random.pick([0, 5, 31, 33, 64])).toHex());
  for (const given of [null, 5, bytes.subarray(1), `${hex.slice(1)}g`, ...texts])
    expect(() => parseKey(given, "it")).toThrow(/^it is not a key: it must be [^:]{20,90}$/);
});
