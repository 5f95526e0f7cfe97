// Tests what `archive bootstrap` records in the archive, and what it says about the data that it restores.

import assert from "node:assert/strict";
import { globSync, mkdirSync, mkdtempSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { startMember } from "../../tools/member.ts";
import { runCommand } from "../support/command.ts";
import {
  connect,
  mustRun,
  put,
  startArchiver,
  statusWhen,
  stopArchiver,
  untilArchived,
  valuesOf,
} from "./support.ts";

/** Archives a put of "kept" at revision 2, and of "mistake" at revision 3. */
async function archiveMistake(t: TestContext) {
  const dir = scratchDir(t);
  const location = join(dir, "archive");
  const member = await startMember(t, { kind: "etcdlike" });
  const client = connect(t, member.clientUrl);
  const archiver = startArchiver(t, [location, "--endpoints", member.clientUrl]);
  await untilArchived([location], 1);
  await put(client, "kept", "1");
  await untilArchived([location], await put(client, "mistake", "1"));
  const bootstrap = async (...flags: readonly string[]) => {
    const dataDir = mkdtempSync(join(dir, "data-"));
    const args = ["archive", "bootstrap", location, "--data-dir", dataDir, "--name=default", ...flags];
    const { code, stdout } = await runCommand(args);
    return { code, dataDir, ...JSON.parse(stdout) };
  };
  const latest = async (...flags: readonly string[]) =>
    JSON.parse(await mustRun(["archive", "rehearse", location, "--report-only", ...flags]));
  return { location, member, client, archiver, bootstrap, latest };
}

test("a cluster that is lost before it is archived comes back without the mistake that its restore has undone", async (t) => {
  const { location, member, archiver, bootstrap, latest } = await archiveMistake(t);
  await stopArchiver(archiver);
  await member.kill();
  await bootstrap("--to-revision=1");
  const { dataDir, backup } = await bootstrap("--to-revision=2");
  assert.deepEqual([backup.revision, backup.totalKeys], [2, 1]);
  assert.deepEqual((await latest()).backup, backup);
  assert.equal((await latest("--timeline=1")).backup.revision, 3);
  assert.match(await mustRun(["archive", "status", location]), /restored to revision 2 .* not archived yet/);
  const lost = await startMember(t, { kind: "etcdlike", dataDir });
  const lostRevision = await put(connect(t, lost.clientUrl), "lost", "1");
  await lost.kill();

  const recovered = await startMember(t, { kind: "etcdlike", dataDir: (await bootstrap()).dataDir });
  const client = connect(t, recovered.clientUrl);
  assert.deepEqual(await valuesOf(client), { kept: "1" });
  const revision = await put(client, "new", "1");
  assert.ok(revision > lostRevision);
  startArchiver(t, [location, "--endpoints", recovered.clientUrl, "--window=8s"]);
  await statusWhen([location], ({ ranges }) => ranges.at(-1)?.timeline === 2);
  assert.equal((await latest()).backup.revision, revision);
  await eventually("the records are deleted", () => globSync(`${location}/ranges/*bootstrap*`).length === 0);
});

test("a copy leaves the latest state to the running cluster, and a recorded restore has to be chosen if its source goes on", async (t) => {
  const { location, client, bootstrap, latest } = await archiveMistake(t);
  await bootstrap("--to-revision=2", "--record-restore=false");
  assert.deepEqual(globSync(`${location}/ranges/*bootstrap*`), []);
  await untilArchived([location], await put(client, "after a copy", "1"));
  assert.equal((await latest()).backup.revision, 4);

  // Even a restore of everything is no ancestor of a later entry, which may be a lost site's last segment.
  for (const [flags, restored] of [
    [[], /restored to revision 4, but timeline 1 may hold newer data.* revision 5, 4 keys/],
    [["--to-revision=2"], /restored to revision 2, but .* revision 2, 1 key; .* revision 6, 5 keys/],
  ] as const) {
    assert.equal((await bootstrap(...flags)).code, 0);
    const revision = await put(client, `after a restore with ${flags.length} flags`, "1");
    await statusWhen([location], ({ ranges }) => ranges.at(-1)?.last.revision === revision);
    const { code, error } = await bootstrap();
    assert.equal(code, 1);
    assert.match(error, restored);
  }
});

test("a restore succeeds if its record cannot be written, and a damaged record makes the latest state ambiguous", async (t) => {
  const { location, archiver, bootstrap, latest } = await archiveMistake(t);
  await stopArchiver(archiver);
  await bootstrap("--to-revision=2");
  truncateSync(join(location, "ranges/000001.bootstrap-1.json"));
  assert.match(
    (await latest()).verification.message,
    /ambiguous, because the record of a restore cannot be read/,
  );

  mkdirSync(join(location, "ranges/000001.bootstrap-2.json"));
  const { code, restored, recordError } = await bootstrap("--timeline=1");
  assert.deepEqual([code, restored], [0, true]);
  assert.match(recordError, /bootstrap-2\.json/);
});

test("an archive that is older than --max-age restores nothing", async (t) => {
  const { location, archiver, bootstrap } = await archiveMistake(t);
  await stopArchiver(archiver);
  const { backup } = await bootstrap("--max-age=1h", "--record-restore=false");
  await eventually("the archive is a second old", () => Date.now() > Date.parse(backup.takenAt) + 1_000);
  const old = await bootstrap("--max-age=1s");
  assert.deepEqual([old.code, old.isTooOld, old.backup], [1, true, { ...backup, revision: 3, totalKeys: 2 }]);
  assert.deepEqual(globSync([`${old.dataDir}/*`, `${location}/ranges/*bootstrap*`]), []);
});
