// Salvages the followers of a real cluster that have missed acknowledged writes, intact and with a zeroed block.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { mainOf } from "../../node/core/mvcc/revision.ts";
import { withBolt } from "../../node/datadir/etcd-store.ts";
import { runInProcess } from "../../node/tools/testing/run.ts";
import { TestClient } from "../conformance/client.ts";
import { put, succeed } from "../e2e/support/kv.ts";
import { Cluster } from "../tools/cluster.ts";
import type { MemberKind } from "../tools/member.ts";
import { blocksOf } from "./damages.ts";
import { type Files, filesIn } from "./fixture.ts";
import { writeFiles } from "./verdict.ts";

/** Returns an outcome for every `every`th block of two followers, and throws if a salvage does wrong. */
export async function sweepFollowers(scratch: string, kind: MemberKind, every: number): Promise<string[]> {
  const { followers, seenRevision } = await laggingFollowers(kind);
  const [dataDir, file] = [join(scratch, "follower"), join(scratch, "follower.db")];
  const salvage = async (files: Files, ...flags: readonly string[]) => {
    writeFiles(dataDir, files);
    rmSync(file, { force: true });
    const { exitCode, stdout } = await runInProcess([
      "snapshot",
      "salvage",
      dataDir,
      `--snapshot-file=${file}`,
      ...flags,
    ]);
    assert.equal(exitCode, 0, stdout);
    const result = JSON.parse(stdout);
    assert.match(result.warnings.join(), /other members/);
    const revision = withBolt(file, (reader) => mainOf(reader.lastRecord("key")?.key as Uint8Array));
    assert.ok(revision > seenRevision, `revision ${revision + 1} would be used again`);
    return result;
  };
  const [behind, ahead] = [await salvage(followers[0] as Files), await salvage(followers[1] as Files)];
  assert.deepEqual([behind.lost, ahead.lost], [undefined, undefined]);
  assert.ok((ahead.position.term - behind.position.term || ahead.position.index - behind.position.index) > 0);
  const outcomes: string[] = [];
  for (const files of followers) {
    for (const { path, offset, bytes } of blocksOf(files).filter((_, i) => i % every === 0)) {
      const zeroed = Buffer.from(files.get(path) as Buffer).fill(0, offset, offset + bytes.length);
      await salvage(new Map(files).set(path, zeroed), "--accept-loss").catch((cause: Error) => {
        throw new Error(`zeros at ${offset} of ${path}: ${cause.message}`, { cause });
      });
      outcomes.push(`lagging follower of ${kind}: the salvage warns, and raises the revision`);
    }
  }
  return outcomes;
}

/** Kills two of five members one after the other, while the others acknowledge more writes. */
async function laggingFollowers(kind: MemberKind): Promise<{ followers: Files[]; seenRevision: number }> {
  const cluster = await Cluster.start({ kinds: Array(5).fill(kind), flags: ["--unsafe-no-fsync"] });
  const clients = cluster.processes.map(({ endpoint }) => new TestClient(endpoint));
  try {
    const statuses = await Promise.all(clients.map((client) => succeed(client, "Status", {})));
    const leader = statuses.findIndex((status) => status["leader"] === Object(status["header"]).member_id);
    const followers: Files[] = [];
    let seenRevision = 0;
    for (const round of [1, 2, 3]) {
      for (let i = 0; i < 20; i++)
        seenRevision = await put(clients[leader] as TestClient, `/key/${i}`, `${round}`.padEnd(300, "."));
      if (round === 3) break;
      const i = (leader + round) % clients.length;
      // A linearizable read makes the follower catch up, so the second has more than the first.
      await succeed(clients[i] as TestClient, "Range", { key: "/key/0" });
      await cluster.kill(cluster.member(i));
      followers.push(filesIn(cluster.member(i).dataDir));
    }
    return { followers, seenRevision };
  } finally {
    for (const client of clients) client.close();
    await cluster.stop();
  }
}
