// Keys, requests and commands for the tests and the benchmark of the Usage service.

import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { pagesOf, spanOfPrefix } from "../../../node/common/etcd-client/key-pages.ts";
import type { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import type { Traffic } from "../../../node/lib/traffic.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import type { RangeRequest } from "../../../node/wire/rpc.ts";
import { services } from "../../../node/wire/services.ts";
import { mustRun } from "../archive/support.ts";

export const registryKinds = ["configmaps", "events", "leases", "pods", "secrets"] as const;

const putsPerTxn = 125;
const concurrentTxns = 8;
/** A prime, so that multiplying by it permutes the keys. */
const stride = 7_368_787;

interface RegistryLoad {
  readonly count: number;
  readonly valueBytes: number;
  readonly isSorted: boolean;
  /** The fraction of the keys to write. */
  readonly share?: number;
}

/** Writes `count` keys, an equal number of each kind, in key order or in scattered order. */
export async function putRegistryKeys(
  client: MemberClient,
  { count, valueBytes, isSorted, share = 1 }: RegistryLoad,
): Promise<void> {
  const value = new Uint8Array(valueBytes);
  const putOf = (position: number) => {
    const i = isSorted ? position : (position * stride) % count;
    const kind = registryKinds[Math.floor((i * registryKinds.length) / count)];
    const [namespace, name] = [Math.floor(i / 1000), i % 1000].map((n) => String(n).padStart(4, "0"));
    const put = codecs.PutRequest.create({
      key: utf8(`/registry/${kind}/ns-${namespace}/object-${name}`),
      value,
    });
    return { request: { case: "requestPut", value: put } } as const;
  };
  const end = Math.round(count * share);
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < end) {
      const first = next;
      next = Math.min(end, first + putsPerTxn);
      const success = Array.from({ length: next - first }, (_, i) => putOf(first + i));
      await client.call(services.kv.txn, { compare: [], success, failure: [] }, 60_000);
    }
  };
  await Promise.all(Array.from({ length: concurrentTxns }, work));
}

/** One child or key in the output of `etcdlike usage -w json`. */
export interface Sizes {
  readonly key: string;
  readonly isPrefix: boolean;
  readonly keyCount: number;
  readonly liveBytes: number;
  readonly historyBytes: number;
}

export interface UsageJson {
  readonly children: readonly Sizes[];
  readonly total: Sizes;
  readonly largestKeys: readonly Sizes[];
  readonly keys: readonly string[];
  readonly more: boolean;
}

export interface TopJson {
  readonly clients: readonly (Traffic & { readonly user: string; readonly address: string })[];
  readonly prefixes: readonly (Traffic & { readonly prefix: string })[];
  readonly rewrittenKeys: readonly { readonly key: string; readonly writeCount: number }[];
  readonly largestKeys: readonly { readonly key: string; readonly largestValueBytes: number }[];
  readonly slowWatchers: readonly {
    readonly user: string;
    readonly key: string;
    readonly lagRevisions: number;
  }[];
  readonly failures: readonly { readonly endpoint: string }[];
}

export async function usageJson(args: readonly string[]): Promise<UsageJson> {
  return JSON.parse(await mustRun(["usage", ...args, "-w", "json"]));
}

export async function topJson(args: readonly string[]): Promise<TopJson> {
  return JSON.parse(await mustRun(["top", ...args, "-w", "json"]));
}

/** Counts the keys with a prefix, and the bytes of their encoded KeyValues, with ordinary ranges. */
export async function scanned(
  client: MemberClient,
  prefix: string,
): Promise<Pick<Sizes, "keyCount" | "liveBytes">> {
  const sums = { keyCount: 0, liveBytes: 0 };
  const read = (request: RangeRequest) => client.call(services.kv.range, request, 60_000);
  for await (const { kvs } of pagesOf(read, spanOfPrefix(utf8(prefix)), { revision: 0 })) {
    sums.keyCount += kvs.length;
    for (const kv of kvs) sums.liveBytes += codecs.KeyValue.encode(kv).length;
  }
  return sums;
}

/** Sends a JSON request to the gateway, from the local address `from`. */
export async function post(
  url: string,
  body: object | string,
  { token, from }: { readonly token?: string; readonly from?: string } = {},
): Promise<{ readonly status: number | undefined; readonly json: Readonly<Record<string, unknown>> }> {
  const headers = token === undefined ? {} : { authorization: token };
  const sent = request(url, { method: "POST", headers, localAddress: from });
  sent.end(typeof body === "string" ? body : JSON.stringify(body));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return {
    status: response.statusCode,
    json: JSON.parse(Buffer.concat(await response.toArray()).toString()),
  };
}
