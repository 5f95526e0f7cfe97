// Shorthands for common requests, for tests whose subject is something else.

import type { TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "../../../node/lib/assert.ts";
import { TestClient } from "../../conformance/client.ts";
import type { InputMessage, Message } from "../../conformance/messages.ts";

/** Requests that are safe to retry. */
const reads: ReadonlySet<string> = new Set(["Range", "LeaseTimeToLive", "LeaseLeases", "MemberList"]);
const unavailable = 14;
const readTimeoutMs = 60_000;
const readPauseMs = 100;

/** A client that is closed when the test ends. */
export function clientOf(
  t: TestContext,
  { endpoint }: { readonly endpoint: string },
  timeoutMs?: number,
): TestClient {
  const client = new TestClient(endpoint, timeoutMs);
  t.after(() => client.close());
  return client;
}

/**
 * Sends a request and throws unless it succeeds. Like a real client, it retries a read that fails with UNAVAILABLE: on
 * a busy machine, a member that has just started may time out or have no leader.
 */
export async function succeed(client: TestClient, method: string, request: InputMessage): Promise<Message> {
  const end = performance.now() + readTimeoutMs;
  let outcome = await client.call(method, request);
  while (!outcome.ok && outcome.code === unavailable && reads.has(method) && performance.now() < end) {
    await delay(readPauseMs);
    outcome = await client.call(method, request);
  }
  if (!outcome.ok) throw new Error(`${method} failed with code ${outcome.code}: ${outcome.text}`);
  return outcome.response;
}

export function revisionOf(response: Message): number {
  return Number((response["header"] as Message)["revision"]);
}

/** Returns the revision. */
export async function put(client: TestClient, key: string, value: string | Uint8Array): Promise<number> {
  return revisionOf(await succeed(client, "Put", { key, value }));
}

/** Writes `count` keys sequentially, which is much faster than running etcdctl for each. */
export async function putEach(
  { endpoint }: { readonly endpoint: string },
  count: number,
  requestOf: (i: number) => InputMessage,
): Promise<void> {
  const client = new TestClient(endpoint);
  try {
    for (let i = 0; i < count; i++) await succeed(client, "Put", requestOf(i));
  } finally {
    client.close();
  }
}

/** Returns the value as text, or undefined if the key does not exist. */
export async function keyValue(client: TestClient, key: string): Promise<string | undefined> {
  const { kvs } = await succeed(client, "Range", { key });
  const kv = (kvs as readonly Message[] | undefined)?.[0];
  return kv === undefined ? undefined : new TextDecoder().decode(kv["value"] as Uint8Array);
}

/** HashKV at a revision, 0 for the current one. */
export async function hashKv(client: TestClient, revision: number): Promise<string> {
  const response = await succeed(client, "HashKV", { revision });
  const hash = must(response["hash"], "the response has a hash");
  return `${hash} compacted ${response["compact_revision"] ?? 0}`;
}
