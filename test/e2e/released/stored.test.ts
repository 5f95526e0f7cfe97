// Data directories written by released commits open intact. Each tar file has history, a compaction, a lease, long keys
// and large values. The expected values are what etcdctl reported for the released member.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { inspectDataDir } from "../../../node/tools/datadir/inspect.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";

const directories = [
  { name: "82b1ff0-stopped", hash: 1372285259, revision: 348, lease: "02e96e4c91262a64" },
  { name: "2a818f9-stopped", hash: 2862894772, revision: 265, lease: "492637ac40ad8e7d" },
  {
    name: "2a818f9-killed",
    hash: 342599962,
    revision: 265,
    lease: "214772396fab48bc",
    user: "root:root-password",
  },
  {
    name: "57e4b25-killed",
    hash: 3064421509,
    revision: 265,
    lease: "60be58c71eed2a6a",
    user: "root:root-password",
  },
  {
    name: "0d34d0be-killed",
    hash: 3125991036,
    revision: 265,
    lease: "3311640c332cdbf5",
    user: "root:root-password",
  },
  { name: "91226d52-stopped", hash: 137830309, revision: 265, lease: "19b5362f421bc077" },
  {
    name: "91226d52-killed",
    hash: 3297123001,
    revision: 265,
    lease: "343adfa2258b6757",
    user: "root:root-password",
  },
];

for (const { name, hash, revision, lease, user } of directories) {
  test(`a member starts on the released data directory ${name}, serves the expected KV hash and lease, and accepts writes`, async (t) => {
    const dataDir = scratchDir(t);
    execFileSync("tar", ["-xJf", join(import.meta.dirname, `${name}.tar.xz`), "-C", dataDir]);
    const login = user === undefined ? [] : ["--user", user];
    for (const before of ["", "first\n"]) {
      const { problems, warnings } = inspectDataDir(dataDir);
      assert.deepEqual([...problems, ...warnings], []);
      const member = await startMember(t, { kind: "etcdlike", dataDir });
      const run = (...args: readonly string[]) => etcdctl(member, ...login, ...args);
      assert.match(
        await run("endpoint", "hashkv", "--rev", `${revision}`),
        RegExp(`, ${hash}, ${revision}\n`),
      );
      assert.match(await run("lease", "timetolive", "--keys", lease), /attached keys\(\[.+\]\)/);
      assert.equal(await run("get", "written later", "--print-value-only"), before);
      await run("put", "written later", "first");
      if (user !== undefined) await assert.rejects(etcdctl(member, "get", "a"), /user name is empty/);
      await member.stop();
    }
  });
}
