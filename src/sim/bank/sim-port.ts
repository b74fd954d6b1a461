/**
 * The real client port of a simulated node, and pipelines that enter it as bytes of RESP. Only the socket is replaced.
 * Each pipeline has a connection of its own.
 */
import { FENCED } from "../../cluster/catalog/fence-set.ts";
import type { ClusterNode } from "../../cluster/cluster-node.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { assert } from "../../core/assert.ts";
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { Clock } from "../../env/clock.ts";
import type { Accept, Connection, Network } from "../../env/network.ts";
import { settingsFrom } from "../../node/config.ts";
import { PORT_MODULES } from "../../node/port-modules.ts";
import { type ErrorResult, errorResult, type Result } from "../../record/result.ts";
import { Access } from "../../server/access/access.ts";
import type { BinaryServices } from "../../server/binary/binary-session.ts";
import { ClientPort } from "../../server/client-port.ts";
import type { NodeControl } from "../../server/port/node-control.ts";
import type { ClientPortSettings } from "../../server/port/settings.ts";
import { promiseOf, type Request } from "../requests.ts";
import type { SimNode } from "../sim-node.ts";
import type { Tasks } from "../tasks.ts";

const MIB = 1024 * 1024;
const SETTINGS = {
  ...settingsFrom({}, "the simulator", 1),
  valueBytesMax: MIB,
  scriptMemoryBytes: MIB,
  bucketsCreateByUse: false,
  version: "0.0.0",
};
const unused = (): never => {
  throw new Error("simulated clients do not dial, log in or change settings");
};
const CONTROL: NodeControl = {
  shutdown: unused,
  settings: { texts: unused, scopeOf: unused, problemOf: unused, change: unused },
  reports: null,
  hasBucket: () => false,
  databaseId: () => "",
};
export const SOCKET = {
  remoteAddress: "127.0.0.1:1",
  certificateName: null,
  certificateHosts: [],
  pause() {},
  resume() {},
};
/** TOO_LARGE has no word of its own in RESP. If a text is missing here, the run fails with an unexplained error. */
const LIMIT_ERROR = /longest value|too large|too long/;

export interface PipelinedCommand {
  /** One character for each byte. */
  readonly words: readonly string[];
  /** The error with which the command must be refused. That reply counts as its success. */
  readonly refusal?: RegExp;
}

interface Reply {
  readonly encoded: string;
  /** Its first error, which may be among the replies of EXEC. */
  readonly error: string | undefined;
}

interface OpenPort {
  readonly accept: Accept;
  readonly tasks: Tasks;
}

const PORTS = new WeakMap<Coordinator, OpenPort>();
/** The parts of each open port from which a client makes a session of the binary protocol. */
export const BINARY_SERVICES = new WeakMap<Coordinator, BinaryServices>();

/** Opens the port of a running node, once in each life. */
export function openPort({ running }: SimNode, tasks: Tasks, scriptStallMs = 50): void {
  if (PORTS.has(running!.coordinator)) return;
  PORTS.set(running!.coordinator, { accept: newPort(running!, { scriptStallMs }), tasks });
}

/** Returns the function that gives the port a connection. */
export function newPort(node: ClusterNode, settings: Partial<ClientPortSettings>, clock?: Clock): Accept {
  const { coordinator, environment } = node;
  let accept: Accept = unused;
  const network: Network = {
    listen(_, given) {
      accept = given;
      return { port: 1, close() {} };
    },
    dial: unused,
  };
  const passwords = { hash: unused, verify: unused };
  const access = new Access(coordinator.access, passwords, null, environment, { mayBeOpen: true, checksMax: 1 });
  const host = { ...environment, clock: clock ?? environment.clock, network, coordinator, access, control: CONTROL };
  const port = new ClientPort(host, { ...SETTINGS, ...settings }, PORT_MODULES);
  node.onTurnEnd(() => port.turnEnded());
  port.scripts.attach(node.questions);
  BINARY_SERVICES.set(coordinator, port.binary);
  port.listen(SOCKET.remoteAddress);
  return accept;
}

/**
 * Selects the bucket, and then sends the commands at once. Result: for each command an error, or `bytes` with its
 * encoded reply. If the bucket cannot be selected, all get that error.
 */
