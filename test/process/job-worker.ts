/** A worker in a process of its own. It holds one job, prints its id, and never finishes it. */
import { connect } from "../../src/client.ts";

const [nodes, leaseMs] = process.argv.slice(2);
const db = await connect({ nodes: nodes.split(",") });
db.queue("mail", { leaseMs: Number(leaseMs) }).work(({ id }) => {
  console.log(id);
  return new Promise(() => undefined);
});
