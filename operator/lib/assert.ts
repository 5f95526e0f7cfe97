// Assertions are always on, so that a broken invariant stops the work instead of spreading.

class AssertionFailure extends Error {
  override readonly name = "AssertionFailure";
}

/** Throws AssertionFailure when `condition` does not hold. The message is static; values go into `details`. */
export function assert(
  condition: boolean,
  message: string,
  details?: Readonly<Record<string, unknown>>,
): asserts condition {
  if (!condition) throw new AssertionFailure(details ? `${message} ${JSON.stringify(details)}` : message);
}

/** Ends a switch over a union: unreachable for the type checker, an AssertionFailure at run time. */
export function never(value: never): never {
  throw new AssertionFailure(`unreachable case ${JSON.stringify(value)}`);
}

/** Asserts that the value is defined, and returns it. */
export function must<T>(
  value: T | undefined,
  message: string,
  details?: Readonly<Record<string, unknown>>,
): T {
  assert(value !== undefined, message, details);
  return value;
}
