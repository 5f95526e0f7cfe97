// Archives written by 0.2.0 restore to the hashes that its cluster reported. The encryption key in the sample is only
// for this test.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { mustRun } from "../archive/support.ts";

const hashes = { 10: 3052844561, 33: 3690269774, 60: 78070721 };

for (const name of ["plain", "packed"]) {
  test(`the ${name} archive written by release 1b8264f restores to the expected KV hashes, even without its range metadata file`, async (t) => {
    const dir = scratchDir(t);
    execFileSync("tar", ["-xzf", join(import.meta.dirname, "1b8264f-backups.tar.gz"), "-C", dir]);
    const locationArgs = [join(dir, name), "--age-identity", join(dir, "test-key.txt")];
    const hashAt = async (...target: string[]) =>
      JSON.parse(await mustRun(["archive", "rehearse", ...locationArgs, ...target])).verification.hash;
    assert.match(await mustRun(["archive", "verify", ...locationArgs]), /intact/);
    for (const [revision, hash] of Object.entries(hashes))
      assert.equal(await hashAt("--to-revision", revision), hash);
    const latest = await hashAt();
    rmSync(join(dir, name, "ranges/000001.json"));
    assert.deepEqual([await hashAt(), typeof latest], [latest, "number"]);
  });
}
