/** The manifests of backups without collections keep the formats of earlier releases, whose tools accept no other. */
import { expect, test } from "bun:test";
import { z } from "zod";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { decodeManifest, encodeManifest } from "../../src/tools/backup/manifest-format.ts";

test.each([
  '{"format":1,"sha256":"aed17a9cfe40568bf7c8b5b7099f82cbff6e6af598e991ffd202042bf5bc5017","content":{"buckets":[]}}',
  '{"format":2,"sha256":"c69436cb1e16c36ff708b1003d3ca4c6ee6484d2524e2ba7d9b68f473acaa1ca","content":{"clusters":[]}}',
])("%s is read and written", (line) => {
  const [golden, { content }] = [utf8(`${line}\n`), JSON.parse(line)];
  expect([decodeManifest(golden, z.unknown(), "golden"), encodeManifest(content)]).toEqual([content, golden]);
});
