// Loads many keys with minimal CPU time, because the loader shares the machine with the member. A transaction is
// encoded once, and only the digits of its keys are patched.
import { setTimeout as delay } from "node:timers/promises";
import { type Client, credentials, Metadata, makeGenericClientConstructor } from "@grpc/grpc-js";
import type { TestClient } from "../conformance/client.ts";
import { encode } from "../conformance/messages.ts";
import type { Member } from "../tools/member.ts";

const requestBytesMax = 1024 * 1024;
const keysPerTxnMax = 1_000;
const digits = 9;
const pollIntervalMs = 20;
const txnPath = "/etcdserverpb.KV/Txn";

export interface Bulk {
  /** The part of each key before its digits. */
  readonly prefix: string;
  readonly count: number;
  readonly valueBytes: number;
  /** Defaults to as many keys as fit into a 1 MB request, at most 1,000. */
  readonly keysPerTxn?: number;
  /** The number of concurrent transactions. Defaults to 4. */
  readonly workers?: number;
  /** Returns the number of the ith key to put. Defaults to ascending order from 0. */
  readonly numberAt?: (i: number) => number;
}

export function keyOf(prefix: string, i: number): string {
  return `${prefix}${String(i).padStart(digits, "0")}`;
}

/** Puts `count` keys with a prefix, many per transaction, and appends each transaction's latency to `requestsMs`. */
export async function fill({ endpoint }: Member, bulk: Bulk, requestsMs: number[] = []): Promise<void> {
  const Generic = makeGenericClientConstructor({}, "generic");
  const client = new Generic(endpoint, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
  }) as unknown as Client;
  const fitting = Math.min(keysPerTxnMax, Math.ceil(requestBytesMax / (bulk.valueBytes + 100)));
  const perTxn = bulk.keysPerTxn ?? fitting;
  let next = 0;
  const worker = async () => {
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
    await Promise.all(Array.from({ length: bulk.workers ?? 4 }, worker));
  } finally {
    client.close();
  }
}

/** Deletes a range. The deletion may outlast the request's timeout, so this polls until no key is left. */
export async function deleteAll(
  client: TestClient,
  range: { key: string; range_end: string },
): Promise<void> {
  await client.call("DeleteRange", range);
  for (;;) {
    const outcome = await client.call("Range", { ...range, count_only: true, serializable: true });
    if (outcome.ok && outcome.response["count"] === undefined) return;
    await delay(pollIntervalMs);
  }
}

/** An encoded transaction of puts whose key digits can be overwritten. */
class Template {
  readonly count: number;
  readonly #numberAt: (i: number) => number;
  readonly #bytes: Buffer;
  /** The byte offset of each key's digits. */
  readonly #offsets: readonly number[];

  constructor({ prefix, valueBytes, numberAt = (i) => i }: Bulk, count: number) {
    this.#numberAt = numberAt;
    this.count = count;
    const value = "x".repeat(valueBytes);
    const success = Array.from({ length: count }, (_, i) => ({
      request_put: { key: keyOf(prefix, i), value },
    }));
    this.#bytes = encode("TxnRequest", { success });
    let at = 0;
    this.#offsets = success.map(({ request_put }) => {
      at = this.#bytes.indexOf(request_put.key, at) + prefix.length;
      return at;
    });
  }

  from(first: number): Buffer {
    for (const [i, at] of this.#offsets.entries())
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
