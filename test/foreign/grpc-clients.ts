/**
 * Generates gRPC clients for Python and Go from the .proto file, and runs them against a node with users, without and with TLS.
 * Needs python3, go, and their package registries. With a directory, the installed tools stay there for the next run.
 *
 *   bun test/foreign/grpc-clients.ts [directory]
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createAuthority } from "../../src/cli/security/certificate-authority.ts";
import protoFile from "../../src/server/grpc/envelopedb.proto" with { type: "text" };
import { serve } from "../server/http/served.ts";
import { Workspace } from "./workspace.ts";

const GO_MODULE = `module client

go 1.24

require (
	google.golang.org/grpc v1.86.0
	google.golang.org/grpc/cmd/protoc-gen-go-grpc v1.6.2
	google.golang.org/protobuf v1.36.12
)
`;
const GO_PLUGINS = ["google.golang.org/protobuf/cmd/protoc-gen-go", "google.golang.org/grpc/cmd/protoc-gen-go-grpc"];

using workspace = new Workspace(process.argv[2]);
const { python } = workspace;
const file = (name: string): string => workspace.file(name);

async function generate(): Promise<void> {
  writeFileSync(file("envelopedb.proto"), protoFile);
  writeFileSync(file("go.mod"), GO_MODULE);
  for (const name of ["client.py", "client.go"]) copyFileSync(join(import.meta.dir, name), file(name));
  await workspace.installPython("grpcio-tools==1.86.0");
  await workspace.run("go", "install", ...GO_PLUGINS);
  const outputs = ["python", "grpc_python", "go", "go-grpc"].map((kind) => `--${kind}_out=.`);
  await workspace.run(python, "-m", "grpc_tools.protoc", "-I.", ...outputs, "envelopedb.proto");
  await workspace.run("go", "build", "-o", "go-client", "client.go");
}

async function tlsSettings() {
  const house = await createAuthority("house", 1, Date.now());
  const own = await house.issue({
    commonName: "n1",
    hosts: ["127.0.0.1"],
    purposes: ["server"],
    days: 1,
    fromMs: Date.now(),
  });
  writeFileSync(file("ca.pem"), house.certificate);
  writeFileSync(file("n1.pem"), own.certificate);
  writeFileSync(file("n1-key.pem"), own.key, { mode: 0o600 });
  return { tlsHttp: "on", tlsCertificate: file("n1.pem"), tlsKey: file("n1-key.pem") } as const;
}

async function check(hasTls: boolean): Promise<void> {
  const { database, client, address } = await serve(hasTls ? await tlsSettings() : {});
  const redis = new Bun.RedisClient(`redis://${client}`);
  try {
    await redis.send("USER", ["ADD", "root", "PASSWORD", "root-secret", "ROLES", "admin,cluster"]);
    await redis.send("AUTH", ["root", "root-secret"]);
    const { token } = await redis.send("TOKEN", ["ISSUE", "root", "600"]);
    for (const [name, ...command] of [
      ["Python", python, "client.py"],
      ["Go", file("go-client")],
    ]) {
      await workspace.run(...command, address, token, hasTls ? file("ca.pem") : "");
      console.log(`${name}, ${hasTls ? "with" : "without"} TLS: passed`);
    }
  } finally {
    redis.close();
    await database.close();
  }
}

await generate();
await check(false);
await check(true);
