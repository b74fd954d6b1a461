/**
 * A tool that loads keys as `import` and `restore` do (cli/load/session-writer.ts): in atomic batches under a
 * session, each repeated until it is acknowledged. Some attempts are held up, and arrive only after the tool has
 * finished and another client has overwritten the keys. They must have no effect then.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { CommandType, type Once } from "../../record/command-format.ts";
import type { Task, Tasks } from "../tasks.ts";
import { OPEN_SESSION, reading, type Request, transact, working, writing } from "../requests.ts";

/** No other client of the simulation uses it. */
const BUCKET = "11";
const KEY_COUNT = 3;
const TRIES_MAX = 6;

export function* load(tasks: Tasks): Task {
  const { random, violations } = tasks;
  for (let round = 0; !tasks.isClosing; round++) {
    const keys = Array.from({ length: random.between(1, KEY_COUNT) }, (_, i) => utf8(`load/${round}/${i}`));
    const opened = yield OPEN_SESSION;
    if (opened.kind !== "integer") continue;
    const session = Number(opened.value);
    const attempt = batchOf(keys, "loaded", { session, sequence: 1 });
    if (!(yield* acknowledged(() => attempt))) continue;
    if (random.chance(0.7)) yield working((node) => node.clients.closeSession(session));
    if (!(yield* acknowledged((tries) => batchOf(keys, `newer.${tries}`, undefined)))) continue;
    // The copy that was held up.
    yield attempt;
    const found = yield transact(BUCKET, { conditions: [], operations: keys.map((key) => reading(key)) });
    if (found.kind === "results") tasks.work.loads += 1;
    for (const one of found.kind === "results" ? found.results : []) {
      if (one.kind === "nil" || (one.kind === "version" && !text(one.value).startsWith("newer")))
        violations.push(`a late request of a tool has undone a newer write of load/${round}`);
    }
  }
}

function* acknowledged(request: (tries: number) => Request): Task<boolean> {
  for (let tries = 0; tries < TRIES_MAX; tries++) if ((yield request(tries)).kind !== "error") return true;
  return false;
}

function batchOf(keys: readonly Uint8Array[], value: string, once: Once | undefined): Request {
  const operations = keys.map((key) => writing(CommandType.put, key, utf8(value)));
  return transact(BUCKET, { conditions: [], operations }, { once, isVersioned: false });
}
