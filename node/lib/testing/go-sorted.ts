import { GoSort } from "../collections/go-sort.ts";

/** Returns a copy that is sorted into Go's order in a single step. */
export function goSorted<T>(items: readonly T[], compare: (a: T, b: T) => number): T[] {
  const sorted = [...items];
  const sort = new GoSort(sorted, compare);
  while (!sort.step(Number.MAX_SAFE_INTEGER));
  return sorted;
}
