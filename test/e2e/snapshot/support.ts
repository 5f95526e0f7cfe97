// Histories and comparisons for the snapshot tests.

import { etcdctl } from "../../tools/etcdctl.ts";
import type { Member } from "../../tools/member.ts";
import { etcdlike, type Finished } from "../support/command.ts";
import { putEach } from "../support/kv.ts";

/** Runs `etcdlike snapshot`. A non-zero exit code is returned, not thrown. */
export function etcdlikeSnapshot(...args: readonly string[]): Promise<Finished> {
  return etcdlike("snapshot", ...args);
}

/** "HASH, REVISION" at a revision, 0 for the current one. */
export async function hashKv(member: Member, revision = 0): Promise<string> {
  const line = await etcdctl(member, "endpoint", "hashkv", "--rev", String(revision));
  return line.trim().split(", ").slice(1).join(", ");
}

/** Returns every key with its value, revisions and lease, as one string. */
export function allKeys(member: Member): Promise<string> {
  return etcdctl(member, "get", "", "--from-key", "-w", "json").then((text) =>
    JSON.stringify((JSON.parse(text) as { kvs?: unknown }).kvs ?? []),
  );
}

export interface History {
  /** Hexadecimal. */
  readonly lease: string;
}

/** Puts, overwrites, deletes, a compaction, a lease with keys, long keys and large values. */
export async function writeHistory(member: Member): Promise<History> {
  await putEach(member, 30, (i) => ({ key: `key${i % 12}`, value: `value${i}` }));
  await etcdctl(member, "put", "long/".repeat(900), "of a long key");
  await etcdctl(member, "put", "large", "x".repeat(100_000));
  await etcdctl(member, "del", "key3");
  await etcdctl(member, "compact", "20");
  const granted = await etcdctl(member, "lease", "grant", "3000");
  const lease = /lease ([0-9a-f]+) granted/.exec(granted)?.[1] ?? "";
  await etcdctl(member, "put", "leased1", "a", `--lease=${lease}`);
  await etcdctl(member, "put", "leased2", "b", `--lease=${lease}`);
  await etcdctl(member, "put", "leased2", "no more");
  await etcdctl(member, "del", "key5");
  return { lease };
}

export async function leaseText(member: Member, lease: string): Promise<string> {
  const text = await etcdctl(member, "lease", "timetolive", "--keys", lease);
  return text.replace(/remaining\(\d+s\)/, "remaining");
}
