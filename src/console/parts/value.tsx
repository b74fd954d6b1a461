/** Shows and edits one value. Editing changes no byte that the user has not changed. */
import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { JSON_TOKEN, showKey, showValue, textIn, typedKey } from "../../core/text/shown-bytes.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { compactJson, type JsonField, jsonFields } from "../json-fields.ts";
import { Choice, textOf } from "./forms.tsx";
import { type Column, Table } from "./table.tsx";

const FORMATS = {
  compact: "JSON, stored without white space",
  json: "JSON, stored as typed",
  text: "Text",
  escaped: "Bytes, with escapes like \\xff",
};
const TOKENS_AND_BLANKS = new RegExp(`(${JSON_TOKEN.source})`);
/** An object with more fields is shown as text, which scrolls. */
const TABLE_FIELDS_MAX = 100;
const FIELD_COLUMNS: readonly Column<JsonField>[] = [
  ["Field", 6, ({ name }) => <bdi>{name}</bdi>, "wrap"],
  ["Value", 12, ({ json }) => <pre class="field-value">{highlighted(json)}</pre>, "wrap"],
];

let viewCount = 0;

export function ValueView({ bytes }: { readonly bytes: Uint8Array }): VNode {
  // A page may show several values, and a screen reader needs a different name for each.
  const [label] = useState(() => `Fields of value ${++viewCount}`);
  return useMemo(() => {
    const { format, text, isCut } = showValue(bytes);
    const fields = format === "JSON" ? jsonFields(text) : [];
    if (fields.length > 0 && fields.length <= TABLE_FIELDS_MAX)
      return <Table label={label} columns={FIELD_COLUMNS} rows={fields} />;
    return (
      <>
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
        <pre class={`value ${format}`} tabIndex={0}>
          {format === "JSON" ? highlighted(text) : text}
        </pre>
        {isCut && <p class="muted">This is only the beginning of the value.</p>}
      </>
    );
  }, [bytes]);
}

export function download(name: string, content: BlobPart): void {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  URL.revokeObjectURL(href);
}

function highlighted(json: string): (VNode | string)[] {
  return json.split(TOKENS_AND_BLANKS).map((part, i, parts) => {
    if (!/^["\w-]/.test(part)) return part;
    return (
      <bdi key={i} class={parts[i + 2] === ":" ? "json-name" : part[0] === '"' ? "json-text" : "json-literal"}>
        {part}
      </bdi>
    );
  });
}

function editable(bytes: Uint8Array): readonly [format: string, text: string] {
  const text = textIn(bytes);
  // A text area would hide invisible characters and change carriage returns.
  if (text === null || text.includes("\r") || visibleLines(text) !== text) return [FORMATS.escaped, showKey(bytes)];
  const shown = showValue(bytes);
  if (shown.format !== "JSON") return [FORMATS.text, text];
  return compactJson(text) === text ? [FORMATS.compact, shown.text] : [FORMATS.json, text];
}

/** Fields of a form, which `editedValue` reads. */
export function ValueFields({ bytes }: { readonly bytes: Uint8Array }): VNode {
  const [format, text] = useMemo(() => editable(bytes), [bytes]);
  return (
    <>
      <div class="field">
        <label for="value">Value</label>
        <textarea id="value" name="value" rows={14} spellcheck={false} defaultValue={text} />
      </div>
      <Choice label="Format" name="format" value={format} options={Object.values(FORMATS)} />
    </>
  );
}

/** Throws SyntaxError for invalid JSON. */
export function editedValue(form: FormData): Uint8Array {
  const [format, text] = [textOf(form, "format"), textOf(form, "value")];
  if (format === FORMATS.escaped) return typedKey(text);
  if (format !== FORMATS.text) JSON.parse(text);
  return new TextEncoder().encode(format === FORMATS.compact ? compactJson(text) : text);
}
