// Runs a bounded number of requests at once.

const runningMax = 16;

/** Takes the items in order. After a failure, it starts no more work, waits for the rest, and rejects with that error. */
export async function inParallel<T>(
  items: Iterable<T> | AsyncIterable<T>,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<unknown>>();
  const errors: unknown[] = [];
  try {
    for await (const item of items) {
      const task: Promise<unknown> = work(item)
        .catch((error: unknown) => errors.push(error))
        .finally(() => running.delete(task));
      running.add(task);
      if (running.size >= runningMax) await Promise.race(running);
      if (errors.length > 0) break;
    }
  } finally {
    await Promise.all(running);
  }
  if (errors.length > 0) throw errors[0];
}
