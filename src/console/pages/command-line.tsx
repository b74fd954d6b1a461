/**
 * The command line. The node splits and runs each line; the replies are printed as `envelopedb cli` prints them. Lines
 * may hold passwords, so they stay in the memory of the page, until the user logs out.
 */
import type { VNode } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatReply } from "../../cli/prompt/reply-text.ts";
import { ReplyReader } from "../../cli/resp/reply-reader.ts";
import { visibleLines, visibleText } from "../../core/text/visible-text.ts";
import { chosenBucket, go, type PageProps } from "../address.ts";
import { get, listBuckets, send } from "../api.ts";
import { type CommandHelp, complete, type Removal, removalIn } from "../completion.ts";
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

/** It outlives the page, so that a visit to another one loses nothing. */
const kept = { entries: [] as readonly Entry[], lines: [] as readonly string[], nextId: 0 };

export function forgetCommands(): void {
  Object.assign(kept, { entries: [], lines: [] });
}

export function CommandLinePage({ query }: PageProps): VNode {
  const [entries, setEntries] = useState(kept.entries);
  const [asked, setAsked] = useState<Pick<ConfirmationProps, "removal" | "run"> | null>(null);
  const commands = useLoaded("commands", () => get<{ commands: CommandHelp[] }>(PATH));
  const buckets = useLoaded("buckets", listBuckets, { revision: entries.at(-1)?.id ?? -1 });
  const names = buckets.data?.map(({ name }) => name) ?? [];
  const bucket = chosenBucket(query, names) ?? names[0] ?? "0";
  const log = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => log.current?.scrollTo(0, log.current.scrollHeight), [entries, commands.data, buckets.data]);
  const show = (shown: readonly Entry[]): void => {
    kept.entries = shown.slice(-ENTRIES_MAX);
    setEntries(kept.entries);
  };
  const run = async (line: string): Promise<void> => {
    const { selected, ...outcome } = await outcomeOf(bucket, line);
    // The user has left the page or logged out.
    if (log.current === null) return;
    show([...kept.entries, { id: kept.nextId++, bucket, line, ...outcome }]);
    // With the bucket in the address, the next command does not run in another one if this one is dropped.
    if (selected !== query.bucket) go("commands", { bucket: selected });
  };
  const enter = async (line: string): Promise<void> => {
    const removal = removalIn(line, bucket);
    if (removal === null) await run(line);
    else setAsked({ removal, run: () => run(line) });
  };
  // Without the buckets, a command could run in another one than the user expects.
  return whenLoaded(buckets.data === undefined ? { ...buckets, data: undefined } : commands, ({ commands: all }) => (
    <>
      <div class="toolbar">
        <BucketChoice page="commands" bucket={bucket} names={names} />
        <Button onClick={() => show([])}>Clear</Button>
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
      {asked && <Confirmation {...asked} onClose={() => setAsked(null)} />}
    </>
  ));
}

interface ConfirmationProps {
  readonly removal: Removal;
  readonly run: () => Promise<void>;
  readonly onClose: () => void;
}

function Confirmation({ removal: { action, bucket }, run, onClose }: ConfirmationProps): VNode {
  const name = bucket === null ? null : visibleText(bucket);
  const hint = "This cannot be undone.";
  const form =
    name === null
      ? confirmedBy(
          "FLUSHALL",
          {
            label: "Name of the command",
            hint: `Type FLUSHALL. The keys of all buckets except ledgers are removed. ${hint}`,
          },
          run,
        )
      : confirmedBy(name, { hint: `All its keys are removed. ${hint}` }, run);
  const title = `${action} ${name === null ? "all buckets" : `the bucket ${name}`}?`;
  return <Dialog label={action} title={title} onClose={onClose} {...form} />;
}

async function outcomeOf(
  bucket: string,
  line: string,
): Promise<Pick<Entry, "reply" | "isError"> & { selected: string }> {
  try {
    const { headers, bytes } = await send("POST", PATH, { bucket, line });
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
