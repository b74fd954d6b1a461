/**
 * Takes the commands of one connection from the parser, checks each, and runs, queues or refuses it.
 *
 *   parser → over the rate? → known? → arguments, rights, keys → MOVED? → MULTI's queue │ audit log │ wait │ handler
 *
 * Pipelines mostly repeat one command. A repetition skips the checks whose outcome does not depend on its arguments.
 *
 * A command waits while an act is recorded or a redirect is confirmed, and where pipeline-order.ts says so.
 * port-connection.ts lists the other reasons for a stall. Received bytes stay in the parser meanwhile.
 * Main thread only.
 */
import { discountWork } from "../../core/bytes/allocation.ts";
import { numberOfBucket } from "../access/bucket-name.ts";
import { isQuorum } from "../../core/bucket-kinds.ts";
import { assert, unreachable } from "../../core/assert.ts";
import { run } from "../../core/waiting.ts";
import type { RequestArguments } from "../../wire/request-arguments.ts";
import { ParseStatus, RespParser } from "../../wire/resp-parser.ts";
import { actBucket, actDetails, describeAct, fullName, isAct, judge } from "../command-api/command-rights.ts";
import { ANYBODY } from "../access/principal.ts";
import type { RecordedAct } from "../access/audit-log.ts";
import { ARGUMENT_BYTES, type UnderwayAccount } from "../port/underway.ts";
import type { Tracker } from "../messages/tracker.ts";
import type { ClientTransactions } from "./client-transactions.ts";
import type { ClientOutbox } from "./client-outbox.ts";
import { PipelineOrder, type Role } from "./pipeline-order.ts";
import { Redirects, TO_CONFIRM } from "./redirects.ts";
import type { RespPort } from "./resp-port.ts";
import { CommandTimer } from "./command-timer.ts";
import { ClientWait, type WaitingClient } from "./client-wait.ts";
import { type CommandInfo, longKey, takesManyKeys, addsData } from "../command-api/command-info.ts";
import { chosenSubcommand, type CommandEntry, isNamed, subcommandProblem } from "../command-api/command-table.ts";
import { quorumRefusal } from "../command-api/quorum-refusals.ts";
import { ARGUMENTS_AT_ONCE } from "../commands/keys/gather.ts";
import type { ReplyStream } from "./reply-stream.ts";
import {
  ACT_INSIDE,
  ACT_NOT_RECORDED,
  keyTooLarge,
  manyArguments,
  noPermission,
  NOT_LOGGED_IN,
  notWhileSubscribed,
  RATE_LIMITED,
  unknownCommand,
  wrongArity,
  OUT_OF_MEMORY,
} from "../command-api/texts.ts";
import { hasArity } from "../../keys/command.ts";

/** The bytes of an argument that count as work that leaves garbage, however long it is. */
const ARGUMENT_WORK_BYTES = 128;
const LONG_VALUE_BYTES_MIN = 2048;
const SCRIPT_ARGUMENTS_MAX = 65_536;

/** The connection whose commands these are. */
interface IntakeClient extends WaitingClient {
  readonly port: RespPort;
  readonly resumedMs: number;
  readonly transactions: ClientTransactions;
  readonly outbox: ClientOutbox;
  readonly underway: UnderwayAccount;
  /** Takes further commands, unless the connection is still stalled. */
  tryContinue(): void;
}

export class CommandIntake {
  readonly parser: RespParser;
  readonly timer: CommandTimer;
  readonly order: PipelineOrder;
  commandCount = 0;
  lastCommand = "NULL";
  readonly #client: IntakeClient;
  readonly #replies: ReplyStream;
  /** Null on the ordinary port. */
  readonly #redirects: Redirects | null;
  /** The command that waits for its turn: an exclusive one, or an act that is being recorded. */
  #waiting: CommandEntry | null = null;
  #exclusive = false;
  #recording = false;
  #isConfirming = false;
  /** The command that waits is this act. */
  #act: RecordedAct | null = null;
  /** The last command, if its repetition may skip checks. */
  #repeatable: CommandEntry | null = null;

