// The archive's volume comes and goes under a running archiver. A symbolic link stands in for the mount point.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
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

for (const restarts of [false, true]) {
  test(`nothing that an archiver ${restarts ? "begins" : "writes"} without its volume gets into the archive`, async (t) => {
    const { dir, first, cluster } = await startEtcd(t);
    const mount = (name: string) => {
      mkdirSync(join(dir, name), { recursive: true });
      symlinkSync(name, join(dir, "link"));
      renameSync(join(dir, "link"), join(dir, "mount"));
    };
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
  });
}
