// Helpers that work on data directories of real members and read a member's complete state.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cp, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { must } from "../../../node/lib/assert.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { TestClient } from "../../conformance/client.ts";
import type { Message } from "../../conformance/messages.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import type { Member } from "../../tools/member.ts";
import { allKeys, hashKv, leaseText, writeHistory } from "../snapshot/support.ts";
import { etcdlike, type Finished, freeListenFlags } from "../support/command.ts";
import { succeed } from "../support/kv.ts";

/** Replaces a stopped member's data directory by its export for a real etcd. */
export async function exportInPlace({ dataDir }: { readonly dataDir: string }): Promise<void> {
  const out = `${dataDir}.out`;
  const { code, stderr } = await etcdlike("export-datadir", "--data-dir", dataDir, "--out", out);
  assert.equal(code, 0, stderr);
  await rm(dataDir, { recursive: true });
  await rename(out, dataDir);
}

/** The state that must not change when a member restarts with another binary. */
export interface MemberState {
  readonly hashKv: string;
  /** The hash of the whole backend: keys, leases, alarms, members and configuration. */
  readonly hash: string;
  readonly keys: string;
  readonly lease: string;
  readonly alarms: string;
  readonly members: string;
  readonly clusterId: string;
}

/** `lease` is the hexadecimal ID of a lease that `writeHistory` granted. */
export async function stateOf(member: Member, lease: string): Promise<MemberState> {
  const client = new TestClient(member.endpoint);
  try {
    const { header } = await succeed(client, "Status", {});
    return {
      hashKv: await hashKv(member),
      hash: String((await succeed(client, "Hash", {}))["hash"]),
      keys: await allKeys(member),
      lease: (await leaseText(member, lease)).replace(/keys\(\[(.*)\]\)/, (_all, keys: string) =>
        // A real etcd lists them in the order of a Go map.
        keys.split(" ").sort().join(" "),
      ),
      alarms: await etcdctl(member, "alarm", "list"),
      members: await etcdctl(member, "member", "list"),
      clusterId: String((header as Message)["cluster_id"]),
    };
  } finally {
    client.close();
  }
}

/** Waits for the cluster version, which the leader decides and stores some time after the start. */
export async function clusterVersionIs(member: Member, version: string): Promise<void> {
  await eventually(
    `cluster version ${version}`,
    async () => {
      const response = await fetch(`${member.clientUrl}/version`);
      return ((await response.json()) as { etcdcluster?: string }).etcdcluster === version;
    },
    60_000,
  );
}

/** Runs `writeHistory`, then raises an alarm. Returns the lease ID. */
export async function fill(member: Member): Promise<string> {
  const { lease } = await writeHistory(member);
  const client = new TestClient(member.endpoint);
  const alarm = { action: 1, alarm: 1, memberID: memberId(await succeed(client, "Status", {})) };
  await succeed(client, "Alarm", alarm);
  client.close();
  return lease;
}

function memberId(status: Message): bigint {
  return BigInt(String(must((status["header"] as Message)["member_id"], "a header names the member")));
}

export function copyOf(dataDir: string, to: string): Promise<string> {
  return cp(dataDir, to, { recursive: true, preserveTimestamps: true }).then(() => to);
}

/** Returns the SHA-256 of every file below a directory, by relative path. */
export async function checksums(dir: string): Promise<ReadonlyMap<string, string>> {
  const entries = await readdir(dir, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  const found = new Map<string, string>();
  for (const file of files.sort()) {
    const sum = createHash("sha256")
      .update(await readFile(file))
      .digest("hex");
    found.set(file.slice(dir.length + 1), sum);
  }
  return found;
}

/** Drops the named files, such as etcdlike's lock file, from a result of `checksums`. */
export function without(names: readonly string[], files: ReadonlyMap<string, string>): unknown {
  return [...files].filter(([name]) => !names.includes(name));
}

/** Runs etcdlike on a data directory on which it is expected to exit. */
export async function runOn(dataDir: string, ...flags: readonly string[]): Promise<Finished> {
  const terminationFlags = ["--termination-log", join(dataDir, "..", "last-words")];
  return etcdlike("--data-dir", dataDir, ...(await freeListenFlags()), ...terminationFlags, ...flags);
}
