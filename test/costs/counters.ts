/** Counts the runs of scripts, the requests of typed clients, and the bytes that simulated nodes store. */
import { SocketChannel } from "../../src/client/transport/socket-channel.ts";
import { GroupBuffer } from "../../src/engine/wal/group-buffer.ts";
import { ScriptRun } from "../../src/modules/scripts/ports/script-run.ts";
import { SimDisk } from "../../src/sim/world/sim-disk.ts";

const { run } = ScriptRun.prototype;
const { add } = GroupBuffer.prototype;
const { send } = SocketChannel.prototype;
const { open } = SimDisk.prototype;

/** The sums over all nodes. They grow until they are disposed of. */
export interface Counters extends Disposable {
  runs: number;
  requests: number;
  bytes: number;
}

export function startCounting(): Counters {
  const counters = { runs: 0, requests: 0, bytes: 0, [Symbol.dispose]: stopCounting };

  // A script that has waited for a key continues with another call of `run`.
  const started = new WeakSet<ScriptRun>();
  ScriptRun.prototype.run = function (...args) {
    if (!started.has(this)) counters.runs += 1;
    started.add(this);
    return run.apply(this, args);
  };

  SocketChannel.prototype.send = function (...args) {
    counters.requests += 1;
    return send.apply(this, args);
  };

  // The files of the log also contain padding and preallocated zeros, so entries are counted before they get there.
  GroupBuffer.prototype.add = function (entry) {
    counters.bytes += entry.length;
    add.call(this, entry);
  };

  SimDisk.prototype.open = function (path, mode) {
    const file = open.call(this, path, mode);
    if (!path.includes(".sst")) return file;
    const write = (bytes: Uint8Array, position: number): void => {
      counters.bytes += bytes.length;
      file.write(bytes, position);
    };
    return { ...file, write };
  };
  return counters;
}

function stopCounting(): void {
  ScriptRun.prototype.run = run;
  GroupBuffer.prototype.add = add;
  SocketChannel.prototype.send = send;
  SimDisk.prototype.open = open;
}
