// The Lock service, for clients whose library has no lock recipe. The holder of a lock owns a key. The lock is released
// when Unlock deletes the key or when its lease expires.

import { emptyBytes } from "../../lib/bytes.ts";
import type { LeaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import type { LockRequest, LockResponse, UnlockRequest, UnlockResponse } from "../../wire/rpc.ts";
import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import { CallerClient, type CallerClientOptions, withUnknownCode } from "./caller-client.ts";
import { firstKvOf, ifCreatedAt, KeyQueue, putOp, rangeOp, revisionOf } from "./key-queue.ts";
import { QueueWaiters } from "./queue-waiters.ts";

export class LockService {
  readonly #options: CallerClientOptions;
  readonly #waiters = new QueueWaiters();

  constructor(options: CallerClientOptions) {
    this.#options = options;
  }

  lock({ name, lease }: LockRequest, call: Call): Promise<LockResponse> {
    return withUnknownCode(this.#lock(new KeyQueue(name), lease, call));
  }

  unlock({ key }: UnlockRequest, call: Call): Promise<UnlockResponse> {
    return withUnknownCode(this.#unlock(key, call));
  }

  /** Fails the waiting Lock requests after deleting their keys. */
  stop(): void {
    this.#waiters.stop();
  }

  async #lock(queue: KeyQueue, lease: LeaseId, call: Call): Promise<LockResponse> {
    const client = new CallerClient(this.#options, call);
    const id = await client.leaseOrGrant(lease);
    const key = queue.keyOf(id);
    const readOwnKey = codecs.RangeRequest.create({ key });
    const queued = await client.txn({
      compare: [ifCreatedAt(key, 0)],
      success: [putOp(key, emptyBytes, id), rangeOp(queue.first)],
      failure: [rangeOp(readOwnKey), rangeOp(queue.first)],
    });
    const createRevision = queued.succeeded
      ? revisionOf(queued)
      : (firstKvOf(queued.responses[0])?.createRevision ?? 0);
    const isFirst = firstKvOf(queued.responses[1])?.createRevision === createRevision;
    if (isFirst && !client.isCancelled) return { header: queued.header, key };
    const header = await this.#waiters.wait(client, { queue, key, createRevision, isNew: queued.succeeded });
    if (header === undefined) throw apiError("lockSessionExpired");
    return { header, key };
  }

  async #unlock(key: Uint8Array, call: Call): Promise<UnlockResponse> {
    const { header, deleted } = await new CallerClient(this.#options, call).deleteRange({ key });
    if (call.auditNotes !== undefined) call.auditNotes.deleted = deleted;
    return { header };
  }
}
