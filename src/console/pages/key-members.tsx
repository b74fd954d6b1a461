/** The members of a collection, page by page. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { CollectionType } from "../../core/key-types.ts";
import { type MemberRow, readMembers, showMember, TYPE_VIEWS } from "../../tools/diagnostics/member-pages.ts";
import { type KeyPlace, memberSource } from "../key-api.ts";
import { Button } from "../parts/forms.tsx";
import { whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { ValueView } from "../parts/value.tsx";
import { useLoaded } from "../use-loaded.ts";

/** In rem. */
const WIDTHS: Readonly<Record<string, number>> = { Index: 4, Rank: 4, Score: 7, Id: 9, Field: 7 };
const MEMBER_WIDTH = 14;

export function KeyMembers({
  type,
  revision,
  ...place
}: KeyPlace & { readonly type: CollectionType; readonly revision: number }): VNode {
  // The cursor of each page after the first.
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const page = useLoaded(String(cursors.length), () => readMembers(memberSource(place), type, cursors.at(-1) ?? null), {
    revision,
  });
  const next = page.data?.next ?? null;
  const columns = TYPE_VIEWS[type].columns.map(
    (title, at): Column<MemberRow> => [
      title,
      WIDTHS[title] ?? MEMBER_WIDTH,
      (row) => <Member bytes={row[at]!} />,
      "wrap",
    ],
  );
  return (
    <>
      <div class="row end">
        <small>page {cursors.length + 1}</small>
        <Button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
          Previous members
        </Button>
        <Button disabled={next === null} onClick={() => setCursors([...cursors, next!])}>
          Next members
        </Button>
      </div>
      {whenLoaded(page, ({ rows }) => (
        <Table label="Members" columns={columns} rows={rows} empty="There are no members on this page." />
      ))}
    </>
  );
}

function Member({ bytes }: { readonly bytes: Uint8Array }): VNode {
  const [isOpen, setOpen] = useState(false);
  const { text, isCut } = showMember(bytes);
  if (!isCut) return <bdi>{text}</bdi>;
  return (
    <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <bdi>{text}</bdi>
      </summary>
      {isOpen && <ValueView bytes={bytes} />}
    </details>
  );
}
