/** The Go driver. With a C compiler, the runner and the driver's own tests run under the race detector. */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Language, ROOT, run } from "../language.ts";

const DRIVER = join(ROOT, "sdk/go");
const STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2";
const RACE = Bun.which("gcc") === null ? [] : ["-race"];

export const language: Language = {
  tools: ["go", "gofmt"],
  hasExactIntegers: true,
  async install(project) {
    const go = (...words: string[]) => run({ argv: ["go", ...words], cwd: project });
    cpSync(join(DRIVER, "internal/runner"), project, { recursive: true });
    await go("mod", "init", "example");
    await go("mod", "edit", "-replace", `envelopedb=${DRIVER}`);
    await go("mod", "tidy");
    await go("build", ...RACE, "-o", "runner", ".");
    return { argv: [join(project, "runner")], env: { GORACE: "halt_on_error=1" } };
  },
  checks: () => ({
    gofmt: { argv: ["sh", "-c", 'diff=$(gofmt -d .) && test -z "$diff" || { echo "$diff"; exit 1; }'], cwd: DRIVER },
    "go mod tidy": { argv: ["go", "mod", "tidy", "-diff"], cwd: DRIVER },
    "go vet": { argv: ["go", "vet", "./..."], cwd: DRIVER },
    staticcheck: { argv: ["go", "run", STATICCHECK, "-checks", "all", "./..."], cwd: DRIVER },
    // The check above includes the part of vet that `go test` would repeat for the whole standard library.
    "go test": { argv: ["go", "test", ...RACE, "-vet=off", "-count=1", "./..."], cwd: DRIVER },
  }),
  readme: {
    path: "sdk/go/README.md",
    fence: "go",
    async example(code, project, number) {
      mkdirSync(join(project, `example${number}`));
      writeFileSync(join(project, `example${number}/main.go`), code);
      return { argv: ["go", "run", `./example${number}`], cwd: project };
    },
  },
};
