// Gives a real etcd a history, and takes its files and its keys at the end.

import { textOf } from "../../../node/lib/bytes.ts";
import { TestClient } from "../../conformance/client.ts";
import type { InputMessage, Message } from "../../conformance/messages.ts";
import { type Files, filesIn } from "../../damage/fixture.ts";
import type { Keys } from "../../damage/verdict.ts";
import type { Member } from "../../tools/member.ts";
import { revisionOf, succeed } from "../support/kv.ts";

/** Runs requests on an etcd, and commits its store. Returns all keys. */
export async function send(
  etcd: Member,
  requests: Iterable<readonly [string, InputMessage]>,
): Promise<Message> {
  const client = new TestClient(etcd.endpoint);
  try {
    for (const [method, request] of requests) await succeed(client, method, request);
    await succeed(client, "Hash", {});
    return await succeed(client, "Range", { key: "\0", range_end: "\0" });
  } finally {
    client.close();
  }
}

export const times = <T>(count: number, one: (i: number) => T) =>
  Array.from({ length: count }, (_, i) => one(i));

export async function compact(etcd: Member): Promise<void> {
  await send(etcd, [["Compact", { revision: revisionOf(await send(etcd, [])), physical: true }]]);
}

export async function killed(
  etcd: Member,
  dataDir: string,
): Promise<{ readonly files: Files; readonly keys: Keys }> {
  const { kvs } = await send(etcd, []);
  await etcd.kill();
  const stateOf = ({ value, create_revision, mod_revision, version, lease = 0n }: Message) =>
    `${textOf(value as Uint8Array)} ${create_revision} ${mod_revision} ${version} ${lease}`;
  const keys = new Map(
    (kvs as readonly Message[]).map((kv) => [textOf(kv["key"] as Uint8Array), stateOf(kv)]),
  );
  // Most of a segment's 64 MB are zeros, which only cost time.
  const trimmed = ([path, bytes]: [string, Buffer]) =>
    [path, path.endsWith(".wal") ? bytes.subarray(0, 1 << 20) : bytes] as const;
  return { files: new Map([...filesIn(dataDir)].map(trimmed)), keys };
}
