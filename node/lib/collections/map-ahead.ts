// Maps the items of a stream concurrently, and keeps their order.

/**
 * Runs `map` on up to `countMax` items at a time, and reads one item further. Each result is yielded as soon as all earlier
 * ones were. An error of `map` or of `items` is thrown in its place in that order.
 */
export async function* mapAhead<T, R>(
  items: AsyncIterable<T>,
  countMax: number,
  map: (item: T) => Promise<R>,
): AsyncGenerator<R> {
  const iterator = items[Symbol.asyncIterator]();
  const running: { readonly result: Promise<R>; readonly settled: Promise<"result"> }[] = [];
  try {
    while (true) {
      const next = iterator.next();
      const arrived = next.then(({ done }) => (done === true ? "end" : "item")).catch(() => "end");
      for (let first = running[0]; first !== undefined; first = running[0]) {
        if (running.length < countMax && (await Promise.race([arrived, first.settled])) === "item") break;
        running.shift();
        yield await first.result;
      }
      const { done, value } = await next;
      if (done === true) return;
      const result = map(value);
      running.push({ result, settled: result.then(isResult, isResult) });
    }
  } finally {
    // This is not awaited, because a generator returns only after its pending read.
    iterator.return?.().catch(() => {});
  }
}

const isResult = () => "result" as const;
