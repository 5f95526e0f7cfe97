// Seeded choices from lists.
import assert from "node:assert/strict";
import type { Random } from "../../../node/lib/random.ts";

export function pick<T>(random: Random, items: readonly T[]): T {
  assert.ok(items.length > 0, "there is something to choose from");
  return items[random.below(items.length)] as T;
}

/** Returns `count` different items, or all if there are fewer. */
export function sample<T>(random: Random, items: readonly T[], count: number): T[] {
  const [rest, chosen] = [[...items], [] as T[]];
  while (chosen.length < count && rest.length > 0) chosen.push(...rest.splice(random.below(rest.length), 1));
  return chosen;
}
