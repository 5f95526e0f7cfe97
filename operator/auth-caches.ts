// Caches of EtcdLikeUser and EtcdLikeRole objects. Clusters do not need these kinds, so the operator keeps working while their
// CRDs are missing or RBAC forbids listing them. It polls, and starts watching once it can. Tested in auth-caches.test.ts.
import { accountsObstacleOf, isForbiddenOrMissing } from "./clusters/crds.ts";
import type { KubeClient } from "./kube/client.ts";
import type { KubeObject } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import type { Reflector } from "./runtime/reflector.ts";

/** The first poll interval is short, because CRDs and RBAC roles installed with the operator may appear late. */
const firstPauseMs = 1_000;
const longestPauseMs = 60_000;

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
  #isDecided = false;

  constructor(options: AuthCachesOptions<W>) {
    this.#options = options;
  }

  /** The running caches. There are none while users and roles cannot be listed. */
  get watched(): readonly W[] {
    return this.#watched;
  }

  /** Why the caches cannot be trusted to list all users and roles; undefined if they can. */
  get obstacle(): string | undefined {
    return this.#obstacle ?? this.#unsynced;
  }

  /** Names the caches that have not synced yet. Kinds that cannot be listed do not count. */
  get missing(): string | undefined {
    return this.#isDecided ? this.#unsynced : "users and roles";
  }

  get #unsynced(): string | undefined {
    const names = this.#watched.filter(({ reflector }) => !reflector.hasSynced).map(({ name }) => name);
    return names.length === 0 ? undefined : names.join(", ");
  }

  /** Runs until the signal is aborted. It does not reject. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    let stopped = new AbortController();
    let watching: Promise<unknown> = Promise.resolve();
    let pauseMs = firstPauseMs;
    while (!signal.aborted) {
      const found = await this.#poll(signal);
      if (found.hasResponded && !(this.#isDecided && found.obstacle === this.#obstacle)) {
        const { obstacle } = found;
        this.#isDecided = true;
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
      await pause(clock, found.hasResponded ? pauseMs : firstPauseMs, signal);
      if (found.hasResponded) pauseMs = Math.min(2 * pauseMs, longestPauseMs);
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
      // The API server may be unreachable, which the caches of the other kinds already report.
      return isForbiddenOrMissing(error)
        ? { hasResponded: true, obstacle: describeError(error) }
        : { hasResponded: false };
    }
  }
}
