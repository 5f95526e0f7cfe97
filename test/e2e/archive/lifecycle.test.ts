// An archive in a real bucket with versioning, Object Lock and a lifecycle expiry rule. The test spans several
// retention windows, a restore and an outage.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { Archive } from "../../../node/tools/archive/format/archive.ts";
import { findPoint } from "../../../node/tools/archive/read/points.ts";
import { trialRestore } from "../../../node/tools/archive/restore/restore.ts";
import { openStore, parseDir } from "../../../node/tools/object-store/location.ts";
import { startMember } from "../../tools/member.ts";
import { startMinio } from "../../tools/minio.ts";
import { connect, mustRun, put, startArchiver, statusWhen, stopArchiver, untilArchived } from "./support.ts";

const [windowMs, baseIntervalMs] = [15_000, 5_000];
/** Longer than the window plus one base interval, and shorter than the age of the oldest files after the outage. */
const expiryMs = 30_000;

test("every second that `archive status` lists can be restored, with exactly the writes up to that second", async (t) => {
  const dir = scratchDir(t);
  const minio = await startMinio();
  t.after(() => minio.stop());
  const bucket = await minio.createBucket("locked", { lockDays: 1 });
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: minio.accessKey, AWS_SECRET_ACCESS_KEY: minio.secretKey });
  const locationArgs = ["s3://locked/archive", "--s3-endpoint", minio.endpoint, "--s3-path-style"];
  const member = await startMember(t, { kind: "etcdlike" });
  const settings = [`--window=${windowMs}ms`, `--base-interval=${baseIntervalMs}ms`, "--segment-interval=1s"];
  const args = [...locationArgs, "--endpoints", member.clientUrl, ...settings];
  let archiver = startArchiver(t, args);
  await untilArchived(locationArgs, 1);

  const writes: { readonly revision: number; readonly sentMs: number; readonly acknowledgedMs: number }[] =
    [];
  const expired: string[] = [];
  const live = async (durationMs: number, isWriting: boolean) => {
    const client = connect(t, member.clientUrl);
    for (const endMs = Date.now() + durationMs; Date.now() < endMs; await sleep(300)) {
      const sentMs = Date.now();
      if (isWriting)
        writes.push({
          sentMs,
          revision: await put(client, `key/${writes.length}`, "v"),
          acknowledgedMs: Date.now(),
        });
      expired.push(...(await bucket.expire(Date.now() - expiryMs)));
    }
  };
  /** The archiver must be stopped, so that the archive does not change after it is listed. */
  const checkEverySecond = async () => {
    const { ranges } = await statusWhen(locationArgs, () => true);
    const server = { s3: { endpoint: minio.endpoint, region: "us-east-1", isPathStyle: true } };
    const archive = new Archive(await openStore(parseDir("s3://locked/archive", server)));
    let count = 0;
    for (const { first, last } of ranges) {
      for (
        let timeMs = Math.ceil(Date.parse(first.time) / 1000) * 1000;
        timeMs <= Date.parse(last.time);
        timeMs += 1000, count++
      ) {
        const directory = mkdtempSync(join(dir, "work-"));
        const point = await findPoint(archive, { kind: "time", timeMs });
        const { revision } = await trialRestore({
          archive,
          point,
          workspace: { directory, identities: [], onProgress() {} },
        });
        assert.ok(
          revision >= (writes.findLast(({ acknowledgedMs }) => acknowledgedMs <= timeMs)?.revision ?? 1),
        );
        assert.ok(revision <= (writes.findLast(({ sentMs }) => sentMs <= timeMs)?.revision ?? 1));
        rmSync(directory, { recursive: true });
      }
    }
    assert.ok(count > 0 && ranges.at(-1)?.last.revision === writes.at(-1)?.revision);
    t.diagnostic(
      `${count} seconds on timelines ${ranges.map(({ timeline }) => timeline)}; ${expired.length} files expired`,
    );
  };
  await live(2 * windowMs, true);
  await live(windowMs, false);
  await live(windowMs / 2, true);

  await untilArchived(locationArgs, writes.at(-1)?.revision ?? 0);
  await member.kill();
  const [dataDir, peerUrl] = [join(dir, "restored"), `http://127.0.0.1:${member.ports.peer}`];
  const identity = [`--initial-cluster=default=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`];
  const bump = ["--bump-revision=1000", "--mark-compacted"];
  await mustRun(["archive", "restore", ...locationArgs, "--data-dir", dataDir, ...identity, ...bump]);
  const restoredAt = (writes.at(-1)?.revision ?? 0) + 1000;
  await live(windowMs / 3, false);
  const restartMs = Date.now();
  await startMember(t, { kind: "etcdlike", dataDir, ports: member.ports });
  writes.push({ revision: restoredAt, sentMs: restartMs, acknowledgedMs: restartMs });
  await statusWhen(locationArgs, ({ ranges }) => ranges.at(-1)?.timeline === 2);
  await live(1_000, true);
  await stopArchiver(archiver);
  await checkEverySecond();

  archiver = startArchiver(t, args);
  await archiver.printed("archiving");
  await live(3_000, true);
  minio.pause();
  const client = connect(t, member.clientUrl);
  for (let i = 0; i < 10; i++, await sleep(300)) {
    const sentMs = Date.now();
    writes.push({
      sentMs,
      revision: await put(client, "during the outage", String(i)),
      acknowledgedMs: Date.now(),
    });
  }
  minio.resume();
  await live(windowMs / 2, true);
  await stopArchiver(archiver);

  await checkEverySecond();
  assert.ok(expired.length > 0, "the expiry has removed files before the retention did");
  assert.ok((await bucket.versions("archive/segments/")).some(({ isDeleteMarker }) => isDeleteMarker));
  assert.match(await mustRun(["archive", "verify", ...locationArgs]), /intact/);
});
