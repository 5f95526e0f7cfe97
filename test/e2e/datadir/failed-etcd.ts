// Helpers for the tests that follow docs/operations/etcd-does-not-start.md and docs/operations/rescuing-etcd.md.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fnv1a64, pageFlags } from "../../../node/storage/bbolt/format.ts";
import { releases } from "../../damage/etcd-fixture.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import type { Member } from "../../tools/member.ts";
import { toolPath } from "../../tools/toolchain.ts";
import { checkout, etcdlike, freeListenFlags, Running } from "../support/command.ts";

export const page = readFileSync(join(checkout, "docs/operations/etcd-does-not-start.md"), "utf8");

export const etcdTools = { "3.4": "etcd-3.4", ...releases } as const;
export type AnyRelease = keyof typeof etcdTools;
export const allReleases = Object.keys(etcdTools) as AnyRelease[];
const restoreTools = { "3.4": "etcdctl-3.4", "3.5": "etcdutl", "3.6": "etcdutl", "3.7": "etcdutl-3.7" };

/** The page's headings that salvage-etcd.test.ts does not reproduce by editing a file. `N` stands for a number. */
export const messages = {
  oldDb: "panic: recovering backend from snapshot error",
  missingWalFile: "wal: file not found",
  entryTooLarge: "wal: max entry size limit exceeded",
  unrepairable: "cannot be repaired",
  gapInWal: "wal: slice bounds out of range",
  commitAfterWal: "state.commit N is out of range",
  lostData: "panic: tocommit(N) is out of range",
  fullDisk: "no space left on device",
} as const;

const pageBytes = 4096;

/** Damage to `db` that has the same message in all releases. Each changes `db` in place, or returns another. */
export const dbDamages = {
  "panic: freepages: failed to get all reachable pages"(db: Buffer) {
    // Each branch names its first child twice.
    for (const at of offsetsOf(db, pageFlags.branch)) db.copy(db, at + 40, at + 24, at + 32);
  },
  "panic: runtime error: slice bounds out of range"(db: Buffer) {
    // In each leaf of revisions, whose keys have 17 bytes, the highest bit of the first value's length flips.
    for (const at of offsetsOf(db, pageFlags.leaf)) if (db.readUInt32LE(at + 24) === 17) db[at + 31] = 0x80;
  },
  "panic: page N already freed"(intact: Buffer) {
    // A new freelist, after the last page in use, names the root page.
    const db = Buffer.concat([intact, Buffer.alloc(pageBytes)]);
    const meta = (db.readBigUInt64LE(64) > db.readBigUInt64LE(pageBytes + 64) ? 0 : pageBytes) + 16;
    const [root, freelist] = [db.readUInt32LE(meta + 16), db.readUInt32LE(meta + 40)];
    const list = db.subarray(freelist * pageBytes, (freelist + 1) * pageBytes).fill(0);
    list.writeUInt32LE(freelist);
    list.writeUInt16LE(pageFlags.freelist, 8);
    list.writeUInt16LE(1, 10);
    list.writeUInt32LE(root, 16);
    db.writeBigUInt64LE(BigInt(freelist), meta + 32);
    db.writeBigUInt64LE(BigInt(freelist + 1), meta + 40);
    db.writeBigUInt64LE(fnv1a64(db.subarray(meta, meta + 56)), meta + 56);
    return db;
  },
} satisfies Record<string, (db: Buffer) => unknown>;

function offsetsOf(db: Buffer, flag: number): number[] {
  return Array.from({ length: db.length / pageBytes }, (_, id) => id * pageBytes).filter(
    (at) => db.readUInt32LE(at) * pageBytes === at && db[at + 8] === flag,
  );
}

/** Throws unless the page quotes the message, and the output has it. */
export function assertPrinted(output: string, message: string): void {
  assert.ok(page.includes(`\`${message}`), `the page lacks "${message}"`);
  const pattern = message.replace(/[.()[\]]/g, "\\$&").replace(/\bN\b/g, "\\d+");
  assert.ok(new RegExp(pattern).test(output), `no "${message}" in:\n${output.slice(-3000)}`);
}

/**
 * Starts etcd, and throws unless it prints the message and exits with an error. Returns its output. Some panics come just
 * after etcd has begun to serve, so an etcd that keeps running fails the test only by the command's timeout.
 */
export async function assertFails(
  { release, dataDir, flags }: { release: AnyRelease; dataDir: string; flags?: readonly string[] },
  message: string,
): Promise<string> {
  const command = [await toolPath(etcdTools[release]), `--data-dir=${dataDir}`] as const;
  const { code, stderr } = await new Running([...command, ...(flags ?? (await freeListenFlags()))]).finished;
  assertPrinted(stderr, message);
  if (message.includes("freepages")) assertPrinted(stderr, "page N: multiple references");
  assert.ok(code, "etcd exits with an error");
  return stderr;
}

/** Follows the steps for a host up to the start of etcd. Returns the new data directory. */
export async function rescue(
  release: AnyRelease,
  dataDir: string,
  flags: readonly string[] = [],
): Promise<string> {
  const [file, restored] = [`${dataDir}.db`, `${dataDir}-restored`];
  const salvage = ["snapshot", "salvage", dataDir, `--snapshot-file=${file}`, ...flags];
  const { code, stdout, stderr } = await etcdlike(...salvage);
  assert.equal(code, 0, stdout + stderr.slice(-3000));
  const restore = ["snapshot", "restore", file, `--data-dir=${restored}`, "--initial-cluster-token=rescued"];
  await tool(restoreTools[release], ...restore);
  return restored;
}

/** Returns all keys that this member has, with their values, revisions and leases. */
export async function keysIn(etcd: Member, ...flags: readonly string[]): Promise<readonly unknown[]> {
  const { kvs } = JSON.parse(await etcdctl(etcd, "get", "", "--prefix", "--write-out=json", ...flags));
  assert.ok(kvs?.length > 0, "etcd has keys");
  return kvs;
}
