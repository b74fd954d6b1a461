/** Buttons, fields, and forms that show their failure. Dialogs are the browser's, which keep and return the focus. */
import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { parseDuration } from "../../core/text/units.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { Failure, type Parent } from "./layout.tsx";

type Tone = "primary" | "danger" | undefined;

export function Button({
  tone,
  ...rest
}: Parent & {
  readonly tone?: Tone;
  readonly disabled?: boolean;
  readonly "aria-expanded"?: boolean;
  readonly onClick: () => void;
}): VNode {
  return <button type="button" class={tone} {...rest} />;
}

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly hint?: string;
  readonly type?: "password";
  readonly defaultValue?: string;
  readonly placeholder?: string;
  readonly autocomplete?: string;
  readonly required?: boolean;
}

export function Field({ label, hint, type, ...input }: FieldProps): VNode {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id}
        autocomplete="off"
        spellcheck={false}
        aria-describedby={hint && `${id}-hint`}
        {...(type && { type })}
        {...input}
      />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function Search({ label, value, onChange }: Omit<ChoiceProps, "options">): VNode {
  return (
    <label class="field search">
      {label}
      <input
        type="search"
        spellcheck={false}
        autocapitalize="off"
        value={value}
        onInput={(event) => onChange?.(event.currentTarget.value)}
      />
    </label>
  );
}

interface ChoiceProps {
  readonly label: string;
  readonly name?: string;
  readonly value: string;
  readonly options: readonly string[];
  /** Shown for the empty option. */
  readonly emptyText?: string;
  readonly onChange?: (value: string) => void;
}

export function Choice({ label, name, value, options, emptyText, onChange }: ChoiceProps): VNode {
  const id = useId();
  const [chosen, setChosen] = useState(value);
  useLayoutEffect(() => setChosen(value), [value]);
  const choose = (option: string): void => {
    setChosen(option);
    onChange?.(option);
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} name={name} value={chosen} onChange={(event) => choose(event.currentTarget.value)}>
        {options.map((option) => (
          <option key={option} value={option}>
            {visibleText(option) || emptyText}
          </option>
        ))}
      </select>
    </div>
  );
}

type CheckProps = { readonly name: string; readonly value: string; readonly isOn: boolean };

export function Check({ name, value, isOn }: CheckProps): VNode {
  return (
    <label class="check">
      <input type="checkbox" name={name} value={value} defaultChecked={isOn} />
      {visibleText(value)}
    </label>
  );
}

/** The form names the field of this error, and moves the focus to it. */
export class FieldError extends Error {
  readonly field: string;

  constructor(field: string, message: string) {
    super(message);
    this.field = field;
  }
}

/** Input that is probably a mistake, but may be right. */
class Doubt extends Error {}

/** Stops the submission of a form, unless the user has read this very message and chosen to continue. */
export function doubt(form: FormData, message: string): void {
  if (form.get("despite") !== message) throw new Doubt(message);
}

interface FormProps extends Parent {
  /** The text of the button that submits. */
  readonly action: string;
  readonly tone?: Tone;
  /** The form shows the error that this throws. */
  readonly submit: (form: FormData) => Promise<unknown>;
}

export function Form(props: FormProps & { readonly other: ComponentChildren }): VNode {
  const { action, tone = "primary", submit, other, children } = props;
  const [state, setState] = useState<Error | "busy">();
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (state === "busy") return;
    const form = event.currentTarget as HTMLFormElement;
    setState("busy");
    try {
      await submit(new FormData(form));
      setState(undefined);
    } catch (cause) {
      const input = cause instanceof FieldError ? form.elements.namedItem(cause.field) : null;
      if (!(input instanceof HTMLInputElement)) return setState(cause as Error);
      setState(new Error(`${input.labels?.[0]?.textContent}: ${(cause as Error).message}`));
      input.focus();
      input.scrollIntoView({ block: "center" });
    }
  };
  return (
    <form onSubmit={onSubmit}>
      {children}
      <div class="stack form-end">
        {state !== "busy" && <Failure error={state} />}
        {state instanceof Doubt && (
          <label class="check" key={state.message}>
            <input type="checkbox" name="despite" value={state.message} />
            Continue anyway
          </label>
        )}
        <div class="row end">
          {other}
          <button type="submit" class={tone} aria-disabled={state === "busy"}>
            {action}
          </button>
        </div>
      </div>
    </form>
  );
}

interface DialogProps extends Omit<FormProps, "action"> {
  readonly label: string;
  /** The title and the action are the label by default. */
  readonly title?: string;
  readonly action?: string;
}

/** A button that opens a form in a dialog. */
export function DialogButton(props: DialogProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button tone={props.tone} onClick={() => setOpen(true)}>
        {props.label}
      </Button>
      {isOpen && <Dialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

/** A form in a dialog, which opens when it is rendered. */
export function Dialog(props: DialogProps & { readonly onClose: () => void }): VNode {
  const { label, title = label, action = label, submit, onClose, ...rest } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  const cancel = <Button onClick={close}>Cancel</Button>;
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <h2>{title}</h2>
      <Form {...rest} action={action} submit={(data) => submit(data).then(close)} other={cancel} />
    </dialog>
  );
}

/** The form and its `submit` for a removal that the user confirms by typing `name`. */
export function confirmedBy(
  name: string,
  { label = "Name of the bucket", hint }: { readonly label?: string; readonly hint: string },
  run: () => Promise<unknown>,
): Pick<FormProps, "tone" | "submit" | "children"> {
  return {
    tone: "danger",
    children: <Field label={label} name="name" hint={hint} required />,
    submit: async (form) => {
      if (textOf(form, "name") !== name) throw new Error(`This is not the ${label.toLowerCase()}.`);
      await run();
    },
  };
}

/** The name of something new. A space at either end would be invisible in lists. */
export function newNameIn(form: FormData): string {
  return textOf(form, "name").trim();
}

export function textOf(form: FormData, name: string): string {
  return String(form.get(name) ?? "");
}

/** 0 for an empty field. `parse` gives null for text that is not what `wanted` describes. */
export function numberOf(form: FormData, name: string, parse = wholeNumber, wanted = "a whole number"): number {
  const text = textOf(form, name).trim();
  const value = text === "" ? 0 : parse(text);
  if (value === null) throw new FieldError(name, `“${text}” is not ${wanted}.`);
  return value;
}

export function millisecondsOf(form: FormData, name: string): number {
  const parse = (text: string): number | null => (lacksUnit(text) ? null : parseDuration(text));
  return numberOf(form, name, parse, "a duration like 90s, 15m, 12h or 7d");
}

/** A duration needs a unit, except for 0: a TTL of "60" that meant seconds would remove its key at once. */
export function lacksUnit(duration: string): boolean {
  return /\d$/.test(duration) && duration !== "0";
}

function wholeNumber(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}
