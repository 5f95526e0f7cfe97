// Tracks the Lock and Campaign requests that wait in a key queue. A request that fails deletes its key. Otherwise the
// orphaned key would acquire the lock later, and hold it until its lease expires.

import type { ResponseHeader } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { CallerClient } from "./caller-client.ts";
import { deleteTxn, type KeyQueue } from "./key-queue.ts";

/** A client's key in the wait queue of a lock or election. */
export interface QueuedKey {
  readonly queue: KeyQueue;
  readonly key: Uint8Array;
  readonly createRevision: number;
  /** False if another request with the same lease had already created the key. This request then never deletes it. */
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
      // A key that was deleted and recreated has lost its position in the queue, and counts as deleted.
      return kvs[0]?.createRevision === createRevision ? header : undefined;
    } catch (error) {
      const cleanup = isNew ? client.cleanUp(deleteTxn(key, createRevision)) : undefined;
      if (this.#isStopped) {
        // Delete the key before failing the request, so that a retry on another member does not find the old key.
        await cleanup;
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
