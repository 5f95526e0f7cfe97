// The operator's copies of objects, by namespace. A namespace of --namespaces that is missing or forbidden affects only
// itself: its objects wait, and the operator stays ready for the others. Tested in operator.test.ts.
import type { AccountCopies } from "./account-copies.ts";
import { type Clock, pause } from "./lib/clock.ts";
import type { Logger } from "./lib/log.ts";
import type { Watched } from "./runtime/watched.ts";

const reportMs = 1_000;

/** One namespace of --namespaces, or all namespaces. */
export interface Place {
  readonly namespace: string | undefined;
  /** The kinds without which nothing can be decided. */
  readonly watched: readonly Watched[];
  readonly accounts: AccountCopies<Watched>;
}

export class Scope {
  readonly #places: readonly Place[];

  constructor(places: readonly Place[]) {
    this.#places = places;
  }

  /** The copies of the places that the operator may read. */
  get accessible(): readonly Watched[] {
    return this.#places.filter((place) => refusalOf(place) === undefined).flatMap(copiesOf);
  }

  get all(): readonly Watched[] {
    return this.#places.flatMap(copiesOf);
  }

  get namespaces(): readonly { readonly namespace: string; readonly isAccessible: boolean }[] {
    return this.#places.flatMap((place) => {
      const { namespace } = place;
      return namespace === undefined ? [] : [{ namespace, isAccessible: refusalOf(place) === undefined }];
    });
  }

  /** Why the operator is not ready: a copy is still being read, or it may read no namespace at all. */
  get problem(): string | undefined {
    const accessible = this.#places.filter((place) => refusalOf(place) === undefined);
    if (accessible.length === 0) return this.#places.map(refusalOf).join("; ");
    const unread = accessible.flatMap(unreadOf);
    return unread.length === 0 ? undefined : `caches not synced yet: ${unread.join(", ")}`;
  }

  /** Whether the copies of this namespace are complete and current. */
  isFollowed(namespace: string): boolean {
    const place = this.#placeOf(namespace);
    return place !== undefined && refusalOf(place) === undefined && unreadOf(place).length === 0;
  }

  accountsObstacleOf(namespace: string): string | undefined {
    return this.#placeOf(namespace)?.accounts.obstacle;
  }

  /** Fills the copies, and logs when a namespace is lost or comes back, until the signal is aborted. It does not reject. */
  async run(
    { clock, log }: { readonly clock: Clock; readonly log: Logger },
    signal: AbortSignal,
  ): Promise<void> {
    const running = this.#places
      .flatMap(({ watched, accounts }) => [...watched.map(({ reflector }) => reflector), accounts])
      .map((one) => one.run(signal));
    const lost = new Set<Place>();
    while (!signal.aborted) {
      for (const place of this.#places) {
        const { namespace } = place;
        const error = refusalOf(place);
        if (error === undefined && lost.delete(place))
          log.info("a namespace is accessible again", { namespace });
        if (error === undefined || lost.has(place)) continue;
        lost.add(place);
        log.error("a namespace is missing or forbidden, so its clusters are not managed", {
          namespace,
          error,
        });
      }
      await pause(clock, reportMs, signal);
    }
    await Promise.all(running);
  }

  #placeOf(namespace: string): Place | undefined {
    return this.#places.find((place) => (place.namespace ?? namespace) === namespace);
  }
}

function copiesOf({ watched, accounts }: Place): readonly Watched[] {
  return [...watched, ...accounts.watched];
}

function refusalOf({ watched }: Place): string | undefined {
  return watched.find(({ reflector }) => reflector.refusal !== undefined)?.reflector.refusal;
}

function unreadOf({ watched, accounts }: Place): readonly string[] {
  const names = watched.filter(({ reflector }) => !reflector.hasSynced).map(({ name }) => name);
  return accounts.missing === undefined ? names : [...names, accounts.missing];
}
