/** INFO and PUBSUB in a script. Their usual handlers run for the script's client, on that client's node. */
import type { Waiting } from "../../../core/waiting.ts";
import type { Task } from "../lua/functions.ts";
import { spend } from "../lua/meter.ts";
import type { Value } from "../lua/values.ts";
import type { RequestArguments } from "../../../wire/request-arguments.ts";
import type { RespWriter } from "../../../wire/resp-writer.ts";
import type { ConnectedClient, ReportingClient } from "../../../server/command-api/command-client.ts";
import { valueOfReply } from "./conversions.ts";
import { ScriptClient, type ScriptProgram } from "./script-client.ts";

const REPORT_STEPS = 100_000;

/** The caller must be a connection of this node, and the request must name a command with a `ReportingClient`. */
export function* report(program: ScriptProgram, request: RequestArguments): Task<Value> {
  const handler = program.client.host.commands.at(request)!.handler as (
    client: ReportingClient,
    request: RequestArguments,
  ) => void;
  const own = request.detached();
  const client = new ReportClient(program.client, program.caller as ConnectedClient);
  function* ask(): Waiting {
    yield (resume) => {
      client.onReply = resume;
      handler(client, own);
    };
  }
  spend(REPORT_STEPS);
  yield program.waitFor(ask());
  return valueOfReply(client.encoded!);
}

/** It keeps the reply as bytes, because the reply may arrive while another script runs and is metered. */
class ReportClient extends ScriptClient implements ReportingClient {
  readonly port: ReportingClient["port"];
  readonly coordinator: ReportingClient["coordinator"];
  readonly login: ReportingClient["login"];
  readonly share: ReportingClient["share"];
  readonly session: ReportingClient["session"];
  readonly isClusterClient: boolean;
  encoded: Uint8Array | null = null;
  onReply: (() => void) | null = null;
  readonly #writer: RespWriter;

  constructor({ host, view, bucketName, version }: ScriptClient, connection: ConnectedClient) {
    super(host, view, bucketName);
    this.version = version;
    this.port = connection.port;
    this.coordinator = connection.coordinator;
    this.login = connection.login;
    this.share = connection.share;
    this.session = connection.session;
    this.isClusterClient = connection.isClusterClient;
    this.#writer = this.newWriter();
  }

  override begin(): RespWriter {
    return this.#writer;
  }

  override end(): void {
    this.encoded = this.#writer.bytes.slice(0, this.#writer.length);
    this.#writer.release();
    this.onReply?.();
  }
}
