// The operator's caches, by namespace. If a namespace of --namespaces is missing or forbidden, only its own objects wait, and the
// operator stays ready for the others. Tested in operator.test.ts and test/k8s/namespace-deletion.test.ts.
//
// Kubernetes starts to empty a namespace five seconds after its deletion, and also deletes the operator's Role there. The
// operator must therefore remove its finalizers before then, although their objects are not being deleted yet.
import type { AuthCaches } from "./auth-caches.ts";
import type { KubeClient } from "./kube/client.ts";
import type { KubeObject } from "./kube/objects.ts";
import { type Clock, pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import { dropFinalizers } from "./remove-all.ts";
import type { Reflector } from "./runtime/reflector.ts";
import type { Watched } from "./runtime/watched.ts";

const accessCheckIntervalMs = 1_000;

/** The caches of one namespace of --namespaces, or of all namespaces. */
export interface NamespaceCaches {
  readonly namespace: string | undefined;
  /** The caches that every reconcile needs. */
  readonly watched: readonly Watched[];
  readonly accounts: AuthCaches<Watched>;
  /** The cache of the Namespace object. */
  readonly self: Reflector<KubeObject> | undefined;
}

export class Scope {
  readonly #namespaceCaches: readonly NamespaceCaches[];

  constructor(namespaceCaches: readonly NamespaceCaches[]) {
    this.#namespaceCaches = namespaceCaches;
  }

  /** The caches of the namespaces that the operator may read. */
  get accessible(): readonly Watched[] {
    return this.#namespaceCaches.filter((caches) => rejectionOf(caches) === undefined).flatMap(cachesOf);
  }

  get all(): readonly Watched[] {
    return this.#namespaceCaches.flatMap(cachesOf);
  }

  get namespaces(): readonly { readonly namespace: string; readonly isAccessible: boolean }[] {
    return this.#namespaceCaches.flatMap((caches) => {
      const { namespace } = caches;
      return namespace === undefined ? [] : [{ namespace, isAccessible: rejectionOf(caches) === undefined }];
    });
  }

  /** Why the operator is not ready: a cache has not synced yet, or every namespace is forbidden. */
  get problem(): string | undefined {
    const accessible = this.#namespaceCaches.filter((caches) => rejectionOf(caches) === undefined);
    if (accessible.length === 0) return this.#namespaceCaches.map(rejectionOf).join("; ");
    const unsynced = accessible.flatMap(unsyncedCaches);
    return unsynced.length === 0 ? undefined : `caches not synced yet: ${unsynced.join(", ")}`;
  }

  /** Whether the caches of this namespace are synced and current, and the namespace is not being deleted. */
  mayReconcile(namespace: string): boolean {
    const caches = this.#cachesIn(namespace);
    return (
      caches !== undefined &&
      !isTerminating(caches) &&
      rejectionOf(caches) === undefined &&
      unsyncedCaches(caches).length === 0
    );
  }

  accountsObstacleOf(namespace: string): string | undefined {
    return this.#cachesIn(namespace)?.accounts.obstacle;
  }

  /** Runs the reflectors until the signal is aborted, and logs when access to a namespace changes. It does not reject. */
  async run(
    { client, clock, log }: { readonly client: KubeClient; readonly clock: Clock; readonly log: Logger },
    signal: AbortSignal,
  ): Promise<void> {
    const running = this.#namespaceCaches
      .flatMap(({ watched, accounts, self }) => [
        ...watched.map(({ reflector }) => reflector),
        accounts,
        self,
      ])
      .map((one) => one?.run(signal));
    const inaccessible = new Set<NamespaceCaches>();
    while (!signal.aborted) {
      for (const caches of this.#namespaceCaches) {
        const { namespace } = caches;
        const error = rejectionOf(caches);
        if (error === undefined && inaccessible.delete(caches))
          log.info("a namespace is accessible again", { namespace });
        if (error === undefined || inaccessible.has(caches)) continue;
        inaccessible.add(caches);
        log.error("a namespace is missing or forbidden, so its clusters are not managed", {
          namespace,
          error,
        });
      }
      await this.#releaseTerminating(client, log);
      await pause(clock, accessCheckIntervalMs, signal);
    }
    await Promise.all(running);
  }

  /** Standby replicas do this too, because there is no time to wait for a leader election. */
  async #releaseTerminating(client: KubeClient, log: Logger): Promise<void> {
    const removals = this.#namespaceCaches
      .filter((caches) => isTerminating(caches) && rejectionOf(caches) === undefined)
      .flatMap(({ watched }) => watched)
      .flatMap(({ resource, all }) =>
        [...all()].map((object) =>
          dropFinalizers({ client, log }, { resource, object }, "its namespace is being deleted"),
        ),
      );
    const failed = (await Promise.allSettled(removals)).find((one) => one.status === "rejected");
    if (failed !== undefined) log.error("cannot remove a finalizer", { error: describeError(failed.reason) });
  }

  #cachesIn(namespace: string): NamespaceCaches | undefined {
    return this.#namespaceCaches.find((caches) => (caches.namespace ?? namespace) === namespace);
  }
}

function cachesOf({ watched, accounts }: NamespaceCaches): readonly Watched[] {
  return [...watched, ...accounts.watched];
}

function isTerminating({ self }: NamespaceCaches): boolean {
  return [...(self?.all() ?? [])].some(({ metadata }) => metadata.deletionTimestamp !== undefined);
}

function rejectionOf({ watched }: NamespaceCaches): string | undefined {
  return watched.find(({ reflector }) => reflector.rejection !== undefined)?.reflector.rejection;
}

function unsyncedCaches({ watched, accounts }: NamespaceCaches): readonly string[] {
  const names = watched.filter(({ reflector }) => !reflector.hasSynced).map(({ name }) => name);
  return accounts.missing === undefined ? names : [...names, accounts.missing];
}
