/**
 * The floor: the least that three Bun processes must do for a replicated SET. The leader reads SETs from its clients,
 * sends them to two followers as one entry, syncs them, and answers when a follower has synced them too. There is no
 * database, no election and no recovery, so no real cluster can be much faster on the same machine.
 *
 *   bun floor.ts PORT                  a follower
 *   bun floor.ts PORT FOLLOWER_PORT…   the leader
 *
 * Each process writes its log into the current directory. A follower acknowledges with the u32 count of the bytes that
 * it has just synced.
 */
import { fdatasyncSync, openSync, writeSync } from "node:fs";

const HOST = "127.0.0.1";
const LOG_BYTES = 32 * 1024 * 1024;
const PAGE_BYTES = 4096;
const ENTRY_BYTES_MAX = 1024 * 1024;
const ACK_BYTES = 4;
const REDIAL_MS = 10;
/** An entry waits for this share of the recent writers, but at most for this time. So they share one sync. */
const AWAITED_SHARE = 0.9;
const AWAIT_MS_MAX = 2;
const SET = Buffer.from("*3\r\n$3\r\nSET\r\n");
const OK = Buffer.from("+OK\r\n");
const NOT_SET = Buffer.from("-ERR the floor knows only SET\r\n");
const NOTHING: Buffer = Buffer.alloc(0);
const CR = 13;
const DIGIT_ZERO = 48;

/** A client's data is the beginning of its incomplete command. */
type Client = Bun.Socket<Buffer>;

/** The file is filled in advance and used as a ring, so that a sync writes no metadata. */
class Log {
  readonly #file: number;
  #position = 0;

  constructor(path: string) {
    this.#file = openSync(path, "w");
    const page = Buffer.alloc(PAGE_BYTES);
    for (let at = 0; at < LOG_BYTES; at += PAGE_BYTES) writeSync(this.#file, page);
    fdatasyncSync(this.#file);
  }

  append(bytes: Buffer, length: number): void {
    if (this.#position + length > LOG_BYTES) this.#position = 0;
    writeSync(this.#file, bytes, 0, length, this.#position);
    fdatasyncSync(this.#file);
    this.#position += Math.ceil(length / PAGE_BYTES) * PAGE_BYTES;
  }
}

/** Has one entry in flight, and gathers the next meanwhile. */
class Leader {
  readonly followers: Bun.Socket[] = [];
  readonly #log: Log;
  readonly #entry = Buffer.alloc(ENTRY_BYTES_MAX);
  #entryBytes = 0;
  /** The client of each SET in the next entry, and in the entry in flight. */
  #gathered: Client[] = [];
  #inFlight: Client[] = [];
  #sentBytes = 0;
  #awaitedCount = 0;
  #timer: Timer | null = null;

  constructor(log: Log) {
    this.#log = log;
  }

  receive(client: Client, chunk: Buffer): void {
    const bytes = client.data.length === 0 ? chunk : Buffer.concat([client.data, chunk]);
    let start = 0;
    for (let end = commandEnd(bytes, start); end !== null; end = commandEnd(bytes, start)) {
      if (isSet(bytes, start)) {
        this.#entry.set(end - start === bytes.length ? bytes : bytes.subarray(start, end), this.#entryBytes);
        this.#entryBytes += end - start;
        this.#gathered.push(client);
      } else send(client, NOT_SET);
      start = end;
    }
    client.data = start === bytes.length ? NOTHING : Buffer.from(bytes.subarray(start));
    this.#schedule();
  }

  /** A follower has synced this many bytes since the start. */
  acknowledged(byteCount: number): void {
    if (byteCount < this.#sentBytes || this.#inFlight.length === 0) return;
    for (const client of this.#inFlight) send(client, OK);
    this.#awaitedCount = AWAITED_SHARE * (this.#inFlight.length + this.#gathered.length);
    this.#inFlight = [];
    this.#schedule();
  }

  #schedule(): void {
    if (this.#inFlight.length > 0 || this.#gathered.length === 0) return;
    if (this.#gathered.length >= this.#awaitedCount) setImmediate(this.#replicate);
    else this.#timer ??= setTimeout(this.#replicate, AWAIT_MS_MAX);
  }

  readonly #replicate = (): void => {
    if (this.#inFlight.length > 0 || this.#gathered.length === 0) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#inFlight = this.#gathered;
    this.#gathered = [];
    for (const follower of this.followers) send(follower, this.#entry, this.#entryBytes);
    this.#log.append(this.#entry, this.#entryBytes);
    this.#sentBytes += this.#entryBytes;
    this.#entryBytes = 0;
  };
}

function isSet(bytes: Buffer, start: number): boolean {
  for (let i = 0; i < SET.length; i++) if (bytes[start + i] !== SET[i]) return false;
  return true;
}

/** The end of the RESP array of strings at `start`, or null if it is incomplete. */
function commandEnd(bytes: Buffer, start: number): number | null {
  let at = start;
  for (let word = -1, wordCount = 0; word < wordCount; word++) {
    let number = 0;
    for (at += 1; at < bytes.length && bytes[at] !== CR; at++) number = 10 * number + bytes[at]! - DIGIT_ZERO;
    if (word < 0) wordCount = number;
    at += word < 0 ? 2 : number + 4;
    if (at > bytes.length) return null;
  }
  return at;
}

/** The floor keeps no backlog. A closed socket is no error. */
function send(socket: Bun.Socket<unknown>, bytes: Buffer, length = bytes.length): void {
  const written = socket.write(bytes, 0, length);
  if (written >= 0 && written < length) fail(new Error("a socket of the floor is full"));
}

function fail(error: Error): never {
  console.error(error);
  process.exit(1);
}

function follow(port: number, log: Log): void {
  const ack = Buffer.alloc(ACK_BYTES);
  Bun.listen({
    hostname: HOST,
    port,
    socket: {
      open: (socket) => void socket.setNoDelay(true),
      data(socket, chunk) {
        log.append(chunk, chunk.length);
        ack.writeUInt32LE(chunk.length);
        send(socket, ack);
      },
    },
  });
}

async function dialFollower(port: number, leader: Leader): Promise<Bun.Socket> {
  let syncedBytes = 0;
  const socket: Bun.SocketHandler = {
    open: (opened) => void opened.setNoDelay(true),
    data(_, acks) {
      for (let at = 0; at < acks.length; at += ACK_BYTES) syncedBytes += acks.readUInt32LE(at);
      leader.acknowledged(syncedBytes);
    },
    error: (_, error) => fail(error),
  };
  for (; ; await Bun.sleep(REDIAL_MS)) {
    // The follower may still be filling its log.
    const follower = await Bun.connect({ hostname: HOST, port, socket }).catch(() => null);
    if (follower !== null) return follower;
  }
}

async function lead(port: number, followerPorts: readonly number[], log: Log): Promise<void> {
  const leader = new Leader(log);
  for (const followerPort of followerPorts) leader.followers.push(await dialFollower(followerPort, leader));
  Bun.listen<Buffer>({
    hostname: HOST,
    port,
    data: NOTHING,
    socket: { open: (client) => void client.setNoDelay(true), data: (client, chunk) => leader.receive(client, chunk) },
  });
}

const [ownPort = 0, ...otherPorts] = process.argv.slice(2).map(Number);
const ownLog = new Log(`floor-${ownPort}.log`);
if (otherPorts.length === 0) follow(ownPort, ownLog);
else await lead(ownPort, otherPorts, ownLog);
