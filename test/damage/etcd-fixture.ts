// Creates the data directories of a real etcd that the sweep damages, and reads all keys from an etcd.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { textOf } from "../../node/lib/bytes.ts";
import { TestClient } from "../conformance/client.ts";
import type { InputMessage, Message } from "../conformance/messages.ts";
import { etcdctl, etcdctlLines, tool } from "../tools/etcdctl.ts";
import { type Member, start } from "../tools/member.ts";
import { type Files, filesIn, rootPassword } from "./fixture.ts";
import { history, keys as keyNames, type Request } from "./requests.ts";
import type { Keys } from "./verdict.ts";

export const releases = { "3.5": "etcd-3.5", "3.6": "etcd", "3.7": "etcd-3.7" } as const;
export type Release = keyof typeof releases;
export const dbFile = "member/snap/db";
/** A WAL is incomplete after a restore or a purge. Here it begins after the compaction. */
export const walKinds = ["complete WAL", "incomplete WAL", "no WAL"] as const;

export interface EtcdFixture {
  readonly files: Files;
  /** The `db` after each earlier write, oldest first. */
  readonly earlier: readonly Buffer[];
  /** The `db` after the last write. */
  readonly latest: Buffer;
  readonly keys: Keys;
}

const flags = [
  ...["--unsafe-no-fsync", "--heartbeat-interval=2", "--election-timeout=20", "--bcrypt-cost=4"],
  ...["--backend-batch-interval=2ms", "--snapshot-count=20"],
];

/** Single writes as kube-apiserver makes them, with values of up to three disk blocks. */
const conditionalWrites: readonly Request[] = [
  ["LeaseGrant", { ID: 10n, TTL: 1_000_000 }],
  ...Array.from({ length: 30 }, (_, n): Request => {
    const key = keyNames[n * 11] as string;
    const value = `single-${n}-`.padEnd(n % 6 === 2 ? 400 * n : 100, "s");
    const operation =
      n % 5 === 4
        ? { request_delete_range: { key } }
        : { request_put: { key, value, lease: n % 7 === 0 ? 10n : 0n } };
    return [
      "Txn",
      { compare: [{ key, target: "MOD", result: "GREATER", mod_revision: 0 }], success: [operation] },
    ];
  }),
  ["LeaseRevoke", { ID: 10n }],
  ["Put", { key: "/last", value: "write" }],
];

/** Returns the page of an intact `db` that has this offset, or to whose overflow pages it belongs. */
export function pageOf(db: Buffer, offset: number): number {
  let page = Math.floor(offset / 4096);
  while (page > 0 && db.readUInt32LE(page * 4096) !== page) page--;
  return page;
}

export function startEtcd(release: Release, dataDir: string): Promise<Member> {
  return start({ kind: "etcd", tool: releases[release], dataDir, flags, readyTimeoutMs: 20_000 });
}

/** The directory is that of a killed etcd with authentication. If it has a WAL, its `db` lacks the last three writes. */
export async function createEtcdFixture(
  dir: string,
  release: Release,
  walKind: (typeof walKinds)[number],
): Promise<EtcdFixture> {
  let dataDir = join(dir, "first");
  let etcd = await startEtcd(release, dataDir);
  let earlier: Buffer[] = [];
  try {
    await etcdctlLines(etcd, [`user add root:${rootPassword}`, "user grant-role root root", "auth enable"]);
    for (const [method, message] of [...history, ...conditionalWrites]) {
      await asRoot(etcd, method, method === "Compact" ? { ...message, physical: true } : message);
      // A hash commits the backend.
      await asRoot(etcd, "Hash", {});
      earlier.push(readFileSync(join(dataDir, dbFile)));
      if (method !== "Compact" || walKind !== "incomplete WAL") continue;
      await etcdctl(etcd, `--user=root:${rootPassword}`, "snapshot", "save", join(dir, "snapshot.db"));
      await etcd.stop();
      [dataDir, earlier] = [join(dir, "restored"), []];
      await tool("etcdutl", "snapshot", "restore", join(dir, "snapshot.db"), `--data-dir=${dataDir}`);
      etcd = await startEtcd(release, dataDir);
    }
    const keys = await keysOf(etcd);
    await delay(100);
    await etcd.kill();
    const files = new Map(filesIn(dataDir));
    for (const [path, bytes] of files) {
      // Most of a segment's 64 MB are zeros, which only cost time.
      if (path.endsWith(".wal")) files.set(path, bytes.subarray(0, 1 << 20));
      if (path.endsWith(".wal") && walKind === "no WAL") files.delete(path);
    }
    // The earlier `db` can be older than the last Raft snapshot, and etcd would not start.
    files.delete(
      [...files.keys()]
        .filter((path) => path.endsWith(".snap"))
        .sort()
        .at(-1) as string,
    );
    const latest = files.get(dbFile) as Buffer;
    if (walKind !== "no WAL") files.set(dbFile, earlier.splice(-4)[0] as Buffer);
    return { files, earlier, latest, keys };
  } finally {
    await etcd.stop();
  }
}

/** Throws unless the etcd has authentication enabled, with the root password of the fixture. */
export async function keysOf(etcd: Member): Promise<Keys> {
  const { kvs = [] } = await asRoot(etcd, "Range", { key: "\0", range_end: "\0" });
  const stateOf = ({ value, create_revision, mod_revision, version, lease = 0n }: Message) =>
    `${textOf((value ?? new Uint8Array()) as Uint8Array)} ${create_revision} ${mod_revision} ${version} ${lease}`;
  return new Map((kvs as readonly Message[]).map((kv) => [textOf(kv["key"] as Uint8Array), stateOf(kv)]));
}

async function asRoot({ endpoint }: Member, method: string, message: InputMessage): Promise<Message> {
  const client = new TestClient(endpoint);
  try {
    const login = await client.call("Authenticate", { name: "root", password: rootPassword });
    assert.ok(login.ok, `the login fails: ${login.ok || login.text}`);
    const outcome = await client.call(method, message, { token: String(login.response["token"]) });
    assert.ok(outcome.ok, `${method} fails: ${outcome.ok || outcome.text}`);
    return outcome.response;
  } finally {
    client.close();
  }
}
