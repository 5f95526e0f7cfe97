// Copies of users and roles. Clusters do without these kinds, so the operator works while their definitions are missing
// or roles that somebody else wrote do not allow to list them. It looks again now and then, and follows them once it
// can. Tested in account-copies.test.ts.
import { accountsObstacleOf, isRefusedOrMissing } from "./clusters/definitions.ts";
import type { KubeClient } from "./kube/client.ts";
import type { KubeObject } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import type { Reflector } from "./runtime/reflector.ts";

/** Definitions and roles that are installed together with the operator may be there a moment later. */
const firstPauseMs = 1_000;
const longestPauseMs = 60_000;

export interface AccountCopiesOptions<W extends Followed> {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  /** The API paths of the lists. */
  readonly paths: readonly string[];
  /** Makes empty copies of these lists. */
  readonly follow: () => readonly W[];
}

interface Followed {
  readonly name: string;
  readonly reflector: Reflector<KubeObject>;
}

export class AccountCopies<W extends Followed> {
  readonly #options: AccountCopiesOptions<W>;
  #watched: readonly W[] = [];
  #obstacle: string | undefined = "they have not been listed yet";
  #isDecided = false;

  constructor(options: AccountCopiesOptions<W>) {
    this.#options = options;
  }

  /** The copies; none while the lists are out of reach. */
  get watched(): readonly W[] {
    return this.#watched;
  }

  /** Why the copies do not tell which users and roles there are; undefined when they do. */
  get obstacle(): string | undefined {
    return this.#obstacle ?? this.#unread;
  }

  /** Names a list that is still to be read. Lists that are out of reach are not waited for. */
  get missing(): string | undefined {
    return this.#isDecided ? this.#unread : "users and roles";
  }

  get #unread(): string | undefined {
    const names = this.#watched.filter(({ reflector }) => !reflector.hasSynced).map(({ name }) => name);
    return names.length === 0 ? undefined : names.join(", ");
  }

  /** Runs until the signal is aborted. It does not reject. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    let stopped = new AbortController();
    let following: Promise<unknown> = Promise.resolve();
    let pauseMs = firstPauseMs;
    while (!signal.aborted) {
      const found = await this.#look(signal);
      if (found.isAnswered && !(this.#isDecided && found.obstacle === this.#obstacle)) {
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
          await following;
          this.#watched = [];
        } else {
          log.info("watching EtcdLikeUser and EtcdLikeRole objects");
          stopped = new AbortController();
          const either = AbortSignal.any([signal, stopped.signal]);
          this.#watched = this.#options.follow();
          following = Promise.all(this.#watched.map(({ reflector }) => reflector.run(either)));
          this.#obstacle = undefined;
        }
      }
      await pause(clock, found.isAnswered ? pauseMs : firstPauseMs, signal);
      if (found.isAnswered) pauseMs = Math.min(2 * pauseMs, longestPauseMs);
    }
    await following;
  }

  async #look(
    signal: AbortSignal,
  ): Promise<{ readonly isAnswered: false } | { readonly isAnswered: true; readonly obstacle?: string }> {
    const { client, paths } = this.#options;
    try {
      const obstacle = await accountsObstacleOf(client, signal);
      if (obstacle !== undefined) return { isAnswered: true, obstacle };
      for (const path of paths) await client.request({ method: "GET", path, query: { limit: "1" }, signal });
      return { isAnswered: true };
    } catch (error) {
      // The API server may be away; the copies of all other kinds tell that.
      return isRefusedOrMissing(error)
        ? { isAnswered: true, obstacle: describeError(error) }
        : { isAnswered: false };
    }
  }
}
