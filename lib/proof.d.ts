/**
 * The JSON documents of verified reads. docs/internals/proof-formats.md specifies them. Bytes are in standard base64.
 * This folder runs in browsers, Node, Deno and Bun, and imports nothing from outside.
 */
/** The public keys of a cluster. `envelopedb trust` prints it. */
interface Trust {
    readonly version: 1;
    /** The first part of every origin. */
    readonly cluster: string;
    /** A later list of keys has a higher number. */
    readonly number: number;
    /** A head needs the signatures of this many keys. */
    readonly threshold: number;
    /** Verifier keys of C2SP signed notes: name+hash+key. */
    readonly keys: readonly string[];
}
interface HeadFields {
    readonly version: 1;
    readonly bucket: string;
    /** A C2SP signed note. That of a ledger is a C2SP checkpoint. */
    readonly note: string;
    /** The signed lists of keys that lead from an older trust file to the present signers. */
    readonly keyLists: readonly string[];
}
interface LedgerHead extends HeadFields {
    readonly integrity: "ledger";
    /** Shows that the ledger of `from` records is a prefix of this one. */
    readonly consistency?: {
        readonly from: number;
        readonly path: readonly string[];
    };
}
interface StateHead extends HeadFields {
    readonly integrity: "state";
    /** The note contains their hash. */
    readonly nonces: readonly string[];
}
/** The signed head of a bucket. */
type Head = LedgerHead | StateHead;
interface LedgerProof extends LedgerHead {
    readonly key: string;
    readonly value: string;
    readonly number: number;
    readonly timeMs: number;
    readonly path: readonly string[];
}
interface StateProof extends StateHead {
    readonly key: string;
    /** Null: the key is absent. */
    readonly value: string | null;
    /** Milliseconds since 1970; 0 means never. */
    readonly expiryMs: number;
    /** The siblings from the leaf up. Null stands for an empty subtree. */
    readonly path: readonly (string | null)[];
    /** The leaf of another key at which the path of an absent key ends. */
    readonly neighbour?: {
        readonly keyHash: string;
        readonly valueHash: string;
    };
}
type Proof = LedgerProof | StateProof;
/** The facts in a head whose signatures hold. */
interface VerifiedHead {
    readonly integrity: Head["integrity"];
    readonly bucket: string;
    readonly origin: string;
    readonly root: string;
    /** The number of records of a ledger; 0 for a state. */
    readonly size: number;
    /** The time of a state; 0 for a ledger. */
    readonly timeMs: number;
    /** The signed lists of keys that lead from the trust file to the signers. Absent if there are none. */
    readonly keyLists?: readonly string[];
}
interface VerifiedProof {
    readonly head: VerifiedHead;
    readonly key: Uint8Array;
    /** Null: the key is absent. */
    readonly value: Uint8Array | null;
    /** The number and the time of a ledger's record. */
    readonly number?: number;
    readonly timeMs?: number;
    /** The expiry of a key in a state; 0 means never. */
    readonly expiryMs?: number;
}
/** What the caller has asked for. A proof of anything else is rejected. */
interface Expectations {
    readonly bucket?: string;
    readonly key?: string | Uint8Array;
    /** The nonce that was sent with the request, in base64. Only a state contains it. */
    readonly nonce?: string;
    /** An earlier head of the bucket. The origin must be the same, and a ledger must extend it. */
    readonly after?: VerifiedHead;
    /** The `keyLists` of an earlier head of any bucket, by default of `after`. Keys that they retire cannot sign. */
    readonly keyLists?: readonly string[] | undefined;
    /** The greatest age of a state. A ledger has no age, because its records never change. */
    readonly maxAgeMs?: number;
    /** The time at which the age is taken. The default is now. */
    readonly nowMs?: number;
}
/** A proof or head does not hold. The message gives the reason. */
declare class ProofError extends Error {
    readonly name: string;
    /** The bundles of the client and of the verifier each have a copy of this class. */
    static [Symbol.hasInstance](value: unknown): boolean;
}

export { ProofError };
export type { Expectations, Head, LedgerHead, LedgerProof, Proof, StateHead, StateProof, Trust, VerifiedHead, VerifiedProof };
