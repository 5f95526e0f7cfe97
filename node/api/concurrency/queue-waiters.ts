// Tracks the Lock and Campaign requests that wait in a key queue. A request that fails deletes its key. Otherwise the
// orphaned key would acquire the lock later, and hold it until its lease expires.

import type { ResponseHeader } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { CallerClient } from "./caller-client.ts";
import { deleteTxn, type KeyQueue } from "./key-queue.ts";

/** A key in a queue. */
export interface QueuedKey {
  readonly queue: KeyQueue;
  readonly key: Uint8Array;
  readonly createRevision: number;
  /** False if the key already existed. It then belongs to another request with the same lease, and is never deleted. */
  readonly isNew: boolean;
}

export class QueueWaiters {
  readonly #waiting = new Set<CallerClient>();
  #isStopped = false;

  /**
   * Waits until no older key is left, and then reads the key again. Returns the header of that read, or undefined if
   * the key was deleted, for example because its lease expired. Throws ApiError.
   */
  async wait(client: CallerClient, queued: QueuedKey): Promise<ResponseHeader | undefined> {
    const { queue, key, createRevision, isNew } = queued;
    this.#waiting.add(client);
    if (this.#isStopped) client.interrupt();
    try {
      await queue.waitForTurn(client, createRevision);
      const { header, kvs } = await client.range({ key });
      if (client.isCancelled) throw apiError("canceled");
      // The key may have been deleted and recreated, which puts it behind other keys.
      return kvs[0]?.createRevision === createRevision ? header : undefined;
    } catch (error) {
      const left = isNew ? client.cleanUp(deleteTxn(key, createRevision)) : undefined;
      if (this.#isStopped) {
        // Shutdown waits for open requests, so a client that retries on another member finds the key deleted.
        await left;
        client.abort(apiError("stopped"));
      }
      throw error;
    } finally {
      this.#waiting.delete(client);
    }
  }

  /** Causes all waiting and future requests to delete their keys and fail with UNAVAILABLE. */
  stop(): void {
    this.#isStopped = true;
    for (const client of this.#waiting) client.interrupt();
  }
}