export function pipeline(bucket: string, commands: readonly PipelinedCommand[]): Request {
  return (coordinator, waiter, tag) => {
    const { accept, tasks } = PORTS.get(coordinator)!;
    const connection = new SimRespConnection(accept, tasks);
    const results: Result[] = [];
    const end = (): void => {
      connection.close();
      waiter.resolve(tag, { kind: "results", results });
    };
    const sendAll = (): void => {
      for (const command of commands) {
        const judge = promiseOf(coordinator, `${command.words[0]} of a pipeline in bucket ${bucket}`);
        connection.expect((reply) => {
          const result = resultOf(command, reply, tasks);
          judge(result);
          if (results.push(result) === commands.length) end();
        });
      }
      connection.send(commands.map(({ words }) => words));
    };
    connection.expect(({ error }) => {
      if (error === undefined) return sendAll();
      results.push(...commands.map(() => errorIn(error, tasks)));
      end();
    });
    connection.send([[/^\d+$/.test(bucket) ? "select" : "use", bucket]]);
  };
}

function resultOf({ words, refusal }: PipelinedCommand, { encoded, error }: Reply, tasks: Tasks): Result {
  if (error !== undefined && refusal?.test(error) !== true) return errorIn(error, tasks);
  if (error === undefined && refusal !== undefined) tasks.violations.push(`${words.join(" ")} was not refused`);
  return { kind: "bytes", bytes: bytesOfString(encoded) };
}

/** Several codes share a word of RESP. The message or the faults of the run decide among them. */
export function errorIn(line: string, tasks: Tasks): ErrorResult {
  const [word] = line.split(" ");
  const message = line.slice(word!.length + 1);
  if (word === "UNKNOWN") return errorResult("UNKNOWN_OUTCOME", message);
  if (message === FENCED.message) return FENCED;
  if (word === "ERR" && LIMIT_ERROR.test(message)) return errorResult("TOO_LARGE", message);
  const codes = (Object.keys(ERRORS) as ErrorCode[]).filter((code) => ERRORS[code].word === word);
  const code = word === "IOERR" ? codes.find((one) => tasks.isExplained(one)) : undefined;
  return errorResult(code ?? codes[0] ?? "INVALID_ARGUMENT", message);
}

/** The client's end of a connection. It reads in events of its own, so that the port is never entered twice. */
class SimRespConnection {
  readonly #handler: ReturnType<Accept>;
  readonly #tasks: Tasks;
  readonly #expected: ((reply: Reply) => void)[] = [];
  #received = "";
  #isClosed = false;

  constructor(accept: Accept, tasks: Tasks) {
    const closed = (): void => assert(this.#isClosed, "a node keeps the connection of a pipeline open");
    const write: Connection["write"] = (bytes, start, byteCount) => {
      this.#received += byteString(bytes, start, start + byteCount);
      tasks.later(0, () => this.#read());
      return byteCount;
    };
    this.#tasks = tasks;
    this.#handler = accept({ ...SOCKET, write, shutdown: closed, terminate: closed });
  }

  expect(take: (reply: Reply) => void): void {
    this.#expected.push(take);
  }

  send(commands: readonly (readonly string[])[]): void {
    const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
    this.#handler.onData(bytesOfString(commands.map((all) => `*${all.length}\r\n${all.map(bulk).join("")}`).join("")));
  }

  close(): void {
    this.#isClosed = true;
    this.#handler.onClose();
  }

  #read(): void {
    for (let reply = firstReply(this.#received); reply !== null; reply = firstReply(this.#received)) {
      const take = this.#expected.shift();
      this.#received = this.#received.slice(reply.encoded.length);
      if (take === undefined) this.#tasks.violations.push(`a pipeline got a reply too many: ${reply.encoded}`);
      else take(reply);
    }
  }
}

/** The reply of RESP2 that `received` begins with; null if it is incomplete. */
function firstReply(received: string): Reply | null {
  let error: string | undefined;
  let end = 0;
  for (let leftCount = 1; leftCount > 0; leftCount--) {
    const lineEnd = received.indexOf("\r\n", end);
    if (lineEnd === -1) return null;
    const [type, line] = [received[end], received.slice(end + 1, lineEnd)];
    end = lineEnd + 2;
    if (type === "-") error ??= line;
    if (type === "$" && line !== "-1") end += Number(line) + 2;
    if (type === "*" && line !== "-1") leftCount += Number(line);
  }
  return end <= received.length ? { encoded: received.slice(0, end), error } : null;
}
