// Distinguishes two kinds of bug. An exception in a request handler normally fails only that request. But an exception
// that interrupted a change of the member's state leaves that state unknown, and the member has to exit.

import { FatalError } from "./fatal.ts";

const fatalExceptions = new WeakSet<object>();

/** Marks an exception that interrupted a state change, and returns it to be rethrown. */
export function markFatal(thrown: unknown): object {
  const error = thrown instanceof Object ? thrown : new Error(String(thrown));
  fatalExceptions.add(error);
  return error;
}

/** Says whether the member must exit after this exception, wherever it is caught. */
export function isFatalToMember(thrown: unknown): boolean {
  return thrown instanceof FatalError || (thrown instanceof Object && fatalExceptions.has(thrown));
}
