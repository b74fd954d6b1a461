/** A database that is closed gives its memory back, however it was open. Linux only. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { temporaryDirectory } from "../cli/run-main.ts";
import { atFullScale } from "../scale.ts";

const PROGRAM = join(import.meta.dir, "open-and-close.ts");
const CYCLES = 12;
/** The first cycles compile code and fill permanent caches. */
const FIRST_CYCLES = 5;
const LAST_CYCLES = 3;
/** One that is kept adds about 25 MiB. */
const GROWTH_MIB_MAX = 40;

test.each([...atFullScale([0, "keep"], [1, "keep"], [0, "serve"]), [1, "serve"]] as const)(
  "%p workers, %s: a dozen cycles take the memory of one",
  async (workers, ports) => {
    using directory = temporaryDirectory();
    const command = [process.execPath, PROGRAM, directory.path, String(workers), ports, String(CYCLES)];
    const child = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
    const residentMiB = (await new Response(child.stdout).text()).trim().split("\n").map(Number);
    expect(residentMiB).toHaveLength(CYCLES);
    const early = Math.max(...residentMiB.slice(0, FIRST_CYCLES));
    const late = Math.min(...residentMiB.slice(-LAST_CYCLES));
    expect(late - early).toBeLessThan(GROWTH_MIB_MAX);
  },
);
