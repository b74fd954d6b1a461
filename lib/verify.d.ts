import { Trust, VerifiedHead, Head, Expectations, Proof, VerifiedProof } from './proof.js';
export { LedgerHead, LedgerProof, ProofError, StateHead, StateProof } from './proof.js';

/** Checks that a majority signed this head of a bucket. */
declare function verifyHead(head: Head | string, trust: Trust | string, expected?: Expectations): Promise<VerifiedHead>;
/** Checks the head of a proof, and that it has this value for the key, or lacks the key. */
declare function verifyProof(proof: Proof | string, trust: Trust | string, expected?: Expectations): Promise<VerifiedProof>;
/** Checks a bare C2SP checkpoint. It has no lists of keys, so the trust file itself must name its signers. */
declare function verifyCheckpoint(saved: string, trust: Trust | string): Promise<VerifiedHead>;

export { Expectations, Head, Proof, Trust, VerifiedHead, VerifiedProof, verifyCheckpoint, verifyHead, verifyProof };
