// Secrets that users or cert-manager write. They carry no label to watch them by, so they are asked for by name, and
// an answer serves for a while.
import { isStatus, type KubeClient } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import type { Clock } from "../lib/clock.ts";
import type { Secret } from "./secrets.ts";

const freshMs = 30_000;
const entriesMax = 1_000;

export class SecretReader {
  readonly #client: KubeClient;
  readonly #clock: Pick<Clock, "nowMs">;
  /** By the path of the Secret. */
  readonly #cache = new Map<string, { readonly atMs: number; readonly secret: Secret }>();

  constructor(client: KubeClient, clock: Pick<Clock, "nowMs">) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns the Secret as it was at most 30 s ago, or undefined when it is not there. Throws what the client throws. */
  async read(namespace: string, name: string): Promise<Secret | undefined> {
    const path = resourcePath(kinds.secret, { namespace, name });
    const cache = this.#cache;
    const known = cache.get(path);
    if (known !== undefined && this.#clock.nowMs() - known.atMs < freshMs) return known.secret;
    cache.delete(path);
    try {
      const secret = (await this.#client.request({ method: "GET", path })) as Secret;
      cache.set(path, { atMs: this.#clock.nowMs(), secret });
      for (const oldest of cache.keys()) {
        if (cache.size <= entriesMax) break;
        cache.delete(oldest);
      }
      return secret;
    } catch (error) {
      // That it is not there is asked again every time: somebody is about to make it.
      if (isStatus(error, 404)) return undefined;
      throw error;
    }
  }

  /**
   * The caller has seen the Secret by its label, maybe with newer content. An answer that was kept would bring the older
   * content back once the Secret is deleted or loses the label, and with it a password that was changed.
   */
  forget(namespace: string, name: string): void {
    this.#cache.delete(resourcePath(kinds.secret, { namespace, name }));
  }
}
