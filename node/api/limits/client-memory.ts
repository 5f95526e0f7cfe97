// The memory budget for what clients keep on a member: watchers, leases, streams and requests in flight. Watchers and streams
// may use what the others leave. A member rejects what does not fit, and never takes back what it has accepted.
// Other members grant leases too, whatever this one holds, so leases have a fixed limit and space that nothing else can take.
// Connections are mostly outside the JavaScript heap, so they shrink the budget only once the process's memory gets scarce.

import { ApiError, apiErrors, type ErrorEntry } from "../errors.ts";

/** A leader needs about 50 bytes for a lease. The rest is for a snapshot's copy, and for LeaseLeases. */
const leaseBytes = 128;
/** A new leader sets all deadlines in one step, which must take much less time than an election. */
const leasesMax = 2_000_000;
/** Each kind of use may take this part of the budget whatever the others take, so that a leak cannot lock it out. */
const guaranteedShare = 1 / 16;
/** A client that holds more than this must leave a fifth of a pool to the others. */
const modestClientBytes = 128 * 1024;

/** The budget and the connections get this part of the free memory. Only connections and leases may take the rest. */
export const budgetShare = 0.75;

const tooManyStreams: ErrorEntry = {
  code: "ResourceExhausted",
  message: "etcdlike: too many streams or lock waiters for this member's memory",
};

export interface ClientMemoryLimits {
  readonly budgetBytes: number;
  /** The part of the process's memory limit that the member does not need for itself. */
  readonly freeBytes: number;
}

/** Returns the most leases that a member can hold. They fit into half of the budget, and into half of the memory beside it. */
export function leaseCountMaxOf({ budgetBytes, freeBytes }: ClientMemoryLimits): number {
  const bytes = Math.min(budgetBytes, freeBytes - budgetBytes) / 2;
  return Math.min(leasesMax, Math.floor(bytes / leaseBytes));
}

/** The state that the replica keeps for clients. */
export interface ClientState {
  readonly hub: { readonly watcherBytes: number };
  readonly lessor: { readonly size: number };
}

/** A connection, or the gateway with all its connections. */
export interface MemoryHolder {
  /** Only a `CallPool` changes this. */
  heldBytes: number;
}

export class ClientMemory {
  /** For the calls that stay open for as long as their client wants. */
  readonly streams: CallPool = new CallPool(tooManyStreams, () => this.#leftFor(this.streams.bytes));
  /** For lease renewals and snapshots. They have their own guaranteed share, because data is lost without them. */
  readonly vitalStreams: CallPool = new CallPool(tooManyStreams, () =>
    this.#leftFor(this.vitalStreams.bytes),
  );
  /** For all other calls. They end soon, so they only borrow, and never make the member reject anything else. */
  readonly requests = new CallPool(apiErrors.tooManyRequests, () =>
    Math.max(this.#budgetBytes / 6, this.#leftFor(0) / 2),
  );
  /** The memory of the open client connections. Only their listeners change this. */
  connectionBytes = 0;
  readonly #budgetBytes: number;
  readonly #freeBytes: number;
  readonly #leaseBytesMax: number;
  readonly #state: ClientState;

  constructor(limits: ClientMemoryLimits, state: ClientState) {
    this.#budgetBytes = limits.budgetBytes;
    this.#freeBytes = limits.freeBytes;
    this.#leaseBytesMax = leaseCountMaxOf(limits) * leaseBytes;
    this.#state = state;
  }

  get watcherBytesMax(): number {
    return this.#leftFor(this.#state.hub.watcherBytes);
  }

  get connectionBytesMax(): number {
    return this.#freeBytes - this.#leaseBytesMax - this.#localBytes;
  }

  get #localBytes(): number {
    return this.#state.hub.watcherBytes + this.streams.bytes + this.vitalStreams.bytes;
  }

  /** A store that etcd has filled can have any number of leases. They leave half of the budget, because renewals need streams. */
  get #leaseBytes(): number {
    return Math.min(this.#state.lessor.size * leaseBytes, this.#budgetBytes / 2);
  }

  /** Returns the limit of a kind of use that holds `ownBytes`. */
  #leftFor(ownBytes: number): number {
    const budgetBytes = Math.min(this.#budgetBytes, budgetShare * this.#freeBytes - this.connectionBytes);
    const othersBytes = this.#leaseBytes + this.#localBytes - ownBytes;
    return Math.max(guaranteedShare * this.#budgetBytes, budgetBytes - othersBytes);
  }
}

/** Counts the memory of open calls. */
export class CallPool {
  readonly #rejection: ErrorEntry;
  readonly #bytesMax: () => number;
  #bytes = 0;

  constructor(rejection: ErrorEntry, bytesMax: () => number) {
    this.#rejection = rejection;
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Throws ApiError if the bytes do not fit. This runs for every request. */
  take(holder: MemoryHolder, bytes: number): void {
    const share = holder.heldBytes + bytes > modestClientBytes ? 0.8 : 1;
    if (this.#bytes + bytes > share * this.#bytesMax())
      throw new ApiError(this.#rejection.code, this.#rejection.message);
    this.#bytes += bytes;
    holder.heldBytes += bytes;
  }

  release(holder: MemoryHolder, bytes: number): void {
    this.#bytes -= bytes;
    holder.heldBytes -= bytes;
  }
}
