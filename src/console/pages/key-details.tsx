/** One key in the browser: value, expiry and history. An edit or deletion applies only to the version that is shown. */
import { supports } from "../../core/bucket-kinds.ts";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { CollectionType } from "../../core/key-types.ts";
import { showBytes, showMs } from "../../core/text/quantities.ts";
import { typedKey } from "../../core/text/shown-bytes.ts";
import { showCollection } from "../../tools/diagnostics/member-pages.ts";
import { link } from "../address.ts";
import { ApiError, type Bucket, bytesOf, get, may, send } from "../api.ts";
import { changeKey, type EditedKey, keyPath, readKey, type StoredValue } from "../key-api.ts";
import { labelOf } from "../key-levels.ts";
import { Button, DialogButton, Field, millisecondsOf, textOf } from "../parts/forms.tsx";
import { Badge, Card, Time, whenLoaded } from "../parts/layout.tsx";
import { download, editedValue, ValueFields, ValueView } from "../parts/value.tsx";
import { useLoaded } from "../use-loaded.ts";
import { KeyMembers } from "./key-members.tsx";
import { KeyProof } from "./key-proof.tsx";

const EDITED_BYTES_MAX = 1024 * 1024;
const VERSIONS_MAX = 50;

interface DetailsProps extends EditedKey {
  readonly revision: number;
  readonly nowMs: number;
  readonly hasHistory: boolean;
  readonly integrity: Bucket["integrity"];
  readonly onChange: () => void;
  readonly onDelete: () => void;
}

export function KeyDetails(props: DetailsProps): VNode {
  const { name, revision, nowMs, hasHistory, integrity } = props;
  const stored = useLoaded("value", () => readKey(props), { revision });
  const isAbsent = stored.error instanceof ApiError && stored.error.status === 404;
  const shown = stored.error === undefined ? stored.data : undefined;
  return (
    <>
      <Card title={<bdi class="key-name">{labelOf(name)}</bdi>} aside={shown && <Actions {...props} seen={shown} />}>
        {whenLoaded(stored, ({ bytes, byteCount, collection, expiresAtMs }) => (
          <>
            <div class="row">
              {collection !== null && <Badge tone="plain">{showCollection(collection.type, collection.count)}</Badge>}
              <Badge tone="plain">{showBytes(byteCount)}</Badge>
              {expiresAtMs === null ? (
                <Badge tone="plain">no expiry</Badge>
              ) : (
                <Badge tone="warn">
                  {expiresAtMs > nowMs ? `expires in ${showMs(expiresAtMs - nowMs)}` : "expired"}
                </Badge>
              )}
            </div>
            {collection === null ? (
              <ValueView bytes={bytes} />
            ) : (
              <KeyMembers
                key={collection.type}
                bucket={props.bucket}
                name={name}
                type={collection.type}
                revision={revision}
              />
            )}
          </>
        ))}
      </Card>
      {supports({ integrity }, "proofs") && (shown || isAbsent) && (
        <KeyProof key={shown?.etag} bucket={props.bucket} name={name} shown={shown?.bytes ?? null} />
      )}
      {integrity !== "ledger" && !props.isQuorum && (
        <Card title="History">
          {hasHistory ? (
            <History {...props} />
          ) : (
            <p class="muted">
              This bucket keeps no earlier versions. Switch its history on under <a href={link("buckets")}>Buckets</a>.
            </p>
          )}
        </Card>
      )}
    </>
  );
}

function Actions({ seen, onChange, onDelete, ...place }: DetailsProps & { readonly seen: StoredValue }): VNode | false {
  const setTtl = async (form: FormData): Promise<void> => {
    const text = textOf(form, "ttl").trim();
    if (text === textOf(form, "shownTtl")) return;
    const ttlMs = millisecondsOf(form, "ttl");
    if (text === "") await send("DELETE", keyPath(place, "/ttl"));
    else if (ttlMs > 0) await send("PUT", keyPath(place, "/ttl"), { ttlMs });
    else throw new Error("A time to live is longer than 0. To remove the expiry, empty the field.");
  };
  const save = seen.collection === null && <Button onClick={() => download("value.bin", seen.bytes)}>Download</Button>;
  if (!supports(place, "removals") || !may("write", place.bucket, typedKey(place.name))) return save;
  return (
    <>
      {seen.collection === null && seen.bytes.length <= EDITED_BYTES_MAX && (
        <DialogButton
          label="Edit"
          title={`Edit ${labelOf(place.name)}`}
          action="Save"
          submit={(form) => changeKey(place, seen, editedValue(form)).then(onChange)}
        >
          <ValueFields key={seen.etag} bytes={seen.bytes} />
        </DialogButton>
      )}
      <DialogButton
        label="Set TTL"
        title={`Expiry of ${labelOf(place.name)}`}
        action="Save"
        submit={(form) => setTtl(form).then(onChange)}
      >
        <TtlField key={seen.expiresAtMs} expiresAtMs={seen.expiresAtMs} nowMs={place.nowMs} />
      </DialogButton>
      {save}
      <DialogButton
        label="Delete"
        title={`Delete ${labelOf(place.name)}?`}
        tone="danger"
        submit={() => changeKey(place, seen).then(onDelete).then(onChange)}
      />
    </>
  );
}

/** The field keeps the time that was left when it opened, so that the form can tell whether it was edited. */
function TtlField({ expiresAtMs, nowMs }: { readonly expiresAtMs: number | null; readonly nowMs: number }): VNode {
  const [shown] = useState(expiresAtMs === null ? "" : `${Math.max(1, Math.floor((expiresAtMs - nowMs) / 1000))}s`);
  const hint = "For example 90s, 15m or 7d. Empty: the key never expires.";
  return (
    <>
      <Field label="Time to live" name="ttl" defaultValue={shown} hint={hint} />
      <input type="hidden" name="shownTtl" value={shown} />
    </>
  );
}

interface PastVersion {
  readonly version: string;
  readonly timeMs: number;
  readonly deleted: boolean;
  readonly keyType?: CollectionType;
  readonly value?: string;
  readonly valueBase64?: string;
}

function History({ revision, ...place }: DetailsProps): VNode {
  const history = useLoaded(
    "history",
    () => get<{ versions: PastVersion[] }>(`${keyPath(place, "/history")}&limit=${VERSIONS_MAX}`),
    { revision },
  );
  return whenLoaded(history, ({ versions }) => (
    <div>
      {versions.map((version) => (
        <Version key={version.version} {...version} />
      ))}
      <small>The latest versions, newest first.</small>
    </div>
  ));
}

function Version({ timeMs, deleted, keyType, value, valueBase64 }: PastVersion): VNode {
  const [bytes] = useState(() => bytesOf(value, valueBase64));
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <Time ms={timeMs} />{" "}
        <span class="muted">
          · {deleted ? "deleted" : keyType ? showCollection(keyType, null) : showBytes(bytes.length)}
        </span>
      </summary>
      {isOpen &&
        !deleted &&
        (keyType ? <p class="muted">The console shows only the present members.</p> : <ValueView bytes={bytes} />)}
    </details>
  );
}
