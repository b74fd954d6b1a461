/** The Go driver. At full scale and with a C compiler, all its programs and tests run under the race detector. */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SCALE } from "../../../test/scale.ts";
import { type Language, ROOT, run } from "../language.ts";

const DRIVER = join(ROOT, "sdk/go");
const STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2";
const RACE = SCALE === "full" && Bun.which("gcc") !== null ? ["-race"] : [];
/** All commands have the same flags, so that the standard library is compiled once, without debug information or inlining. */
const BUILD = [...RACE, "-gcflags=all=-dwarf=false -l", "-ldflags=-w"];
/** The compiler collects its garbage less often. Only the race detector needs C. */
const env = { GOGC: "400", CGO_ENABLED: String(RACE.length) };

export const language: Language = {
  tools: ["go", "gofmt"],
  hasExactIntegers: true,
  async install(project) {
    const go = (...words: string[]) => run({ argv: ["go", ...words], cwd: project, env });
    cpSync(join(DRIVER, "internal/runner"), project, { recursive: true });
    await go("mod", "init", "example");
    await go("mod", "edit", "-replace", `envelopedb=${DRIVER}`);
    await go("mod", "tidy");
    await go("build", ...BUILD, "-o", "runner", ".");
    return { argv: [join(project, "runner")], env: { GORACE: "halt_on_error=1" } };
  },
  checks: () => ({
    gofmt: { argv: ["sh", "-c", 'diff=$(gofmt -d .) && test -z "$diff" || { echo "$diff"; exit 1; }'], cwd: DRIVER },
    "go mod tidy": { argv: ["go", "mod", "tidy", "-diff"], cwd: DRIVER },
    "go vet": { argv: ["go", "vet", ...BUILD, "./..."], cwd: DRIVER, env },
    // The check above includes the part of vet that `go test` would repeat for the whole standard library.
    "go test": { argv: ["go", "test", ...BUILD, "-vet=off", "-count=1", "./..."], cwd: DRIVER, env },
    // This linter has to be compiled first, with a second build of the standard library.
    ...(SCALE === "full" && {
      staticcheck: { argv: ["go", "run", STATICCHECK, "-checks", "all", "./..."], cwd: DRIVER },
    }),
  }),
  readme: {
    path: "sdk/go/README.md",
    fence: "go",
    async example(code, project, number) {
      mkdirSync(join(project, `example${number}`));
      writeFileSync(join(project, `example${number}/main.go`), code);
      return { argv: ["go", "run", ...BUILD, `./example${number}`], cwd: project, env };
    },
  },
};
