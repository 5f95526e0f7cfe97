// Loads many keys for as little processor time as it can, since the load shares the machine with the member: a transaction
// is encoded once, and only the digits of its keys change.
import { setTimeout as delay } from "node:timers/promises";
import { type Client, credentials, Metadata, makeGenericClientConstructor } from "@grpc/grpc-js";
import type { TestClient } from "../conformance/client.ts";
import { encode } from "../conformance/messages.ts";
import type { Member } from "../tools/member.ts";

const requestBytesMax = 1024 * 1024;
const keysPerTxnMax = 1_000;
const digits = 9;
const betweenLooksMs = 20;
const txnPath = "/etcdserverpb.KV/Txn";

export interface Bulk {
  /** In front of the digits of each key. */
  readonly prefix: string;
  readonly count: number;
  readonly valueBytes: number;
  /** As many as a request of 1 MB holds, at most 1,000, where it is left out. */
  readonly keysPerTxn?: number;
  /** Transactions at a time; 4 where it is left out. */
  readonly lanes?: number;
  /** Returns the number of the key that is put as the ith; they ascend from 0 where it is left out. */
  readonly numberAt?: (i: number) => number;
}

export function keyOf(prefix: string, i: number): string {
  return `${prefix}${String(i).padStart(digits, "0")}`;
}

/** Puts `count` keys of a prefix, many to a transaction, and adds the time of each transaction to `requestsMs`. */
export async function fill({ endpoint }: Member, bulk: Bulk, requestsMs: number[] = []): Promise<void> {
  const Generic = makeGenericClientConstructor({}, "generic");
  const client = new Generic(endpoint, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
  }) as unknown as Client;
  const fitting = Math.min(keysPerTxnMax, Math.ceil(requestBytesMax / (bulk.valueBytes + 100)));
  const perTxn = bulk.keysPerTxn ?? fitting;
  let next = 0;
  const lane = async () => {
    let template = new Template(bulk, Math.min(perTxn, bulk.count));
    while (next < bulk.count) {
      const first = next;
      next += perTxn;
      const count = Math.min(perTxn, bulk.count - first);
      if (count !== template.count) template = new Template(bulk, count);
      const startedMs = performance.now();
      await send(client, template.from(first));
      requestsMs.push(performance.now() - startedMs);
    }
  };
  try {
    await Promise.all(Array.from({ length: bulk.lanes ?? 4 }, lane));
  } finally {
    client.close();
  }
}

/** Deletes a range. It may take longer than a client is answered, and is over when no key is left. */
export async function deleteAll(
  client: TestClient,
  range: { key: string; range_end: string },
): Promise<void> {
  await client.call("DeleteRange", range);
  for (;;) {
    const outcome = await client.call("Range", { ...range, count_only: true, serializable: true });
    if (outcome.ok && outcome.response["count"] === undefined) return;
    await delay(betweenLooksMs);
  }
}

/** A transaction of puts. */
class Template {
  readonly count: number;
  readonly #numberAt: (i: number) => number;
  readonly #bytes: Buffer;
  /** Where the digits of each key begin. */
  readonly #places: readonly number[];

  constructor({ prefix, valueBytes, numberAt = (i) => i }: Bulk, count: number) {
    this.#numberAt = numberAt;
    this.count = count;
    const value = "x".repeat(valueBytes);
    const success = Array.from({ length: count }, (_, i) => ({
      request_put: { key: keyOf(prefix, i), value },
    }));
    this.#bytes = encode("TxnRequest", { success });
    let at = 0;
    this.#places = success.map(({ request_put }) => {
      at = this.#bytes.indexOf(request_put.key, at) + prefix.length;
      return at;
    });
  }

  from(first: number): Buffer {
    for (const [i, at] of this.#places.entries())
      this.#bytes.write(String(this.#numberAt(first + i)).padStart(digits, "0"), at, "latin1");
    return this.#bytes;
  }
}

function send(client: Client, bytes: Buffer): Promise<void> {
  const pass = (one: Buffer) => one;
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(txnPath, pass, pass, bytes, new Metadata(), (error) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
}
