// The archive's volume comes and goes under a running archiver. A symbolic link stands in for the mount point.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import { freePort } from "../../../tools/ports.ts";
import { mustRun, stopArchiver, untilArchived } from "../support.ts";
import {
  archiveBeside,
  archiveMistake,
  expectRevision,
  gaugeOf,
  startEtcd,
  urlOf,
  write,
} from "./support.ts";

function mountIn(dir: string, name: string): void {
  mkdirSync(join(dir, name), { recursive: true });
  symlinkSync(name, join(dir, "link"));
  renameSync(join(dir, "link"), join(dir, "mount"));
}

for (const restarts of [false, true]) {
  test(`nothing that an archiver ${restarts ? "begins" : "writes"} without its volume gets into the archive`, async (t) => {
    const { dir, first, cluster } = await startEtcd(t);
    const mount = (name: string) => mountIn(dir, name);
    const location = join(dir, "mount", "archive");
    const setup = { dir, first, cluster, location };
    const port = await freePort();
    const start = () => archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]);
    mount("volume");
    await stopArchiver(await archiveMistake(t, setup));
    const archiver = start();
    await untilArchived([location], await write(urlOf(first), "before", "1"));

    mount("root");
    const unmounted = await write(urlOf(first), "unmounted", "1");
    await untilArchived([location], unmounted);
    assert.ok((await gaugeOf(port, "last_damage_timestamp_seconds")) > 0);
    if (restarts) {
      await stopArchiver(archiver);
      start();
      await untilArchived([location], await write(urlOf(first), "restarted", "1"));
    }

    mount("volume");
    const { ranges } = await untilArchived([location], await write(urlOf(first), "after", "1"));
    assert.deepEqual(new Set(ranges.map(({ timeline }) => timeline)), new Set([1]));
    assert.deepEqual(readdirSync(join(location, "segments")), ["000001"]);
    await mustRun(["archive", "status", location, "--check"]);
    await mustRun(["archive", "verify", location]);
    await expectRevision(t, setup, urlOf(first), unmounted);

    // This time, the archiver finds an intact archive under the mount point.
    const damageSeconds = await gaugeOf(port, "last_damage_timestamp_seconds");
    mount("root");
    await untilArchived([location], await write(urlOf(first), "again", "1"));
    assert.ok((await gaugeOf(port, "last_damage_timestamp_seconds")) > damageSeconds);
  });
}

test("an archiver that cannot write under the mount point reports damage, and does not exit with 0", async (t) => {
  const { dir, first } = await startEtcd(t);
  mountIn(dir, "volume");
  const [location, port] = [join(dir, "mount", "archive"), await freePort()];
  const archiver = archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]);
  await untilArchived([location], 1);
  mkdirSync(join(dir, "root"));
  writeFileSync(join(dir, "root", "archive"), "a file, which stops even root");
  mountIn(dir, "root");
  await write(urlOf(first), "unmounted", "1");
  await eventually(
    "the archiver reports damage",
    async () => (await gaugeOf(port, "last_damage_timestamp_seconds")) > 0,
  );
  assert.equal(await gaugeOf(port, "restorable"), 0);
  archiver.child.kill("SIGTERM");
  const { code, stdout, stderr } = await archiver.finished;
  assert.equal(code, 1, stderr);
  assert.match(JSON.parse(stdout).error, /^the remaining entries were not stored/);
});
