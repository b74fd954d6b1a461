/** The Rust driver. All builds share one target directory, so each dependency is compiled once. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { type Command, type Language, ROOT, run } from "../language.ts";

const DRIVER = join(ROOT, "sdk/rust");

/** These features equal those of the driver's tests. Other features would compile the dependencies again. */
const MANIFEST = `[package]
name = "runner"
edition = "2024"

[dependencies]
envelopedb = { path = ${JSON.stringify(DRIVER)} }
futures-util = { version = "0.3", default-features = false }
serde = { version = "1", features = ["derive"] }
serde_json = "1"
tokio = { version = "1", features = ["macros", "rt-multi-thread"] }

[profile.dev]
debug = false
`;

const targetOf = (project: string): string => process.env.CARGO_TARGET_DIR ?? join(project, "target");

/** Clippy checks the code of `cwd` while it compiles it. `cargo clippy` would process all dependencies a second time. */
function cargo(project: string, cwd: string, ...words: string[]): Command {
  const lints = { RUSTC_WORKSPACE_WRAPPER: "clippy-driver", RUSTFLAGS: "-D warnings" };
  const env = { ...lints, CARGO_TARGET_DIR: targetOf(project), CARGO_INCREMENTAL: "0" };
  return { argv: ["cargo", ...words, "--quiet"], cwd, env };
}

async function build(project: string, name: string, code: string): Promise<Command> {
  await Bun.write(join(project, `src/bin/${name}.rs`), code);
  await run(cargo(project, project, "build", "--bin", name));
  return { argv: [join(targetOf(project), "debug", name)], cwd: project };
}

export const language: Language = {
  tools: ["cargo", "rustfmt", "clippy-driver"],
  hasExactIntegers: true,
  async install(project) {
    await Bun.write(join(project, "Cargo.toml"), MANIFEST);
    copyFileSync(join(DRIVER, "Cargo.lock"), join(project, "Cargo.lock"));
    return build(project, "runner", await Bun.file(join(DRIVER, "contract/runner.rs")).text());
  },
  checks: (project) => ({
    rustfmt: { argv: ["rustfmt", "--check", "--edition=2024", "src/lib.rs", "contract/runner.rs"], cwd: DRIVER },
    "clippy and cargo test": cargo(project, DRIVER, "test", "--locked"),
  }),
  readme: {
    path: "sdk/rust/README.md",
    fence: "rust",
    example: (code, project, number) => build(project, `example_${number}`, code),
  },
};
