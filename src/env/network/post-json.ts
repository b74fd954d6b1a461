/** Sends a JSON document to an HTTP server. */
import { messageOf } from "../../core/errors.ts";

const ANSWER_MS_MAX = 10_000;

/**
 * Resolves to the reason of a failure, or null. Redirects count as failures, and the body of the answer is not read.
 */
export async function postJson(url: string, body: string): Promise<string | null> {
  try {
    const headers = { "content-type": "application/json" };
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const response = await fetch(url, { method: "POST", headers, body, signal, redirect: "manual" });
    await response.body?.cancel();
    return response.ok ? null : `the answer has the status ${response.status}`;
  } catch (cause) {
    return messageOf(cause);
  }
}
