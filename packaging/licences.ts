/** Finds the packages that a bundle contains, and the texts of their licences. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const APACHE_LICENCE = join(import.meta.dir, "../node_modules/@grpc/grpc-js/LICENSE");

/** For packages without a licence file: the sources that open with their notices. */
const NOTICES: Readonly<Record<string, readonly string[]>> = {
  "@bufbuild/protobuf": ["dist/esm/index.js", "dist/esm/wire/varint.js"],
  "@connectrpc/connect": ["dist/esm/index.js"],
  cuint: ["lib/uint32.js"],
  seedrandom: ["seedrandom.js"],
  "yoga-layout": ["src/index.ts"],
};

/** The folders of the packages in a bundle that was built with `metafile`. */
export function packagesIn({ metafile }: Bun.BuildOutput): string[] {
  const paths = Object.keys(metafile!.inputs);
  return [...new Set(paths.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []))];
}

export function licencesOf(bundle: Bun.BuildOutput): string {
  return [...new Set(packagesIn(bundle).map(licenceOf))].sort().join("\n");
}

function licenceOf(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), "utf8").trim();
  const { name, version, license } = JSON.parse(read("package.json"));
  const texts = [...new Bun.Glob("{LICEN[CS]E,licen[cs]e,NOTICE,CopyrightNotice}*").scanSync(folder)].sort().map(read);
  if (texts.length === 0) {
    texts.push(
      ...(NOTICES[name] ?? []).flatMap((source) => /^(?:\/\/.*\n)+|\/\*[\s\S]*?\*\//.exec(read(source)) ?? []),
    );
    if (license.includes("Apache-2.0")) texts.push(readFileSync(APACHE_LICENCE, "utf8").trim());
  }
  if (texts.length === 0) throw new Error(`${name} has no licence file: add it to NOTICES in packaging/licences.ts`);
  return `${name} ${version}: ${license}\n\n${texts.join("\n\n")}\n`;
}
