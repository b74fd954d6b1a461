/** The dialog that moves a bucket, and the progress of growth and moves, on the page of the buckets. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { GrowthProgress } from "../../core/reports/growth-report.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { growthText } from "../../tools/diagnostics/growth-text.ts";
import { type Bucket, bucketPath, get, may, send } from "../api.ts";
import { Check, Choice, DialogButton } from "../parts/forms.tsx";
import { Bar, Card } from "../parts/layout.tsx";
import { useLoaded } from "../use-loaded.ts";

const POLL_MS = 1_000;
const FORGET_PAST = "Let its history, its stored changes and the archive of the log begin anew";

/** Undefined for a user who may not move buckets. `onEnd` runs when a move or a growth has ended. */
export function useGrowth(revision: number, onEnd: () => void): GrowthProgress | undefined {
  const load = async () => (may("cluster", "*") ? get<GrowthProgress>("growth") : undefined);
  const { data } = useLoaded("growth", load, { everyMs: POLL_MS, revision });
  const state = data && JSON.stringify([data.outcomes.at(-1)?.ticket, data.move?.bucket]);
  const [seen, setSeen] = useState(state);
  useEffect(() => {
    if (seen !== undefined && state !== seen) onEnd();
    setSeen(state);
  }, [state]);
  return data;
}

interface MoveProps {
  readonly bucket: Bucket;
  readonly shardCount: number;
  readonly onChange: () => void;
}

export function MoveButton({ bucket, shardCount, onChange }: MoveProps): VNode {
  const places = new Map<string, object>([
    ["All shards", { to: "spread" }],
    ...(bucket.name === "0" ? [["All shards, by the slots of Redis Cluster", { to: "slots" }] as const] : []),
    ...Array.from({ length: shardCount }, (_, shard) => [`Shard ${shard}`, { to: "shard", shard }] as const),
  ]);
  const submit = (form: FormData): Promise<void> => {
    const order = { ...places.get(String(form.get("to"))), forgetPast: form.has("forgetPast") };
    return send("POST", `${bucketPath(bucket.name)}/move`, order).then(onChange);
  };
  return (
    <DialogButton label="Move" title={`Move the bucket ${visibleText(bucket.name)}`} submit={submit}>
      <Choice label="To" name="to" value="All shards" options={[...places.keys()]} />
      <small>
        The bucket is copied while clients use it, and needs its disk space twice meanwhile. Over several shards, a
        pipeline loses its order across keys, and RENAME of a large collection between shards fails.
      </small>
      <Check name="forgetPast" value={FORGET_PAST} isOn={false} />
    </DialogButton>
  );
}

/** Shows the work that is under way, or else why the last one has ended early. */
export function MovesCard(props: { readonly progress: GrowthProgress; readonly onChange: () => void }): VNode | null {
  const { move, queued, wantedCount, obstacle, outcomes } = props.progress;
  const text = growthText(props.progress) ?? failureText(outcomes.at(-1));
  if (text === null) return null;
  const cancel = (label: string, path: string, effect: string): VNode => (
    <DialogButton key={path} label={label} action="Stop" submit={() => send("DELETE", path).then(props.onChange)}>
      <p>{effect}</p>
    </DialogButton>
  );
  const moved = wantedCount !== null ? [] : [...(move === null ? [] : [move.bucket]), ...queued];
  return (
    <Card title="Moves">
      <p aria-live="polite">{visibleText(text)}</p>
      {move !== null && <Bar share={move.phase === "copying" ? move.keysCopied / move.keysExpected : 1} />}
      {obstacle !== null && <p class="failure">Waiting: {visibleText(obstacle)}</p>}
      <div class="row">
        {wantedCount !== null && cancel("Stop the growth", "growth", "Added shards and moved buckets stay.")}
        {moved.map((name) =>
          cancel(`Stop the move of ${visibleText(name)}`, `${bucketPath(name)}/move`, "The bucket stays where it is."),
        )}
      </div>
    </Card>
  );
}

function failureText(outcome: GrowthProgress["outcomes"][number] | undefined): string | null {
  if (outcome === undefined || outcome.failure === null) return null;
  return `The last ${outcome.bucket === null ? "growth" : `move, of '${outcome.bucket}',`} ended early: ${outcome.failure}.`;
}
