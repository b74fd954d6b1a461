/** Loads data for a component, once or again and again. At most one request is open, and a hidden tab repeats none. */
import { useEffect, useState } from "preact/hooks";
import { ApiError } from "./api.ts";

export interface Loaded<Data> {
  /** The last that was loaded for this subject. */
  readonly data: Data | undefined;
  readonly error: Error | undefined;
  reload(): void;
}

interface Repeats {
  readonly everyMs?: number;
  /** Loads again when this changes. */
  readonly revision?: number;
}

/** `subject` identifies what `load` gives: data of another subject is never returned. */
export function useLoaded<Data>(
  subject: string,
  load: () => Promise<Data>,
  { everyMs, revision }: Repeats = {},
): Loaded<Data> {
  const [state, setState] = useState<{ subject: string; data?: Data; error?: Error }>({ subject });
  const [round, setRound] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    let timer = 0;
    const again = (): void => {
      if (isCurrent && everyMs !== undefined) timer = setTimeout(() => (document.hidden ? again() : run()), everyMs);
    };
    const run = async (): Promise<void> => {
      try {
        const data = await load();
        if (isCurrent) setState({ subject, data });
      } catch (cause) {
        if (isCurrent)
          setState((last) => ({ ...(last.subject === subject ? last : { subject }), error: cause as Error }));
        // Each refusal is a line of the audit log.
        if (cause instanceof ApiError && cause.status === 403) return;
      }
      again();
    };
    void run();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [subject, round, revision, everyMs]);
  const current = state.subject === subject ? state : undefined;
  return { data: current?.data, error: current?.error, reload: () => setRound((count) => count + 1) };
}
