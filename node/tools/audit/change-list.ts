// Collects the changes that a search finds. Exports overlap, and may hold a line both as text and as an object, so each
// line counts once. A busy prefix can have more changes than fit in memory, so only the newest are kept.

import { oldestFirst } from "./change-order.ts";
import type { Change } from "./changes.ts";
import type { AuditLine } from "./lines.ts";

/** A line weighs as much as it has operations. This many take about 100 MB with keys of an ordinary length. */
const weightMaxDefault = 100_000;

interface Item {
  readonly line: AuditLine;
  readonly timeMs: number;
  readonly changes: readonly Change[];
}

export class ChangeList {
  /** True if any change was proven, even if it is no longer kept. */
  hasProof = false;
  readonly #weightMax: number;
  readonly #items = new Map<string, Item>();
  #weight = 0;
  #newestOmitted: Item | undefined;

  constructor(weightMax = weightMaxDefault) {
    this.#weightMax = weightMax;
  }

  /** The time up to which changes were left out, if any were. */
  get omittedUntil(): string | undefined {
    return this.#newestOmitted?.line.ts;
  }

  add(line: AuditLine, changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.hasProof ||= changes.some(({ isProven }) => isProven);
    const timeMs = Date.parse(line.ts);
    if (this.#newestOmitted !== undefined && timeMs <= this.#newestOmitted.timeMs) return;
    const identity = identityOf(line, changes);
    if (this.#items.has(identity)) return;
    this.#items.set(identity, { line, timeMs, changes });
    this.#weight += weightOf(line);
    if (this.#weight > this.#weightMax) this.#omitOldest();
  }

  oldestFirst(): readonly Change[] {
    return oldestFirst([...this.#items.values()].flatMap(({ changes }) => changes));
  }

  /** Frees a quarter of the weight, so that the items are sorted rarely. */
  #omitOldest(): void {
    for (const [identity, item] of [...this.#items].sort(([, a], [, b]) => a.timeMs - b.timeMs)) {
      if (this.#weight <= 0.75 * this.#weightMax && item.timeMs !== this.#newestOmitted?.timeMs) return;
      this.#items.delete(identity);
      this.#weight -= weightOf(item.line);
      this.#newestOmitted = item;
    }
  }
}

/** An applied write has a revision of its own. The other fields tell apart requests with an unknown outcome. */
function identityOf({ ts, member, remote, revision }: AuditLine, [first]: readonly Change[]): string {
  return JSON.stringify([ts, member, remote, revision, first?.effect, first?.operation?.key]);
}

function weightOf({ keys }: AuditLine): number {
  return keys?.length || 1;
}
