/** A command that stops slowly and reports the requests to end that it has received. Run by stop-signals.long.test.ts. */
import { stopSignals, whenAborted } from "../../src/cli/stop-signals.ts";

const FOR_EVER_MS = 60_000;

const stop = stopSignals([], (code) => process.exit(code));
void whenAborted(stop).then((signal) => process.stdout.write(`stopping: ${signal}\n`));
setTimeout(() => process.exit(0), FOR_EVER_MS);
process.stdout.write("started\n");
