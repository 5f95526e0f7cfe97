import assert from "node:assert/strict";
import { chmodSync, existsSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../testing/scratch.ts";
import { ensurePrivateDir, openPrivateFile, writePrivateFile } from "./private-files.ts";

const modeOf = (path: string) => (statSync(path).mode & 0o7777).toString(8);

for (const umask of [0o000, 0o022, 0o077, 0o277]) {
  test(`the modes do not depend on the umask ${umask.toString(8)}`, async (t) => {
    const dir = scratchDir(t);
    const before = process.umask(umask);
    t.after(() => process.umask(before));
    ensurePrivateDir(join(dir, "a/b"));
    writePrivateFile(join(dir, "a/b/one"), "");
    await (await openPrivateFile(join(dir, "a/b/two"))).close();
    ensurePrivateDir(join(dir, "c/d"), { isGroupReadable: true });
    await (await openPrivateFile(join(dir, "c/d/three"), { isGroupReadable: true })).close();
    assert.deepEqual(
      ["a", "a/b", "a/b/one", "a/b/two", "c", "c/d", "c/d/three"].map((name) => modeOf(join(dir, name))),
      ["700", "700", "600", "600", "750", "750", "640"],
    );
  });
}

test("an existing directory keeps its mode, and passes its group on", (t) => {
  const dir = scratchDir(t);
  chmodSync(dir, 0o2775);
  const before = process.umask(0o077);
  t.after(() => process.umask(before));
  ensurePrivateDir(join(dir, "a"), { isGroupReadable: true });
  assert.deepEqual([modeOf(dir), modeOf(join(dir, "a"))], ["2775", "2750"]);
});

test("nothing is written to an existing file or through a symbolic link", async (t) => {
  const dir = scratchDir(t);
  const [wide, missing] = [join(dir, "wide"), join(dir, "missing")];
  writeFileSync(wide, "old", { mode: 0o666 });
  symlinkSync(wide, join(dir, "link"));
  symlinkSync(missing, join(dir, "dangling"));
  for (const name of ["wide", "link", "dangling"]) {
    assert.throws(() => writePrivateFile(join(dir, name), "secret"), { code: "EEXIST" });
    await assert.rejects(openPrivateFile(join(dir, name)), { code: "EEXIST" });
  }
  assert.deepEqual([readFileSync(wide, "utf8"), existsSync(missing)], ["old", false]);
});
