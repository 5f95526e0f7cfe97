// File permissions on volumes. These tests need root, to run members as other users.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { TestClient } from "../../conformance/client.ts";
import { start, startMember } from "../../tools/member.ts";
import { binPath, Running } from "../support/command.ts";
import { clientOf, keyValue, put, succeed } from "../support/kv.ts";

const group = 41000;
const asUser = (uid: number) => ["setpriv", `--reuid=${uid}`, `--regid=${group}`, "--clear-groups"] as const;

test("a member with another UID in the same group can serve and defragment the data directory, as with fsGroup", async (t) => {
  const volume = scratchDir(t);
  const dataDir = join(volume, "data");
  const first = await start({ kind: "etcdlike", dataDir });
  const writer = new TestClient(first.endpoint);
  await put(writer, "a", "b");
  writer.close();
  await first.stop();
  execFileSync("chown", ["-R", `41001:${group}`, volume]);
  execFileSync("chmod", ["-R", "g+rwX", volume]);

  const second = await startMember(t, {
    kind: "etcdlike",
    dataDir,
    prefix: ["env", "-C", "/", ...asUser(41002)],
  });
  const client = clientOf(t, second);
  await succeed(client, "Defragment", {});
  assert.equal(await keyValue(client, "a"), "b");
});

test("a snapshot is saved and restored below a directory that can be written but not read", async (t) => {
  const member = await startMember(t, { kind: "etcdlike" });
  const scratch = scratchDir(t);
  const drop = join(scratch, "drop");
  mkdirSync(drop);
  for (const dir of [scratch, drop]) chmodSync(dir, 0o733);
  const file = join(drop, "snapshot.db");
  for (const args of [
    ["upload", file, "--endpoints", member.clientUrl],
    ["restore", file, "--data-dir", join(drop, "data")],
  ]) {
    const command = new Running([...asUser(41002), process.execPath, binPath, "snapshot", ...args], {
      cwd: "/",
      timeoutMs: 120_000,
    });
    const { code, stderr } = await command.finished;
    assert.equal(code, 0, stderr);
  }
});
