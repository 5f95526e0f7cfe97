/** Settles like `work`, or rejects with the result of `onLate` after `timeoutMs`. The work is not cancelled. */
export function withDeadline<T>(work: Promise<T>, timeoutMs: number, onLate: () => Error): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(onLate()), Math.max(0, timeoutMs));
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}
