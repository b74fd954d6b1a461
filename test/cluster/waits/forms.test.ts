/** The two parsers of the waiting: that of blocking commands, against their rows, and that of its peer frame. */
import { expect, test } from "bun:test";
import { BLOCKING_FORMS } from "../../../src/cluster/waits/blocking-forms.ts";
import { WAIT_FRAME } from "../../../src/cluster/waits/wait-frame-format.ts";
import { runWithout } from "../../../src/cluster/waits/waiter-calls.ts";
import { decodeWhole, encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { Random } from "../../../src/core/random.ts";
import { keyPositions } from "../../../src/keys/collections/command.ts";
import { COLLECTION_COMMANDS, nameOf } from "../../../src/keys/collections/commands.ts";
import { hasArity } from "../../../src/keys/command.ts";
import { VersionKind } from "../../../src/record/version.ts";
import { newSeed } from "../../seed.ts";

// biome-ignore format: a list
const SAMPLES = [
  "blpop a b 0", "brpop a 0.5", "blmove a b left RIGHT 1", "brpoplpush a b 0", "blmpop 0 2 a b left count 2",
  "bzpopmin a b 0", "bzpopmax a 1", "bzmpop 0 2 a b min", "xread count 1 BLOCK 0 streams a b 0 $",
  "xreadgroup group g c noack block 5 STREAMS a b > >",
].map((line) => line.split(" "));
const WORDS = [...SAMPLES.flatMap((args) => args.slice(1)), "", "-1", "1e400", "9223372036854775807", "nan"];
const seed = newSeed();

test(`a form waits for the keys of its row, and a woken waiter runs a command on one of them (seed ${seed})`, () => {
  const random = new Random(seed);
  expect(SAMPLES.map(([name]) => name)).toEqual([...BLOCKING_FORMS.keys()]);
  for (let round = 0; round < 5_000; round++) {
    const sample = SAMPLES[round % SAMPLES.length];
    const args = [...sample];
    const row = COLLECTION_COMMANDS.find((one) => nameOf(one) === args[0]);
    const changeCount = random.below(3);
    for (let i = 0; i < changeCount; i++)
      args.splice(
        1 + random.below(args.length),
        random.below(2),
        ...(random.chance(0.8) ? [WORDS[random.below(WORDS.length)]] : []),
      );
    const form = hasArity({ count: args.length }, row.arity) ? BLOCKING_FORMS.get(args[0])(args) : null;
    if (changeCount === 0) expect(form).not.toBeNull();
    if (form === null || (form.kind !== VersionKind.stream && runWithout(args).kind === "error")) continue;
    const sources = (words) => keyPositions(row, words).slice(0, /move|push/.test(args[0]) ? 1 : undefined);
    const positions = Array.from({ length: form.count }, (_, place) => form.first + place);
    expect([args, positions]).toEqual([args, sources(args)]);
    expect([args, Number.isInteger(form.takeCount) && form.takeCount >= 0]).toEqual([args, true]);
    const alone = form.alone(args, positions.at(-1));
    expect([args, sources(alone).map((at) => alone[at])]).toEqual([args, [args[positions.at(-1)]]]);
  }
});

test(`a damaged frame is refused, or is another whole frame (seed ${seed})`, () => {
  const random = new Random(seed);
  const frame = {
    session: 7,
    ordinal: 2 ** 40,
    kind: "joinTaking",
    registration: 9,
    bucket: 1,
    hash: 2 ** 32 - 1,
    queue: new Uint8Array(3),
    waitedMs: 5,
    takeCount: 2,
    connection: 3,
    isNotice: false,
  };
  const bytes = encodeWhole(WAIT_FRAME, frame);
  expect(decodeWhole(WAIT_FRAME, bytes)).toEqual(frame);
  for (let round = 0; round < 2_000; round++) {
    const damaged = bytes.slice(0, random.chance(0.5) ? bytes.length : random.below(bytes.length));
    damaged[random.below(bytes.length)] = random.below(13);
    const read = decodeWhole(WAIT_FRAME, damaged);
    if (read !== null) expect(encodeWhole(WAIT_FRAME, read)).toEqual(damaged);
  }
});
