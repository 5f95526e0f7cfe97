// Copies of users and roles. Clusters do without these kinds, so the operator works while their definitions are missing
// or roles that somebody else wrote do not allow to list them. It looks again now and then, and follows them once it
// can. Tested in account-copies.test.ts.
import { accountsObstacleOf, isForbiddenOrMissing } from "./clusters/crds.ts";
import type { KubeClient } from "./kube/client.ts";
import type { KubeObject } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import type { Reflector } from "./runtime/reflector.ts";

/** Definitions and roles that are installed together with the operator may be there a moment later. */
const firstPauseMs = 1_000;
const longestPauseMs = 60_000;

export interface AuthCachesOptions<W extends Cache> {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** The API paths of the lists. */
  readonly paths: readonly string[];
  /** Makes empty copies of these lists. */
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

  /** The copies; none while the lists are out of reach. */
  get watched(): readonly W[] {
    return this.#watched;
  }

  /** Why the copies do not tell which users and roles there are; undefined when they do. */
  get obstacle(): string | undefined {
    return this.#obstacle ?? this.#unsynced;
  }

  /** Names a list that is still to be read. Lists that are out of reach are not waited for. */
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
      // The API server may be away; the copies of all other kinds tell that.
      return isForbiddenOrMissing(error)
        ? { hasResponded: true, obstacle: describeError(error) }
        : { hasResponded: false };
    }
  }
}
