// Runs every unit and simulation test that needs npm packages only. Arguments narrow it to matching paths.
import { spawnSync } from "node:child_process";
// As a whole: an older Node does not export globSync, and would exit before the check below.
import fs from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const needed = [24, 18, 1];
const found = process.versions.node.split(".").map(Number);
const difference = found.map((part, i) => part - needed[i]).find((d) => d !== 0) ?? 0;
if (difference < 0) {
  console.error(
    `Node ${process.versions.node} found, ${needed.join(".")} or newer needed: run "npm ci" on Linux x64 or arm64, or install Node 24.`,
  );
  process.exit(1);
}

const wanted = process.argv.slice(2);
const files = fs
  .globSync(
    [
      "node/**/*.test.ts",
      "operator/**/*.test.ts",
      "test/*.test.ts",
      "test/{sim,chaos,requests}/**/*.test.ts",
    ],
    { cwd: root },
  )
  .filter((file) => wanted.length === 0 || wanted.some((part) => file.includes(part)))
  .sort();
if (files.length === 0) {
  console.error(`no test file matches ${wanted.join(" ")}`);
  process.exit(1);
}
const run = spawnSync(process.execPath, ["--test", "--test-concurrency=2", ...files], {
  cwd: root,
  stdio: "inherit",
  // Each test file is a process, and each store has a thread. Without the cache, all of them strip and compile their modules.
  env: { NODE_COMPILE_CACHE: `${root}node_modules/.cache/etcdlike`, ...process.env },
});
process.exit(run.status ?? 1);
