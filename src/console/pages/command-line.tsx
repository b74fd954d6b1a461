/**
 * The command line. The node splits and runs each line; the replies are printed as `envelopedb cli` prints them. Lines
 * may hold passwords, so they stay in the memory of the page, until the user logs out.
 */
import type { VNode } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatReply } from "../../cli/prompt/reply-text.ts";
import { ReplyReader } from "../../cli/resp/reply-reader.ts";
import { visibleLines, visibleText } from "../../core/text/visible-text.ts";
import { chosenBucket, go, type PageProps } from "../address.ts";
import { get, listBuckets, send, textOfAnswer } from "../api.ts";
import { type CommandHelp, complete } from "../completion.ts";
import { BucketChoice } from "../parts/bucket-choice.tsx";
import { Button, confirmedBy, Dialog } from "../parts/forms.tsx";
import { whenLoaded } from "../parts/layout.tsx";
import { useLoaded } from "../use-loaded.ts";

const PATH = "console/commands";
const ENTRIES_MAX = 50;
const LINES_MAX = 200;
const MATCHES_MAX = 12;

interface Entry {
  readonly id: number;
  readonly bucket: string;
  readonly line: string;
  readonly reply: string;
  readonly isError: boolean;
}

/** The node asks it in place of running a destructive command. The user answers by typing `name`. */
type Question = Readonly<Record<"command" | "kind" | "name" | "effect", string>>;
type Typed = Pick<Entry, "bucket" | "line">;
type Outcome = Pick<Entry, "reply" | "isError"> & { readonly selected: string };

const emptyTranscript = () => ({
  entries: [] as readonly Entry[],
  lines: [] as readonly string[],
  /** The command that waits for a confirmation. */
  asked: null as (Typed & Question) | null,
  nextId: 0,
  redraw: (): void => undefined,
});

/** It outlives the page, so that a visit to another one loses nothing. */
let kept = emptyTranscript();

export function forgetCommands(): void {
  kept = emptyTranscript();
}

/** Resolves to the bucket that is selected afterwards. */
async function runInTranscript(typed: Typed, asks: boolean): Promise<string> {
  // A reply that arrives after a logout must not reach the transcript of the next user.
  const transcript = kept;
  const outcome = await outcomeOf(typed, asks);
  if ("effect" in outcome) transcript.asked = { ...typed, ...outcome };
  else
    transcript.entries = [...transcript.entries, { id: transcript.nextId++, ...typed, ...outcome }].slice(-ENTRIES_MAX);
  transcript.redraw();
  return "effect" in outcome ? typed.bucket : outcome.selected;
}

export function CommandLinePage({ query }: PageProps): VNode {
  const [, setRevision] = useState(0);
  kept.redraw = () => setRevision((count) => count + 1);
  const change = (changes: Partial<typeof kept>): void => Object.assign(kept, changes).redraw();
  const { entries, asked } = kept;
  const commands = useLoaded("commands", () => get<{ commands: CommandHelp[] }>(PATH));
  const buckets = useLoaded("buckets", listBuckets, { revision: entries.at(-1)?.id ?? -1 });
  const names = buckets.data?.map(({ name }) => name) ?? [];
  const bucket = chosenBucket(query, names) ?? names[0] ?? "0";
  const log = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => log.current?.scrollTo(0, log.current.scrollHeight), [entries, commands.data, buckets.data]);
  const enter = async (line: string): Promise<void> => {
    const selected = await runInTranscript({ bucket, line }, true);
    // With the bucket in the address, the next command does not run in another one if this one is dropped. Without a
    // log, the user has left the page.
    if (log.current !== null && selected !== query.bucket) go("commands", { bucket: selected });
  };
  // Without the buckets, a command could run in another one than the user expects.
  return whenLoaded(buckets.data === undefined ? { ...buckets, data: undefined } : commands, ({ commands: all }) => (
    <>
      <div class="toolbar">
        <BucketChoice page="commands" bucket={bucket} names={names} />
        <Button onClick={() => change({ entries: [] })}>Clear</Button>
      </div>
      <div class="card">
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard has to reach what scrolls */}
        <div class="value transcript" role="log" aria-label="Replies" tabIndex={0} ref={log}>
          {entries.map((entry) => (
            <div key={entry.id}>
              <b>
                {visibleText(entry.bucket)}&gt; {visibleLines(entry.line)}
              </b>
              <pre class={entry.isError ? "error" : undefined}>{entry.reply}</pre>
            </div>
          ))}
        </div>
        <Prompt commands={all} run={enter} />
      </div>
      {asked && <Confirmation {...asked} onClose={() => change({ asked: null })} />}
    </>
  ));
}

