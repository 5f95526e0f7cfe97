// The images and the tarball have etcdlike under the name `etcdutl`, whose users may start either server on a restore.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { copyOf } from "../datadir/support.ts";
import { binPath } from "../support/command.ts";
import { leaseText, writeHistory } from "./support.ts";

for (const [kind, tool] of [
  ["etcd", "etcd-3.5"],
  ["etcdlike", "etcd"],
  ["etcd", "etcd-3.7"],
] as const) {
  test(`${tool} and etcdlike start on what etcdlike, called as etcdutl, restores from a snapshot of ${kind}`, async (t) => {
    const dir = scratchDir(t);
    const [program, file, dataDir] = [join(dir, "etcdutl"), join(dir, "snapshot.db"), join(dir, "restored")];
    const source = await startMember(t, { kind, tool });
    const { lease } = await writeHistory(source);
    const expected = [await etcdctl(source, "get", "", "--prefix"), await leaseText(source, lease)];
    await etcdctl(source, "snapshot", "save", file);
    await source.stop();

    symlinkSync(binPath, program);
    const restore = [
      "snapshot",
      "restore",
      file,
      "--data-dir",
      dataDir,
      "--bump-revision=1000",
      "--mark-compacted",
    ];
    await promisify(execFile)(process.execPath, [program, ...restore]);
    assert.deepEqual(readdirSync(`${dataDir}/member`).sort(), ["origin", "snap", "wal"]);
    for (const server of ["etcd", "etcdlike"] as const) {
      const copy = await copyOf(dataDir, join(dir, server));
      const member = await startMember(t, { kind: server, tool, dataDir: copy });
      assert.deepEqual(
        [await etcdctl(member, "get", "", "--prefix"), await leaseText(member, lease)],
        expected,
      );
      const { header } = JSON.parse(await etcdctl(member, "put", "after", "the restore", "-w", "json"));
      assert.ok(header.revision > 1000, server);
      await member.stop();
    }
  });
}
