// Data directories of real members, and what a member says of its whole state.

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
import { allKeys, hashKv, leaseText, makeHistory } from "../snapshot/support.ts";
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

/** All that must be the same when a member goes on under another program. */
export interface MemberState {
  readonly hashKv: string;
  /** Over everything: keys, leases, alarms, members, configuration. */
  readonly hash: string;
  readonly keys: string;
  readonly lease: string;
  readonly alarms: string;
  readonly members: string;
  readonly clusterId: string;
}

/** `lease`: hexadecimal, one of `makeHistory`. */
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

/** A version is decided some time after the start, and stored. */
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

/** What `makeHistory` does, and an alarm behind it. */
export async function fill(member: Member): Promise<string> {
  const { lease } = await makeHistory(member);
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

/** A sum over every file below a folder, by path. */
export async function sums(folder: string): Promise<ReadonlyMap<string, string>> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  const found = new Map<string, string>();
  for (const file of files.sort()) {
    const sum = createHash("sha256")
      .update(await readFile(file))
      .digest("hex");
    found.set(file.slice(folder.length + 1), sum);
  }
  return found;
}

/** The original's files: our lock is a file of its own. */
export function without(names: readonly string[], files: ReadonlyMap<string, string>): unknown {
  return [...files].filter(([name]) => !names.includes(name));
}

/** Runs etcdlike on a directory where it is expected to end by itself. */
export async function runOn(dataDir: string, ...flags: readonly string[]): Promise<Finished> {
  const lastWords = ["--termination-log", join(dataDir, "..", "last-words")];
  return etcdlike("--data-dir", dataDir, ...(await freeListenFlags()), ...lastWords, ...flags);
}