  constructor(client: IntakeClient, replies: ReplyStream) {
    this.#client = client;
    this.#replies = replies;
    this.#redirects = client.isClusterClient ? new Redirects(client) : null;
    this.timer = new CommandTimer(client.port.operations, client, replies);
    this.parser = new RespParser(client.port.respLimits);
    this.order = new PipelineOrder(client, this.parser);
  }

  /** The next command must wait: for the answers of those before it, for the audit log or for a redirect. */
  get isHeldUp(): boolean {
    if (this.#recording || this.#isConfirming) return true;
    return (this.#exclusive || this.#waiting !== null) && this.#replies.openCount > 0;
  }

  get hasWaitingCommand(): boolean {
    return this.#waiting !== null;
  }

  /** Takes the next command. Returns false if none is complete. `follows`: the last one was taken in the same loop. */
  takeCommand(follows: boolean): boolean {
    const repeatable = follows ? this.#repeatable : null;
    this.#repeatable = null;
    const waiting = this.#waiting;
    if (waiting !== null) {
      this.#waiting = null;
      this.#runAfterWait(waiting, this.parser.request);
      return true;
    }
    this.#exclusive = false;
    const status = this.parser.next();
    switch (status) {
      case ParseStatus.needMore:
        return false;
      case ParseStatus.command:
        this.#execute(this.parser.request, repeatable);
        return true;
      case ParseStatus.refused:
        this.commandCount += 1;
        this.#client.share.command(0, 0);
        this.#refuse(this.parser.errorText);
        return true;
      case ParseStatus.broken:
        this.#client.session.replies = "on";
        this.#client.replyError(this.parser.errorText);
        this.#client.finish();
        return true;
      default:
        return unreachable(status);
    }
  }

  /** Checks a contained command that its container runs. Later commands wait for it if it is exclusive. */
  acceptsInner(request: RequestArguments): boolean {
    const entry = this.#client.port.commands.at(request)!;
    this.#exclusive ||= entry.exclusive === true;
    return this.#isAcceptable(entry, request);
  }

  /** Runs a command that another one contains, in its place. */
  runInner(request: RequestArguments): void {
    const entry = this.#client.port.commands.at(request);
    assert(entry !== null, "the command has been found before");
    if (!this.#isAcceptable(entry, request)) return;
    // Within a transaction CONFIG and FUNCTION write the audit log themselves.
    const recordsItself =
      entry.name === "config" || (entry.name === "function" && this.#client.transactions.isGathering);
    if (this.#isRecorded(entry, request) && !recordsItself) this.#client.replyError(ACT_INSIDE);
    else this.#handle(entry, request);
  }

  #execute(request: RequestArguments, repeatable: CommandEntry | null): void {
    this.commandCount += 1;
    const { count } = request;
    const byteCount = request.ends[count - 1]! - request.starts[0]!;
    if (byteCount >= LONG_VALUE_BYTES_MIN + count * ARGUMENT_WORK_BYTES)
      discountWork(byteCount - count * ARGUMENT_WORK_BYTES);
    const isWithinRate = this.#client.share.command(Math.min(count, ARGUMENTS_AT_ONCE), byteCount);
    if (repeatable !== null && isWithinRate && this.#isRepetition(repeatable, request, byteCount))
      this.#repeat(repeatable, request);
    else this.#examine(request, isWithinRate);
  }

  #examine(request: RequestArguments, isWithinRate: boolean): void {
    const entry = this.#client.port.commands.at(request);
    if (entry === null) return this.#refuse(isWithinRate ? unknownCommand(request) : RATE_LIMITED);
    if (!isWithinRate) return this.#refuse(this.#client.transactions.refusal(entry, RATE_LIMITED));
    if (!this.#isAcceptable(entry, request)) {
      this.#client.transactions.spoilQueue();
      return this.#afterSilence();
    }
    if (this.#client.isSubscribed && this.#client.session.version === 2 && !entry.whileSubscribed)
      return this.#refuse(notWhileSubscribed(fullName(entry, request)));
    if (this.#redirects !== null && this.#isDiverted(this.#redirects, entry, request)) return;
    if (this.#client.transactions.takes(entry, request)) this.#afterSilence();
    else if (this.#isRecorded(entry, request)) this.#recordFirst(entry, request);
    else this.#runInOrder(entry, request);
  }

  #runInOrder(entry: CommandEntry, request: RequestArguments): void {
    const role = this.order.roleOf(entry, request);
    if (this.#replies.openCount > 0 && !this.order.admit(role)) {
      this.#waiting = entry;
      return;
    }
    this.#run(entry, request, role);
    const { tracker, session } = this.#client;
    const isDirect = (role === "read" || role === "write") && !this.order.isQueued;
    if (isDirect && isSimple(entry) && tracker === null && session.replies === "on") this.#repeatable = entry;
  }

  #isRepetition(entry: CommandEntry, request: RequestArguments, byteCount: number): boolean {
    // No key is longer than the request.
    const isShort = request.count <= ARGUMENTS_AT_ONCE && byteCount <= this.#client.port.settings.keyBytesMax;
    return isShort && hasArity(request, entry.arity) && isNamed(entry, request, 0);
  }

  #repeat(entry: CommandEntry, request: RequestArguments): void {
    if (!this.#isPermitted(entry, request)) return this.#client.transactions.spoilQueue();
    if (this.#redirects !== null && this.#isDiverted(this.#redirects, entry, request)) return;
    const run = this.timer.begin(entry.name, this.#client.session.bucket.name, entry, request);
    this.#call(entry, request);
    run.awaited = this.#replies.lastTag;
    this.#charge(request);
    this.#repeatable = entry;
  }

  #charge({ count, starts, ends }: RequestArguments): void {
    this.#client.underway.add(this.#replies.lastTag, ends[count - 1]! - starts[0]! + count * ARGUMENT_BYTES);
  }

  /** Returns true if the command has been redirected or refused, or waits for that decision. */
  #isDiverted(redirects: Redirects, entry: CommandEntry, request: RequestArguments): boolean {
    const verdict = redirects.check(entry, request, this.parser.hasMore);
    if (verdict === null) return false;
    if (verdict !== TO_CONFIRM) {
      this.#refuse(verdict);
      return true;
    }
    this.#isConfirming = true;
    run(redirects.confirm(entry, request), (redirect) => {
      this.#isConfirming = false;
      if (this.#client.isGone) return;
      redirects.resumed(this.parser.hasMore);
      if (redirect === null) this.#waiting = entry;
      else this.#refuse(redirect);
      this.#client.tryContinue();
    });
    return true;
  }

  /** The memory of the jobs, and of the blocking command, that have no answer yet. */
  get commandBytes(): number {
    const { port, wait } = this.#client;
    return (
      (this.order.isQueued || this.#exclusive ? port.scripts.heldBytesOf(this.#client) : 0) + (wait?.heldBytes ?? 0)
    );
  }

  /** Rejects a command with an error. */
  #refuse(text: string): void {
    this.#client.transactions.spoilQueue();
    this.#client.replyError(text);
    this.#afterSilence();
  }

  /** Whether the command is written to the audit log before it runs. */
  #isRecorded(entry: CommandEntry, request: RequestArguments): boolean {
    const { login } = this.#client;
    return entry.keys[0] === 0 && login.recordsActs && isAct(entry, request, login.principal);
  }

  #recordFirst(entry: CommandEntry, request: RequestArguments): void {
    this.#waiting = entry;
    this.#recording = true;
    const name = describeAct(entry, request) ?? entry.name;
    const recorded = (act: RecordedAct | null): void => {
      this.#recording = false;
      if (this.#client.isGone) return;
      this.#act = act;
      if (act === null) {
        this.#waiting = null;
        this.#client.replyError(ACT_NOT_RECORDED);
        this.#afterSilence();
      }
      this.#client.tryContinue();
    };
    const bucket = actBucket(entry, request) ?? this.#client.session.bucket.name;
    this.#client.login.record(name, bucket, recorded, actDetails(entry, request));
  }

  /** The next reply belongs to the act, so it provides the outcome for the audit log. */
  #beginAct(): void {
    const act = this.#act;
    if (act === null) return;
    this.#act = null;
    act.begin();
    this.#replies.listenToNext((error) => act.end(error));
  }

  /** Checks arguments, rights and key sizes. Returns false after replying with an error. */
  #isAcceptable(entry: CommandEntry, request: RequestArguments): boolean {
    if (!hasArity(request, entry.arity))
      return this.#reject(this.#client.transactions.refusal(entry, wrongArity(entry.name)));
    const problem =
      (request.count > ARGUMENTS_AT_ONCE ? countProblem(entry, request) : null) ?? subcommandProblem(entry, request);
    if (problem !== null) return this.#reject(problem);
    if (!this.#isPermitted(entry, request)) return false;
    const { bucket } = this.#client.transactions;
    const refusal = isQuorum(bucket.settings) ? quorumRefusal(this.#client, bucket, entry) : null;
    if (refusal !== null) return this.#reject(refusal);
    if (entry.keys[0] === 0) return true;
    if (this.#client.port.maxMemoryBytes !== 0 && addsData(entry)) return this.#reject(OUT_OF_MEMORY);
    const { keyBytesMax } = this.#client.port.settings;
    // No key is longer than the request.
    if (request.ends[request.count - 1]! - request.starts[0]! <= keyBytesMax) return true;
    const byteCount = longKey(entry, request, keyBytesMax);
    return byteCount === 0 || this.#reject(keyTooLarge(byteCount, keyBytesMax));
  }

  #reject(error: string): false {
    this.#client.replyError(error);
    return false;
  }

  /** Returns false after replying that the command is not permitted. */
  #isPermitted(entry: CommandEntry, request: RequestArguments): boolean {
    return this.#client.login.principal === ANYBODY || this.#hasRights(entry, request);
  }

  #hasRights(entry: CommandEntry, request: RequestArguments): boolean {
    const bucket = this.#client.transactions.bucketName;
    const { principal } = this.#client.login;
    const verdict = judge(principal, bucket, entry, request, this.#client.coordinator);
    if (verdict === "allowed") return true;
    const name = fullName(entry, request);
    const act = describeAct(entry, request) ?? name;
    const isTooMuch = this.#client.login.refused(act, actBucket(entry, request) ?? bucket, verdict);
    this.#client.replyError(principal.isLoggedIn ? noPermission(principal.name, verdict, name) : NOT_LOGGED_IN);
    if (isTooMuch) this.#client.finish();
    return false;
  }

  #run(entry: CommandEntry, request: RequestArguments, role: Role): void {
    this.lastCommand = entry.subcommands.length === 0 ? entry.name : fullName(entry, request);
    this.#exclusive = role === "exclusive";
    this.order.begin(role, entry, request);
    const run = this.timer.begin(this.lastCommand, this.#client.session.bucket.name, entry, request);
    this.#handle(entry, request);
    this.#charge(request);
    if (this.#client.tracker !== null) this.#afterTracked(this.#client.tracker, entry);
    if (this.order.isQueued) this.#exclusive ||= this.#client.port.scripts.isBusyWith(this.#client);
    run.awaited = this.#replies.lastTag;
    if (this.#client.session.replies !== "on") this.#afterSilence();
  }

  #handle(entry: CommandEntry, request: RequestArguments): void {
    const client = this.#client;
    if (client.tracker === null) this.#call(entry, request);
    else this.#handleTracked(client.tracker, entry, request);
  }

  #call(entry: CommandEntry, request: RequestArguments): void {
    const isMonitored = this.#client.port.messaging.monitors.clients.size > 0;
    if (isMonitored && entry.name !== "exec") this.#showMonitors(entry, request);
    if (entry.collection === undefined || !ClientWait.start(this.#client, entry, request, this.#isAlone))
      entry.handler(this.#client, request);
    this.#redirects?.ran(entry, request);
    // As in Redis, EXEC follows its commands.
    if (isMonitored && entry.name === "exec") this.#showMonitors(entry, request);
  }

  get #isAlone(): boolean {
    return !this.parser.hasMore && this.#client.unansweredCount === 0;
  }

  #showMonitors(entry: CommandEntry, request: RequestArguments): void {
    const { id: clientId, remoteAddress: address, bucketName: bucket, coordinator, port } = this.#client;
    const form = request.count > 1 ? chosenSubcommand(entry.subcommands, request) : null;
    const shownCount = hasOnlyData(form ?? entry) ? request.count : form === null ? 1 : 2;
    const label = numberOfBucket(coordinator, bucket) ?? bucket;
    const { monitors } = port.messaging;
    monitors.show({ clientId, address, bucket, label, wallMs: coordinator.wallMs(), request, shownCount });
  }

  #handleTracked(tracker: Tracker, entry: CommandEntry, request: RequestArguments): void {
    this.#client.port.messaging.tracking.run(tracker, entry, request, () => this.#call(entry, request));
  }

  #afterTracked(tracker: Tracker, { name }: CommandEntry): void {
    // Reads wait until tracking has begun.
    if (this.lastCommand === "client|tracking") this.#exclusive = true;
    if (name !== "client" && !this.#client.transactions.isQueueing) tracker.isCachingChosen = false;
  }

  /** Checks the rights again, because they may have changed during the wait. */
  #runAfterWait(entry: CommandEntry, request: RequestArguments): void {
    const isRecorded = this.#act !== null;
    // The user may have gained the right that makes the command an act.
    if (!isRecorded && this.#isRecorded(entry, request)) return this.#recordFirst(entry, request);
    this.#beginAct();
    if (this.#isPermitted(entry, request)) this.#run(entry, request, this.order.roleOf(entry, request));
    else this.#afterSilence();
    // Later commands must see the effect of an act.
    this.#exclusive ||= isRecorded;
  }

  #afterSilence(): void {
    const { session } = this.#client;
    if (session.replies === "skip") session.replies = "on";
    else if (session.replies === "skipNext") session.replies = "skip";
  }
}

/** Whether the command changes only keys, and its arguments cannot change how it is ordered. */
function isSimple({ isOnKeys, keys, subcommands, needsScript }: CommandInfo): boolean {
  return isOnKeys && keys[0] !== 0 && subcommands.length === 0 && needsScript === undefined;
}

/** Whether the arguments may be shown. Those of any other command might hold a password or a token. */
function hasOnlyData({ keys, isOnKeys, timedAs, flags, selectsBucket, hasNoSecrets }: CommandInfo): boolean {
  const isOnData = isOnKeys || keys[0] !== 0 || timedAs !== undefined || flags.includes("pubsub");
  return isOnData || selectsBucket === true || hasNoSecrets === true;
}

function countProblem(entry: CommandInfo, request: RequestArguments): string | null {
  if (takesManyKeys(entry) || (chosenSubcommand(entry.subcommands, request) ?? entry).takesList === true) return null;
  const countMax = entry.isScript === true ? SCRIPT_ARGUMENTS_MAX : ARGUMENTS_AT_ONCE;
  return request.count > countMax ? manyArguments(entry.name, request.count, countMax) : null;
}
