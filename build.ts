/**
 * `bun run build` runs this file, which builds the executable. It is not a script in package.json, because npm installs
 * all development dependencies of a package from a git URL if that has a script named "build".
 */
process.argv[2] = "program";
await import("./packaging/build.ts");
