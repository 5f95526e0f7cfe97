// Decides whether an unexpected exception during a client request fails only that request or makes the member exit.

import { isFatalToMember } from "../../lib/broken-state.ts";
import type { Logger } from "../../lib/log.ts";

export interface RequestFailureOptions {
  readonly log: Logger;
  /** `etcdlike_server_internal_errors_total`. */
  readonly counter: { increment(): void };
  readonly exit: (error: unknown) => void;
}

/**
 * Returns the handler for unexpected exceptions in client requests. The handler exits the process if the error is
 * fatal. Otherwise it logs the error and returns, and the server fails only the affected request or connection.
 */
export function reportRequestFailures({
  log,
  counter,
  exit,
}: RequestFailureOptions): (error: unknown) => void {
  return (error) => {
    if (isFatalToMember(error)) {
      exit(error);
      return;
    }
    counter.increment();
    const stack = error instanceof Error ? error.stack : undefined;
    log.error("failed a request because of an internal error", { error: String(error), stack });
  };
}
