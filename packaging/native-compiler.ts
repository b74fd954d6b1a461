/** Gets the version of Bun that compiles the native executable. It is no dependency, because only that build needs it. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const NATIVE_BUN_VERSION = "1.5.0";

const ROOT = join(import.meta.dir, "..");
/** These files of the checkout may name a registry. Bun finds those of the user by itself. */
const REGISTRY_FILES = [".npmrc", "bunfig.toml"];

/** Runs that Bun with `args` and returns its exit code, or null if it cannot be installed. Only Bun's cache keeps it. */
export function runNativeCompiler(args: readonly string[]): number | null {
  // The directory for temporary files may forbid running programs.
  mkdirSync(join(ROOT, "dist"), { recursive: true });
  const project = mkdtempSync(join(ROOT, "dist/compiler-"));
  try {
    const bun = installInto(project);
    if (bun === null) return null;
    const { exitCode, signalCode } = Bun.spawnSync([bun, ...args], { cwd: ROOT, stdout: "inherit", stderr: "inherit" });
    if (signalCode) process.stderr.write(`The compiler was ended by ${signalCode}.\n`);
    return exitCode ?? 1;
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}

function installInto(project: string): string | null {
  writeFileSync(join(project, "package.json"), JSON.stringify({ dependencies: { bun: NATIVE_BUN_VERSION } }));
  for (const name of REGISTRY_FILES)
    if (existsSync(join(ROOT, name))) symlinkSync(join(ROOT, name), join(project, name));
  // The install script of the package would fall back on the public registry.
  const install = [process.execPath, "install", "--ignore-scripts", "--no-save", "--linker=hoisted"];
  if (!Bun.spawnSync(install, { cwd: project, stdout: "ignore", stderr: "inherit" }).success) return null;
  const programs = new Bun.Glob("node_modules/@oven/*/bin/bun{,.exe}").scanSync({ cwd: project, absolute: true });
  return [...programs][0] ?? null;
}
