/** Calls the functions of a module in a process of its own, which shares no heap and no compiled code with others. */
import { cleanedUp } from "./processes.ts";

type Functions = Record<string, (argument: never) => Promise<unknown>>;
type Answer = { readonly value: unknown } | { readonly error: string };

export interface Remote<Offered extends Functions> extends Disposable {
  /** One call at a time. */
  call<Name extends keyof Offered>(name: Name, argument: Parameters<Offered[Name]>[0]): ReturnType<Offered[Name]>;
}

/** Between calls the process is suspended: its background work counts in its own turns and disturbs no other. */
export function startRemote<Offered extends Functions>(path: string): Remote<Offered> {
  let answered: (answer: Answer) => void = () => undefined;
  const child = Bun.spawn([process.execPath, path], {
    stdio: ["ignore", "inherit", "inherit"],
    ipc: (answer: Answer) => answered(answer),
  });
  const ended = child.exited.then((code): Answer => ({ error: `${path} ended with ${code}` }));
  const call = async (name: keyof Offered, argument: unknown): Promise<unknown> => {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    answered = resolve;
    child.kill("SIGCONT");
    child.send({ name, argument });
    const answer = await Promise.race([promise, ended]);
    if ("error" in answer) throw new Error(answer.error);
    child.kill("SIGSTOP");
    return answer.value;
  };
  return { call: call as Remote<Offered>["call"], ...cleanedUp(() => child.kill("SIGKILL")) };
}

/** The other side, in the started process. */
export function offer(functions: Functions): void {
  process.on("disconnect", () => process.exit(1));
  process.on("message", ({ name, argument }: { name: string; argument: never }) => {
    functions[name]!(argument).then(
      (value) => process.send?.({ value }),
      (cause) => process.send?.({ error: String(cause) }),
    );
  });
}
