/** The package's entry `envelopedb/verify`: checks proofs in browsers, Node, Deno and Bun, without dependencies. */

// biome-ignore-all lint/performance/noBarrelFile: the package's entry
export * from "./proofs/proof.ts";
export { verifyCheckpoint, verifyHead, verifyProof } from "./proofs/verifier.ts";
