/** Checks the proof of one key in the browser, against a trust file that the browser keeps. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { showCount } from "../../core/text/quantities.ts";
import { NONCE_BYTES, toBase64 } from "../../proofs/note-format.ts";
import { ProofError, type Trust, type VerifiedProof } from "../../proofs/proof.ts";
import { readTrust } from "../../proofs/trust-file.ts";
import { verifyProof } from "../../proofs/verifier.ts";
import { typedKey } from "../../core/text/shown-bytes.ts";
import { ApiError, get, request, textOfAnswer } from "../api.ts";
import { type KeyPlace, keyPath } from "../key-api.ts";
import { Button, DialogButton, textOf } from "../parts/forms.tsx";
import { Badge, Card, Facts, Failure, Hash, Name, Time } from "../parts/layout.tsx";
import { download, ValueView } from "../parts/value.tsx";

const STORED_TRUST = "trust";
const TRUST_BYTES_MAX = 1024 * 1024;
const NO_CRYPTO =
  "This browser offers no WebCrypto here, so it cannot check proofs. Open the console over HTTPS or on localhost.";

interface Checked extends VerifiedProof {
  readonly document: string;
  readonly hasOwnTrust: boolean;
}

/** `shown` is the value on the page; null if the node says that the key is absent. */
export function KeyProof({ shown, ...place }: KeyPlace & { readonly shown: Uint8Array | null }): VNode {
  const [trust, setTrust] = useState(localStorage.getItem(STORED_TRUST));
  const [outcome, setOutcome] = useState<Checked | Error | "busy">();
  const verify = (): void => {
    setOutcome("busy");
    check(place, trust).then(setOutcome, setOutcome);
  };
  const save = async (form: FormData): Promise<void> => {
    const entered = await enteredTrust(form);
    if (entered === null) localStorage.removeItem(STORED_TRUST);
    else localStorage.setItem(STORED_TRUST, entered);
    setTrust(entered);
    setOutcome(undefined);
  };
  const aside = (
    <>
      <DialogButton label="Trust file" action="Save" submit={save}>
        <TrustFields trust={trust} />
      </DialogButton>
      <Button tone="primary" onClick={() => outcome !== "busy" && verify()}>
        Verify
      </Button>
    </>
  );
  return (
    <Card title="Proof" aside={aside}>
      <p class="muted">
        {trust === null
          ? "No trust file is loaded, so the keys come from the node that sends the proof. That finds damage, but not a node that lies."
          : "This browser checks the proof against your trust file."}
      </p>
      <div class="stack" aria-live="polite" aria-busy={outcome === "busy"}>
        {outcome instanceof Error && <Failure error={outcome} />}
        {typeof outcome === "object" && !(outcome instanceof Error) && <Verdict {...outcome} shown={shown} />}
      </div>
    </Card>
  );
}

/** The signed lists of keys that this page has verified. Keys that they retire can no longer sign. */
let keyLists: readonly string[] | undefined;

async function check(place: KeyPlace, stored: string | null): Promise<Checked> {
  if (globalThis.crypto?.subtle === undefined) throw new Error(NO_CRYPTO);
  const nonce = toBase64(crypto.getRandomValues(new Uint8Array(NONCE_BYTES)));
  const trust = stored ?? (await get<Trust>("trust"));
  try {
    const document = textOfAnswer(
      await request("GET", `${keyPath(place, "/proof")}&nonce=${encodeURIComponent(nonce)}`),
    );
    const proof = await verifyProof(document, trust, {
      bucket: place.bucket,
      key: typedKey(place.name),
      nonce,
      keyLists,
    });
    keyLists = proof.head.keyLists ?? keyLists;
    return { ...proof, document, hasOwnTrust: stored !== null };
  } catch (cause) {
    if (cause instanceof ApiError && cause.status === 404)
      throw new Error(`Not verified: ${cause.message}. A ledger cannot prove that it lacks a key.`);
    throw cause instanceof ProofError ? new Error(`Not verified: ${cause.message}.`) : cause;
  }
}

function Verdict({
  head,
  value,
  number,
  document,
  hasOwnTrust,
  shown,
}: Checked & { readonly shown: Uint8Array | null }) {
  const isShown = value === null || shown === null ? value === shown : toBase64(value) === toBase64(shown);
  const place =
    head.integrity === "ledger"
      ? { Record: `number ${number}, in a ledger of ${showCount(head.size, "record")}` }
      : { "State at": <Time ms={head.timeMs} /> };
  return (
    <>
      {isShown ? (
        <div class="row">
          <Badge tone={hasOwnTrust ? "good" : "warn"}>
            {hasOwnTrust ? "Verified" : "Verified with the node’s keys"}
          </Badge>
          A majority has signed a root that {value === null ? "lacks this key" : "contains this value"}.
        </div>
      ) : (
        <>
          <p class="failure" role="alert">
            The page shows something else than the proof. Either the key has changed since it was loaded, or the node
            has not told the truth. {value === null ? "The key is proved to be absent." : "This is the proved value:"}
          </p>
          {value !== null && <ValueView bytes={value} />}
        </>
      )}
      <Facts facts={{ ...place, Root: <Hash text={head.root} />, Origin: <Name text={head.origin} /> }} />
      <div class="row end">
        <Button onClick={() => download("proof.json", document)}>Download proof</Button>
      </div>
    </>
  );
}

function TrustFields({ trust }: { readonly trust: string | null }): VNode {
  return (
    <>
      <p class="muted">
        Load or paste the output of <code>envelopedb trust</code>. This browser keeps it; save an empty text to remove
        it. The node also serves this page, so if you suspect the node, check a downloaded proof with your own program.
      </p>
      <div class="field">
        <label for="trust-file">File</label>
        <input id="trust-file" name="file" type="file" />
      </div>
      <div class="field">
        <label for="trust-text">Text</label>
        <textarea id="trust-text" name="text" rows={10} spellcheck={false} defaultValue={trust ?? ""} />
      </div>
    </>
  );
}

/** A chosen file takes the place of the text. Null if both are empty. */
async function enteredTrust(form: FormData): Promise<string | null> {
  const file = form.get("file") as File;
  const given =
    file.name === "" ? textOf(form, "text").trim() : new Uint8Array(await file.slice(0, TRUST_BYTES_MAX).arrayBuffer());
  try {
    return given === "" ? null : JSON.stringify(readTrust(given), null, 2);
  } catch (cause) {
    throw cause instanceof ProofError ? new Error(`This is no trust file: ${cause.message}.`) : cause;
  }
}
