/** Mistakes in the TypeScript client and in the node's part of its drafts, which its own simulation must find. */
function bug(file: string, text: string, replacement: string) {
  return { changes: [{ file: `src/client/${file}`, text, replacement }], seedCount: 30, weather: "client" } as const;
}

/** A mistake in the node's part of the client's drafts. */
function draftBug(file: string, text: string, replacement: string) {
  return { ...bug(file, text, replacement), changes: [{ file: `src/cluster/interactive/${file}`, text, replacement }] };
}

export const PLANTED_CLIENT_BUGS = {
  "the client's draft fetches without a check of its earlier reads": draftBug(
    "draft-attempts.ts",
    "reads.check(read, mark, known[place])",
    '"current"',
  ),
  "the client's draft returns a pending value": draftBug(
    "draft-attempts.ts",
    "next.isPending || !reads.group.isAlone ||",
    "next.isPending ? false : !reads.group.isAlone ||",
  ),
  "the client's draft has its stamps accepted in another term": draftBug(
    "draft-reads.ts",
    "mark.term === term && ",
    "",
  ),
  "the client's draft is applied twice when its commit is resent": draftBug(
    "draft-commit.ts",
    "{ once, isVersioned: false }",
    "{ once: undefined, isVersioned: false }",
  ),
  "the client reads through db after a pending value": bug(
    "transaction/transactions.ts",
    "outerCalls.begin(() => link.noteOuterCall())",
    "outerCalls.begin(() => undefined)",
  ),
  "the client asks another service after a pending value": bug(
    "transaction/attempt.ts",
    "if (this.#stepCount === 0 && !this.#isClosed) this.link.noteOuterCall();",
    "",
  ),
  "the client adds a job without its session": bug(
    "queues/producer.ts",
    '({ type: "addJobs", once,',
    '({ type: "addJobs", once: null,',
  ),
  "the client calls a timed-out commit safe": bug(
    "transaction/commit.ts",
    "grace : deadline, true, null)",
    "grace : deadline, false, null)",
  ),
  "the client repeats a commit without settling it": bug("transaction/commit.ts", "if (value) return null;", ""),
  "the client takes a commit for done that was settled as undone": bug(
    "transaction/commit.ts",
    "if (value) return null;",
    "return null;",
  ),
  "the client forgets that an earlier attempt may have been executed": bug(
    "transport/retrying-caller.ts",
    "(doubt !== null || outcome.wasSent)",
    "outcome.wasSent",
  ),
  "the client forgets its doubt while no node can be reached": bug(
    "transport/retrying-caller.ts",
    "deadlineError(deadline, doubt !== null, doubt)",
    "deadlineError(deadline, false, doubt)",
  ),
  "the client repeats a doubtful write in a new session": bug(
    "transport/retrying-caller.ts",
    "claim !== null && doubt === null) throw",
    "claim !== null) throw",
  ),
  "the client uses a sequence twice": bug("transport/sessions.ts", "session.nextSequence += 1;", ""),
  "the client overruns the window of a session": bug(
    "transport/sessions.ts",
    "if (session.busy[place] !== 0) continue;",
    "",
  ),
  "the client closes a session that has open writes": bug(
    "transport/sessions.ts",
    "if (session.busyCount > 0) return;",
    "",
  ),
  "the client counts a lease from the answer to its renewal": bug(
    "queues/running-jobs.ts",
    "lease.renewedAt = askedAt;",
    "lease.renewedAt = performance.now();",
  ),
  "the client keeps a job whose lease has run out": bug(
    "queues/running-jobs.ts",
    "else if (now >= lease.renewedAt + leaseMs) this.#lose(lease, job);",
    "else if (now >= lease.renewedAt + leaseMs) lease.renewedAt = now;",
  ),
  "the client renews a lease only once": bug("queues/running-jobs.ts", "lease.isRenewing = false;", ""),
  "the client finishes a job whose handler a close has aborted": bug(
    "queues/running-jobs.ts",
    'this.#end(lease, null, lease.report("returned"))',
    'this.#end(lease, null, lease.report("done"))',
  ),
  "the client resumes a watch from its first page": bug(
    "watch-pages.ts",
    "this.#since = reply.token;",
    "this.#since ??= reply.token;",
  ),
  "the client's watcher shows the token of the whole page": bug(
    "watcher.ts",
    "this.token = change.token;",
    "this.token = page.token;",
  ),
  "the client aborts a pop that it has sent": bug(
    "collections/queue-taker.ts",
    "popped = write(name, args, ofPop);",
    "popped = write(name, args, ofCount).catch((cause) => Promise.reject(unexecuted(cause)));",
  ),
  "the client sends a message twice": bug("messages/message-calls.ts", 'kind: "admin",', 'kind: "read",'),
  "the client's subscription returns without a report": bug(
    "messages/channel-subscription.ts",
    "if (this.#hasBegun) this.#add(MISSED);",
    "",
  ),
  "the client grants a watch no credits": bug(
    "watch-pages.ts",
    "stream.consumedCount += 1;",
    "stream.consumedCount = 1;",
  ),
  "the client grants a subscription no credits": bug(
    "messages/channel-subscription.ts",
    "stream.channel.grant(stream.id, free);",
    "",
  ),
  "the client calls a lost settlement safe": bug(
    "transaction/commit.ts",
    'new UnknownOutcomeError(message, "unknown", cause)',
    'new UnavailableError(message, "safe", cause)',
  ),
  "the client counts a lease from the answer to its take": bug(
    "queues/lease.ts",
    "this.renewedAt = askedAt;",
    "this.renewedAt = performance.now();",
  ),

  "the client calls a request on a lost connection unsent": bug(
    "transport/socket-channel.ts",
    "sink.lost(reason, mayBeExecuted)",
    "sink.lost(reason, false)",
  ),
  "the client keeps a silent connection": bug("transport/socket-channel.ts", "this.#silentLooks++", "0"),
  "the client has no doubt after a lost connection": bug(
    "transport/retry-policy.ts",
    'isRepeatable ? { kind: "again", inDoubt: true',
    'isRepeatable ? { kind: "again", inDoubt: false',
  ),
  "the client has no doubt after a node's unknown outcome": bug(
    "transport/retry-policy.ts",
    '"SESSION_GONE" ? { kind: "again", inDoubt: true',
    '"SESSION_GONE" ? { kind: "again", inDoubt: false',
  ),
  "the client's worker drops its reports after a failed request": bug(
    "queues/queue-worker.ts",
    "if (this.#isClosing) this.#outcomes.length = 0;",
    "this.#outcomes.length = 0;",
  ),
  "the client repeats a write without a session": bug(
    "transport/retrying-caller.ts",
    'call.kind === "read" || claim !== null;',
    'call.kind !== "admin";',
  ),
  "the client ignores a refused renewal": bug(
    "queues/running-jobs.ts",
    "if (flags[at]) lease",
    "if (flags.length > at) lease",
  ),
  "the client loses a lease without aborting the signal": bug("queues/lease.ts", "this.abortSignal(reason);", ""),
  "the client repeats a take under a new token": bug(
    "queues/worker-link.ts",
    "this.#token === null ? newToken() : nextToken(this.#token)",
    "newToken()",
  ),
  "the client removes a schedule without its session": bug(
    "queues/typed-queue.ts",
    '"removeSchedule", once,',
    '"removeSchedule", once: null,',
  ),
  "the client resumes a watch at the present": bug(
    "watch-pages.ts",
    "since: this.#since,",
    "since: this.#request.since,",
  ),
  "the client calls a doubtful pop safe": bug(
    "collections/queue-taker.ts",
    "const taken = await popped;",
    "const taken = await popped?.catch((cause) => Promise.reject(unexecuted(cause))) ?? null;",
  ),
};
