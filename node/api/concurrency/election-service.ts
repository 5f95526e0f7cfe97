// The Election service, for clients whose library has no election recipe. The candidate whose key was created first
// leads until it resigns or its lease expires. The key's value is the leader's proclaimed value.

import { equalBytes } from "../../lib/bytes.ts";
import type { LeaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import type {
  CampaignRequest,
  CampaignResponse,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
  TxnResponse,
} from "../../wire/rpc.ts";
import { EventType } from "../../wire/rpc.ts";
import type { Call } from "../call.ts";
import { ApiError, apiError } from "../errors.ts";
import { CallerClient, type CallerClientOptions, withUnknownCode } from "./caller-client.ts";
import {
  deletedCountOf,
  deleteTxn,
  firstKvOf,
  ifCreatedAt,
  KeyQueue,
  putOp,
  rangeOp,
  revisionOf,
} from "./key-queue.ts";
import { QueueWaiters } from "./queue-waiters.ts";

interface Candidate {
  readonly lease: LeaseId;
  readonly value: Uint8Array;
}

export class ElectionService {
  readonly #options: CallerClientOptions;
  readonly #waiters = new QueueWaiters();

  constructor(options: CallerClientOptions) {
    this.#options = options;
  }

  campaign({ name, lease, value }: CampaignRequest, call: Call): Promise<CampaignResponse> {
    // The value is copied, so that the request can be freed while the candidate waits.
    return withUnknownCode(this.#campaign(new KeyQueue(name), { lease, value: value.slice() }, call));
  }

  proclaim(request: ProclaimRequest, call: Call): Promise<ProclaimResponse> {
    return withUnknownCode(this.#proclaim(request, call));
  }

  leader({ name }: LeaderRequest, call: Call): Promise<LeaderResponse> {
    return withUnknownCode(this.#leader(new KeyQueue(name), call));
  }

  resign(request: ResignRequest, call: Call): Promise<ResignResponse> {
    return withUnknownCode(this.#resign(request, call));
  }

  /** Streams each new leader and its proclaimed values. As in etcd, an ApiError ends the stream and is not reported. */
  async *observe({ name }: LeaderRequest, call: Call): AsyncGenerator<LeaderResponse> {
    try {
      yield* this.#observe(new KeyQueue(name), new CallerClient(this.#options, call));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (call.auditNotes !== undefined) call.auditNotes.hiddenError = error;
    }
  }

  /** Fails the waiting campaigns after deleting their keys. */
  stop(): void {
    this.#waiters.stop();
  }

  async #campaign(queue: KeyQueue, { lease, value }: Candidate, call: Call): Promise<CampaignResponse> {
    const client = new CallerClient(this.#options, call);
    const id = await client.leaseOrGrant(lease);
    const key = queue.keyOf(id);
    const queued = await client.txn({
      compare: [ifCreatedAt(key, 0)],
      success: [putOp(key, value, id)],
      failure: [rangeOp(codecs.RangeRequest.create({ key }))],
    });
    const existing = firstKvOf(queued.responses[0]);
    const rev = existing?.createRevision ?? revisionOf(queued);
    const leader: LeaderKey = { name: queue.name, key, rev, lease: id };
    if (existing !== undefined && !equalBytes(existing.value, value)) await put(client, leader, value);
    const queuedKey = { queue, key, createRevision: rev, isNew: queued.succeeded };
    // etcd does not check the key again, and reports a candidate whose lease has expired as the leader.
    if ((await this.#waiters.wait(client, queuedKey)) === undefined) throw apiError("electionNotLeader");
    return { header: queued.header, leader };
  }

  async #proclaim({ leader, value }: ProclaimRequest, call: Call): Promise<ProclaimResponse> {
    if (leader === undefined) throw apiError("leaderKeyMissing");
    const client = new CallerClient(this.#options, call);
    const lease = await client.leaseOrGrant(leader.lease);
    const { header } = await put(client, { ...leader, lease }, value);
    return { header };
  }

  async #leader(queue: KeyQueue, call: Call): Promise<LeaderResponse> {
    const { header, kvs } = await new CallerClient(this.#options, call).range(queue.first);
    if (kvs[0] === undefined) throw apiError("electionNoLeader");
    return { header, kv: kvs[0] };
  }

  async #resign({ leader }: ResignRequest, call: Call): Promise<ResignResponse> {
    if (leader === undefined) throw apiError("leaderKeyMissing");
    const client = new CallerClient(this.#options, call);
    const { header, responses } = await client.txn(deleteTxn(leader.key, leader.rev));
    if (call.auditNotes !== undefined) call.auditNotes.deleted = deletedCountOf(responses[0]);
    return { header };
  }

  async *#observe(queue: KeyQueue, client: CallerClient): AsyncGenerator<LeaderResponse> {
    while (!client.isCancelled) {
      const { header, kvs } = await client.range(queue.first);
      const leader =
        kvs[0] === undefined ? await this.#nextPut(client, queue, header.revision) : { header, kv: kvs[0] };
      if (leader === undefined) continue;
      yield leader;
      yield* this.#watchProclamations(client, leader.kv.key, leader.header.revision);
    }
  }

  /** Waits for the first put after the revision. Returns undefined if the watch is cancelled first. */
  async #nextPut(client: CallerClient, queue: KeyQueue, revision: number) {
    for await (const { events } of client.watch(queue.range, revision + 1)) {
      for (const event of events) {
        const { type, kv } = codecs.Event.decode(event);
        if (type === EventType.PUT && kv !== undefined) {
          return { header: this.#options.api.header(kv.modRevision), kv };
        }
      }
    }
    return undefined;
  }

  /** Sends the values that the leader proclaims until its key is deleted. */
  async *#watchProclamations(
    client: CallerClient,
    key: Uint8Array,
    revision: number,
  ): AsyncGenerator<LeaderResponse> {
    for await (const response of client.watch({ key }, revision + 1)) {
      const header = this.#options.api.header(response.revision);
      for (const event of response.events) {
        const { type, kv } = codecs.Event.decode(event);
        if (type === EventType.DELETE) return;
        yield { header, kv };
      }
    }
  }
}

/** Updates the leader's value. Throws ApiError if the key no longer belongs to the leader. */
async function put(
  client: CallerClient,
  { key, rev, lease }: LeaderKey,
  value: Uint8Array,
): Promise<TxnResponse> {
  const result = await client.txn({ compare: [ifCreatedAt(key, rev)], success: [putOp(key, value, lease)] });
  if (!result.succeeded) throw apiError("electionNotLeader");
  return result;
}
