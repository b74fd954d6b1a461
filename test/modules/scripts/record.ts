/** Records the replies of redis-server 7.0 to cases.lua: `bun test/modules/scripts/record.ts`. */
import { startRedis } from "../../process/differential/redis-process.ts";
import { RECORDED_PATH, repliesOf } from "./cases.ts";

const redis = await startRedis();
try {
  const lines = (await repliesOf(redis.port)).map((replies) => JSON.stringify(replies));
  await Bun.write(RECORDED_PATH, `[\n${lines.join(",\n")}\n]\n`);
} finally {
  await redis.stop();
}
