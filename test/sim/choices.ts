// The random choices that the operator's simulators make.
import type { Random } from "../../node/lib/random.ts";

export interface Choices {
  oneIn(count: number): boolean;
  pick<const Items extends readonly [unknown, ...unknown[]]>(items: Items): Items[number];
  pick<const T>(items: readonly [T, ...T[]]): T;
  pick<T>(items: readonly T[]): T | undefined;
}

export function choicesOf(random: Random): Choices {
  return {
    oneIn: (count) => random.below(count) === 0,
    pick: <T>(items: readonly T[]) => (items.length === 0 ? undefined : items[random.below(items.length)]),
  };
}
