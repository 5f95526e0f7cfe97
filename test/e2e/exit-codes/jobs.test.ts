// The operator's Jobs ask for other exit codes than a person gets, and an upload does not trust what an earlier one has left.

import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import type { Task } from "../../../operator/model/snapshot-objects.ts";
import { resultEnvOf } from "../../../operator/render/agent-job.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { mustRun } from "../archive/support.ts";
import { runCommand } from "../support/command.ts";

test("a Job succeeds when it repeats an upload or a deletion, and when its verdict is negative", async (t) => {
  const dir = scratchDir(t);
  const { clientUrl } = await startMember(t, { kind: "etcdlike" });
  const [file, scratch] = [join(dir, "a.db"), `--scratch-dir=${dir}`];
  const expectOnlyJobSucceeds = async (task: Task, ...args: readonly string[]) => {
    assert.equal((await runCommand(args)).code, 1, args.join(" "));
    await mustRun(args, Object.fromEntries(resultEnvOf(task).map(({ name, value = "" }) => [name, value])));
  };
  const upload = ["snapshot", "upload", file, `--endpoints=${clientUrl}`, scratch];
  await mustRun(upload);
  await expectOnlyJobSucceeds("Take", ...upload);
  writeFileSync(file, "damaged");
  await expectOnlyJobSucceeds("Take", ...upload);
  await expectOnlyJobSucceeds("Verify", "snapshot", "verify", file, scratch);
  await expectOnlyJobSucceeds("Verify", "archive", "rehearse", join(dir, "none"), scratch);
  await mustRun(["snapshot", "delete", file]);
  await expectOnlyJobSucceeds("Delete", "snapshot", "delete", file);
});

test("an upload replaces the manifest of a file that was deleted", async (t) => {
  const dir = scratchDir(t);
  const member = await startMember(t, { kind: "etcdlike" });
  const file = join(dir, "backups", "a.db");
  const upload = ["snapshot", "upload", file, `--endpoints=${member.clientUrl}`, `--scratch-dir=${dir}`];
  await mustRun(upload);
  rmSync(file);
  await etcdctl(member, "put", "key", "later");
  await mustRun(upload);
  const [listed] = JSON.parse(await mustRun(["snapshot", "list", join(dir, "backups"), "-w", "json"]));
  assert.deepEqual([listed.verified, listed.revision], [true, 2]);
});
