// If the pinned Node is not installed (macOS, --omit=optional), npm runs the "prepare" script with the user's Node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkout } from "../e2e/support/command.ts";
import { installNode, startAsUser } from "./npm.ts";

test("with Node 20, the prepare step of npm ci succeeds, and a build names the Node that it needs", async () => {
  const options = { cwd: checkout, nodeDir: await installNode("20.9.0") };
  const prepared = await startAsUser(["node", "node/build.mjs", "--prepare"], options).finished;
  assert.deepEqual([prepared.code, prepared.stderr], [0, ""]);
  const built = await startAsUser(["node", "node/build.mjs"], options).finished;
  assert.deepEqual([built.code, built.stderr], [1, "Building etcdlike needs Node 24; this is 20.9.0.\n"]);
});
