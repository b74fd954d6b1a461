/** The client of ioredis for main.ts. */
import { Redis } from "ioredis";

const sentinels = process.argv.slice(2).map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const client = new Redis({ name: "mymaster", sentinels, failoverDetector: true }).on("error", () => undefined);
for (;;) {
  try {
    await client.incr("ioredis");
    console.log(/tcp_port:(\d+)/.exec(await client.info("server"))[1]);
  } catch (error) {
    console.log(`error ${error.message}`);
  }
  await Bun.sleep(50);
}
