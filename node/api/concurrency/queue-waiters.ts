// The Lock or Campaign calls that wait for their turn in a queue of keys. A call that fails removes its key: otherwise
// that key would get the lock later, and hold it for nobody until its lease ends.

import type { ResponseHeader } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { CallerClient } from "./caller-client.ts";
import { type KeyQueue, leaving } from "./key-queue.ts";

/** A key in a queue. */
export interface QueuedKey {
  readonly queue: KeyQueue;
  readonly key: Uint8Array;
  readonly createRevision: number;
  /** False when the key existed before. It then belongs to another call with the same lease, and is never removed. */
  readonly isNew: boolean;
}

export class QueueWaiters {
  readonly #waiting = new Set<CallerClient>();
  #isStopped = false;

  /**
   * Waits until no older key is left, and then reads the key again. Returns the header of that read, or undefined when
   * the key is gone, as when its lease has ended. Throws ApiError.
   */
  async wait(client: CallerClient, queued: QueuedKey): Promise<ResponseHeader | undefined> {
    const { queue, key, createRevision, isNew } = queued;
    this.#waiting.add(client);
    if (this.#isStopped) client.interrupt();
    try {
      await queue.waitForTurn(client, createRevision);
      const { header, kvs } = await client.range({ key });
      if (client.isCancelled) throw apiError("canceled");
      // The key may also have been created again, behind other keys.
      return kvs[0]?.createRevision === createRevision ? header : undefined;
    } catch (error) {
      const left = isNew ? client.leave(leaving(key, createRevision)) : undefined;
      if (this.#isStopped) {
        // The member waits for its calls before it stops. A client that tries again elsewhere finds the key gone.
        await left;
        client.abort(apiError("stopped"));
      }
      throw error;
    } finally {
      this.#waiting.delete(client);
    }
  }

  /** Makes all waiting calls, and later ones, remove their keys and fail with UNAVAILABLE. */
  stop(): void {
    this.#isStopped = true;
    for (const client of this.#waiting) client.interrupt();
  }
}
