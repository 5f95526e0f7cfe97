// Tests that a real archiver finds damaged files in an encrypted archive without the private key, and heals the archive.

import assert from "node:assert/strict";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { newIdentity } from "../../../node/lib/age.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { startMember } from "../../tools/member.ts";
import { freePort } from "../../tools/ports.ts";
import { runCommand } from "../support/command.ts";
import { connect, mustRun, put, startArchiver, stopArchiver, untilArchived } from "./support.ts";

const victims = { segment: "segments/**/*.seg", "base snapshot": "bases/*.age" };

for (const [kind, pattern] of Object.entries(victims)) {
  for (const isRunning of [true, false]) {
    test(`a ${kind} that is damaged while the archiver ${isRunning ? "runs" : "is stopped"} is reported and replaced`, async (t) => {
      const dir = scratchDir(t);
      const location = join(dir, "archive");
      const { identity, recipient } = await newIdentity();
      const member = await startMember(t, { kind: "etcdlike" });
      const client = connect(t, member.clientUrl);
      const address = `127.0.0.1:${await freePort()}`;
      const args = [
        location,
        `--endpoints=${member.clientUrl}`,
        `--age-recipient=${recipient}`,
        `--listen=${address}`,
      ];
      const report = async () => JSON.parse(await (await fetch(`http://${address}/status`)).text());
      let archiver = startArchiver(t, args);
      await archiver.printed("stored a base snapshot");
      let revision = 0;
      for (const key of "abcd") {
        revision = await put(client, key, "1");
        await untilArchived([location], revision);
      }
      assert.equal((await report()).isRestorable, true);
      if (!isRunning) await stopArchiver(archiver);

      const files = globSync(pattern, { cwd: location }).sort();
      const victim = files.at(-2) ?? files[0] ?? "";
      const bytes = readFileSync(join(location, victim));
      bytes.write("XXXX", bytes.length - 60);
      writeFileSync(join(location, victim), bytes);
      const assertReported = async () => {
        for (const flags of [[], ["--check"]]) {
          const { code, stderr } = await runCommand(["archive", "status", location, ...flags]);
          assert.deepEqual([code, stderr.includes(`${victim} is truncated or damaged`)], [1, true], stderr);
        }
      };
      await assertReported();

      if (!isRunning) archiver = startArchiver(t, args);
      await archiver.printed("the archive is damaged");
      const healed = await eventually("the archive is restorable again", async () => {
        const now = await report();
        return now.isRestorable === true && now;
      });
      assert.deepEqual(healed.damage, [
        `${victim} is truncated or damaged: its checksum does not match, according to the marker ${victim}.damaged`,
      ]);
      assert.ok(healed.lastDamageAt !== undefined);
      await assertReported();
      const rehearsal = await mustRun(["archive", "rehearse", location], { ETCDLIKE_AGE_IDENTITY: identity });
      assert.equal(JSON.parse(rehearsal).verification.revision, revision);
      await stopArchiver(archiver);
      assert.equal(globSync("bases/*.json", { cwd: location }).length, 2, "one new base snapshot is enough");
    });
  }
}