function Confirmation(props: Typed & Question & { readonly onClose: () => void }): VNode {
  const { bucket, line, command, kind, effect, onClose } = props;
  // Leaving the page ends the question, because its command may be running already.
  useEffect(() => onClose, []);
  const name = visibleText(props.name);
  const title = `Run ${command}${kind === "command" ? "" : ` on the ${kind} ${name}`}?`;
  const field = { label: `Name of the ${kind}`, hint: `${effect} To confirm, type ${name}.` };
  const form = confirmedBy(name, field, () => runInTranscript({ bucket, line }, false));
  return <Dialog label="Confirm" title={title} onClose={onClose} {...form} />;
}

async function outcomeOf({ bucket, line }: Typed, asks: boolean): Promise<Outcome | Question> {
  try {
    const { headers, bytes } = await send("POST", PATH, { bucket, line, asks });
    if (headers.get("content-type")?.includes("json")) return JSON.parse(textOfAnswer({ headers, bytes }));
    const outcome = { reply: "", isError: false, selected: bucket };
    new ReplyReader().push(bytes, (reply) => {
      outcome.reply = formatReply(reply);
      outcome.isError = reply.kind === "error";
    });
    return outcome.isError ? outcome : { ...outcome, selected: decodeURIComponent(headers.get("envelope-bucket")!) };
  } catch (cause) {
    return { reply: `(error) ${visibleLines((cause as Error).message)}`, isError: true, selected: bucket };
  }
}

interface PromptProps {
  readonly commands: readonly CommandHelp[];
  readonly run: (line: string) => Promise<void>;
}

function Prompt({ commands, run }: PromptProps): VNode {
  const id = useId();
  const [line, setLine] = useState("");
  const [isBusy, setBusy] = useState(false);
  /** How far the arrow keys have gone back, and the line that was being typed before. */
  const { current: recall } = useRef({ steps: 0, draft: "" });
  const { matches, named, longer } = complete(commands, line);
  const onKeyDown = (event: KeyboardEvent): void => {
    const steps = recall.steps + (event.key === "ArrowUp" ? 1 : event.key === "ArrowDown" ? -1 : 0);
    if (event.isComposing) return;
    // Tab moves the focus as usual when there is nothing to complete.
    if (event.key === "Tab" && !event.shiftKey && longer !== null) setLine(longer);
    else if (steps !== recall.steps && steps >= 0 && steps <= kept.lines.length) {
      if (recall.steps === 0) recall.draft = line;
      recall.steps = steps;
      setLine(steps === 0 ? recall.draft : kept.lines.at(-steps)!);
    } else return;
    event.preventDefault();
  };
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (isBusy || line.trim() === "") return;
    if (line !== kept.lines.at(-1)) kept.lines = [...kept.lines, line].slice(-LINES_MAX);
    recall.steps = 0;
    setLine("");
    setBusy(true);
    void run(line).finally(() => setBusy(false));
  };
  const others = matches.filter((match) => match !== named).map(({ name }) => name.split(" ").at(-1));
  return (
    <form class="prompt" onSubmit={onSubmit}>
      <input
        aria-label="Command"
        aria-describedby={id}
        placeholder="SET greeting hello"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        value={line}
        onInput={(event) => setLine(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <button type="submit" class="primary" aria-disabled={isBusy}>
        Run
      </button>
      <div id={id} class="muted usage" aria-live="polite">
        {line === "" && "Tab completes the name of a command, and the arrow keys recall earlier lines."}
        {named && (
          <p>
            <code>{`${named.name} ${named.usage}`.trim()}</code> {named.summary}
          </p>
        )}
        <p class="key-name">{others.slice(0, MATCHES_MAX).join(" ") + (others.length > MATCHES_MAX ? " …" : "")}</p>
      </div>
    </form>
  );
}
