// Archives and snapshots that releases have written restore to the hashes that their clusters reported. The encryption key
// in each sample is only for this test.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { runInProcess } from "../../../node/tools/testing/run.ts";

function extract(t: TestContext, sample: string): string {
  const dir = scratchDir(t);
  execFileSync("tar", ["-xzf", join(import.meta.dirname, `${sample}.tar.gz`), "-C", dir]);
  return dir;
}

async function mustRun(...argv: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runInProcess(argv);
  assert.equal(exitCode, 0, `${argv.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

/** The sample's file `expected` has a line such as `10 "hash":3052844561` for each of three revisions. */
function hashesIn(dir: string): readonly (readonly [revision: string, hash: number])[] {
  const lines = [...readFileSync(join(dir, "expected"), "utf8").matchAll(/^(\d+) "hash":(\d+)$/gm)];
  assert.equal(lines.length, 3);
  return lines.map(([, revision = "", hash]) => [revision, Number(hash)]);
}

const samples = ["1b8264f-backups", "5515977b-backups", "91226d52-backups"];
const archives = [
  ...samples.flatMap((sample) => ["plain", "packed"].map((name) => ({ sample, name }))),
  { sample: "91226d52-etcd-archive", name: "plain" },
];

for (const { sample, name } of archives) {
  test(`the ${name} archive in ${sample} restores to the expected KV hashes, even without its range metadata file`, async (t) => {
    const dir = extract(t, sample);
    const identity = name === "packed" ? ["--age-identity", join(dir, "test-key.txt")] : [];
    const locationArgs = [join(dir, name), ...identity];
    const hashAt = async (...target: string[]) =>
      JSON.parse(await mustRun("archive", "rehearse", ...locationArgs, ...target)).verification.hash;
    assert.match(await mustRun("archive", "verify", ...locationArgs), /intact/);
    for (const [revision, hash] of hashesIn(dir)) assert.equal(await hashAt("--to-revision", revision), hash);
    const latest = await hashAt();
    rmSync(join(dir, name, "ranges/000001.json"));
    assert.deepEqual([await hashAt(), typeof latest], [latest, "number"]);
  });
}

for (const sample of samples) {
  test(`the snapshot in ${sample} is verified by its manifest, chosen as the latest, and has the expected KV hashes`, async (t) => {
    const dir = extract(t, sample);
    const [folder, out] = [join(dir, "snapshots"), join(dir, "latest.db")];
    await mustRun("snapshot", "verify", join(folder, "one.db"), "--record", `--scratch-dir=${dir}`);
    await mustRun("snapshot", "fetch", folder, "--latest", `--out=${out}`);
    for (const [revision, hash] of hashesIn(dir))
      assert.equal(JSON.parse(await mustRun("hashkv", out, `--rev=${revision}`, "-w", "json")).hash, hash);
  });
}
