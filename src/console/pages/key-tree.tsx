/** The keys of a bucket as nested lists. A group is loaded when it is opened, and a long list page by page. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { showBytes, showCount, showMs } from "../../core/text/quantities.ts";
import { showKey, typedKey } from "../../core/text/shown-bytes.ts";
import { showCollection } from "../../tools/diagnostics/member-pages.ts";
import { link } from "../address.ts";
import { type ListedKey, listLevel } from "../key-api.ts";
import { type Group, isGroup } from "../key-levels.ts";
import { shownTuple } from "../../core/text/tuple-format.ts";
import { Button } from "../parts/forms.tsx";
import { Card, Empty, whenLoaded } from "../parts/layout.tsx";
import { useLoaded } from "../use-loaded.ts";

interface TreeProps {
  readonly bucket: string;
  readonly prefix: string;
  readonly chosen: string | undefined;
  readonly revision: number;
  readonly nowMs: number;
}

interface PlaceProps {
  readonly tree: TreeProps;
  /** The group in which the rows lie; null at the top, where names are shown in full. */
  readonly parent: Uint8Array | null;
}

export function KeyTree(tree: TreeProps): VNode {
  return (
    <Card title="Keys">
      <div class="key-list">
        <Rows tree={tree} parent={null} />
      </div>
    </Card>
  );
}

function Rows({ from, ...place }: PlaceProps & { readonly from?: Uint8Array }): VNode {
  const { tree, parent } = place;
  const prefix = parent ?? typedKey(tree.prefix);
  const start = from ?? prefix;
  const page = useLoaded(showKey(start), () => listLevel(tree.bucket, prefix, start), { revision: tree.revision });
  const [showsMore, setShowsMore] = useState(false);
  return whenLoaded(page, ({ rows, next }) => (
    <>
      {rows.length === 0 && from === undefined && (
        <Empty>{prefix.length === 0 ? "This bucket has no keys." : "No key begins with this prefix."}</Empty>
      )}
      <ul>
        {rows.map((row) => (
          <li key={showKey(row.key)}>
            {isGroup(row) ? <GroupRow {...place} group={row} /> : <KeyRow {...place} listed={row} />}
          </li>
        ))}
      </ul>
      {/* The button stays, so that the focus does. */}
      {next !== null && (
        <Button aria-expanded={showsMore} onClick={() => setShowsMore(!showsMore)}>
          More keys
        </Button>
      )}
      {next !== null && showsMore && <Rows {...place} from={next} />}
    </>
  ));
}

function GroupRow({ tree, parent, group }: PlaceProps & { readonly group: Group }): VNode {
  const chosen = typedKey(tree.chosen ?? "");
  const hasChosen = group.key.every((byte, i) => byte === chosen[i]);
  const [isOpen, setOpen] = useState(hasChosen);
  useLayoutEffect(() => setOpen((wasOpen) => wasOpen || hasChosen), [tree.chosen]);
  return (
    <>
      <button type="button" class="key-row" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Label name={group.key} parent={parent} />{" "}
        <small>{group.isCounted ? showCount(group.count, "key") : `over ${showCount(group.count, "key")}`}</small>
      </button>
      {isOpen && (
        <div class="key-group">
          <Rows tree={tree} parent={group.key} />
        </div>
      )}
    </>
  );
}

function KeyRow({ tree, parent, listed }: PlaceProps & { readonly listed: ListedKey }): VNode {
  const { bucket, prefix, chosen, nowMs } = tree;
  const { key, collection, byteCount, expiresAtMs } = listed;
  const name = showKey(key);
  const facts = [
    collection === null ? "string" : showCollection(collection.type, collection.count),
    ...(byteCount === null ? [] : [showBytes(byteCount)]),
    ...(expiresAtMs === null ? [] : [expiresAtMs > nowMs ? `TTL ${showMs(expiresAtMs - nowMs)}` : "expired"]),
  ];
  return (
    <a class="key-row" href={link("keys", { bucket, prefix, key: name })} aria-current={name === chosen}>
      <Label name={key} parent={parent} /> <small>{facts.join(" · ")}</small>
    </a>
  );
}

function Label({ name, parent }: { readonly name: Uint8Array; readonly parent: Uint8Array | null }): VNode {
  const text = shownTuple(name) ?? showKey(name.subarray(parent?.length ?? 0));
  return <bdi title={showKey(name)}>{text.trim() === "" ? <em>“{text}”</em> : text}</bdi>;
}
