// Sums and ranks the traffic of clients and prefixes.

export interface Traffic {
  readonly readCount: number;
  readonly writeCount: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

export const noTraffic: Traffic = { readCount: 0, writeCount: 0, receivedBytes: 0, sentBytes: 0 };

/** Receiving or sending this many bytes costs a member about as much as a small request. */
const bytesPerRequest = 4096;

/** Returns a load score for ranking: the number of requests, plus one for every 4 KiB received or sent. */
export function loadScore({ readCount, writeCount, receivedBytes, sentBytes }: Traffic = noTraffic): number {
  return readCount + writeCount + (receivedBytes + sentBytes) / bytesPerRequest;
}

/** Returns `a` plus `weight` times `b`. */
export function sumOfTraffic(a: Traffic = noTraffic, b: Traffic = noTraffic, weight = 1): Traffic {
  return {
    readCount: a.readCount + weight * b.readCount,
    writeCount: a.writeCount + weight * b.writeCount,
    receivedBytes: a.receivedBytes + weight * b.receivedBytes,
    sentBytes: a.sentBytes + weight * b.sentBytes,
  };
}
