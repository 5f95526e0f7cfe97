// npm only warns about an older Node, and runs the "prepare" script with it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkout } from "../e2e/support/command.ts";
import { installNode, startAsUser } from "./npm.ts";

test("with Node 20, the prepare step of npm ci succeeds, and a build names the Node that it needs", async () => {
  const options = { cwd: checkout, nodeDir: await installNode("20.9.0") };
  const prepared = await startAsUser(["node", "node/build.mjs", "--prepare"], options).finished;
  assert.deepEqual([prepared.code, prepared.stderr], [0, ""]);
  const built = await startAsUser(["node", "node/build.mjs"], options).finished;
  assert.equal(built.code, 1);
  assert.match(built.stderr, /^etcdlike needs Node 26\.\d+ or newer, but this is Node 20\.9\.0\.\n$/);
});
