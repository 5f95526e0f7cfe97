// The data of the sweep's member, and the requests that it gets after each damage.

import type { Operation } from "../../node/core/replica/proposals/proposer.ts";
import { codecs } from "../../node/wire/codecs.ts";
import { encode, type InputMessage } from "../conformance/messages.ts";

export type Request = readonly [method: keyof typeof fields | "Range", message: InputMessage];

const fields = {
  Put: ["put", "PutRequest"],
  DeleteRange: ["deleteRange", "DeleteRangeRequest"],
  Txn: ["txn", "TxnRequest"],
  Compact: ["compaction", "CompactionRequest"],
  LeaseGrant: ["leaseGrant", "LeaseGrantRequest"],
  LeaseRevoke: ["leaseRevoke", "LeaseRevokeRequest"],
} as const;

export function operationOf([method, message]: Request): Operation {
  if (method === "Range") throw new Error("a range is not proposed");
  const [field, type] = fields[method];
  return { [field]: codecs[type].decode(encode(type, message)) };
}

export const leaseIds = [7n, 8n, 9n];
export const compactRevision = 6;
const shortKeyCount = 360;

const shortKey = (n: number): string => `/app/k${String(n).padStart(4, "0")}`;
/** Four of these fill an index page, so the index has three levels. */
const wideKey = (n: number): string => `/wide/${"w".repeat(1700)}/${n}`;
/** These need one or two further index tables. */
const longKey = (n: number): string => `/long/${"l".repeat(n % 2 === 0 ? 2000 : 4000)}/${n}`;
const largeKey = (n: number): string => `/large/${n}`;

const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n));
const putAll = (puts: readonly InputMessage[]): Request => [
  "Txn",
  { success: puts.map((request_put) => ({ request_put })) },
];
const putShort = (numbers: readonly number[], round: string): Request =>
  putAll(
    numbers.map((n) => ({
      key: shortKey(n),
      value: `${round}-${n}-`.padEnd(60, "v"),
      lease: n % 10 === 3 ? (leaseIds[n % 3] as bigint) : 0n,
    })),
  );

export const keys = [
  ...times(shortKeyCount, shortKey),
  ...times(16, wideKey),
  ...times(4, longKey),
  ...times(3, largeKey),
];

/** The writes that create the data. The store is flushed after each. The last ones change keys all over the index. */
export const history: readonly Request[] = [
  ...leaseIds.map((ID): Request => ["LeaseGrant", { ID, TTL: 1_000_000 }]),
  ...times(3, (part) =>
    putShort(
      times(shortKeyCount / 3, (n) => 3 * n + part),
      "first",
    ),
  ),
  putShort(
    times(60, (n) => 6 * n),
    "second",
  ),
  ["DeleteRange", { key: shortKey(100), range_end: shortKey(120) }],
  putAll(times(16, (n) => ({ key: wideKey(n), value: `wide-${n}` }))),
  putAll(times(4, (n) => ({ key: longKey(n), value: `long-${n}`, lease: n === 0 ? 7n : 0n }))),
  putAll(times(3, (n) => ({ key: largeKey(n), value: `large-${n}-`.padEnd(5_000 + 9_000 * n, "x") }))),
  ["Compact", { revision: compactRevision }],
  ["Put", { key: largeKey(0), value: "again-".padEnd(6_000, "y") }],
  ["DeleteRange", { key: shortKey(200), range_end: shortKey(210) }],
  ["DeleteRange", { key: longKey(3) }],
  ["Put", { key: longKey(1), value: "again" }],
  putShort(
    times(90, (n) => 4 * n + 1),
    "third",
  ),
  putShort(
    times(45, (n) => 8 * n + 2),
    "fourth",
  ),
  ...times(3, (round) =>
    putAll(
      [...times(4, (n) => shortKey(110 * n + round)), ...times(3, (n) => wideKey(5 * n + round))].map(
        (key) => ({ key, value: `scattered-${round}` }),
      ),
    ),
  ),
];

const all = { key: "\0", range_end: "\0" };

/** Reads that together depend on every record. The single keys come in an order that makes the `lmdb` package find them. */
export const reads: readonly Request[] = [
  ...times(keys.length, (n): Request => ["Range", { key: keys[(n * 149) % keys.length] as string }]),
  ...times(20, (n): Request => ["Range", { key: `${keys[n * 19]}-absent` }]),
  ...times(
    18,
    (n): Request => [
      "Range",
      { key: shortKey(20 * n), range_end: shortKey(20 * n + 20), count_only: n % 2 === 0 },
    ],
  ),
  ...times(30, (n): Request => ["Range", { key: shortKey(12 * n + 1), revision: compactRevision }]),
  ["Range", all],
  ["Range", { ...all, count_only: true }],
  ["Range", { ...all, keys_only: true, limit: 100 }],
  ...[compactRevision - 1, compactRevision, 10, 13].map(
    (revision): Request => ["Range", { ...all, revision }],
  ),
];

const createIfAbsent = (key: string): Request => [
  "Txn",
  {
    compare: [{ key, target: "CREATE", result: "EQUAL", create_revision: 0 }],
    success: [{ request_put: { key, value: "created" } }],
  },
];

/** Writes that change most pages. The compaction also removes records that no read reaches. */
export const writes: readonly Request[] = [
  ...[shortKey(7), shortKey(105), shortKey(333), wideKey(9), longKey(2), longKey(3)].map(createIfAbsent),
  putShort(
    times(12, (n) => 30 * n + 4),
    "later",
  ),
  ["DeleteRange", { key: largeKey(1), prev_kv: true }],
  ["DeleteRange", { key: wideKey(2), range_end: wideKey(8) }],
  ["LeaseRevoke", { ID: 7n }],
  ["Compact", { revision: 20 }],
  ["Put", { key: largeKey(3), value: "later-".padEnd(30_000, "z") }],
];
