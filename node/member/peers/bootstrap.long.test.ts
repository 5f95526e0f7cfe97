import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { decide } from "../../config/command-line.ts";
import { bootstrapClusterId, bootstrapMemberId } from "../../core/membership/identity.ts";
import { silentLogger } from "../../lib/log.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { nodeDisk } from "../../storage/disk.ts";
import { createLog, openLog } from "../../storage/wal/open-log.ts";
import { SyncWal } from "../../storage/wal/testing/sync-wal.ts";
import { startMember } from "../start-member.ts";
import { firstEntries } from "./bootstrap.ts";

const peerUrl = "http://localhost:2380";

test("a member starts from a WAL that has its bootstrap entries but no commit index", async (t) => {
  const dir = scratchDir(t);
  const config = configOf(dir);
  const location = { disk: nodeDisk, memberDir: `${dir}/data/member` };
  mkdirSync(location.memberDir, { recursive: true, mode: 0o700 });
  const nodeId = bootstrapMemberId([peerUrl], "etcd-cluster", sha1);
  const { contents, position } = createLog(location, {
    nodeId,
    clusterId: bootstrapClusterId([nodeId], sha1),
  });
  const entries = firstEntries(config, contents);
  assert.equal(entries.length, 1);
  const wal = new SyncWal(location, position);
  for (const entry of entries) wal.appendEntry(entry);
  wal.close();
  assert.equal(openLog(location).contents.entries.length, 1);

  const member = await startMember({
    config,
    log: silentLogger,
    onFatal: (error) => assert.fail(error),
    onUnexpected: (error) => assert.fail(String(error)),
  });
  await member.stop();
  const { hardState } = openLog(location).contents;
  assert.ok(hardState.commit > entries.length, `commit ${hardState.commit}`);
});

function configOf(dir: string) {
  const argv = [
    `--data-dir=${dir}/data`,
    `--listen-client-urls=unix://${dir}/client`,
    `--advertise-client-urls=http://localhost:2379`,
    `--listen-peer-urls=unix://${dir}/peer`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
  ];
  const decision = decide({ argv, environment: {}, readFile: Buffer.from });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  return decision.config;
}

const sha1 = (bytes: Uint8Array): Uint8Array => createHash("sha1").update(bytes).digest();
