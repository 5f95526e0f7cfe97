// Reads the keys of one revision, from a running cluster or from a store that was built from a backup.

import { rangeOf, type Span } from "../../common/etcd-client/key-pages.ts";
import { type MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import type { Store } from "../../core/mvcc/store.ts";
import type { BackendReader } from "../../lib/backend.ts";
import { successor } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import type { KeyValue } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { type KeyValues, keysInCluster, keysInStore, requestTimeoutMs } from "./undo.ts";

export interface KeySource {
  readonly revision: number;
  keys(span: Span): KeyValues;
  firstKey(span: Span): Promise<Uint8Array | undefined>;
  get(key: Uint8Array): Promise<KeyValue | undefined>;
  /** Reads a key at an earlier revision. Also returns undefined if that revision is compacted. */
  getAt(key: Uint8Array, revision: number): Promise<KeyValue | undefined>;
}

/** The methods reject with a RequestError, such as for a revision that has been compacted in the meantime. */
export function clusterSource(client: MemberClient, revision: number): KeySource {
  const first = async (request: Parameters<typeof codecs.RangeRequest.create>[0]) => {
    const range = codecs.RangeRequest.create({ revision, limit: 1, ...request });
    return (await client.call(services.kv.range, range, requestTimeoutMs)).kvs[0];
  };
  return {
    revision,
    keys: (span) => keysInCluster(client, span, revision),
    firstKey: async (span) => (await first({ ...rangeOf(span), keysOnly: true }))?.key,
    get: (key) => first({ key }),
    getAt: (key, earlier) =>
      first({ key, revision: earlier }).catch((error: unknown) => {
        if (error instanceof RequestError && error.status === "OUT_OF_RANGE") return undefined;
        throw error;
      }),
  };
}

export function storeSource(
  { backend, store }: { readonly backend: BackendReader; readonly store: Store },
  revision: number,
): KeySource {
  const first = (span: Span, at: number): KeyValue | undefined => keysInStore(backend, span, at).next().value;
  const getAt = async (key: Uint8Array, at: number) =>
    at < store.compactRevision ? undefined : first({ start: key, end: successor(key) }, at);
  return {
    revision,
    keys: (span) => keysInStore(backend, span, revision),
    firstKey: async (span) => first(span, revision)?.key,
    get: (key) => getAt(key, revision),
    getAt,
  };
}
