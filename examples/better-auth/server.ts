/**
 * A server with sign-up and sign-in by Better Auth. docs/guide/better-auth.md explains it.
 *
 *   bun add better-auth
 *   export BETTER_AUTH_SECRET=$(openssl rand -base64 32)
 *   bun server.ts                              with the database in this process, and its files in ./auth-data
 *   ENVELOPEDB=127.0.0.1:9001 bun server.ts    on a server or cluster
 */
import { betterAuth } from "better-auth";
import { connect, open } from "envelopedb";
import { createTables, envelopeAdapter } from "./adapter.ts";

const nodes = process.env["ENVELOPEDB"];
const db = nodes ? await connect({ nodes: nodes.split(",") }) : await open({ path: "./auth-data" });

const options = { emailAndPassword: { enabled: true }, telemetry: { enabled: false } };
await createTables(db, options);

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: Number(process.env["PORT"] ?? 3000),
  routes: {
    // These routes include POST /api/auth/sign-up/email and POST /api/auth/sign-in/email.
    "/api/auth/*": (request): Promise<Response> => auth.handler(request),
    "/": async ({ headers }): Promise<Response> => {
      const session = await auth.api.getSession({ headers });
      return session
        ? new Response(`Hello, ${session.user.name}\n`)
        : new Response("Please sign in\n", { status: 401 });
    },
  },
});
const baseURL: string = process.env["BETTER_AUTH_URL"] ?? server.url.origin;
const auth = betterAuth({ ...options, baseURL, database: envelopeAdapter(db) });

console.log(`Listening on ${server.url}`);
