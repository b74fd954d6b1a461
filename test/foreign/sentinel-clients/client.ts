/** The client of ioredis for main.ts. With `--detector`, it also subscribes to `+switch-master`. */
import { Redis } from "ioredis";

const failoverDetector = process.argv[2] === "--detector";
const sentinels = process.argv
  .slice(failoverDetector ? 3 : 2)
  .map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const client = new Redis({ name: "mymaster", sentinels, failoverDetector }).on("error", () => undefined);
// ioredis 6.0.0 stops reconnecting if that message arrives while it asks the Sentinels for the master.
if (failoverDetector) client.on("end", () => client.connect().catch((error) => console.log(`error ${error.message}`)));
for (;;) {
  try {
    await client.incr("ioredis");
    console.log(/tcp_port:(\d+)/.exec(await client.info("server"))[1]);
  } catch (error) {
    console.log(`error ${error.message}`);
  }
  await Bun.sleep(50);
}
