// Archives that 0.2.0 wrote restore to the hashes that its cluster reported. The key in the sample protects nothing else.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchFolder } from "../../../node/lib/testing/scratch.ts";
import { succeeding } from "../archive/support.ts";

const hashes = { 10: 3052844561, 33: 3690269774, 60: 78070721 };

for (const name of ["plain", "packed"]) {
  test(`the ${name} archive of 1b8264f has its hashes, also without the record of its range`, async (t) => {
    const folder = scratchFolder(t);
    execFileSync("tar", ["-xzf", join(import.meta.dirname, "1b8264f-backups.tar.gz"), "-C", folder]);
    const place = [join(folder, name), "--age-identity", join(folder, "test-key.txt")];
    const hashAt = async (...target: string[]) =>
      JSON.parse(await succeeding(["archive", "rehearse", ...place, ...target])).verification.hash;
    assert.match(await succeeding(["archive", "verify", ...place]), /intact/);
    for (const [revision, hash] of Object.entries(hashes))
      assert.equal(await hashAt("--to-revision", revision), hash);
    const latest = await hashAt();
    rmSync(join(folder, name, "ranges/000001.json"));
    assert.deepEqual([await hashAt(), typeof latest], [latest, "number"]);
  });
}
