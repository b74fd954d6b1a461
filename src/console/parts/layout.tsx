/** The small parts of pages. Their sizes do not depend on the figures in them, so updates move nothing. */
import type { ComponentChildren, Ref, VNode } from "preact";
import { visibleLines, visibleText } from "../../core/text/visible-text.ts";
import type { Finding } from "../../tools/diagnostics/finding.ts";
import { ApiError } from "../api.ts";
import type { Loaded } from "../use-loaded.ts";

export interface Parent {
  readonly children?: ComponentChildren;
}

/** Text from users: invisible characters are escaped, and its direction does not affect its neighbours. */
export function Name({ text }: { readonly text: string }): VNode {
  return <bdi title={visibleText(text)}>{visibleText(text)}</bdi>;
}

export function BoldName({ text }: { readonly text: string }): VNode {
  return (
    <b>
      <Name text={text} />
    </b>
  );
}

export function NameLink({ text, href }: { readonly text: string; readonly href: string }): VNode {
  return (
    <a href={href}>
      <Name text={text} />
    </a>
  );
}

/** A hash may be cut short where it does not fit. */
export function Hash({ text }: { readonly text: string }): VNode {
  return (
    <span class="key-name" title={text}>
      {text}
    </span>
  );
}

/** Text from users, with a smaller note below it. */
export function Noted(props: { readonly text: string; readonly note: string | null; readonly class?: string }): VNode {
  return (
    <>
      <div class={props.class}>
        <Name text={props.text} />
      </div>
      {props.note && (
        <small>
          <Name text={props.note} />
        </small>
      )}
    </>
  );
}

type CardProps = Parent & {
  readonly title: ComponentChildren;
  readonly aside?: ComponentChildren;
  readonly headRef?: Ref<HTMLDivElement>;
};

export function Card({ title, aside, headRef = null, children }: CardProps): VNode {
  return (
    <section class="card">
      <div class="card-head" ref={headRef}>
        <h2>{title}</h2>
        {aside && <div class="row muted">{aside}</div>}
      </div>
      {children}
    </section>
  );
}

type Tile = readonly [title: string, value: string, note: string];

export function Tiles({ tiles }: { readonly tiles: readonly Tile[] }): VNode {
  return (
    <dl class="tiles">
      {tiles.map(([title, value, note]) => (
        <div class="card" key={title}>
          <dt>{title}</dt>
          <dd class="figure">{value}</dd>
          <dd class="muted" title={note}>
            {note}
          </dd>
        </div>
      ))}
    </dl>
  );
}

export function Facts({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }): VNode {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

type Tone = "good" | "warn" | "bad" | "accent" | "plain";

export function Badge({ tone, children }: Parent & { readonly tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Illustrates a figure that stands beside it. */
export function Bar({ share }: { readonly share: number }): VNode {
  return (
    <div class="bar">
      <i style={{ transform: `scaleX(${Math.min(1, share || 0)})` }} />
    </div>
  );
}

const TIME = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** Shows a time in the browser's time zone. */
export function Time({ ms }: { readonly ms: number }): VNode {
  const iso = new Date(ms).toJSON();
  return iso === null ? (
    <span>in the far future</span>
  ) : (
    <time dateTime={iso} title={iso}>
      {TIME.format(ms)}
    </time>
  );
}

/** One without a severity is a notice. */
type ShownFinding = Pick<Finding, "message" | "advice"> & Partial<Pick<Finding, "severity">>;

export function Findings({ findings }: { readonly findings: readonly ShownFinding[] }): VNode {
  return (
    <>
      {findings.map(({ severity = "notice", message, advice }, i) => (
        <p key={i} class={`finding ${severity}`}>
          <b>{visibleText(message)}</b>
          {advice
            .split("\n")
            .map((line, at) => (at === 0 ? visibleText(line) : <div key={line}>{visibleText(line)}</div>))}
        </p>
      ))}
    </>
  );
}

export function Empty({ children }: Parent): VNode {
  return <p class="empty">{children}</p>;
}

export function Failure({ error }: { readonly error: Error | undefined }): VNode | null {
  if (error === undefined) return null;
  const isForbidden = error instanceof ApiError && error.status === 403;
  return (
    <p class="failure" role="alert">
      {isForbidden && "Not allowed: "}
      {visibleLines(error.message)}
    </p>
  );
}

/** The view of the data, or else the error or a placeholder. */
export function whenLoaded<Data>({ data, error }: Loaded<Data>, view: (data: Data) => VNode): VNode {
  if (error !== undefined) return <Failure error={error} />;
  return data === undefined ? (
    <p class="empty" aria-busy="true">
      Loading…
    </p>
  ) : (
    view(data)
  );
}
