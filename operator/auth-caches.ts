// Caches of EtcdLikeUser and EtcdLikeRole objects. Clusters do not need these kinds, so the operator keeps working while their
// CRDs are missing or RBAC forbids listing them. It polls, and starts watching once it can. Tested in auth-caches.test.ts.
import { backoffMs } from "../node/common/lib.ts";
import { accountsObstacleOf, isForbiddenOrMissing } from "./clusters/crds.ts";
import type { KubeClient } from "./kube/client.ts";
import type { KubeObject } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import type { Reflector } from "./runtime/reflector.ts";

/** The poll interval. It starts short because CRDs and RBAC roles installed with the operator may appear late. */
const polling = { firstMs: 1_000, maxMs: 60_000 };

export interface AuthCachesOptions<W extends Cache> {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** The API paths for listing users and roles. */
  readonly paths: readonly string[];
  /** Creates empty caches for the lists in `paths`. */
  readonly createCaches: () => readonly W[];
}

interface Cache {
  readonly name: string;
  readonly reflector: Reflector<KubeObject>;
}

export class AuthCaches<W extends Cache> {
  readonly #options: AuthCachesOptions<W>;
  #watched: readonly W[] = [];
  #obstacle: string | undefined = "they have not been listed yet";
  #hasPolled = false;

  constructor(options: AuthCachesOptions<W>) {
    this.#options = options;
  }

  /** The running caches. There are none while users and roles cannot be listed. */
  get watched(): readonly W[] {
    return this.#watched;
  }

  /** The reason why the cached users and roles may be incomplete; undefined if the caches are complete. */
  get obstacle(): string | undefined {
    return this.#obstacle ?? this.#unsyncedNames;
  }

  /** The names of the caches that have not synced yet. Kinds that cannot be listed are not included. */
  get missing(): string | undefined {
    return this.#hasPolled ? this.#unsyncedNames : "users and roles";
  }

  get #unsyncedNames(): string | undefined {
    const names = this.#watched.filter(({ reflector }) => !reflector.hasSynced).map(({ name }) => name);
    return names.length === 0 ? undefined : names.join(", ");
  }

  /** Runs until the signal is aborted. It does not reject. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    let stopped = new AbortController();
    let watching: Promise<unknown> = Promise.resolve();
    let responseCount = 0;
    while (!signal.aborted) {
      const found = await this.#poll(signal);
      if (found.hasResponded && !(this.#hasPolled && found.obstacle === this.#obstacle)) {
        const { obstacle } = found;
        this.#hasPolled = true;
        if (obstacle !== undefined) {
          this.#obstacle = obstacle;
          const effect = "clusters are still reconciled, but their users and roles are not changed";
          log.warn("cannot list EtcdLikeUser and EtcdLikeRole objects", {
            paths: this.#options.paths,
            problem: obstacle,
            effect,
          });
          stopped.abort();
          await watching;
          this.#watched = [];
        } else {
          log.info("watching EtcdLikeUser and EtcdLikeRole objects");
          stopped = new AbortController();
          const either = AbortSignal.any([signal, stopped.signal]);
          this.#watched = this.#options.createCaches();
          watching = Promise.all(this.#watched.map(({ reflector }) => reflector.run(either)));
          this.#obstacle = undefined;
        }
      }
      await pause(clock, backoffMs(found.hasResponded ? ++responseCount : 1, polling), signal);
    }
    await watching;
  }

  async #poll(
    signal: AbortSignal,
  ): Promise<{ readonly hasResponded: false } | { readonly hasResponded: true; readonly obstacle?: string }> {
    const { client, paths } = this.#options;
    try {
      const obstacle = await accountsObstacleOf(client, signal);
      if (obstacle !== undefined) return { hasResponded: true, obstacle };
      for (const path of paths) await client.request({ method: "GET", path, query: { limit: "1" }, signal });
      return { hasResponded: true };
    } catch (error) {
      // Other errors may mean that the API server is unreachable, which the main reflectors already report.
      return isForbiddenOrMissing(error)
        ? { hasResponded: true, obstacle: describeError(error) }
        : { hasResponded: false };
    }
  }
}
