// Reads Secrets that users or cert-manager write. They have no label to watch by, so they are read by name and cached briefly.
import type { KubeClient } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { readSecret } from "../kube/references.ts";
import type { Clock } from "../lib/clock.ts";
import type { Secret } from "./tls/secrets.ts";

const cacheTtlMs = 30_000;
const entriesMax = 1_000;

export class SecretReader {
  readonly #client: KubeClient;
  readonly #clock: Pick<Clock, "nowMs">;
  /** The cached Secrets, keyed by API path. */
  readonly #cache = new Map<string, { readonly atMs: number; readonly secret: Secret }>();

  constructor(client: KubeClient, clock: Pick<Clock, "nowMs">) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns the Secret as it was at most 30 s ago, or undefined if it does not exist. Throws the client's errors. */
  async read(namespace: string, name: string): Promise<Secret | undefined> {
    const path = resourcePath(kinds.secret, { namespace, name });
    const cache = this.#cache;
    const known = cache.get(path);
    if (known !== undefined && this.#clock.nowMs() - known.atMs < cacheTtlMs) return known.secret;
    cache.delete(path);
    const secret = await readSecret(this.#client, namespace, name);
    // A missing Secret is not cached, because it is probably about to be created.
    if (secret === undefined) return undefined;
    cache.set(path, { atMs: this.#clock.nowMs(), secret });
    for (const oldest of cache.keys()) {
      if (cache.size <= entriesMax) break;
      cache.delete(oldest);
    }
    return secret;
  }

  /**
   * Drops the cached Secret once the caller has seen it through a watch, possibly with newer content. A stale entry would bring
   * back an old password when the Secret is deleted or loses its label.
   */
  forget(namespace: string, name: string): void {
    this.#cache.delete(resourcePath(kinds.secret, { namespace, name }));
  }
}
