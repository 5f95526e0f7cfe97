import { GoSort } from "../collections/go-sort.ts";

/** Returns a copy in Go's order, sorted without a break. */
export function goSorted<T>(items: readonly T[], compare: (a: T, b: T) => number): T[] {
  const sorted = [...items];
  const sort = new GoSort(sorted, compare);
  while (!sort.step(Number.MAX_SAFE_INTEGER));
  return sorted;
}
