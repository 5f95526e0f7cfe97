// The documentation of etcd and of Kubernetes puts etcdutl's flags before the command, and scripts copy that.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { etcdctl, tool } from "../../tools/etcdctl.ts";
import { startMember } from "../../tools/member.ts";
import { etcdlike } from "../support/command.ts";

test("snapshot status prints the same output as etcdutl when --write-out comes before the subcommand", async (t) => {
  const file = join(scratchDir(t), "snapshot.db");
  await etcdctl(await startMember(t, { kind: "etcd" }), "snapshot", "save", file);
  for (const flags of [["--write-out=table"], ["-w", "json"]]) {
    const args = [...flags, "snapshot", "status", file];
    const { code, stdout, stderr } = await etcdlike(...args);
    assert.deepEqual([code, stdout], [0, await tool("etcdutl", ...args)], stderr);
  }
});
