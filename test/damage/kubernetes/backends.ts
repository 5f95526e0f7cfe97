// The differences between the two kinds of member that kube-apiserver fills.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { MemberKind } from "../../tools/member.ts";
import { bboltLayout, bboltTransaction } from "./bbolt.ts";
import type { Layout } from "./layout.ts";
import { lmdbLayout, lmdbTransaction } from "./lmdb.ts";

export interface Backend {
  readonly kind: MemberKind;
  /** These flags make the member take Raft snapshots and purge its WAL early. */
  readonly flags: readonly string[];
  /** The least height of the bucket `key`. LMDB's branch pages have several times as many children as bbolt's. */
  readonly keyLevelCountMin: number;
  /** Returns the path of the store's file, relative to the data directory. */
  storePathIn(dataDir: string): string;
  transactionOf(file: Buffer): number;
  layoutOf(file: Buffer): Layout;
}

export const walDir = "member/wal";
export const snapshotCount = 200;

const snapshotFlags = [`--snapshot-count=${snapshotCount}`, "--snapshot-catchup-entries=50"];

export const backends: Readonly<Record<MemberKind, Backend>> = {
  etcd: {
    kind: "etcd",
    flags: [...snapshotFlags, "--max-wals=1"],
    keyLevelCountMin: 3,
    storePathIn: () => "member/snap/db",
    transactionOf: bboltTransaction,
    layoutOf: bboltLayout,
  },
  etcdlike: {
    kind: "etcdlike",
    flags: [...snapshotFlags, "--wal-segment-bytes=4000000", "--backend-batch-interval=100ms"],
    keyLevelCountMin: 2,
    storePathIn: (dataDir) =>
      `member/${readFileSync(join(dataDir, "member/CURRENT"), "utf8").trim()}/data.mdb`,
    transactionOf: lmdbTransaction,
    layoutOf: lmdbLayout,
  },
};

/** Returns the names of the WAL's segments, oldest first. */
export function segmentsIn(dataDir: string): string[] {
  return readdirSync(join(dataDir, walDir))
    .filter((name) => name.endsWith(".wal"))
    .sort();
}

/** A segment is named SEQUENCE-INDEX.wal, in hexadecimal. */
export function firstIndexOf(segment: string): number {
  return Number.parseInt(segment.split("-")[1] ?? "", 16);
}
