import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { checkout } from "../e2e/support/command.ts";
import { emptyProject, npm, startAsUser } from "./npm.ts";

test("the command runs compiled code when it is installed from a git URL", async () => {
  const project = await emptyProject();
  const { stderr } = await npm(project, "install", `git+file://${checkout}`);
  assert.doesNotMatch(stderr, /EBADENGINE/);
  const command = join(project, "node_modules", ".bin", "etcdlike");
  const {
    code,
    stdout,
    stderr: errors,
  } = await startAsUser([command, "--version"], { cwd: project }).finished;
  assert.deepEqual([code, errors], [0, ""]);
  assert.match(stdout, /^etcd Version: /);
});
