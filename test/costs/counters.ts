/** Counts the runs of scripts, and the bytes that simulated nodes store. Importing this file installs the counting. */
import { GroupBuffer } from "../../src/engine/wal/group-buffer.ts";
import { ScriptRun } from "../../src/modules/scripts/ports/script-run.ts";
import { SimDisk } from "../../src/sim/world/sim-disk.ts";

/** The sums over all nodes. */
export const counters = { runs: 0, bytes: 0 };

// A script that waits for a key continues with another call of `run`.
const started = new WeakSet<ScriptRun>();
const { run } = ScriptRun.prototype;
ScriptRun.prototype.run = function (...args) {
  if (!started.has(this)) counters.runs += 1;
  started.add(this);
  return run.apply(this, args);
};

// The files of the log also contain padding and preallocated zeros, so its entries are counted before they get there.
const { add } = GroupBuffer.prototype;
GroupBuffer.prototype.add = function (entry) {
  counters.bytes += entry.length;
  add.call(this, entry);
};

const { open } = SimDisk.prototype;
SimDisk.prototype.open = function (path, mode) {
  const file = open.call(this, path, mode);
  if (!path.includes(".sst")) return file;
  return {
    ...file,
    write(bytes, position) {
      counters.bytes += bytes.length;
      file.write(bytes, position);
    },
  };
};
