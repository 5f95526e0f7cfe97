// Waits for what Kubernetes brings about. Several test files share the CPU, so they ask only twice a second.
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../node/lib/testing/eventually.ts";

export const minutes = 60_000;
/** Only tells a hang from slowness. */
export const hangMs = 10 * minutes;
const pauseMs = 400;

/** Resolves to the first truthy result of `ask`. */
export function poll<T>(what: string, ask: () => Promise<T | false | "" | undefined>, timeoutMs = hangMs) {
  return eventually<T>(what, async () => (await ask()) || sleep(pauseMs, undefined), timeoutMs);
}
