/** A worker that holds a shard and runs the commands that it is sent on it. */
import { MemoryDisk } from "../../src/env/disk/memory-disk.ts";
import { ShardHarness } from "../shard/shard-harness.ts";
import { ShardClient } from "./shard-client.ts";

const client = new ShardClient(new ShardHarness({ disk: new MemoryDisk(), directory: "/data" }));

self.onmessage = ({ data }: MessageEvent<readonly (readonly string[])[]>) => {
  self.postMessage(data.map((words) => client.run(...words)));
};
