// Writes a member's data directory from a list of requests, with the real store and WAL, and damages its files.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readEntry } from "../../../core/apply/entry.ts";
import { emptyConfState } from "../../../core/raft/conf-state.ts";
import { writeDurableState } from "../../../core/replica/durable-state.ts";
import { emptyBytes, textOf, utf8 } from "../../../lib/bytes.ts";
import { leaseId, nodeId } from "../../../lib/ids.ts";
import { nodeDisk, withoutSyncs } from "../../../storage/disk.ts";
import { LmdbEngine } from "../../../storage/lmdb/engine.ts";
import { createLog } from "../../../storage/wal/open-log.ts";
import { SyncWal } from "../../../storage/wal/testing/sync-wal.ts";
import { codecs } from "../../../wire/codecs.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import type { InternalRaftRequest, TxnRequest } from "../../../wire/rpc.ts";
import { Replay } from "../../archive/restore/replay.ts";

export type Request = Partial<InternalRaftRequest>;
/** "flush" commits the store. Requests after the last flush are only in the WAL. */
export type Step = Request | "flush";

export const put = (key: string, value: string, lease = 0n) => ({
  put: codecs.PutRequest.create({ key: utf8(key), value: utf8(value), lease: leaseId(lease) }),
});
export const del = (key: string): Request => ({
  deleteRange: codecs.DeleteRangeRequest.create({ key: utf8(key) }),
});
export const compact = (revision: number): Request => ({
  compaction: codecs.CompactionRequest.create({ revision }),
});
export const grant = (id: bigint): Request => ({
  leaseGrant: codecs.LeaseGrantRequest.create({ ID: leaseId(id), TTL: 600 }),
});
export const txn = (
  puts: readonly ReturnType<typeof put>[],
  compare: TxnRequest["compare"] = [],
): Request => ({
  txn: {
    compare,
    success: puts.map(({ put }) => ({ request: { case: "requestPut", value: put } })),
    failure: [],
  },
});
export const addUser = (name: string): Request => ({
  authUserAdd: { name, password: "", hashedPassword: btoa(`hash-of-${name}`), options: undefined },
});
export const enableAuth: readonly Request[] = [
  addUser("root"),
  { authUserGrantRole: { user: "root", role: "root" } },
  { authEnable: {} },
];

export interface Contents {
  /** Each key's value, revisions and lease. */
  readonly keys: ReadonlyMap<string, string>;
  /** The records of leases, users and roles, and whether authentication is enabled. */
  readonly others: readonly string[];
}

export function contentsOf({ store, backend }: Replay): Contents {
  const keys = new Map<string, string>();
  const cursor = backend.cursor("key", { start: emptyBytes });
  while (cursor.next()) {
    const { key, value, modRevision, createRevision, version, lease } = new KeyValueScan(cursor.value);
    if (store.versionOf(key)?.main === modRevision)
      keys.set(textOf(key), `${textOf(value)} ${createRevision} ${modRevision} ${version} ${lease}`);
  }
  cursor.close();
  const others = [`auth ${backend.get("auth", utf8("authEnabled"))?.[0] === 1}`];
  for (const bucket of ["lease", "authUsers", "authRoles"] as const) {
    const records = backend.cursor(bucket, { start: emptyBytes });
    while (records.next()) others.push(`${bucket} ${Buffer.from(records.value).toString("latin1")}`);
    records.close();
  }
  return { keys, others };
}

export interface MemberFiles {
  readonly from: string;
  readonly store: string;
  readonly wal: string;
  readonly contents: Contents;
}

/**
 * The WAL lacks the first `restored` steps, like that of a member that was restored after them. As in a restore, a flush
 * that more of these requests follow writes no applied index.
 */
export async function writeMember(
  dir: string,
  steps: readonly Step[],
  restored = 0,
  onFlush?: (files: MemberFiles) => void,
): Promise<MemberFiles> {
  const from = join(dir, "damaged");
  const memberDir = join(from, "member");
  mkdirSync(memberDir, { recursive: true });
  const options = { disk: withoutSyncs(nodeDisk), memberDir, segmentBytes: 1 << 20 };
  const wal = new SyncWal(options, createLog(options, { nodeId: nodeId(1n), clusterId: 9n }).position);
  const engine = new LmdbEngine({ memberPath: memberDir, syncs: false, onFatal: assert.ifError });
  const replay = new Replay(engine, 0);
  const segment = "0000000000000000-0000000000000000.wal";
  const files = () => ({
    from,
    store: join(memberDir, "store-1", "data.mdb"),
    wal: join(memberDir, "wal", segment),
    contents: contentsOf(replay),
  });
  let index = 1;
  wal.appendEntry({ type: "EntryNormal", term: 1, index, data: emptyBytes });
  if (restored > 0) wal.appendSnapshot({ index, term: 1, confState: emptyConfState });
  wal.appendHardState({ term: 1, vote: nodeId(1n), commit: index });
  for (const [i, step] of steps.entries()) {
    if (step === "flush") {
      if (steps.slice(i, restored).every((later) => later === "flush"))
        writeDurableState(replay.backend, { index, term: index === 1 ? 1 : 2, confState: emptyConfState });
      replay.store.beforeFlush();
      await new Promise<void>((done) => replay.backend.flush(done));
      wal.write();
      onFlush?.(files());
      continue;
    }
    const hasLogin = steps.some((one) => one !== "flush" && one.authEnable !== undefined);
    const header = {
      ID: BigInt(i + 1),
      username: hasLogin ? "root" : "",
      authRevision: hasLogin ? 1_000 : 0,
    };
    const data = codecs.InternalRaftRequest.encode(codecs.InternalRaftRequest.create({ header, ...step }));
    const entry = { type: "EntryNormal", term: 2, index: i < restored ? index : ++index, data } as const;
    await replay.apply(entry, readEntry(entry));
    if (i < restored) continue;
    wal.appendEntry(entry);
    wal.appendHardState({ term: 2, vote: nodeId(1n), commit: index - 1 });
    wal.write();
  }
  wal.write();
  wal.close();
  const last = files();
  await new Promise<void>((done) => engine.close(done));
  return last;
}

/** Flips a bit in each occurrence of the text, or zeroes the block of 4 KiB around it. */
export function damage(path: string, how: "flip" | "zero", text: string): void {
  const bytes = readFileSync(path);
  const places = [...bytes.toString("latin1").matchAll(new RegExp(text, "g"))].map(({ index }) => index);
  assert.ok(places.length > 0, `${path} contains ${text}`);
  for (const at of places) {
    if (how === "flip") bytes[at] = (bytes[at] as number) ^ 1;
    else bytes.fill(0, at & ~4095, (at & ~4095) + 4096);
  }
  writeFileSync(path, bytes);
}
