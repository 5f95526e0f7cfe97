// Decides what an unexpected exception does while a client's request is served.

import { endsMember } from "../../lib/broken-state.ts";
import type { Logger } from "../../lib/log.ts";

export interface RequestFailureOptions {
  readonly log: Logger;
  /** `etcdlike_server_internal_errors_total`. */
  readonly counter: { increment(): void };
  readonly exit: (error: unknown) => void;
}

/**
 * Returns the function that the client servers report such exceptions to. When it returns, the member's state is sound,
 * and they fail the one request or connection.
 */
export function reportRequestFailures({
  log,
  counter,
  exit,
}: RequestFailureOptions): (error: unknown) => void {
  return (error) => {
    if (endsMember(error)) {
      exit(error);
      return;
    }
    counter.increment();
    const stack = error instanceof Error ? error.stack : undefined;
    log.error("failed a request because of an internal error", { error: String(error), stack });
  };
}
