// The tree of timelines in one backup location. A timeline is the life of one cluster, from its creation or restore to its end.
// Snapshots, the archive and the operator each describe their timelines in these terms, so all of them choose and delete by the
// same rules. Every link comes from a record. The functions are pure, and read no clock.

/** A place in a timeline. Two positions of one timeline compare element by element, and the greater one is newer. */
export type Position = readonly number[];

/** Where a timeline ended, as far as a restore knew. */
export interface TimelineEnd<Id> {
  readonly timeline: Id;
  readonly end: Position;
}

export interface Timeline<Id> {
  /** The IDs by which records and users may name it. No other timeline has one of them. */
  readonly ids: readonly Id[];
  /** IDs of the timelines that its data descends from, nearest first. Those may have expired. Empty for a root. */
  readonly ancestors: readonly Id[];
  /** The position of its newest backup. */
  readonly end: Position;
  /** The timelines whose place it has taken. A restore takes that of its parent, and of a cluster that it has stopped. */
  readonly replaces: readonly TimelineEnd<Id>[];
}

export function comparePositions(a: Position, b: Position): number {
  const index = a.findIndex((value, i) => value !== b[i]);
  if (index < 0) return a.length - b.length;
  return (a[index] ?? 0) < (b[index] ?? -Infinity) ? -1 : 1;
}

type IdOf<T extends Timeline<unknown>> = T["ids"][number];

export class TimelineTree<T extends Timeline<unknown>> {
  readonly timelines: readonly T[];
  readonly #byId = new Map<IdOf<T>, T>();
  /** For each timeline, those that it has replaced and that have not gone on since. */
  readonly #replaced = new Map<T, readonly T[]>();

  constructor(timelines: readonly T[]) {
    this.timelines = timelines;
    for (const timeline of timelines) for (const id of timeline.ids) this.#byId.set(id, timeline);
    for (const timeline of timelines) {
      const ended = timeline.replaces.flatMap(({ timeline: id, end }) => {
        const other = this.#byId.get(id);
        return other === undefined || other === timeline || comparePositions(other.end, end) > 0
          ? []
          : [other];
      });
      this.#replaced.set(timeline, ended);
    }
  }

  find(id: IdOf<T>): T | undefined {
    return this.#byId.get(id);
  }

  /** Returns the nearest ancestor that still has backups. */
  parentOf(timeline: T): T | undefined {
    const known = timeline.ancestors.map((id) => this.#byId.get(id));
    return known.find((one) => one !== undefined && one !== timeline);
  }

  /** Returns the timeline and its ancestors, nearest first. */
  ancestryOf(timeline: T): readonly T[] {
    return reachedFrom([timeline], (one) => [this.parentOf(one)].filter((parent) => parent !== undefined));
  }

  /** A timeline also descends from itself. */
  descendsFrom(timeline: T, ancestor: T): boolean {
    return this.ancestryOf(timeline).includes(ancestor);
  }

  /** Returns what the timeline has replaced, directly or not, nearest first. Retention may delete only their backups and its own. */
  replacedBy(timeline: T): readonly T[] {
    return reachedFrom([timeline], (one) => this.#replaced.get(one) ?? []).slice(1);
  }

  /**
   * Returns the timelines that none has replaced, each of which may hold the newest data. "Latest" exists only if there is
   * exactly one. With `from`, returns only that timeline, or what has taken its place.
   */
  tips(from?: IdOf<T>): readonly T[] {
    const replaced = new Set([...this.#replaced.values()].flat());
    const tips = this.timelines.filter((one) => !replaced.has(one));
    // Records that replace each other in a circle settle nothing.
    const settled = new Set(reachedFrom(tips, (one) => this.#replaced.get(one) ?? []));
    const all = this.timelines.filter((one) => !replaced.has(one) || !settled.has(one));
    if (from === undefined) return all;
    const named = this.#byId.get(from);
    if (named !== undefined && all.includes(named)) return [named];
    const isHeir = (one: T) =>
      named === undefined
        ? one.ancestors.includes(from) || one.replaces.some(({ timeline }) => timeline === from)
        : one === named;
    return all.filter((tip) => [tip, ...this.replacedBy(tip)].some(isHeir));
  }
}

/** Returns the items and all that they lead to, each once, breadth first. */
function reachedFrom<T>(items: readonly T[], nextOf: (item: T) => readonly T[]): readonly T[] {
  const reached = new Set(items);
  for (const item of reached) for (const next of nextOf(item)) reached.add(next);
  return [...reached];
}
