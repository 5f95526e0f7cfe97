// Runs the tests of `npm test` and a cluster on the next major version of Node. The launcher keeps a Node that is newer
// than the pinned one, so users who have it installed run members on it.
//
//   node test/install/next-node.ts
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { checkout } from "../e2e/support/command.ts";
import { debianTool } from "../tools/debian.ts";
import { installNode, userEnvironment } from "./npm.ts";

const major = "26";

await debianTool("libatomic");
const nodeDir = await installNode(major);
const node = join(nodeDir, "node");
const version = execFileSync(node, ["--version"], { encoding: "utf8" }).trim();
assert.ok(version.startsWith(`v${major}.`), version);

const checkExecutable = `
  import assert from "node:assert/strict";
  import { realpathSync } from "node:fs";
  import { startCluster } from "./node/index.ts";
  await using cluster = await startCluster();
  for (const { pid } of cluster.members) assert.equal(realpathSync("/proc/" + pid + "/exe"), process.execPath);
`;
// npm would put the pinned Node first on the PATH, so the scripts are started directly.
const runs = Object.entries({
  "members keep this Node": ["--input-type=module", "--eval", checkExecutable],
  "a member, a cluster with a failover, and the demo": ["test/install/smoke.mjs"],
  "the tests of npm test": ["test/run.mjs"],
});
let failed = 0;
for (const [name, args] of runs) {
  const { status } = spawnSync(node, args, {
    cwd: checkout,
    env: userEnvironment(nodeDir),
    stdio: "inherit",
  });
  console.log(`${status === 0 ? "ok  " : "FAIL"} Node ${version}: ${name}`);
  if (status !== 0) failed++;
}
console.log(`${runs.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
