// Polls until a condition holds in Kubernetes. Several test files share the CPU, so each polls only about twice a
// second.
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";

export const minutes = 60_000;
/** A generous timeout that only detects a hang. */
export const hangTimeoutMs = 10 * minutes;
const pauseMs = 400;

/** Resolves to the first truthy result of the callback. */
export function poll<T>(
  what: string,
  check: () => Promise<T | false | "" | undefined>,
  timeoutMs = hangTimeoutMs,
) {
  return eventually<T>(what, async () => (await check()) || sleep(pauseMs, undefined), timeoutMs);
}
